"""Detects a dead node for all of a client's requests at once.

A dead machine refuses nothing, so requests to it would hang until their timeouts. While any attempt is
slow, one thread long-polls another node. That node responds when it knows the leader of a later term, or
when the follower that the client uses has gone silent.
"""

from __future__ import annotations

import contextlib
import itertools
import threading
import time
import urllib.parse
from typing import Callable

from ._concurrency import start_thread
from ._endpoints import parse_address
from ._errors import Json

_POLL_SECONDS = 25
_SILENT_MS = 2_500
_RETRY_SECONDS = 0.25
_RETRY_SECONDS_MAX = 8.0
_REJECTED_SECONDS = 60.0
# Consecutive long polls are slow with short gaps between them. The watch outlasts those gaps.
_LINGER_SECONDS = 1.0

# Sends one GET: origin, path, timeout, and a function that returns true to abandon the request.
Get = Callable[[str, str, float, Callable[[], bool]], "tuple[int, Json]"]


class Attempt:
    """One request to one node."""

    def __init__(self, origin: str, term: int) -> None:
        self.origin = origin
        self.term = term  # The latest term known when the request was sent, or 0.
        self.resend_to: str | None = None  # Set when the node is found to be dead or replaced.


class FailoverWatch:
    def __init__(self, get: Get, origins: Callable[[], list[str]]) -> None:
        self.term = 0
        self.members: list[Json] = []
        self.ids: dict[str, str] = {}  # The ID that the node at each origin has reported.
        self._get, self._origins = get, origins
        self._mutex = threading.RLock()
        self._slow: dict[Attempt, None] = {}
        self._slow_at = 0.0
        self._is_running = False

    def add(self, attempt: Attempt) -> None:
        with self._mutex:
            self._slow[attempt] = None
            if not self._is_running:
                with contextlib.suppress(RuntimeError):  # Without a thread, the timeouts still apply.
                    start_thread(self._run, "failover")
                    self._is_running = True

    def discard(self, attempt: Attempt) -> None:
        if attempt in self._slow:
            self._slow_at = time.monotonic()
            del self._slow[attempt]

    def _is_idle(self) -> bool:
        return not self._slow and time.monotonic() - self._slow_at > _LINGER_SECONDS

    def _run(self) -> None:
        backoff, next_poll_at = _RETRY_SECONDS, 0.0
        for turn in itertools.count():
            while not self._is_idle() and (not self._slow or time.monotonic() < next_poll_at):
                time.sleep(0.05)
            with self._mutex:
                if self._is_idle():
                    self._is_running = False
                    return
            try:
                delay, backoff = self._poll(turn), _RETRY_SECONDS
            except Exception:  # The polled node may be down too. The next turn polls another.
                delay, backoff = backoff, min(2 * backoff, _RETRY_SECONDS_MAX)
            next_poll_at = time.monotonic() + delay

    def _node_at(self, origin: str) -> str:
        """Returns the node's ID or else the origin. The client may know it by another name than its peers."""
        advertised = (str(each["id"]) for each in self.members if _origin_of(each) == origin)
        return next(advertised, self.ids.get(origin, origin))

    def _suspects(self) -> set[tuple[str, int]]:
        return {(each.origin, each.term) for each in list(self._slow)}

    def _poll(self, turn: int) -> float:
        """Polls one node, and returns the delay before the next poll."""
        suspects = self._suspects()
        used = {self._node_at(origin) for origin, _ in suspects}
        others = [origin for origin in self._origins() if self._node_at(origin) not in used]
        if not suspects or not others:
            return _RETRY_SECONDS
        origin, term = others[turn % len(others)], min(term for _, term in suspects)
        path, timeout = "/v1/cluster", 2
        if term > 0 and self.members:  # Otherwise, they must be fetched first.
            ids = [each["id"] for each in self.members if each["id"] in used]
            query = {"afterTerm": term, "pollMs": _POLL_SECONDS * 1000, **({"member": ids[0]} if ids else {})}
            path, timeout = f"{path}?{urllib.parse.urlencode(query)}", timeout + _POLL_SECONDS

        def is_obsolete() -> bool:
            return self._is_idle() or not self._suspects() <= suspects

        try:
            status, view = self._get(origin, path, timeout, is_obsolete)
        except Exception:
            if is_obsolete():
                return 0
            raise
        if status == 422 or view.get("code") == "overloaded":  # An older node, or one without capacity.
            return _REJECTED_SECONDS
        return 0 if self._handle_view(origin, view) else _RETRY_SECONDS

    def _handle_view(self, polled: str, view: Json) -> bool:
        """Redirects the attempts at a dead node. Returns true if the view changes the next poll."""
        term, members = view["term"], view["members"]
        if "leader" not in view:
            return False
        has_news = bool(members) and not self.members
        self.term, self.members = term, members
        leader = next((_origin_of(each) for each in members if each["id"] == view["leader"]), None)
        silent = [each["id"] for each in members if _is_silent_follower(each)]
        for attempt in list(self._slow):
            if 0 < attempt.term < term and self._node_at(attempt.origin) != view["leader"]:
                attempt.resend_to = leader if leader in self._origins() else polled
            elif self._node_at(attempt.origin) in silent:
                # The client may use a follower because it cannot reach the leader, but it reaches `polled`.
                attempt.resend_to = polled
            has_news = has_news or attempt.term < term
            attempt.term = max(attempt.term, term)
        return has_news


def _origin_of(member: Json) -> str | None:
    return parse_address(member["http"]) if "http" in member else None


def _is_silent_follower(member: Json) -> bool:
    is_silent = member.get("state") == "down" or member.get("lastContactMs", 0) >= _SILENT_MS
    return bool(is_silent and member.get("role") != "leader")
