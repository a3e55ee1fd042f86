"""One caller's hold on a lock or on permits: its grant, its loss, its notes and its release."""

from __future__ import annotations

import _thread
import contextlib
import contextvars
import functools
import sys
import threading
import warnings
import weakref
from types import FrameType
from typing import TYPE_CHECKING, Any, Callable, Literal, NamedTuple, Protocol, TypeVar, cast

from ._acquire import Grant
from ._arguments import Target, normalize, resource_name, trim
from ._batches import Operation
from ._clock import monotonic, now
from ._concurrency import AwaitableEvent, Job
from ._errors import Json, expect_success, lost_error
from ._events import CallEvent, Hooks, LockEvent, call_hook, emit, is_observed
from ._fork import PerProcess, detect_fork, inherited_reason
from ._loss import CLOSED, NOT_ACQUIRED, RELEASED, Loss
from ._outcomes import has_term_failed, outcome_of
from ._owners import Caller, Owner, Registry, current_caller, identify
from ._pairing import Block, Pair, PairedExit, pair_for
from ._reporter import Reporter
from ._reports import delivery_of
from ._runtime import Lifecycle, Runtime
from ._session import Session

F = TypeVar("F", bound=Callable[..., Any])

# The holds whose `with` blocks were entered in this context. Tasks that a block starts inherit them.
_entered: contextvars.ContextVar[tuple[weakref.ref[Hold], ...]] = contextvars.ContextVar(
    "holdfast_entered", default=()
)
# The holds whose `wrap` the caller may be in, each with the frame of that call.
wrapped: contextvars.ContextVar[tuple[tuple[weakref.ref[Hold], object], ...]] = contextvars.ContextVar(
    "holdfast_wrapped", default=()
)


def enclosing_blocks(lifecycle: Lifecycle | None = None) -> list[Hold]:
    """Returns the holds whose `with` blocks enclose the caller, optionally only those of one client."""
    holds = [hold for each in _entered.get() if (hold := each()) is not None and hold._blocks > 0]
    return [hold for hold in holds if lifecycle is None or hold._lifecycle is lifecycle]


def forget_holds(lifecycle: Lifecycle) -> None:
    """Removes a closed client's idle holds from the registry."""
    for hold in [hold for holds in list(registry.get().holds.values()) for hold in holds]:
        if hold._lifecycle is lifecycle:
            hold._maybe_forget()


class Revocation(NamedTuple):
    """An operator's pending revoke."""

    reason: str
    remaining: float  # Seconds until the hold is lost.


