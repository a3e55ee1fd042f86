"""The Lock object. It runs an Acquisition on the calling thread or task, and releases the resulting hold."""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import functools
import inspect
import sys
import threading
import time
import uuid
import warnings
from types import FrameType
from typing import TYPE_CHECKING, Any, Callable, TypeVar, cast

from ._acquire import Acquisition, Pause
from ._arguments import Target
from ._concurrency import AwaitableEvent
from ._errors import HoldfastError, NotAcquired
from ._events import Hook, LockEvent, emit
from ._fork import PerProcess, detect_fork, in_child, inherited_reason
from ._hold import Hold, Release
from ._owners import choose_owner, current_caller, named_owner, registry
from ._pairing import Pair, PairedExit, pair_for
from ._runtime import Runtime

F = TypeVar("F", bound=Callable[..., Any])

_CANCEL_SECONDS = 2.0


class Lock:
    """A lock or permits, for `with`, `async with`, `acquire` or as a decorator. Each use gets its own Hold.

    Threads and tasks may share this object. `fence`, `note`, `lost` and the methods refer to the caller's
    own hold, or else to the oldest one; code that moves between threads must use the Hold instead. As with
    threading.Lock, a holder that acquires an exclusive lock again waits for itself.
    """

    def __init__(
        self,
        runtime: PerProcess[Runtime],
        holder: str | None,
        hook: Hook | None,
        target: Target,
        wait: float | None,
    ) -> None:
        self.name = target.name
        self._runtime, self._holder, self._hook, self._target, self._wait = (
            runtime,
            holder,
            hook,
            target,
            wait,
        )
        self._holds: dict[Hold, None] = {}  # Held or waiting, oldest first.
        self._lost = AwaitableEvent()  # For callers that read `lost` before the grant. Any loss sets it.
        self._last = Hold(self)
        self._unpaired: list[Hold] = []  # Holds that no `with` statement or ExitStack will release.
        self._unpaired_exits = 0

    @property
    def _hold(self) -> Hold:
        own = [hold for hold in registry.of(current_caller()) if hold._lock is self and hold.fence]
        return own[-1] if own else next((hold for hold in list(self._holds) if hold.fence), self._last)

    @property
    def fence(self) -> int | None:
        return self._hold.fence or None

    @property
    def sequencer(self) -> str | None:
        return self._hold.sequencer or None

    @property
    def lost(self) -> AwaitableEvent:
        hold = self._hold
        return self._lost if hold is self._last else hold.lost

    @property
    def note(self) -> str:
        return self._hold.note

    def write(self, text: str, name: str | None = None) -> None:
        self._hold.write(text, name)

    async def write_async(self, text: str, name: str | None = None) -> None:
        await self._hold.write_async(text, name)

    def lose(self, why: str) -> None:
        self._hold.lose(why)

    def check(self) -> None:
        self._hold.check()

    def acquire(self) -> Hold:
        """Returns the hold, which the caller must release. Raises NotAcquired if the wait times out."""
        return self._enter(None, None)

    async def acquire_async(self) -> Hold:
        return await self._enter_async(None, None)

    def release(self) -> None:
        """Releases the hold from `acquire`. If there may be several, use `Hold.release` instead."""
        self._check_acquired()
        self._exit(None, None)

    async def release_async(self) -> None:
        self._check_acquired()
        await self._exit_async(None, None)

    def __call__(self, function: F) -> F:
        """Decorates a function or coroutine function, so that each call runs under its own hold."""
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("A generator would run after the lock is released. Use `with` inside it instead.")

        def locked(*args: Any, **kwargs: Any) -> Any:
            with self:
                result = function(*args, **kwargs)
                if inspect.iscoroutine(result):
                    result.close()
                    raise TypeError(
                        "The coroutine would run after the lock is released. Decorate an `async def`."
                    )
                return result

        async def locked_async(*args: Any, **kwargs: Any) -> Any:
            async with self:
                return await function(*args, **kwargs)

        return cast(
            F, functools.wraps(function)(locked_async if inspect.iscoroutinefunction(function) else locked)
        )

    def __enter__(self) -> Hold:
        frame = sys._getframe(1)
        return self._enter(pair_for(frame), frame)

    async def __aenter__(self) -> Hold:
        frame = sys._getframe(1)
        return await self._enter_async(pair_for(frame), frame)

    def _enter(self, pair: Pair | None, frame: FrameType | None) -> Hold:
        detect_fork()
        caller = current_caller()
        # Waiting blocks the event loop. If another of its tasks has the lock, the wait would never end.
        if self._wait == 0 or caller.task is None or not registry.has_other_task(caller):
            return self._take(pair, frame, self._wait)
        try:
            return self._take(pair, frame, 0)
        except NotAcquired as error:
            text = f"{error}. Waiting here would block the loop's other tasks: use `async with`"
            raise NotAcquired(error.code, text, error.problem) from None

    def _take(self, pair: Pair | None, frame: FrameType | None, wait: float | None) -> Hold:
        call = _Call(self, pair, frame, wait)
        try:
            while (pause := call.acquisition.step()) is not None:
                call.report(pause)
                pause.event.wait(pause.seconds)
            return call.complete()
        except BaseException as error:  # Including KeyboardInterrupt and gevent's Timeout.
            is_outage = isinstance(error, HoldfastError) and error.code == "unavailable"
            if call.cancel() and not is_outage:
                call.acquisition.release()
            raise

    async def _enter_async(self, pair: Pair | None, frame: FrameType | None) -> Hold:
        workers = self._runtime.get().workers
        call = _Call(self, pair, frame, self._wait)
        try:
            while (pause := await workers.submit(call.acquisition.step).result()) is not None:
                call.report(pause)
                await pause.event.wait_async(pause.seconds)
            return call.complete()
        except BaseException as error:
            if call.cancel():
                job = workers.submit(call.acquisition.release)
                if not isinstance(error, GeneratorExit):  # A coroutine that is being closed cannot await.
                    await job.done.wait_async(_CANCEL_SECONDS)
            raise

    def _exit_block(self, hold: Hold | None, error_type: object) -> None:
        if hold is None or hold._leave():
            self._exit(hold, error_type)

    async def _exit_block_async(self, hold: Hold | None, error_type: object) -> None:
        if hold is None or hold._leave():
            await self._exit_async(hold, error_type)

    def _exit(self, hold: Hold | None, error_type: object) -> None:
        releases = self._stop(hold)
        try:
            _send_all(releases)
        except BaseException as error:
            _report_all(releases, type(error))
            raise
        _report_all(releases, error_type)

    async def _exit_async(self, hold: Hold | None, error_type: object) -> None:
        releases = self._stop(hold)
        job = self._runtime.get().workers.submit(lambda: _send_all(releases))
        try:
            # A coroutine that is being finalized has no running task, and cannot await.
            if error_type is not GeneratorExit or _is_in_task():
                await job.finish()
        except BaseException as error:
            _report_all(releases, type(error))
            raise
        _report_all(releases, error_type)

    if TYPE_CHECKING:

        def __exit__(self, *error: object) -> None: ...

        async def __aexit__(self, *error: object) -> None: ...

    else:
        __exit__, __aexit__ = PairedExit(_exit_block), PairedExit(_exit_block_async)

    def _check_acquired(self) -> None:
        if not self._unpaired:
            raise RuntimeError(f"{self.name} was not acquired with acquire(), or is already released")

    def _stop(self, hold: Hold | None) -> list[Release]:
        """Ends the holds that an exit releases. Without `hold`, it ends none that may still be in use."""
        detect_fork()
        with registry.mutex:
            ending = [] if hold is None else [hold]
            if hold is None:
                self._unpaired_exits += 1
            elif hold in self._unpaired:
                self._unpaired.remove(hold)
            if self._unpaired_exits >= len(self._unpaired):
                ending, self._unpaired, self._unpaired_exits = ending + self._unpaired, [], 0
            is_ambiguous = hold is None and bool(self._unpaired)
        if is_ambiguous:
            text = (
                f"{self.name} stays held until all its holds are released. Use `with`, or release each Hold."
            )
            warnings.warn(text, RuntimeWarning, stacklevel=_outside_stacklevel())
        return [release for each in ending if (release := each._stop()) is not None]


