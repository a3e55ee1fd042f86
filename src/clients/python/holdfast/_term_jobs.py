"""Protects a `once_async` job inside `elect_async`, which would be cancelled together with its leader.

A shutdown delays the term's stop for such a job. If the job is cancelled after all, it is not recorded.
"""

from __future__ import annotations

import asyncio
import types
from typing import Any, Awaitable, Callable, Generator, TypeVar, cast

from ._elections import campaign_task
from ._hold import Hold, enclosing_blocks
from ._loss import CLOSED
from ._shutdown import stop_term

T = TypeVar("T")


class TermJob:
    """Encloses the job's `async with`, so that the term outlasts the release. Does nothing outside a term."""

    def __init__(self) -> None:
        blocks = [] if campaign_task.get() is None else enclosing_blocks()
        self._terms = [each for each in blocks if each._state.target.is_campaign]
        self._cancelled_with: set[Hold] = set()  # The terms after whose stop the work was cancelled.

    async def __aenter__(self) -> TermJob:
        return self

    async def __aexit__(self, *_: object) -> None:
        for term in self._terms:
            term._jobs.discard(self)
            if _is_draining(term) and not term._jobs:  # Now, before the leader can start another job.
                stop_term(term)

    async def run(self, hold: Hold, work: Callable[[Hold], Awaitable[T]]) -> T:
        terms = [term for term in self._terms if term._cancelled_leader is None]
        for term in terms:
            if not _is_draining(term):
                term._jobs.add(self)
        try:
            if terms and not hasattr(asyncio.current_task(), "cancelling"):
                result = await cast("Awaitable[T]", _observe(work(hold), self._handle_cancellation))
            else:
                result = await work(hold)
        finally:
            for term in terms:
                if term._cancelled_leader is not None and self._is_cancelled_with(term):
                    hold._interruption = term._loss() or CLOSED
        if hold._interruption is not None:  # The work has swallowed the cancellation.
            raise asyncio.CancelledError
        return result

    def _handle_cancellation(self) -> None:
        self._cancelled_with.update(term for term in self._terms if term._cancelled_leader is not None)

    def _is_cancelled_with(self, term: Hold) -> bool:
        """Before Python 3.11, a task does not show its cancellation, so `run` has to observe it."""
        task = asyncio.current_task()
        cancelling = getattr(task, "cancelling", None)
        if cancelling is not None:
            return bool(cancelling())
        return task is term._cancelled_leader or term in self._cancelled_with


class _Relay(asyncio.Future):  # type: ignore[type-arg]  # Python 3.8 cannot subscript it.
    """Wakes a task when `future` is done, and reports the task's cancellation.

    A task delegates `cancel()` to the future that it awaits. If that is another task, it may swallow the
    cancellation, and no CancelledError is thrown into the first.
    """

    def __init__(self, future: asyncio.Future[Any], on_cancellation: Callable[[], None]) -> None:
        super().__init__(loop=future.get_loop())
        self._future = future
        self._on_cancellation = on_cancellation
        future._asyncio_future_blocking = False  # The receiver of a yielded future must reset this.
        future.add_done_callback(lambda _: self.set_result(None))

    def cancel(self, *args: Any, **kwargs: Any) -> bool:
        self._on_cancellation()
        return self._future.cancel(*args, **kwargs)


@types.coroutine
def _observe(work: Awaitable[T], on_cancellation: Callable[[], None]) -> Generator[Any, None, T]:
    """Like `await work`, but reports each cancellation of the current task."""

    async def run() -> T:
        return await work

    steps = run()
    thrown: BaseException | None = None
    while True:
        try:
            future = steps.send(None) if thrown is None else steps.throw(thrown)
        except StopIteration as finished:
            result: T = finished.value
            return result
        try:
            if asyncio.isfuture(future) and type(future) is not asyncio.Future:  # A plain one always raises.
                yield from _Relay(future, on_cancellation)
            else:
                yield future
            thrown = None
        except BaseException as error:
            thrown = error
            if isinstance(error, asyncio.CancelledError):
                on_cancellation()


def _is_draining(term: Hold) -> bool:
    return term._lifecycle is not None and term._lifecycle.is_draining
