"""Sends concurrent acquires, or concurrent releases, in one request to /v1/batch.

A request costs both sides more CPU time than an operation does. A batch is only a first try: an operation
that it leaves undecided is retried alone. docs/internals/overload.md describes it.
"""

from __future__ import annotations

import asyncio
import collections
import functools
import sys
import threading
import time
from typing import Callable

from ._backoff import backoff_seconds
from ._clock import monotonic
from ._concurrency import Completion, Workers, complete_all, is_held_by_caller, is_own_thread
from ._errors import Json
from ._nodes import SessionNodes
from ._places import Submission
from ._transport import REQUESTS_MAX, Abandoned

_OPERATIONS_MAX = 128
_IN_FLIGHT_MAX = 256  # No batch starts beyond it.
# How long operations wait for the requests in flight. It doubles with each of them, so a slow network gets
# larger batches instead of more connections.
_GAP_SECONDS, _GAP_DOUBLINGS_MAX = 0.001, 8
_GAP_SECONDS_PER_OPERATION = 0.0005  # Many callers are limited by CPU time, which larger batches save.
_UNDECIDED = (307, 401, 403, 408)  # Alone, the request may reach the leader, or get a new access token.


class Operation(Completion):
    """One acquire or release. It runs to its end, and then calls `on_done`, even if its caller has left."""

    def __init__(
        self,
        request: tuple[str, str, Json | None],
        fields: Json,
        on_done: Callable[[Operation], None],
        submission: Submission | None = None,
        timeout: float | None = None,
    ) -> None:
        """`request` has the method, path and body for sending it alone, and `fields` its form in a batch."""
        self.request, self.fields, self.submission, self.timeout = request, fields, submission, timeout
        self.on_done: Callable[[Operation], None] | None = on_done
        self.started = monotonic()
        self.response: tuple[int, Json] | None = None
        self.error: BaseException | None = None

    @property
    def is_over(self) -> bool:
        """Becomes true just before `on_done` is called."""
        return self.on_done is None

    def join(self) -> None:
        self.wait()
        if self.error is not None:
            raise self.error

    async def finish(self) -> None:
        """Like `join`. A cancelled task waits for the operation before it propagates the cancellation."""
        try:
            await self.wait_async()
        except asyncio.CancelledError:
            await self.wait_async()
            raise
        self.join()


class Batcher:
    """The queue of one kind of a session's operations, which must not wait behind any other kind."""

    def __init__(self, nodes: SessionNodes, session_id: str, may_batch: bool) -> None:
        self._nodes, self._session_id, self._may_batch = nodes, session_id, may_batch
        self._senders = Workers(REQUESTS_MAX)
        self._mutex = threading.RLock()
        self._request_ended = threading.Condition(self._mutex)
        self._pending: collections.deque[Operation] = collections.deque()
        self._in_flight: dict[Operation, int] = {}  # Each request's first operation and size. No retries.
        self._is_collecting = False  # A sender will take the pending operations.
        self._served_at = 0.0

    def submit(self, operation: Operation, may_block: bool) -> None:
        """With `may_block`, a lone caller sends its own request. Raises RuntimeError if no thread can."""
        if may_block and (not (self._in_flight or self._pending) or self._may_block_senders()):
            self._send([operation])
            return
        try:
            with self._mutex:
                self._start_collecting()
                self._pending.append(operation)
        except RuntimeError:
            if not may_block:
                raise
            self._send([operation])

    def _may_block_senders(self) -> bool:
        """A signal handler or a finalizer cannot wait for the code that it has interrupted."""
        return is_held_by_caller(self._mutex) or is_own_thread() or sys.is_finalizing()

    def _start_collecting(self) -> None:
        """In this order, an interruption can only start a needless sender."""
        if not self._is_collecting:
            self._senders.submit(self._collect)
            self._is_collecting = True

    def _collect(self) -> None:
        with self._mutex:
            size = _OPERATIONS_MAX if self._may_batch and self._nodes.can_batch() else 1
            if size > 1 and self._in_flight:
                gap = _GAP_SECONDS * 2 ** min(len(self._in_flight), _GAP_DOUBLINGS_MAX)
                gap = max(gap, _GAP_SECONDS_PER_OPERATION * self._count_in_flight())
                self._request_ended.wait_for(lambda: not self._in_flight, gap)
                # Releases and nested acquires need no place, but must not flood a node either.
                self._request_ended.wait_for(lambda: self._count_in_flight() < _IN_FLIGHT_MAX)
            operations = [self._pending.popleft() for _ in range(min(size, len(self._pending)))]
            self._is_collecting = False
            if operations:  # Before the next sender looks.
                self._in_flight[operations[0]] = len(operations)
            if self._pending:
                self._start_collecting()
        if operations:
            self._send(operations)

    def _count_in_flight(self) -> int:
        return sum(self._in_flight.copy().values())

    def _send(self, operations: list[Operation]) -> None:
        pause = 0.0
        try:
            self._in_flight[operations[0]] = len(operations)
            if len(operations) == 1:
                self._send_alone(operations[0])
            else:
                pause = self._send_batch(operations)
        finally:
            self._in_flight.pop(operations[0], None)
            with self._mutex:
                self._request_ended.notify()
        undecided = [each for each in operations if each.response is None and each.error is None]
        _finish([each for each in operations if each.response is not None or each.error is not None])
        if pause:
            time.sleep(pause)
        for each in undecided:
            self._senders.submit(functools.partial(self._retry, each))

    def _retry(self, operation: Operation) -> None:
        self._send_alone(operation)
        _finish([operation])

    def _send_alone(self, operation: Operation) -> None:
        try:
            operation.response = self._nodes.request(
                *operation.request,
                session=self._session_id,
                timeout=operation.timeout,
                submission=operation.submission,
                spent=self._spent_by(operation),
            )
            self._served_at = monotonic()
        except BaseException as error:
            operation.error = error

    def _spent_by(self, operation: Operation) -> float:
        """A wait counts toward the timeout only while no operation completes."""
        return monotonic() - max(operation.started, self._served_at)

    def _send_batch(self, operations: list[Operation]) -> float:
        """Sets the response of each operation that the batch decides. Returns the pause before retries."""
        attempt = object()
        for each in operations:
            if each.submission is not None and not each.submission.begin(attempt):
                each.error = Abandoned()
        sent = [each for each in operations if each.error is None]
        if not sent:
            return 0
        try:
            status, body = self._nodes.send_batch([each.fields for each in sent], self._spent_by(sent[0]))
            results = [(int(each["status"]), dict(each["body"])) for each in body.get("results", ())]
        except BaseException:  # If the cause lasts, each retry reports it.
            return 0
        is_complete = status == 200 and len(results) == len(sent)  # Only its position identifies a result.
        is_duplicated, pause = body.get("mayStillSucceed", False), 0.0
        for each, (code, result) in zip(sent, results if is_complete else [(500, body)] * len(sent)):
            if code < 500 and code not in _UNDECIDED:
                if code >= 400 and is_duplicated and each.submission is not None:
                    result["mayStillSucceed"] = True
                each.response, self._served_at = (code, result), monotonic()
            elif result.get("code") == "overloaded":
                pause = backoff_seconds(0, result.get("retryAfterMs", 0))
                if each.submission is not None and not is_duplicated:
                    each.submission.record_overloaded(attempt)
        return pause


def _finish(operations: list[Operation]) -> None:
    for each in operations:
        on_done, each.on_done = each.on_done, None
        try:
            if on_done is not None:
                on_done(each)
        except BaseException as error:
            each.error = error
    complete_all(operations)
