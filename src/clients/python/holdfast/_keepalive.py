"""One keepalive, from its first try to its first final response.

It runs the send loop as up to three concurrent hedged requests, or hedges.
The caller's thread sends the first, because every hand-over between threads waits for the GIL. Between its
slices it starts the others, each on a thread, where a losing hedge can finish and keep its connection.
"""

from __future__ import annotations

import contextlib
import math
import socket
import threading
from typing import Callable

from ._addresses import OVERDUE_SECONDS_MAX, Address, Try
from ._call import Call, Routing
from ._classify import Reply, Unusable, Verdict
from ._clock import monotonic
from ._concurrency import start_thread
from ._endpoints import explain_failure, origin_of
from ._errors import HoldfastError, Unavailable
from ._hedges import hedge_seconds, next_hedge, retry_seconds
from ._http import STALL_SECONDS, Request
from ._identity import Cluster
from ._signals import reraise_if_from_handler
from ._transport import Abandoned

# Every check wakes a thread. Frequent ones would saturate a host with many clients during an election.
_STOP_CHECK_SECONDS = 1.0
_REPLACED_CHECK_SECONDS = 0.05


class KeepAliveCall:
    def __init__(
        self,
        routing: Routing,
        request: Request,
        cluster: Cluster,
        lease_left: float,
        stop: Callable[[], bool],
        on_failure: Callable[[str, str], None],
    ) -> None:
        """`on_failure` receives the address and result of each try that has failed or is overdue."""
        self._routing, self._cluster, self._stop, self._on_failure = routing, cluster, stop, on_failure
        self._request = request._replace(next_slice=self._next_slice)
        self._tried: list[Address] = []
        self._begun = monotonic()
        self._first_wake = math.inf  # When the first hedge's first wait ended.
        self._end = self._begun + lease_left
        self._hedge_at = self._begun + hedge_seconds(lease_left)
        self._own = _Hedge(self)  # The one that the caller's thread sends.
        self._hedges = [self._own]  # Other threads read the list, so it is replaced, never modified.
        self._responded_at = -math.inf
        self._replies: list[tuple[Try | None, Reply]] = []  # The first one counts.
        self._done = threading.Event()

    @property
    def was_stalled(self) -> bool:
        """Whether this process was slow, rather than the node. The first wait lasts at most one slice."""
        return min(self._first_wake, monotonic()) - self._begun > STALL_SECONDS

    def run(self) -> tuple[Try | None, Reply]:
        try:
            while not self._is_over():
                own = self._own
                self._retry(own)
                while self._own is own and not self._is_over():  # It was replaced.
                    self._sleep(own, self._hedge_at - monotonic())
        finally:
            self._done.set()
            for hedge in self._hedges:
                hedge.abandon_at = monotonic() + OVERDUE_SECONDS_MAX
        if not self._replies:
            raise Unavailable("unavailable", "no node renewed the session")
        return self._replies[0]

    def _maybe_hedge(self) -> None:
        now, ages = monotonic(), []
        self._first_wake = min(self._first_wake, now)
        if now < self._hedge_at or self._is_over():
            return
        pause = hedge_seconds(self._left())
        self._hedge_at = now + pause
        for hedge in self._hedges:
            attempt = hedge.pending
            ages.append(now - attempt.sent if attempt else 0)
            if attempt and ages[-1] >= 0.9 * pause:
                self._routing.transport.record_silence(attempt)
                self._on_failure(attempt.address.url, "no response")
        if all(each in self._tried for each in self._routing.transport.table.candidates(True)):
            self._routing.discovery.query_untrusted()
        index = next_hedge(ages, now - self._responded_at)
        if index is not None:
            self._start_hedge(index)

    def _start_hedge(self, index: int) -> None:
        hedge, others = _Hedge(self), list(self._hedges)
        if index < len(others):
            others.pop(index).abandon_at = -math.inf
        self._hedges = [*others, hedge]
        try:
            start_thread(lambda: self._retry(hedge), "keepalive")
        except RuntimeError:  # The interpreter is exiting, or is out of threads.
            has_choice = len(self._routing.transport.table.candidates(True)) > 1
            if has_choice or self._own not in others:  # This thread moves on.
                self._own.abandon_at = -math.inf
                others = [hedge, *(each for each in others if each is not self._own)]
                self._own = hedge
            self._hedges = others

    def _retry(self, hedge: _Hedge) -> None:
        with contextlib.suppress(Abandoned, HoldfastError):
            reply = hedge.run()
            self._replies.append((hedge.attempt if reply.headers else None, reply))
        if self._replies or self._is_over():
            self._done.set()

    def _next_slice(self) -> float:
        """A hedge is replaced only when the next is due, so it checks just after that."""
        until_hedge = math.inf if self._done.is_set() else max(0, self._hedge_at - monotonic())
        if len(self._hedges) > 1 and not self._done.is_set():  # Another hedge's response must count in time.
            until_hedge = min(until_hedge, max(0, self._left()) / 20)
        return min(until_hedge + _REPLACED_CHECK_SECONDS, _STOP_CHECK_SECONDS)

    def _left(self) -> float:
        return self._end - monotonic()

    def _is_over(self) -> bool:
        return self._done.is_set() or self._stop() or self._left() <= 0

    def _sleep(self, hedge: _Hedge, seconds: float) -> None:
        until = monotonic() + seconds
        while not self._is_over():
            if hedge is self._own:
                self._maybe_hedge()
            if (left := until - monotonic()) <= 0:
                return
            self._done.wait(min(left, self._next_slice()))


