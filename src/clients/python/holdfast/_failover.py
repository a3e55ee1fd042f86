"""Detects a dead node for all of a client's requests at once.

A dead machine refuses nothing, so requests to it would hang until their timeouts. While tries at an
address are slow, one thread long-polls another node. That node responds when it knows the leader of a later
term, or when the slow one has gone silent. A short request that may be resent does not wait for that.
"""

from __future__ import annotations

import contextlib
import socket
import urllib.parse
from typing import Callable

from ._addresses import OVERDUE_SECONDS_MAX, Address, State, Try
from ._clock import monotonic
from ._concurrency import start_thread
from ._discovery import Discovery
from ._errors import Json
from ._http import Request
from ._resends import SLOW_SECONDS
from ._transport import Transport

_POLL_SECONDS = 10
_SILENT_MS = 2_500
_REJECTED_SECONDS = 60.0


class FailoverWatch:
    def __init__(self, transport: Transport, discovery: Discovery) -> None:
        self._transport, self._discovery = transport, discovery
        self._watched: dict[Address, object] = {}
        self._poll_at = 0.0

    def tick(self, attempt: Try, resend: Callable[[], None]) -> None:
        """Raises a timeout if the try's node is found to be dead or deposed.

        Calls `resend` while the try is overdue and another node may serve its request.
        """
        address, now = attempt.address, monotonic()
        if now - attempt.sent < SLOW_SECONDS:
            return
        address.slow[attempt] = None
        others = self._transport.table.ranked(lambda each: each.is_open and not each.is_same_node(address))
        # At an open address, a try that is not eager is just slow.
        has_alternative = (
            (others or address.is_shared) if attempt.is_eager else (others and not address.is_open)
        )
        if attempt.is_abandoned or (attempt.is_unreached and others and has_alternative):
            attempt.is_abandoned = True
            raise socket.timeout
        if not others:
            self._maybe_connect_beside(attempt)
        if has_alternative and attempt.is_overdue and not attempt.is_unreached:
            resend()
        if (
            others
            and attempt in address.slow
            and self._may_poll(address)
            and self._watched.setdefault(address, others) is others
        ):
            try:
                start_thread(lambda: self._poll(address, others[0]), "failover")
            except RuntimeError:  # Without a thread, the timeouts still apply.
                del self._watched[address]

    def _maybe_connect_beside(self, attempt: Try) -> None:
        """A new client's call must be overdue for this, because its whole fleet may be starting."""
        address, is_poll = attempt.address, attempt.request.held > 0
        table = self._transport.table
        is_settled = monotonic() - self._transport.responded_at > OVERDUE_SECONDS_MAX
        # A retry after a timeout may have no time left to become overdue.
        is_late = not address.is_open and bool(table.ranked(lambda each: each.state is State.SILENT))
        if is_poll and self._transport.discover_at == 0:  # Its first request is a long poll.
            self._discovery.maybe_refresh(address)
        elif is_late or attempt.is_overdue:
            self._discovery.connect(True, lambda each: not each.is_same_node(address))
        elif address.is_open and (is_settled or is_poll) and self._may_poll(address):
            self._discovery.maybe_grow(2)

    def _may_poll(self, address: Address) -> bool:
        """Unless a poll uses a new connection, the next keepalive may close it as surplus."""
        return address not in self._watched and monotonic() >= self._poll_at

    def _poll(self, address: Address, other: Address) -> None:
        """The poll outlasts the slow tries, because abandoning it would close a connection."""
        table = self._transport.table
        tries = list(address.slow)
        term = min((each.term for each in tries), default=table.term)
        node = (tries[0].node if tries else "") or address.node
        path = f"/v1/cluster?afterTerm={term}&pollMs={_POLL_SECONDS * 1000}"
        path += f"&member={urllib.parse.quote(node)}" if node else ""
        self._poll_at = monotonic() + SLOW_SECONDS
        with contextlib.suppress(Exception):  # The polled node may be down too. The next poll avoids it.
            poll = Try(other, Request("GET", path, {}, held=_POLL_SECONDS, is_discovery=True), 0, table)
            view = self._discovery.send(poll, _POLL_SECONDS + OVERDUE_SECONDS_MAX).body
            if view.get("reason") == "watchers":  # The node has too many polls.
                self._poll_at += _REJECTED_SECONDS
            elif "leader" in view:
                _handle_view(address, view)
        del self._watched[address]


def _handle_view(address: Address, view: Json) -> None:
    """Abandons the tries at a deposed leader or a silent follower. A healthy one reports a change itself."""
    term, leader = view["term"], view["leader"]
    for attempt in list(address.slow):
        node = attempt.node or address.node  # A shared address may lead to another node by now.
        is_silent = any(each["id"] == node and _is_silent_follower(each) for each in view["members"])
        may_have_led = not attempt.leader or node in ("", attempt.leader)
        attempt.is_abandoned |= is_silent or (0 < attempt.term < term and may_have_led and node != leader)
        if term > attempt.term:
            attempt.term, attempt.leader = term, leader


def _is_silent_follower(member: Json) -> bool:
    is_silent = member.get("state") == "down" or member.get("lastContactMs", 0) >= _SILENT_MS
    return bool(is_silent and member.get("role") != "leader")