class Hold:
    """What one `with` block or `acquire` call holds. Any thread or task may use it."""

    def __init__(self, state: LockState) -> None:
        self.name = state.target.name
        self.fence = 0
        """The fencing token, which increases with every grant."""
        self.sequencer = ""
        self.sequencers: dict[str, str] = {}
        self.slots: list[int] = []
        """The numbers of the permits, with `slots=True`."""
        self.notes: dict[str, str] = {}
        self.job_key: str | None = None
        """Inside `once`, the job's key. With a Schedule, it is the scheduled time, in UTC."""
        self.lost = AwaitableEvent()
        """Set when the hold is lost, before another client can be granted the lock.

        A shutdown also sets it for a leader's term, which stays valid until the leader has returned.
        """
        self._state = state
        self._grant: Grant | None = None
        self._why: Loss | None = NOT_ACQUIRED  # None exactly while the hold is valid.
        self._caller: Caller | None = None
        self._owner: Owner | None = None
        self._permits_owner: str | None = None  # For permits that one process of a named holder has.
        self._guard: Hold | None = None  # Another hold on which this one depends.
        self._dependent: Hold | None = None
        self._origin: Hold | None = None  # The first of the enclosing holds that let this one skip the queue.
        self._reporter: Reporter | None = None
        self._writes: set[threading.Event] = set()  # One for each pending note write.
        self._outcome: Json | None = None
        self._revision = 0
        self._waited = self._granted_at = 0.0
        self._is_left = False
        self._blocks = 0  # The `with` blocks that use the hold.
        self._watches: dict[Block, weakref.ref[Pair]] = {}  # Until the exit no longer needs its caller.
        self._runtime: Runtime | None = None  # Set when the acquire starts.
        self._interrupt: Callable[[], None] | None = None  # Ends the acquire. None once that is over.
        self._enclosing: list[Hold] = []  # The blocks around the acquire, until that is over.
        self._is_asked_to_stop = False  # Whether a shutdown has set `lost`.
        self._jobs: set[object] = set()  # The jobs that delay the stop of this term.
        self._cancelled_leader: object = None  # This term's task, once a loss or a shutdown has cancelled it.
        self._call_started: float | None = None  # None unless the call has yet to report its outcome.
        self._is_closing = False  # Whether its holder has called `shutdown`, which must not wait for it.
        self._frame: object = None  # Identifies the frame of the outermost `with` statement.
        # The caller's context, until the release or the loss has been reported. `pop` decides who does so.
        self._unreported: list[contextvars.Context] = []

    def __repr__(self) -> str:
        return f"<Hold {self.name!r} fence={self.fence}: {self._why.message if self._why else 'held'}>"

    def check(self) -> None:
        """Raises LockLost if the hold is lost or released. Call it before a step that cannot be undone."""
        loss = self._loss()
        if loss is not None:
            raise lost_error(self.name, loss.message)

    def wrap(self, function: F) -> F:
        """Returns a function that counts as nested in this hold's block, on whichever thread it runs.

        A shutdown still serves its calls: `pool.map(hold.wrap(process), items)`. A wait for a lock that
        the block holds raises NotAcquired.
        """

        @functools.wraps(function)
        def nested(*args: Any, **kwargs: Any) -> Any:
            token = _entered.set((*_entered.get(), weakref.ref(self)))
            call = wrapped.set((*wrapped.get(), (weakref.ref(self), identify(sys._getframe()))))
            try:
                return function(*args, **kwargs)
            finally:
                wrapped.reset(call)
                _entered.reset(token)

        return cast(F, nested)

    def lose(self, why: str) -> None:
        """Marks the hold as lost. It must still be released."""
        self._lose(Loss(why))

    def _lose(self, why: Loss) -> None:
        if self._why is not None:
            return
        self._why = why
        self.lost.set()
        self._state.lost.set()
        if self._dependent is not None:
            self._dependent._lose(why)
        if self._unreported:
            with contextlib.suppress(RuntimeError):  # Without a thread, the release reports the loss.
                self._state.runtime.get().notifier.submit(lambda: self._report_end(why, is_background=True))

    @property
    def revocation(self) -> Revocation | None:
        """The pending revoke, if any. The client learns of it with its next renewal."""
        revoke = None if self._loss() else self._session.revokes.get(self._claim)
        return None if revoke is None else Revocation(revoke[1], max(0, revoke[0] - now()))

    @property
    def note(self) -> str:
        """The lock's note: what the last holder or this one wrote. For several locks, the first one's."""
        return self.notes.get(self._note_key(None), "")

    def write(self, text: str, name: str | None = None) -> None:
        """Writes the note that the next holder gets, or removes it. `name` selects one of several locks."""
        self._begin_write(text, name)()

    async def write_async(self, text: str, name: str | None = None) -> None:
        await self._state.runtime.get().hold_workers.submit(self._begin_write(text, name)).result()

    def signed_sequencer(self, name: str | None = None) -> str:
        """Returns the sequencer signed by a secured cluster. `name` selects one of several resources."""
        view = expect_success(self._post("sign", {}))
        signed = {resource_name(each): str(each["sequencer"]) for each in view["resources"]}
        return signed[trim(self._state.target.names[0] if name is None else normalize("name", name))]

    def release(self) -> None:
        """Releases the hold. Idempotent. Raises LockLost if the hold was lost first."""
        self._state.release(self, None)

    async def release_async(self) -> None:
        await self._state.release_async(self, None)

    def __enter__(self) -> Hold:
        """Returns this hold, which the outermost `with` block releases. A released hold is acquired again."""
        frame = sys._getframe(1)
        pair = pair_for(frame)
        return self._state.acquirer._enter(pair, frame) if self._is_left else self._enter(pair, frame)

    async def __aenter__(self) -> Hold:
        frame = sys._getframe(1)
        pair = pair_for(frame)
        return (
            await self._state.acquirer._enter_async(pair, frame)
            if self._is_left
            else self._enter(pair, frame)
        )

    def _enter(self, pair: Pair | None, frame: FrameType) -> Hold:
        if pair is not None:
            self._begin_block(pair, frame)
        if self._loss() is not None:
            # No exit follows a failed entry, so release the hold here, unless a block still uses it.
            if self._blocks == 0:
                self.release()
            self.check()
        with registry.get().mutex:
            self._blocks += 1
        if pair is not None:
            self._bind(pair)
        return self

    def _bind(self, pair: Pair) -> None:
        """A signal handler's exception can interrupt an exit at any point, even before its first line."""
        pair.hold = self
        if pair.is_statement:  # An ExitStack may be dropped while its locks are in use.
            self._watches[pair.block] = weakref.ref(pair, functools.partial(self._handle_drop, pair.block))

    def _handle_drop(self, block: Block, _: object) -> None:
        """May run in the middle of any code. Unlike `Thread.start`, this takes no mutex and does not wait."""
        if not block.may_still_run and not sys.is_finalizing():
            with contextlib.suppress(RuntimeError):  # No thread can be started.
                _thread.start_new_thread(self._finish_exit, (block,))

    def _finish_exit(self, block: Block) -> None:
        """Repeats the steps of an interrupted exit, which are idempotent."""
        if self._leave(block, BaseException) and self._grant is not None:
            release = self._stop()
            if release is None:
                self._unregister()
                release = Release(self, None, self._session.give_up(self._grant.claim, self._outcome), None)
            release.send()
            release.report(BaseException)
        self._watches.pop(block, None)

    def _begin_block(self, pair: Pair, frame: FrameType | None) -> None:
        """Must precede the check for a loss, so that a concurrent `close` either waits or is noticed."""
        self._runtime = self._state.runtime.get()
        self._runtime.blocks.setdefault(self, current_caller())
        outer = [weakref.ref(each) for each in enclosing_blocks() if each is not self]
        _entered.set((*outer, weakref.ref(self)))
        if self._frame is None and pair.is_statement and frame is not None:
            self._frame = identify(frame)

    def _leave(self, block: Block, error_type: object) -> bool:
        """Ends one `with` block. Returns true if no other one uses the hold."""
        outcome = self._outcome_after(error_type)
        with registry.get().mutex:
            if not block.is_left:
                self._blocks, block.is_left = max(0, self._blocks - 1), True
                if self._blocks == 0:
                    self._outcome = outcome
            if self._blocks > 0:
                self._watches.pop(block, None)
            return self._blocks == 0

    def _record_error(self, error: object) -> None:
        if self._reporter is not None:
            self._reporter.record_error(error)

    def _late_report(self) -> Callable[[], None] | None:
        """Returns what ends the attempt of a block that has released its hold early."""
        reporter, outcome = self._reporter, self._outcome
        if reporter is None or outcome is None or not self._is_left:
            return None
        return lambda: reporter.report_after_release(outcome)

    def _exit(self, pair: Pair, error_type: object) -> None:
        self._state.leave_block(pair.hold or (None if self._is_left else self), pair.block, error_type)

    async def _exit_async(self, pair: Pair, error_type: object) -> None:
        hold = pair.hold or (None if self._is_left else self)
        await self._state.leave_block_async(hold, pair.block, error_type)

    if TYPE_CHECKING:

        def __exit__(self, *error: object) -> None: ...

        async def __aexit__(self, *error: object) -> None: ...

    else:
        __exit__, __aexit__ = PairedExit(_exit), PairedExit(_exit_async)

    @property
    def _session(self) -> Session:
        assert self._grant is not None
        return self._grant.session

    @property
    def _lifecycle(self) -> Lifecycle | None:
        return None if self._runtime is None else self._runtime.lifecycle

    @property
    def _claim(self) -> str:
        assert self._grant is not None
        return self._grant.claim.id

    def _loss(self) -> Loss | None:
        detect_fork()
        if self._why is None and self._grant is not None:
            loss = self._session.loss_of(self._grant.claim)
            if loss is None and self._guard is not None and not self._guard._is_left:
                loss = self._guard._loss()
            if loss or (self.lost.is_set() and not self._is_asked_to_stop):
                self._lose(loss or Loss("`lost` was set"))
        return self._why

    def _depend_on(self, guard: Hold) -> None:
        self._guard, guard._dependent = guard, self
        self.check()

    def _post(self, verb: str, body: Json) -> tuple[int, Json]:
        self.check()
        session = self._session
        status, view = session.nodes.request("POST", f"/v1/claims/{self._claim}:{verb}", body, session.id)
        if status == 410 or view.get("code") == "claim-lost":
            self.lose(view["detail"])
            self.check()
        return status, view

    def _begin_write(self, text: str, name: str | None) -> Callable[[], None]:
        """Returns the function that sends the write, which counts as pending until that has returned."""
        if not isinstance(text, str):
            raise TypeError(f"text must be a string, not {type(text).__name__}")
        key, done = self._note_key(name), threading.Event()
        self._writes.add(done)

        def send() -> None:
            try:
                self._write_note(text, key)
            finally:
                self._writes.discard(done)
                done.set()

        return send

    def _write_note(self, text: str, key: str) -> None:
        while True:
            # `seen` keeps a delayed duplicate from overwriting a later write.
            status, view = self._post("note", {"note": text, "lock": key, "seen": self._revision})
            self._revision = max(self._revision, view.get("claim", view).get("revision", 0))
            if view.get("code") != "note-conflict":  # A conflict means that another write came first.
                break
        expect_success((status, view))
        self.notes[key] = text

    def _wait_for_writes(self) -> None:
        for done in list(self._writes):
            while not done.wait(0.2):
                self.check()

    def _note_key(self, name: str | None) -> str:
        names = self._state.target.names if name is None else [normalize("name", name)]
        return next((key for each in names for key in (each, trim(each)) if key in self.notes), names[0])

    def _begin(self, grant: Grant, waited: float) -> None:
        """Takes over a grant, on the caller's thread or task. Raises LockLost if it has already ended."""
        view = grant.view
        resources = view["resources"]
        self.sequencers = {resource_name(each): each.get("sequencer") for each in resources}
        self.sequencer, self.notes, self._revision = (
            resources[0].get("sequencer"),
            grant.notes,
            view["revision"],
        )
        # A named holder's existing hold may cover more than this call requested.
        for each in resources:
            if "slots" in each and resource_name(each) in map(trim, self._state.target.names):
                self.slots += each["slots"]
        if not grant.claim.is_own:
            self._permits_owner = None
        self._waited, self._granted_at = waited, monotonic()
        self._grant, self._why = grant, None
        loss = grant.session.deliver(grant.claim, grant.max_hold_until, self._lose)
        if loss is not None:
            raise lost_error(self.name, loss.message)
        self.fence = view["fence"]
        if is_observed(self._state.hooks.on_lock):
            emit(self._state.hooks.on_lock, LockEvent("granted", self.name, self.fence, waited))
        self._unreported.append(contextvars.copy_context())
        if self._why is not None:  # Lost while the hook ran.
            self._report_end(self._why)

    def _unregister(self) -> None:
        caller, self._caller = self._caller, None
        if caller is not None:
            registry.get().remove(caller, self)
        self._state.holds.pop(self, None)
        if self._runtime is not None:
            self._runtime.blocks.pop(self, None)
        if self._owner is not None:
            self._owner.suspend(self)

    def _maybe_forget(self) -> None:
        """Keeps the registry from retaining a closed client. The hold can still be released."""
        runtime, caller, grant = self._runtime, self._caller, self._grant
        if runtime is None or caller is None or grant is None or not runtime.lifecycle.closed.is_set():
            return
        is_in_use = self._interrupt is not None or self._blocks > 0
        # `release_holds` must find these at exit: one keeps its session open, and the other outlives it.
        needs_release = grant.claim.is_own and (
            runtime.lifecycle.has_timed_out or self._session.name is not None
        )
        if not (is_in_use or needs_release):
            registry.get().remove(caller, self)

    def _outcome_after(self, error_type: object) -> Json | None:
        """Returns what the end of the hold's outermost `with` block reports, if anything."""
        if self._reporter is not None:
            return self._reporter.outcome_after(error_type, self._loss())
        if self._state.is_guard or error_type is GeneratorExit:
            return None
        loss = self._loss()
        if self._state.target.is_campaign:
            return {"outcome": "failed"} if has_term_failed(error_type, loss, self.lost.is_set()) else None
        return outcome_of(error_type, loss)

    def _stop(self) -> Release | None:
        """Ends the hold in this process, without blocking. Returns None if that has already happened."""
        self._loss()
        with registry.get().mutex:
            if self._is_left or self._grant is None:
                return None
            self._is_left, loss, self._why = True, self._why, self._why or RELEASED
        self._state.last = self
        runtime, claim, outcome = self._state.runtime.get(), self._grant.claim, self._outcome
        runtime.releasing[self] = current_caller()
        is_monitored = self._state.target.overdue_after_ms is not None
        # No release is sent for a named holder's lock. After `close`, the session's end may overtake it.
        is_released = claim.is_own and (loss != CLOSED or self._session.name is not None)
        report = outcome if outcome and delivery_of(outcome, is_released, is_monitored) == "request" else None
        if report is not None and loss == CLOSED:
            runtime.reporting.add(self)
        self._unregister()
        return Release(self, loss, self._session.give_up(claim, outcome), report)

    def _report_call(self, outcome: str) -> None:
        started, self._call_started, hook = self._call_started, None, self._state.hooks.on_call
        if started is not None and hook is not None:
            call_hook("on_call", hook, CallEvent(self.name, outcome, monotonic() - started))

    def _report_end(self, loss: Loss | None, is_background: bool = False) -> None:
        try:
            context = self._unreported.pop()
        except IndexError:
            return
        if loss is None and not is_observed(self._state.hooks.on_lock):
            return
        kind: Literal["released", "lost"] = "released" if loss is None else "lost"
        held, reason = monotonic() - self._granted_at, None if loss is None else loss.message
        event = LockEvent(kind, self.name, self.fence, self._waited, held, reason)
        context.run(emit, self._state.hooks.on_lock, event, is_background)