class _Hedge(Call):
    def __init__(self, call: KeepAliveCall) -> None:
        super().__init__(call._routing, call._request, call._cluster, call._left(), call._stop)
        self._call, self._tried = call, call._tried
        self.pending: Try | None = None
        self.abandon_at = math.inf

    def _pick(self, pending: list[Address]) -> Address:
        return super()._pick([attempt.address for each in self._call._hedges if (attempt := each.pending)])

    def _send(self, left: float) -> Reply:
        call, url, self.pending = self._call, self.attempt.address.url, self.attempt
        failure: str | None = "no response"
        try:
            reply = self._routing.transport.exchange(self.attempt, self._cluster, left, self._tick)
            call._responded_at, failure = monotonic(), _describe_failure(reply)
            return reply
        except (Abandoned, socket.timeout):
            raise
        except Exception as error:  # Also from a token function. No failure ends the lease.
            reraise_if_from_handler(error)
            failure = explain_failure(url, error)[0]
            if isinstance(error, Unusable):
                call._responded_at = monotonic()
            raise OSError(failure) from error
        finally:
            self.pending = None
            if failure is not None and not call._done.is_set():
                call._on_failure(url, failure)

    def _tick(self) -> None:
        call, is_own = self._call, self is self._call._own
        if is_own and self.pending:
            call._maybe_hedge()
        # The caller needs its thread back. On another thread, a try that has lost may finish.
        if (call._done.is_set() and (is_own or not self.pending)) or monotonic() >= self.abandon_at:
            raise Abandoned
        super()._tick()

    def _pause_after(self, reply: Reply | None, has_untried: bool) -> float:
        return retry_seconds(self._pauses, has_untried, reply.body.get("retryAfterMs", 0) if reply else 0)

    def _sleep(self, seconds: float) -> None:
        self._call._sleep(self, seconds)


def _describe_failure(reply: Reply) -> str | None:
    if reply.verdict is Verdict.FINAL and reply.status == 200:
        return None
    target = reply.verdict is Verdict.REDIRECT and origin_of(reply.headers.get("location", ""))
    return f"redirect to {target}" if target else str(reply.body.get("detail", f"status {reply.status}"))
