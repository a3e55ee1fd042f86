"""Connects the client's threads to event loops: an awaitable event and a bounded pool of workers.

Submitted work always runs to its end, even if the awaiting task is cancelled or its loop is closed.
"""

from __future__ import annotations

import asyncio
import collections
import contextlib
import contextvars
import sys
import threading
from typing import Any, Awaitable, Callable, Generator, Generic, Iterable, TypeVar

from ._clock import monotonic

T = TypeVar("T")
Tick = Callable[[], None]  # Called between the slices of a wait. It raises to abandon the wait.

SLICE_SECONDS = 0.1
_IDLE_SECONDS = 5.0

# When the running job was submitted. Infinite outside a worker.
submitted_at = contextvars.ContextVar("holdfast_submitted_at", default=float("inf"))


def start_thread(work: Callable[[], object], role: str) -> threading.Thread:
    """The thread gets an empty context, because some Python builds would copy the caller's."""
    if sys.is_finalizing():  # Before Python 3.12, `start` would block forever.
        raise RuntimeError("cannot start a thread at interpreter shutdown")
    thread = threading.Thread(
        target=contextvars.Context().run, args=(work,), daemon=True, name=f"holdfast-{role}"
    )
    thread.start()
    return thread


def is_own_thread() -> bool:
    return threading.current_thread().name.startswith("holdfast-")


def wait_in_slices(event: threading.Event, seconds: float, tick: Tick) -> bool:
    until = monotonic() + seconds
    while not event.wait(min(SLICE_SECONDS, until - monotonic())) and monotonic() < until:
        tick()
    return event.is_set()


async def wait_uncancelled(is_over: Callable[[], bool], wait: Callable[[], Awaitable[object]]) -> None:
    """The locks must outlast the work, so a cancellation is raised only afterwards."""
    cancellation = None
    while not is_over():
        try:
            await wait()
        except asyncio.CancelledError as error:
            cancellation = error
    if cancellation is not None:
        raise cancellation


def is_held_by_caller(mutex: Any) -> bool:
    """For an RLock or a Condition. `threading.Condition` relies on the same method."""
    return bool(mutex._is_owned())


class AwaitableEvent(threading.Event):
    """A `threading.Event` that asyncio tasks can also await, on any event loop."""

    def __init__(self) -> None:
        super().__init__()
        self._futures: dict[asyncio.Future[None], None] = {}

    def set(self) -> None:
        super().set()
        for future in list(self._futures):
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                future.get_loop().call_soon_threadsafe(_resolve, future)

    async def wait_async(self, timeout: float | None = None) -> bool:
        """Like `wait`, but does not block the event loop."""
        loop = asyncio.get_running_loop()
        future: asyncio.Future[None] = loop.create_future()
        timer = None if timeout is None else loop.call_later(timeout, _resolve, future)
        self._futures[future] = None  # Before the check, so that a concurrent `set` cannot be missed.
        try:
            if not self.is_set():
                await future
        finally:
            del self._futures[future]
            if timer is not None:
                timer.cancel()
        return self.is_set()

    def __await__(self) -> Generator[Any, None, bool]:
        return self.wait_async().__await__()


def _resolve(*futures: asyncio.Future[None]) -> None:
    for future in futures:
        if not future.done():
            future.set_result(None)


class Completion:
    """An event with one waiter, which `complete_all` sets once. It is cheap, and takes no mutex."""

    is_done = False
    _waiter: Any = None  # A thread's lock or a task's future. It is set before `is_done` is read.
    _is_relay = False  # Whether the waiter can be relied on to wake the next thread.
    _others: collections.deque[Completion] | None = None  # Those whose threads have yet to be woken.

    def wait(self, timeout: float | None = None) -> bool:
        if not self.is_done:
            lock = threading.Lock()
            lock.acquire()
            self._is_relay = threading.current_thread() is not threading.main_thread()  # It runs handlers.
            try:
                self._waiter = lock
                if not self.is_done:
                    lock.acquire(True, -1 if timeout is None else timeout)
            finally:
                self._waiter = None
                _wake_next(self._others)
        return self.is_done

    async def wait_async(self, timeout: float | None = None) -> bool:
        loop = asyncio.get_running_loop()
        future = self._waiter = loop.create_future()
        timer = None if timeout is None else loop.call_later(timeout, _resolve, future)
        try:
            if not self.is_done:
                await future
        finally:
            if timer is not None:
                timer.cancel()
        return self.is_done


