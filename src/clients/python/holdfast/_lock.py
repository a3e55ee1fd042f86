"""The Lock object. It runs an Acquisition on the calling thread or task, and releases the resulting hold."""

from __future__ import annotations

import contextlib
import functools
import inspect
import math
import sys
import uuid
from types import FrameType
from typing import TYPE_CHECKING, Any, Callable, Iterator, TypeVar, cast, overload

from ._acquire import Acquisition, Blocking, Pause
from ._arguments import Duration, Limits, Target, seconds
from ._batches import Operation
from ._clock import monotonic
from ._concurrency import AwaitableEvent
from ._errors import NotAcquired, Unavailable
from ._events import FailedWait, Hooks, LockEvent, emit, emit_failed_wait, outcome_without_grant, warn_visibly
from ._fork import PerProcess
from ._hold import Hold, LockState, enclosing_blocks, registry, wrapped
from ._loss import NOT_ACQUIRED
from ._owners import Caller, awaits_current_task, choose_owner, current_caller, named_owner, stack_of
from ._pairing import Pair, PairedExit, pair_for
from ._places import Places
from ._runtime import Runtime, closed_error

F = TypeVar("F", bound=Callable[..., Any])

_CANCEL_SECONDS = 1.0


class Lock:
    """A lock or permits, for `with`, `async with`, `acquire` or as a decorator. Each use gets its own Hold.

    Threads and tasks may share this object. `fence`, `note`, `lost` and the methods refer to the caller's
    own hold, or else to the oldest one; code that moves between threads must use the Hold instead. Locks are
    not reentrant: acquiring one inside its own `with` statement raises NotAcquired.
    """

    def __init__(
        self,
        runtime: PerProcess[Runtime],
        holder: str | None,
        hooks: Hooks,
        target: Target,
        limits: Limits,
    ) -> None:
        self.name = target.name
        self._holder, self._limits = holder, limits
        self._state = LockState(self, runtime, hooks, target)

    @property
    def _live_hold(self) -> Hold | None:
        caller, holds = current_caller(), [hold for hold in list(self._state.holds) if hold.fence]
        own = [hold for hold in holds if hold._caller == caller]
        return own[-1] if own else next(iter(holds), None)

    @property
    def _hold(self) -> Hold:
        return self._live_hold or self._state.last or Hold(self._state)

    @property
    def fence(self) -> int | None:
        return self._hold.fence or None

    @property
    def sequencer(self) -> str | None:
        return self._hold.sequencer or None

    @property
    def lost(self) -> AwaitableEvent:
        hold = self._live_hold
        return self._state.lost if hold is None or hold is self._state.last else hold.lost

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

    @overload
    def acquire(self) -> Hold: ...

    @overload
    def acquire(self, blocking: bool = True, timeout: Duration | None = None) -> Hold | None: ...

    def acquire(self, blocking: bool = True, timeout: Duration | None = None) -> Hold | None:
        """Returns the hold, which the caller must release. Raises NotAcquired if the lock's `wait` ends.

        With `blocking=False` or a `timeout`, it returns None if the lock is taken. `timeout` replaces the
        lock's `wait` and `deadline`, and raises Unavailable if no node has responded by then.
        """
        limits = self._limits_of(blocking, timeout)
        with _suppressing_taken(limits is not None):
            return self._enter(None, None, limits)
        return None

    @overload
    async def acquire_async(self) -> Hold: ...

    @overload
    async def acquire_async(self, blocking: bool = True, timeout: Duration | None = None) -> Hold | None: ...

    async def acquire_async(self, blocking: bool = True, timeout: Duration | None = None) -> Hold | None:
        limits = self._limits_of(blocking, timeout)
        with _suppressing_taken(limits is not None):
            return await self._enter_async(None, None, limits)
        return None

    def _limits_of(self, blocking: bool, timeout: Duration | None) -> Limits | None:
        """As with `threading.Lock`, a timeout of -1 means none, and one of 0 tries once."""
        if not isinstance(blocking, bool):
            raise TypeError("blocking must be True or False. For a time limit, pass timeout=")
        limit = seconds("timeout", timeout)
        limit = None if limit == -1 else limit
        if limit is not None and limit < 0:
            raise ValueError("timeout must not be negative")
        if not blocking or limit == 0:
            return Limits(0, limit or self._limits.deadline)
        return None if limit is None else Limits(None, limit)

    def release(self) -> None:
        """Releases the hold from `acquire`. If there may be several, use `Hold.release` instead."""
        self._check_acquired()
        self._state.release(None, None)

    async def release_async(self) -> None:
        self._check_acquired()
        await self._state.release_async(None, None)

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

    def _enter(self, pair: Pair | None, frame: FrameType | None, limits: Limits | None = None) -> Hold:
        caller, limits = current_caller(), limits or self._limits
        # Waiting blocks the event loop. If another of its tasks has the lock, the wait would never end.
        if limits.wait == 0 or caller.task is None or not _has_other_task(caller):
            return self._take(pair, frame, limits)
        try:
            return self._take(pair, frame, limits._replace(wait=0))
        except NotAcquired as error:
            text = f"{error}. Waiting here would block the loop's other tasks: use `async with`"
            raise NotAcquired(error.code, text, error.problem) from None

    def _take(self, pair: Pair | None, frame: FrameType | None, limits: Limits) -> Hold:
        call = _Call(self, pair, frame, limits, self._state.runtime.get().places, may_block=True)
        step = call.acquisition.step
        try:
            call.admit()
            pause = step()
            while pause is not None:
                if isinstance(pause, Pause):
                    pause.event.wait(call.begin_pause(pause))
                    pause = call.resume(pause)
                elif (left := call.time_left()) is None:
                    pause = step()
                else:
                    job = call.acquisition.workers.submit(step)  # A step cannot be cut short.
                    while not job.done.wait(left):
                        left = call.time_left()
                    pause = job.wait()
            return call.complete()
        except BaseException as error:  # Including KeyboardInterrupt and gevent's Timeout.
            if withdrawal := call.cancel(error):
                withdrawal.wait(_CANCEL_SECONDS)
            raise

    async def _enter_async(
        self, pair: Pair | None, frame: FrameType | None, limits: Limits | None = None
    ) -> Hold:
        places = self._state.runtime.get().places_of_loop()
        call = _Call(self, pair, frame, limits or self._limits, places, may_block=False)
        try:
            call.admit()
            pause = call.acquisition.step()
            while pause is not None:
                if isinstance(pause, Pause):
                    await pause.event.wait_async(call.begin_pause(pause))
                    pause = call.resume(pause)
                else:
                    left, job = call.time_left(), call.acquisition.workers.submit(call.acquisition.step)
                    while not await job.done.wait_async(left):
                        left = call.time_left()
                    pause = job.wait()
            return call.complete()
        except BaseException as error:
            # A coroutine that is being closed cannot await.
            if (withdrawal := call.cancel(error)) and not isinstance(error, GeneratorExit):
                await withdrawal.wait_async(_CANCEL_SECONDS)
            raise

    def _exit_block(self, pair: Pair, error_type: object) -> None:
        self._state.leave_block(pair.hold, pair.block, error_type)

    async def _exit_block_async(self, pair: Pair, error_type: object) -> None:
        await self._state.leave_block_async(pair.hold, pair.block, error_type)

    if TYPE_CHECKING:

        def __exit__(self, *error: object) -> None: ...

        async def __aexit__(self, *error: object) -> None: ...

    else:
        __exit__, __aexit__ = PairedExit(_exit_block), PairedExit(_exit_block_async)

    def _check_acquired(self) -> None:
        if not self._state.unpaired:
            raise RuntimeError(f"{self.name} was not acquired with acquire(), or is already released")