class _Call:
    """The parts of an acquire that never block, and so are the same on a thread and in a task."""

    def __init__(self, lock: Lock, pair: Pair | None, frame: FrameType | None, wait: float | None) -> None:
        self._lock, self._pair, self._hold = lock, pair, Hold(lock)
        self._started, self._has_waited = time.monotonic(), False
        hold, caller, target = self._hold, current_caller(), lock._target
        enclosing, owner = registry.of(caller), None
        if lock._holder is not None:
            # A wait inside a block that has its own permits uses their owner, because it keeps them.
            owner = next((each._permits_owner for each in enclosing if each._permits_owner), None)
            if not target.lock_names:
                owner = hold._permits_owner = owner or str(uuid.uuid4())
            owner = owner or named_owner(lock._holder)
        elif pair is not None and pair.is_statement and frame is not None:
            hold._owner = choose_owner([each._owner for each in enclosing if each._owner], frame, target)
            hold._owner.add(hold, frame, target)
            owner = hold._owner.id
        is_own = lock._holder is None or not target.lock_names
        self.acquisition = Acquisition(lock._runtime.get(), target, wait, owner, is_own)
        if not lock._holds:
            lock._lost.clear()
        hold._caller, lock._holds[hold] = caller, None
        registry.add(caller, hold)

    def report(self, pause: Pause) -> None:
        if not self._has_waited:
            self._has_waited = True
            emit(self._lock._hook, LockEvent("waiting", self._lock.name, blocked_by=pause.blocked_by))

    def complete(self) -> Hold:
        assert self.acquisition.grant is not None
        self._hold._begin(self.acquisition.grant, time.monotonic() - self._started)
        if self._pair is not None:
            self._pair.hold, self._hold._blocks = self._hold, 1
        else:
            with registry.mutex:
                self._lock._unpaired.append(self._hold)
        return self._hold

    def cancel(self) -> bool:
        """Returns true if the claim may still exist, and needs a release."""
        needs_release = self.acquisition.cancel()
        hold = self._hold
        hold._why = hold._why or "it was not acquired"
        hold._unregister()
        if hold._owner is not None and not needs_release:
            hold._owner.remove(hold)
        return needs_release