def complete_all(completions: Iterable[Completion]) -> None:
    """Wakes each event loop once. Threads wake one another, so that they do not all contend for the GIL."""
    threads: collections.deque[Completion] = collections.deque()
    futures: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = {}
    for each in completions:
        each.is_done = True
        waiter = each._waiter
        if isinstance(waiter, asyncio.Future):
            futures.setdefault(waiter.get_loop(), []).append(waiter)
        elif waiter is not None and each._is_relay:
            each._others = threads
            threads.append(each)
        elif waiter is not None:
            waiter.release()
    _wake_next(threads)
    for loop, waiters in futures.items():
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(_resolve, *waiters)


def _wake_next(completions: collections.deque[Completion] | None) -> None:
    """Skips the threads that have stopped waiting. Any other one calls this again."""
    while completions:
        with contextlib.suppress(IndexError):  # Another thread has taken the last one.
            if (lock := completions.popleft()._waiter) is not None:
                lock.release()
                return


class Job(Generic[T]):
    """A blocking call that runs on another thread."""

    _value: T

    def __init__(self, work: Callable[[], T]) -> None:
        self.done = AwaitableEvent()
        self._work = work
        self._submitted_at = monotonic()
        self._error: BaseException | None = None

    def run(self) -> None:
        submitted_at.set(self._submitted_at)
        try:
            self._value = self._work()
        except BaseException as error:
            self._error = error
        self.done.set()

    def wait(self) -> T:
        self.done.wait()
        return self._outcome()

    async def result(self) -> T:
        await self.done
        return self._outcome()

    def _outcome(self) -> T:
        if self._error is not None:
            raise self._error
        return self._value

    async def finish(self) -> T:
        """Like `result`, but a cancelled task waits for the job before it propagates the cancellation."""
        try:
            return await self.result()
        except asyncio.CancelledError:
            await self.done
            raise


def run_in_thread(work: Callable[[], T]) -> Job[T]:
    """Uses a dedicated thread, for work that must neither occupy a worker nor queue for one."""
    job = Job(work)
    start_thread(job.run, "job")
    return job


class Workers:
    """Runs jobs in order on at most `limit` threads, which start on demand and exit when idle.

    The loop's default executor would not do: the application can saturate it, and it delays exit.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._mutex = threading.RLock()  # Unlike a Condition's, its `with` cannot be interrupted halfway.
        self._changed = threading.Condition(self._mutex)
        self._jobs: collections.deque[Job[Any]] = collections.deque()
        self._threads = self._idle = 0

    def submit(self, work: Callable[[], T]) -> Job[T]:
        job = Job(work)
        with self._mutex:
            if len(self._jobs) >= self._idle and self._threads < self._limit:
                try:
                    start_thread(self._serve, "worker")
                    self._threads += 1
                except RuntimeError:  # No thread can be started. An existing one will run the job.
                    if self._threads == 0:
                        raise
            self._jobs.append(job)
            self._changed.notify()
        return job

    def _serve(self) -> None:
        while True:
            with self._mutex:
                self._idle += 1
                self._changed.wait_for(lambda: self._jobs, _IDLE_SECONDS)
                self._idle -= 1
                if not self._jobs:
                    self._threads -= 1
                    return
                job = self._jobs.popleft()
            job.run()
            del job  # An idle thread must not retain a closed client.
