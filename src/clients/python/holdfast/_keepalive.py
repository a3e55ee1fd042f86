"""One keepalive, from its first try to its first final response.

It runs as up to three concurrent copies, each of which retries at the address that the rotation picks.
The caller's thread sends the first, because every hand-over between threads waits for the GIL. Between its
slices it starts the others, each on a thread, where a losing copy can finish and keep its connection.
"""

from __future__ import annotations

import math
import socket
import threading
import time
from typing import Callable

from ._classify import Reply, Unusable, Verdict
from ._concurrency import start_thread
from ._copies import hedge_seconds, next_copy, retry_seconds
from ._endpoints import explain_failure
from ._errors import HoldfastError
from ._http import STALL_SECONDS
from ._keepalive_routes import BACKGROUND_SECONDS, KeepAlive, KeepAliveRoutes, redirect_target
from ._signals import reraise_if_from_handler
from ._transport import Abandoned

# Every check wakes a thread. Frequent ones would saturate a host with many clients during an election.
_STOP_CHECK_SECONDS = 1.0
_REPLACED_CHECK_SECONDS = 0.05


class _Copy:
    def __init__(self) -> None:
        self.pending_at = ""  # Empty between tries.
        self.since = 0.0
        self.overdue_at = ""
        self.abandon_at = math.inf


class KeepAliveCall:
    def __init__(
        self,
        routes: KeepAliveRoutes,
        keepalive: KeepAlive,
        lease_left: float,
        on_failure: Callable[[str, str], None],
    ) -> None:
        """`on_failure` receives the address and result of each try that has failed or is overdue."""
        self._routes, self._keepalive, self._on_failure = routes, keepalive, on_failure
        self._begun = time.monotonic()
        self._first_wake = math.inf  # When the first copy's first wait ended.
        self._end = self._begun + lease_left
        self._hedge_at = self._begun + hedge_seconds(lease_left)
        self._own = _Copy()  # The one that the caller's thread sends.
        self._copies = [self._own]  # Other threads read the list, so it is replaced, never modified.
        self._started: list[str] = []
        self._responded_at = -math.inf
        self._replies: list[tuple[str, Reply]] = []  # The first one counts.
        self._done = threading.Event()

    @property
    def was_stalled(self) -> bool:
        """Whether this process was slow, rather than the node. The first wait lasts at most one slice."""
        return min(self._first_wake, time.monotonic()) - self._begun > STALL_SECONDS

    def run(self) -> Reply:
        try:
            while not self._is_over():
                own = self._own
                self._retry(own)
                while self._own is own and not self._is_over():  # It was replaced.
                    self._sleep(own, self._hedge_at - time.monotonic())
        finally:
            self._done.set()
            for copy in self._copies:
                copy.abandon_at = time.monotonic() + BACKGROUND_SECONDS
        if not self._replies:
            raise HoldfastError("unavailable", "no node renewed the session")
        origin, reply = self._replies[0]
        if reply.status == 200:
            for slower in {each.overdue_at for each in self._copies} - {origin, ""}:
                self._routes.record_overtaken(slower)
        return reply

    def _maybe_hedge(self) -> None:
        now, ages = time.monotonic(), []
        self._first_wake = min(self._first_wake, now)
        if now < self._hedge_at or self._is_over():
            return
        pause = hedge_seconds(self._left())
        self._hedge_at = now + pause
        for copy in self._copies:
            origin = copy.pending_at
            ages.append(now - copy.since if origin else 0)
            if ages[-1] >= 0.9 * pause:
                copy.overdue_at = origin
                self._routes.record_overdue(origin, copy.since)
                self._on_failure(origin, "no response")
        self._routes.probe_others()
        index = next_copy(ages, now - self._responded_at)
        if index is not None:
            self._start_copy(index)

    def _start_copy(self, index: int) -> None:
        copy, others = _Copy(), list(self._copies)
        if index < len(others):
            others.pop(index).abandon_at = -math.inf
        self._copies = [*others, copy]
        try:
            start_thread(lambda: self._retry(copy), "keepalive")
        except RuntimeError:  # The interpreter is exiting, or is out of threads.
            if len(self._routes.candidates()) > 1 or self._own not in others:  # This thread moves on.
                self._own.abandon_at = -math.inf
                others = [copy, *(each for each in others if each is not self._own)]
                self._own = copy
            self._copies = others

    def _retry(self, copy: _Copy) -> None:
        pauses = 0
        while not self._is_over() and time.monotonic() < copy.abandon_at:
            origin = self._routes.pick(self._started, [each.pending_at for each in self._copies])
            self._started.append(origin)
            reply = self._try(copy, origin)
            if reply is not None and reply.verdict is Verdict.FINAL:
                self._replies.append((origin, reply))
                self._done.set()
                return
            has_untried = any(each not in self._started for each in self._routes.candidates())
            pause = retry_seconds(pauses, has_untried, reply.body.get("retryAfterMs", 0) if reply else 0)
            pauses += pause > 0
            self._sleep(copy, pause)
        if self._is_over():
            self._done.set()

    def _try(self, copy: _Copy, origin: str) -> Reply | None:
        def stop() -> bool:
            if copy is self._own:
                self._maybe_hedge()
                if self._done.is_set():  # The caller needs its thread back.
                    return True
            return self._keepalive.stop() or time.monotonic() >= copy.abandon_at

        copy.since, copy.pending_at = time.monotonic(), origin
        request, reply = self._keepalive.request._replace(next_slice=self._next_slice), None
        try:
            reply = self._routes.send(origin, KeepAlive(request, self._keepalive.cluster, stop), self._left())
            self._responded_at, failure = time.monotonic(), _describe_failure(reply)
        except (Abandoned, socket.timeout) as error:
            reraise_if_from_handler(error)
            failure = "no response"
        except Exception as error:  # Also from a token function. No failure ends the lease.
            reraise_if_from_handler(error)
            failure = explain_failure(origin, error)[0]
            if isinstance(error, Unusable):
                self._responded_at = time.monotonic()
        copy.pending_at = ""
        if not self._done.is_set():
            copy.overdue_at = ""
            if failure is not None:
                self._on_failure(origin, failure)
        return reply

    def _next_slice(self) -> float:
        """A copy is replaced only at a hedge, so it checks just after that."""
        until_hedge = math.inf if self._done.is_set() else max(0, self._hedge_at - time.monotonic())
        if len(self._copies) > 1 and not self._done.is_set():  # Another copy's response must count in time.
            until_hedge = min(until_hedge, max(0, self._left()) / 20)
        return min(until_hedge + _REPLACED_CHECK_SECONDS, _STOP_CHECK_SECONDS)

    def _left(self) -> float:
        return self._end - time.monotonic()

    def _is_over(self) -> bool:
        return self._done.is_set() or self._keepalive.stop() or self._left() <= 0

    def _sleep(self, copy: _Copy, seconds: float) -> None:
        until = time.monotonic() + seconds
        while not self._is_over():
            if copy is self._own:
                self._maybe_hedge()
            if (left := until - time.monotonic()) <= 0:
                return
            self._done.wait(min(left, self._next_slice()))


def _describe_failure(reply: Reply) -> str | None:
    if reply.verdict is Verdict.FINAL and reply.status == 200:
        return None
    target = redirect_target(reply)
    return f"redirect to {target}" if target else str(reply.body.get("detail", f"status {reply.status}"))
