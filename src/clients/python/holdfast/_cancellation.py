"""Detects a task's cancellation that its work has swallowed."""

from __future__ import annotations

import asyncio
import sys
import types
from typing import Any, Awaitable, Callable, Generator, TypeVar, cast

from ._owners import current_caller

T = TypeVar("T")


class Cancellation:
    """Counts the current task's cancellations from now on. Before Python 3.11, a task shows none."""

    def __init__(self) -> None:
        self._cancelling: Callable[[], int] = getattr(current_caller().task, "cancelling", lambda: 0)
        self._before = self._cancelling()  # A task may run a job while it cleans up.
        self._thrown: list[BaseException] = []

    @property
    def is_requested(self) -> bool:
        leaks = {_failed_group_of(error) for error in self._thrown} - {None}
        return self._cancelling() - len(leaks) > self._before

    async def watch(self, work: Awaitable[T]) -> T:
        """Like `await work`, but discounts the cancellations that a TaskGroup leaks.

        Before Python 3.13, a group whose task fails during its exit cancels its parent and never undoes that.
        """
        if not (3, 11) <= sys.version_info < (3, 13):
            return await work
        return await cast("Awaitable[T]", observe(work, self._record))

    def _record(self, error: BaseException) -> None:
        self._thrown = [*filter(_failed_group_of, self._thrown), error]


def _failed_group_of(error: BaseException) -> object:
    """Returns the TaskGroup that has caught the error, if it had cancelled its parent itself."""
    catcher = error.__traceback__
    group = None if catcher is None else catcher.tb_frame.f_locals.get("self")
    return group if getattr(group, "_parent_cancel_requested", False) else None


class _Relay(asyncio.Future):  # type: ignore[type-arg]  # Python 3.8 cannot subscript it.
    """Wakes a task when `future` is done, and reports the task's cancellation.

    A task delegates `cancel()` to the future that it awaits. If that is another task, it may swallow the
    cancellation, and no CancelledError is thrown into the first.
    """

    def __init__(self, future: asyncio.Future[Any], on_cancellation: Callable[[BaseException], None]) -> None:
        super().__init__(loop=future.get_loop())
        self._future = future
        self._on_cancellation = on_cancellation
        future._asyncio_future_blocking = False  # The receiver of a yielded future must reset this.
        future.add_done_callback(lambda _: self.set_result(None))

    def cancel(self, *args: Any, **kwargs: Any) -> bool:
        self._on_cancellation(asyncio.CancelledError())
        return self._future.cancel(*args, **kwargs)


@types.coroutine
def observe(work: Awaitable[T], on_cancellation: Callable[[BaseException], None]) -> Generator[Any, None, T]:
    """Like `await work`, but reports each cancellation of the current task.

    If the task counts its cancellations, this reports only those that are thrown into the work.
    """

    async def run() -> T:
        return await work

    steps, needs_relay = run(), not hasattr(asyncio.current_task(), "cancelling")
    thrown: BaseException | None = None
    while True:
        try:
            future = steps.send(None) if thrown is None else steps.throw(thrown)
        except StopIteration as finished:
            result: T = finished.value
            return result
        try:
            # A plain future always raises.
            if needs_relay and asyncio.isfuture(future) and type(future) is not asyncio.Future:
                yield from _Relay(future, on_cancellation)
            else:
                yield future
            thrown = None
        except BaseException as error:
            thrown = error
            if isinstance(error, asyncio.CancelledError):
                on_cancellation(error)