class _Call:
    """The parts of an acquire that never block, and so are the same on a thread and in a task."""

    def __init__(
        self,
        lock: Lock,
        pair: Pair | None,
        frame: FrameType | None,
        limits: Limits,
        places: Places,
        may_block: bool,
    ) -> None:
        self._lock, self._pair, self._hold = lock, pair, Hold(lock._state)
        self._started, self._has_waited = monotonic(), False
        self._is_past_deadline = False
        hold, caller, target = self._hold, current_caller(), lock._state.target
        if not target.is_campaign:
            hold._call_started = self._started
        if pair is None and target.overdue_after_ms is not None:
            raise TypeError("overdue_after needs a `with` block, because release() reports no outcome")
        enclosing, owner = registry.get().of(caller), None
        self._frame = frame
        runtime = self._runtime = hold._runtime = lock._state.runtime.get()
        blocks = [] if target.is_campaign else enclosing_blocks(runtime.lifecycle)
        if lock._holder is None and limits.wait != 0:
            _check_not_nested(hold, enclosing + blocks)
        outer = _sharer_among(blocks, target) if lock._holder is None else None
        # Calls inside a hold that adds nothing to the outer one keep its owner, so their cycles are detected.
        is_covered = outer is not None and len(target.shared_locks & outer._state.target.shared_locks) == len(
            target.names
        )
        if outer is not None:
            target = target._replace(fields={"beside": outer._claim, **target.fields})
            hold._origin = outer._origin or outer
        if lock._holder is not None:
            # A wait inside a block that has its own permits uses their owner, because it keeps them.
            owner = next((each._permits_owner for each in enclosing if each._permits_owner), None)
            if not target.lock_names:
                owner = hold._permits_owner = owner or str(uuid.uuid4())
            owner = owner or named_owner(lock._holder)
        elif pair is not None and pair.is_statement and frame is not None and not is_covered:
            hold._owner = choose_owner([each._owner for each in enclosing if each._owner], frame, target)
            hold._owner.add(hold, frame, target)
            owner = hold._owner.id
        is_own = lock._holder is None or not target.lock_names
        # A nested call must not wait behind acquires that may need its hold's release.
        is_nested = any(not each._state.target.is_campaign for each in blocks)
        self.acquisition = Acquisition(
            runtime, target, limits, owner, is_own, None if is_nested else places, may_block
        )
        self._undecided = [True]  # `pop` decides between the grant and a shutdown.
        hold._interrupt = self._interrupt
        hold._enclosing = blocks
        if not lock._state.holds:
            lock._state.lost.clear()
        hold._caller, lock._state.holds[hold] = caller, None
        registry.get().add(caller, hold)

    def admit(self) -> None:
        """Follows the registration, so that a concurrent shutdown either finds the call or is noticed."""
        if self._runtime.lifecycle.is_draining and not self._hold._enclosing:
            raise closed_error()

    def _interrupt(self) -> None:
        """Withdraws the claim from another thread, because the caller's may be inside a signal handler."""
        try:
            self._undecided.pop()
        except IndexError:
            return
        needs_release = self.acquisition.cancel()
        self._hold._interrupt = None
        self.acquisition.wake()
        if needs_release:
            self.acquisition.withdraw()

    def time_left(self, most: float | None = None) -> float | None:
        """Shortens a wait to the call's deadline. Raises the call's error if that has passed."""
        acquisition = self.acquisition
        left = (acquisition.gives_up_queued_at if self._has_waited else acquisition.gives_up_at) - monotonic()
        if left > 0:
            return most if left == math.inf else min(left, left if most is None else most)
        self._is_past_deadline, name = True, self._lock.name
        if self._has_waited:
            raise NotAcquired("wait-timeout", f"{name} was not acquired within its deadline")
        text = f"no node served the acquire of {name} within its deadline"
        raise Unavailable("unavailable", "; ".join([text, *self._runtime._nodes.list_failures()]))

    def begin_pause(self, pause: Pause) -> float | None:
        """Reports the first wait for a holder, and returns how long the pause may last."""
        if not self._has_waited and not pause.is_in_client:
            self._has_waited = True
            self._maybe_warn_of_inherited_hold()
            emit(
                self._lock._state.hooks.on_lock,
                LockEvent("waiting", self._lock.name, blocked_by=pause.blocked_by),
            )
        return self.time_left(pause.seconds)

    def resume(self, pause: Pause) -> Pause | Blocking | None:
        if not isinstance(pause.event, Operation):  # A response that has arrived counts, even if it is late.
            self.time_left()
        return self.acquisition.step()

    def _maybe_warn_of_inherited_hold(self) -> None:
        """Only the application knows whether the block that started this task also waits for it."""
        hold = self._hold
        if self._lock._holder is not None or self._runtime.has_warned_of_inherited_hold:
            return
        if hold._caller and hold._caller.task and any(_is_in_the_way(each, hold) for each in hold._enclosing):
            self._runtime.has_warned_of_inherited_hold = True
            text = f"a task waits for {hold.name}, which is held by the block that started the task"
            warn_visibly(f"{text}. If that block waits for the task, they deadlock: pass the hold instead")

    def complete(self) -> Hold:
        try:
            self._undecided.pop()
        except IndexError:
            raise closed_error() from None
        assert self.acquisition.grant is not None
        self._hold._reporter = self.acquisition.reporter
        if self._pair is not None:
            self._hold._begin_block(self._pair, self._frame)
        self._hold._begin(self.acquisition.grant, monotonic() - self._started)
        if self._pair is not None:
            self._hold._blocks = 1
            self._hold._bind(self._pair)
        else:
            self._hold._report_call("acquired")
            with registry.get().mutex:
                self._lock._state.unpaired.append(self._hold)
        self._hold._interrupt, self._hold._enclosing = None, []
        self._hold._maybe_forget()  # A concurrent `close` has skipped it.
        return self._hold

    def cancel(self, error: BaseException) -> Operation | None:
        """Withdraws the claim if it may exist. Returns that withdrawal if the caller should wait for it."""
        needs_release = self.acquisition.cancel()
        withdrawal = self.acquisition.withdraw() if needs_release else None
        hold = self._hold
        hold._why, hold._interrupt, hold._enclosing = hold._why or NOT_ACQUIRED, None, []
        hold._watches.clear()
        hold._unregister()
        if hold._owner is not None and not needs_release:
            hold._owner.remove(hold)
        if self._has_waited and not hold.fence:
            failure = FailedWait(hold.name, monotonic() - self._started, error)
            emit_failed_wait(self._lock._state.hooks, failure)
        hold._report_call(outcome_without_grant(error))
        return None if self._is_past_deadline or isinstance(error, Unavailable) else withdrawal