class Acquirer(Protocol):
    """Acquires the lock again, for a released hold that is used in another `with` block."""

    def _enter(self, pair: Pair | None, frame: FrameType | None) -> Hold: ...

    async def _enter_async(self, pair: Pair | None, frame: FrameType | None) -> Hold: ...


class LockState:
    """The holds of one Lock object, and the rules for which of them an exit or a `release` ends."""

    def __init__(
        self, acquirer: Acquirer, runtime: PerProcess[Runtime], hooks: Hooks, target: Target
    ) -> None:
        self.acquirer, self.runtime, self.hooks, self.target = acquirer, runtime, hooks, target
        self.holds: dict[Hold, None] = {}  # Held or waiting, oldest first.
        self.lost = AwaitableEvent()  # For callers that read `lost` before the grant. Any loss sets it.
        self.last: Hold | None = None
        self.unpaired: list[Hold] = []  # Holds that no `with` statement or ExitStack will release.
        self.unpaired_exits = 0
        self.is_guard = False  # A guard lock reports no outcome.

    def leave_block(self, hold: Hold | None, block: Block, error_type: object) -> None:
        if hold is None or hold._leave(block, error_type):
            if report := None if hold is None else hold._late_report():
                report()
            self.release(hold, error_type)

    async def leave_block_async(self, hold: Hold | None, block: Block, error_type: object) -> None:
        if hold is None or hold._leave(block, error_type):
            if report := None if hold is None else hold._late_report():
                job = self.runtime.get().hold_workers.submit(report)
                if error_type is not GeneratorExit:
                    await job.finish()
            await self.release_async(hold, error_type)

    def release(self, hold: Hold | None, error_type: object) -> None:
        releases = self._stop(hold)
        try:
            # The garbage collector may be finalizing the generator on a thread that the batch would need.
            if len(releases) == 1 and releases[0].is_plain and error_type is not GeneratorExit:
                releases[0].begin(may_block=True).join()
            else:
                _send_all(releases)
            if hold is not None:
                hold._watches.clear()
        except BaseException as error:
            _report_all(releases, type(error))
            raise
        _report_all(releases, error_type)

    async def release_async(self, hold: Hold | None, error_type: object) -> None:
        releases = self._stop(hold)
        job: Operation | Job[None]
        if len(releases) == 1 and releases[0].is_plain:
            job = releases[0].begin(may_block=False)
        else:
            job = self.runtime.get().hold_workers.submit(lambda: _send_all(releases))
        if hold is not None:
            hold._watches.clear()
        try:
            # A coroutine that is being finalized has no running task, and cannot await.
            if error_type is not GeneratorExit or current_caller().task is not None:
                await job.finish()
        except BaseException as error:
            _report_all(releases, type(error))
            raise
        _report_all(releases, error_type)

    def _stop(self, hold: Hold | None) -> list[Release]:
        """Ends the holds that an exit releases. Without `hold`, it ends none that may still be in use."""
        detect_fork()
        hold = hold or self._own_lost_hold()
        with registry.get().mutex:
            ending = [] if hold is None else [hold]
            if hold is None:
                self.unpaired_exits += 1
            elif hold in self.unpaired:
                self.unpaired.remove(hold)
            if self.unpaired_exits >= len(self.unpaired):
                ending, self.unpaired, self.unpaired_exits = ending + self.unpaired, [], 0
            is_ambiguous = hold is None and bool(self.unpaired)
        if is_ambiguous:
            text = f"{self.target.name} stays held until all its holds are released."
            text += " Use `with`, or release each Hold."
            warnings.warn(text, RuntimeWarning, stacklevel=_outside_stacklevel())
        return [release for each in ending if (release := each._stop()) is not None]

    def _own_lost_hold(self) -> Hold | None:
        """A loss belongs to the caller that acquired the hold. A valid hold may have been passed on."""
        own = [each for each in list(self.unpaired) if each._caller == current_caller()]
        return own[0] if len(own) == 1 and own[0]._loss() is not None else None