def _outside_stacklevel() -> int:
    """Returns the `stacklevel` with which the caller's warning points at the application."""
    level, frame = 1, sys._getframe(1)
    while frame.f_back is not None and frame.f_globals.get("__package__") == __package__:
        level, frame = level + 1, frame.f_back
    return level


def _send_all(releases: list[Release]) -> None:
    for release in releases:
        release.send()


def _report_all(releases: list[Release], error_type: object) -> None:
    """Reports every release, even if one of them raises LockLost."""
    with contextlib.ExitStack() as stack:
        for release in releases:
            stack.callback(release.report, error_type)


def _is_in_task() -> bool:
    try:
        return asyncio.current_task() is not None
    except RuntimeError:
        return False


@atexit.register
def _release_holds() -> None:
    """Leaves the holds to expire if a daemon thread of the application may still be working under one."""
    detect_fork()
    current = threading.current_thread()
    if any(each is not current and not each.name.startswith("holdfast-") for each in threading.enumerate()):
        return
    for hold in [hold for holds in list(registry.holds.values()) for hold in holds]:
        release = hold._stop()
        if release is not None:
            is_reachable = release.send(_CANCEL_SECONDS)
            release.report(SystemExit)
            if not is_reachable:
                return


@in_child
def _disown_holds() -> None:
    """Marks every inherited hold as lost, including those of other threads, whose generators may run here."""
    inherited, thread = registry.holds, threading.get_ident()
    registry.reset()
    for caller, holds in list(inherited.items()):
        for hold in holds:
            lock = hold._lock
            hold._why, hold._owner, hold._permits_owner = hold._why or inherited_reason(), None, None
            hold._unreported.clear()
            # A thread that exists only in the parent may hold the mutex of an old event.
            hold.lost, lock._lost, lock._unpaired_exits = AwaitableEvent(), AwaitableEvent(), 0
            hold.lost.set()
            if caller.thread == thread:
                registry.add(caller, hold)
            else:
                hold._unregister()
                lock._unpaired = [each for each in lock._unpaired if each is not hold]