@contextlib.contextmanager
def _suppressing_taken(is_wanted: bool) -> Iterator[None]:
    try:
        yield
    except NotAcquired as error:
        if not is_wanted or error.code not in ("locked", "wait-timeout"):
            raise


def _sharer_among(blocks: list[Hold], target: Target) -> Hold | None:
    """Returns an enclosing hold that shares one of the shared locks.

    The new claim must then not queue behind a writer, which is waiting for that hold. A hold that has
    skipped the queue passes that on only while its origin lasts, or readers that start one another would
    starve the writer. A call that the block waits for is exempt, because it would deadlock.
    """
    sharers = (each for each in reversed(blocks) if each._state.target.shared_locks & target.shared_locks)
    for each in sharers:
        if each._loss() is None and ((each._origin or each)._loss() is None or _is_waiting_for_caller(each)):
            return each
    return None


def _has_other_task(caller: Caller) -> bool:
    """Returns true if another task on the caller's thread holds a lock or waits for one."""
    return any(
        other.thread == caller.thread and other != caller and not all(each.lost.is_set() for each in holds)
        for other, holds in list(registry.get().holds.items())
    )


def _is_waiting_for_caller(hold: Hold) -> bool:
    """Whether the hold's `with` statement cannot end while the caller waits."""
    owner = hold._caller
    if owner == current_caller():
        return hold._frame in stack_of(sys._getframe())
    return owner is not None and awaits_current_task(owner.task, hold._frame)


def _is_wrapping_caller(hold: Hold) -> bool:
    return any(each() is hold and frame in stack_of(sys._getframe()) for each, frame in wrapped.get())


def _is_in_the_way(hold: Hold, wanted: Hold) -> bool:
    held, state = hold._state, wanted._state
    return held.runtime is state.runtime and held.target.conflicts_with(state.target) and hold._loss() is None


def _check_not_nested(wanted: Hold, enclosing: list[Hold]) -> None:
    for hold in enclosing:
        if _is_in_the_way(hold, wanted) and (_is_waiting_for_caller(hold) or _is_wrapping_caller(hold)):
            wanted._report_call("not-acquired")
            text = f"{wanted.name} was not acquired: an enclosing `with` block holds it"
            raise NotAcquired("deadlock", text)