class Release:
    """The rest of a release after `Hold._stop`. `begin` can replace `send` if the release is plain."""

    def __init__(self, hold: Hold, loss: Loss | None, is_needed: bool, outcome: Json | None) -> None:
        self._hold, self._loss, self._is_needed = hold, loss, is_needed
        self._runtime = hold._state.runtime.get()
        self._outcome = outcome  # Set if it needs a request of its own.

    @property
    def is_plain(self) -> bool:
        """Whether it consists of exactly one request."""
        hold = self._hold
        return (
            self._is_needed and self._outcome is None and hold._claim not in hold._session.before_late_release
        )

    def begin(self, may_block: bool) -> Operation:
        self._delay_shutdown()
        try:
            return self._hold._session.begin_release(self._hold._claim, self._finish, may_block)
        except BaseException:
            self._runtime.releasing.pop(self._hold, None)
            raise

    def send(self, timeout: float | None = None) -> bool:
        """Returns false if no node responded."""
        hold, response = self._hold, None
        try:
            if self._outcome is not None and hold._reporter is not None:
                hold._reporter.report(self._outcome)
            elif self._outcome is not None:
                hold._session.report(hold._claim, self._outcome)
            if self._is_needed:
                self._delay_shutdown()
                response = hold._session.release(hold._claim, timeout)
        finally:
            self._runtime.releasing.pop(hold, None)
            self._runtime.reporting.discard(hold)
        self._finish(response)
        return response is not None or not self._is_needed

    def _delay_shutdown(self) -> None:
        if self._loss is None:
            self._hold._session.releasing_holds.add(self._hold._claim)

    def _finish(self, response: tuple[int, Json] | None) -> None:
        hold = self._hold
        self._runtime.releasing.pop(hold, None)
        if response is None:
            hold._session.release_after_stop(hold._claim)
            self._runtime.finish_closing()
            return
        status, body = response
        # A forgotten claim was released by an earlier attempt.
        if status >= 400 and not body.get("forgotten"):
            self._loss = self._loss or Loss(str(body.get("detail", status)))
            hold.lost.set()
        elif hold._owner is not None:
            hold._owner.remove(hold)

    def report(self, error_type: object) -> None:
        self._hold._report_end(self._loss)
        if self._loss is not None:
            self._hold._report_call("lost")
        elif self._hold._reporter is not None and self._hold._reporter.call_outcome is not None:
            self._hold._report_call(self._hold._reporter.call_outcome)
        else:  # A block that releases its hold early has no outcome yet.
            self._hold._report_call((self._hold._outcome or {}).get("outcome", "acquired"))
        # An exception from the `with` block is more useful than the loss.
        if self._loss is not None and error_type is None:
            raise lost_error(self._hold.name, self._loss.message)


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


def _disown_holds(inherited: Registry[Hold]) -> None:
    """Marks every inherited hold as lost, including those of other threads, whose generators may run here."""
    for caller, holds in list(inherited.holds.items()):
        for hold in holds:
            state = hold._state
            hold._why, hold._owner, hold._permits_owner = hold._why or Loss(inherited_reason()), None, None
            hold._unreported.clear()
            hold._watches.clear()
            # A thread that exists only in the parent may hold the mutex of an old event.
            hold.lost, state.lost, state.unpaired_exits = AwaitableEvent(), AwaitableEvent(), 0
            hold.lost.set()
            if caller.thread == threading.get_ident():
                registry.get().add(caller, hold)
            else:
                hold._unregister()
                state.unpaired = [each for each in state.unpaired if each is not hold]


registry: PerProcess[Registry[Hold]] = PerProcess(Registry, _disown_holds)
