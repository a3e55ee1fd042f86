"""A background query fetches the members from one address, and leaves a connection to it open.

Packets to an advertised address may be dropped, as behind a load balancer, so no request goes there before
such a query has succeeded.
"""

from __future__ import annotations

import contextlib
import math
from typing import Callable

from ._addresses import OVERDUE_SECONDS_MAX, Address, State, Try
from ._backoff import DEFAULT_TIMEOUT_SECONDS
from ._classify import Reply, Unusable
from ._clock import monotonic
from ._concurrency import start_thread
from ._endpoints import without_prefix
from ._http import Request
from ._resends import SLOW_SECONDS
from ._transport import Abandoned, Transport

DISCOVERY = Request("GET", "/v1/cluster", {}, is_discovery=True)
# This many calls through a follower make a connection to the leader worth its handshake.
_PROXIED_CALLS_MAX = 16


class Discovery:
    def __init__(self, transport: Transport, timeout: float) -> None:
        self._transport, self._timeout = transport, timeout
        self._proxied_calls = 0  # In a row.

    def maintain(self, attempt: Try, reply: Reply) -> None:
        """Follows each served request."""
        transport, table = self._transport, self._transport.table
        if reply.body.get("configurationIndex") not in (None, transport.configuration_index):
            transport.discover_at = 0
        self.maybe_refresh(attempt.address)
        if attempt.request.is_keepalive:
            for each in table.resize(reply.body.get("keepAliveNodes")):
                transport.pool.close_idle(without_prefix(each.url))
            self.maybe_grow(table.size)
            return
        self._proxied_calls = self._proxied_calls + 1 if reply.is_proxied else 0
        if reply.is_proxied and self._proxied_calls % _PROXIED_CALLS_MAX == 0 and table.is_quiet:
            if table.leader:
                self.connect(False, lambda each: each.node == table.leader)
            else:
                self._query(attempt.address)

    def maybe_refresh(self, address: Address) -> None:
        if monotonic() >= self._transport.discover_at:
            self._transport.discover_at = monotonic() + OVERDUE_SECONDS_MAX  # Unless it succeeds.
            self._query(address)

    def maybe_grow(self, wanted: int) -> None:
        if self._transport.table.may_grow(wanted, monotonic(), self._transport.random.random()):
            self.connect(False, lambda _: True)

    def connect(self, is_urgent: bool, matches: Callable[[Address], bool]) -> None:
        """Opens the best matching address, unless another one is still within its time."""
        table = self._transport.table
        busy = {a: a.query for a in list(table.all.values()) if a.query and not a.query.is_over}
        # Two of five nodes may hang, and two full waits would use up a new client's timeout.
        share = 0.5 if self._transport.responded_at == math.inf else 1
        now, is_eager = monotonic(), is_urgent and table.was_quiet
        for each, query in busy.items():
            if each.state is State.UNUSED and is_eager and now - query.sent >= SLOW_SECONDS:
                each.record_failure(State.SILENT, now)
            elif each.state is State.UNUSED and not query.has_used(share):
                return
        address = table.next_to_open(now, is_urgent, lambda a: a not in busy and matches(a))
        if address is not None:
            self._query(address)

    def query_untrusted(self) -> None:
        """For a lease in danger, whose queries must not wait for each other."""
        for each in self._transport.table.ranked(lambda each: not each.is_trusted):
            self._query(each)

    def identify(self, url: str) -> str:
        """Returns the cluster ID at a configured endpoint."""
        try:
            return self.send(self._new_query(self._transport.table.at(url)), OVERDUE_SECONDS_MAX).cluster_id
        except Unusable as error:
            return error.cluster_id

    def send(self, attempt: Try, timeout: float) -> Reply:
        """For a try that no caller waits for."""

        def tick() -> None:
            if self._transport.pool.is_closed and not self._transport.table.ranked(lambda a: bool(a.slow)):
                raise Abandoned

        return self._transport.exchange(attempt, None, timeout, tick)

    def _new_query(self, address: Address) -> Try:
        query = address.query = Try(address, DISCOVERY, self._timeout, self._transport.table)
        return query

    def _query(self, address: Address) -> None:
        if address.query is not None and not address.query.is_over:
            return
        query = self._new_query(address)

        def send() -> None:
            with contextlib.suppress(Exception):  # The transport records the result.
                self.send(query, DEFAULT_TIMEOUT_SECONDS)

        try:
            start_thread(send, "discovery")
        except (
            RuntimeError
        ):  # The interpreter is exiting, or is out of threads. A request must take the risk.
            query.is_over = True
            address.is_trusted |= address.state is State.UNUSED
