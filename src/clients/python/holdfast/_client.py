"""The Holdfast class: the entry point of the public API."""

from __future__ import annotations

import _thread
import asyncio
import atexit
import contextlib
import contextvars
import functools
import inspect
import numbers
import os
import threading
from typing import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Mapping, TypeVar

from . import _changes, _divide, _elections, _inspection, _process
from ._arguments import (
    Duration,
    Limits,
    Resource,
    Target,
    check_finished,
    check_type,
    lock_target,
    metadata_field,
    milliseconds,
    named_session_id,
    normalize,
    seconds,
    semaphore_target,
    trim,
    without_none,
)
from ._attempt import Attempt
from ._changes import ChangeSource, Leader, LeaderSource
from ._clock import monotonic
from ._concurrency import is_held_by_caller, run_in_thread
from ._errors import HoldfastError, Json, lost_earlier_error, rejection_error
from ._events import CallEvent, FailedWait, Hook, Hooks, SessionState, warn_visibly
from ._fork import PerProcess
from ._health import Health, check_health
from ._hold import Hold, enclosing_blocks, forget_holds, registry
from ._inspection import Holders, SemaphoreStatus
from ._lock import Lock
from ._nodes import Nodes
from ._once import Job, OnceResult, Schedule, identify_job, job_target
from ._owners import Caller, current_caller
from ._runtime import Lifecycle, Runtime, closed_error, host_label
from ._session import Session
from ._shutdown import deadlines_after, holds_in_use, is_needed_by_work, stop_waits_and_terms, wait_until
from ._term_jobs import TermJob

T = TypeVar("T")

_LABEL_LENGTH_MAX = 128
_BLOCKS_SECONDS = 5.0  # How long `close` waits for `with` blocks.

atexit.register(_process.release_holds)


class Holdfast:
    """A client. Threads, tasks and forked processes may share it. Durations are seconds or timedeltas.

    It connects on first use. All of its locks in one process share a session, which a thread renews. A hold
    belongs to the process that acquired it: after a fork, it counts as lost in the child.

    With `as_`, locks belong to that named holder, such as a pipeline's ID, across processes and machines.
    They stay held until `release_all()`, or until no process has renewed them for `ttl`. Permits are still
    released with their `with` block.
    """

    def __init__(
        self,
        endpoints: str | Iterable[str] | None = None,
        ttl: Duration | None = None,
        lock_delay: Duration | None = None,
        label: str | None = None,
        token: str | Callable[[], str] | None = None,
        ca: str | os.PathLike[str] | None = None,
        timeout: Duration | None = None,
        as_: str | None = None,
        *,
        metadata: Mapping[str, str] | None = None,
        on_lock: Hook | None = None,
        on_wait_failed: Callable[[FailedWait], object] | None = None,
        on_call: Callable[[CallEvent], object] | None = None,
        on_state: Callable[[SessionState], object] | None = None,
    ) -> None:
        for argument, value in (
            ("label", label),
            ("token", None if callable(token) else token),
            ("as_", as_),
        ):
            check_type(argument, value, str, "a string")
        for argument, hook, event in (
            ("on_lock", on_lock, "LockEvent"),
            ("on_wait_failed", on_wait_failed, "FailedWait"),
            ("on_call", on_call, "CallEvent"),
            ("on_state", on_state, "SessionState"),
        ):
            if hook is not None and (not callable(hook) or inspect.iscoroutinefunction(hook)):
                raise TypeError(f"{argument} must be a synchronous function that takes a {event}")
        nodes = self._nodes = Nodes(endpoints, token, ca, seconds("timeout", timeout))
        name = self._name = as_ or None
        lifecycle = self._lifecycle = Lifecycle()
        self._hooks = Hooks(on_lock, on_wait_failed, on_call)
        common = {
            "lockDelayMs": milliseconds("lock_delay", lock_delay),
            "label": label or _default_label(name),
            "metadata": metadata_field(metadata),
        }
        fields = without_none({**common, "ttlMs": milliseconds("ttl", ttl)})
        self._runtime = PerProcess(lambda: Runtime(nodes, fields, name, lifecycle, on_state))
        # A named holder's `once` takes its guard lock in a session that no other process shares.
        self._guard_runtime = PerProcess(lambda: Runtime(nodes, without_none(common), None, lifecycle))

    def lock(
        self,
        name: str | Iterable[Resource],
        wait: Duration | None = None,
        shared: bool = False,
        max_hold: Duration | None = None,
        min_hold: Duration | None = None,
        latest: str | None = None,
        latest_number: int | None = None,
        *,
        lock_delay: Duration | None = None,
        metadata: Mapping[str, str] | None = None,
        beside: Hold | None = None,
        overdue_after: Duration | None = None,
        keep_error: bool = False,
        deadline: Duration | None = None,
    ) -> Lock:
        """Returns a lock, which is not yet acquired. Acquiring raises NotAcquired after `wait`.

        `wait=0` tries once, and None waits indefinitely. A list is acquired atomically:
        `lock(["acct/1", {"lock": "rates", "mode": "shared"}, {"semaphore": "db", "permits": 2}])`.

        `deadline` limits the whole acquisition, whatever the cluster does. It raises NotAcquired if the lock
        is taken, and otherwise Unavailable. It does not limit the block or the release.

        Of all waiters with the same `latest` key, only the newest stays queued, or the one with the highest
        `latest_number`. The others raise NotAcquired.

        With `beside`, a hold of this client, the claim bypasses the queues of that hold's shared locks.
        `overdue_after` makes the lock a monitored job, whose attempts are its `with` blocks.
        `keep_error` stores the message of its exception, which anyone who can read the lock can read.
        """
        check_type("latest", latest, str, "a string")
        check_type("latest_number", latest_number, numbers.Number, "an integer")
        fields = _claim_fields(max_hold, min_hold, lock_delay, metadata, beside)
        target = lock_target(name, shared, {**fields, "latest": latest, "latestNumber": latest_number})
        if overdue_after is not None:
            target = target.monitored(overdue_after)._replace(keeps_error=keep_error, create_reporter=Attempt)
        return self._create(target, wait, deadline)

    def permits(
        self,
        name: str,
        count: int = 1,
        capacity: int | None = None,
        wait: Duration | None = None,
        max_hold: Duration | None = None,
        slots: bool = False,
        *,
        min_hold: Duration | None = None,
        lock_delay: Duration | None = None,
        metadata: Mapping[str, str] | None = None,
        beside: Hold | None = None,
        deadline: Duration | None = None,
    ) -> Lock:
        """Returns permits of a semaphore, to be used like a lock. `capacity` creates a missing semaphore.

        `set_capacity` overrides it.
        With `slots=True`, `Hold.slots` has the numbers of the permits, counted from 0.
        """
        check_type("count", count, numbers.Number, "an integer")
        check_type("capacity", capacity, numbers.Number, "an integer")
        fields = _claim_fields(max_hold, min_hold, lock_delay, metadata, beside)
        fields.update(permits=count, capacity=capacity, slots=slots or None)
        return self._create(semaphore_target(name, fields), wait, deadline)

    def once(
        self,
        name: str,
        key: str | int | Schedule,
        work: Callable[[Hold], T],
        *,
        wait: Duration | None = None,
        max_hold: Duration | None = None,
        overdue_after: Duration | None = None,
        keep_error: bool = False,
        deadline: Duration | None = None,
    ) -> OnceResult[T]:
        """Runs `work` under the lock, unless the job `key` has already succeeded.

        An integer key is also skipped if a job with a higher number has succeeded. With a Schedule, the key
        is the last scheduled time, and the job is monitored.
        """
        identity, started = identify_job(key), monotonic()
        lock = self.lock(normalize("name", name), wait, max_hold=max_hold, overdue_after=overdue_after)
        _set_deadline(lock, deadline)
        lock._state.target = job_target(lock._state.target, identity, keep_error)
        with lock as hold, contextlib.ExitStack() as stack:
            job = Job(hold, identity)
            if self._name is not None:
                hold._depend_on(stack.enter_context(self._guard(hold, lock._limits, started)))
            if not job.is_due():
                return OnceResult(False, None, hold.note)
            result = check_finished(work(hold), "Use once_async instead.")
            job.check_completed()
            job.record()
            return OnceResult(True, result, hold.note)

    async def once_async(
        self,
        name: str,
        key: str | int | Schedule,
        work: Callable[[Hold], Awaitable[T]],
        *,
        wait: Duration | None = None,
        max_hold: Duration | None = None,
        overdue_after: Duration | None = None,
        keep_error: bool = False,
        deadline: Duration | None = None,
    ) -> OnceResult[T]:
        """Like `once`. From Python 3.11, work that swallows its task's cancellation raises NotRecorded."""
        identity, started, workers = identify_job(key), monotonic(), self._runtime.get().hold_workers
        lock = self.lock(normalize("name", name), wait, max_hold=max_hold, overdue_after=overdue_after)
        _set_deadline(lock, deadline)
        lock._state.target = job_target(lock._state.target, identity, keep_error)
        async with TermJob() as term_job, lock as hold, contextlib.AsyncExitStack() as stack:
            job = Job(hold, identity)
            if self._name is not None:
                hold._depend_on(await stack.enter_async_context(self._guard(hold, lock._limits, started)))
            if not await workers.submit(job.is_due).result():
                return OnceResult(False, None, hold.note)
            await asyncio.sleep(0)  # Delivers a pending cancellation before the work starts.
            hold.check()
            result = check_finished(await term_job.run(job, work), "Await it inside the work.")
            job.check_completed()
            await workers.submit(job.record).finish()
            return OnceResult(True, result, hold.note)

    def elect(self, name: str, lead: Callable[[Hold], T], *, value: str | None = None) -> T:
        """Runs `lead` once elected, and returns its result. Campaigns again if leadership was lost.

        `lead` must stop when `lost` is set on its argument. Observers see `value`, such as an address.
        """
        return _elections.elect(
            self._candidate(name, value), lambda term: check_finished(lead(term), "Use elect_async instead.")
        )

    async def elect_async(
        self, name: str, lead: Callable[[Hold], Awaitable[T]], *, value: str | None = None
    ) -> T:
        """Like `elect`, but cancels `lead` when leadership is lost."""
        return await _elections.elect_async(self._candidate(name, value), lead)

    def divide(
        self,
        name: str,
        keys: _divide.Keys,
        work: Callable[[str, Hold], object],
        *,
        refresh: Duration = 5,
        on_error: _divide.OnError | None = None,
        lock_delay: Duration | None = None,
        metadata: Mapping[str, str] | None = None,
    ) -> None:
        """Divides the keys evenly among all clients that call this with the same name, until a shutdown.

        Calls `work(key, hold)` for each of this client's keys, on a thread of its own and under that key's
        lock. `work` must return when `hold.lost` is set, and only then is the lock released. If it ends
        sooner, it is called again after a pause, and `on_error(key, error)` gets its exception.

        `keys` may be a function, which is called every `refresh`.
        """
        threaded = _divide.on_thread(work)
        asyncio.run(
            self.divide_async(
                name,
                keys,
                threaded,
                refresh=refresh,
                on_error=on_error,
                lock_delay=lock_delay,
                metadata=metadata,
            )
        )

    async def divide_async(
        self,
        name: str,
        keys: _divide.AsyncKeys,
        work: _divide.KeyWork,
        *,
        refresh: Duration = 5,
        on_error: _divide.OnError | None = None,
        lock_delay: Duration | None = None,
        metadata: Mapping[str, str] | None = None,
    ) -> None:
        """Like `divide`, but runs `work` in a task, and cancels it when its key moves."""
        if self._name is not None:
            text = "All processes of a named holder would get each key. Use a client without as_."
            raise HoldfastError("invalid", text)
        if self._lifecycle.is_draining:
            raise closed_error()
        fields = _claim_fields(None, None, lock_delay, metadata, None)
        calls = _divide.Calls(
            lambda lock: self._campaign(lock_target(lock, True, {"lockDelayMs": 0})),
            lambda lock: self._campaign(lock_target(lock, False, fields)),
            self.holders_async,
            self.changes_async,
            lambda: self._lifecycle.is_draining,
        )
        division = _divide.Division(calls, normalize("name", name), work, on_error)
        await division.run(keys, seconds("refresh", refresh) or 0)

    def observe(self, name: str) -> Iterator[Leader | None]:
        """Yields an election's current leader and then each new one, or None while there is no leader."""
        return _changes.iterate(LeaderSource(self._nodes, normalize("name", name)), self._end_of_call())

    def observe_async(self, name: str) -> AsyncIterator[Leader | None]:
        return _changes.iterate_async(LeaderSource(self._nodes, normalize("name", name)), self._end_of_call())

    def changes(self, prefix: str = "", since: int | None = None) -> Iterator[Json]:
        """Yields every change below `prefix` after the revision `since`, or from the start of iteration."""
        return _changes.iterate(self._change_source(prefix, since), self._end_of_call())

    def changes_async(self, prefix: str = "", since: int | None = None) -> AsyncIterator[Json]:
        return _changes.iterate_async(self._change_source(prefix, since), self._end_of_call())

    def holders(self, name: str) -> Holders:
        """Lists all holders of a lock or semaphore. The result may be out of date by the time it arrives."""
        return _inspection.list_holders(self._open_nodes(), normalize("name", name))

    async def holders_async(self, name: str) -> Holders:
        return await self._on_worker(lambda: self.holders(name))

    def semaphore_status(self, name: str) -> SemaphoreStatus | None:
        """Reads a semaphore's capacity and use. Returns None if it is neither set nor in use."""
        return _inspection.read_semaphore(self._open_nodes(), normalize("name", name))

    async def semaphore_status_async(self, name: str) -> SemaphoreStatus | None:
        return await self._on_worker(lambda: self.semaphore_status(name))

    def set_capacity(self, name: str, capacity: int) -> None:
        """Sets a semaphore's capacity, which overrides that of every acquire. Needs the `operate` role."""
        _inspection.write_capacity(self._open_nodes(), normalize("name", name), capacity)

    async def set_capacity_async(self, name: str, capacity: int) -> None:
        await self._on_worker(lambda: self.set_capacity(name, capacity))

    def _open_nodes(self) -> Nodes:
        if self._end_of_call().is_set():
            raise closed_error()
        return self._nodes

    async def _on_worker(self, call: Callable[[], T]) -> T:
        context = contextvars.copy_context()  # It shows whether the call is nested.
        runtime = self._runtime.get()
        workers = runtime.hold_workers if enclosing_blocks(self._lifecycle) else runtime.workers
        return await workers.submit(lambda: context.run(call)).result()

    def health(self) -> Health:
        """Reports whether a node responds within two seconds and knows a leader. Does not raise."""
        return (
            Health(False, "the client is closed")
            if self._lifecycle.is_draining
            else check_health(self._nodes)
        )

    async def health_async(self) -> Health:
        return await run_in_thread(self.health).result()

    def release_all(self) -> None:
        """Releases everything that the named holder has, in any process. Raises LockLost after a loss."""
        if self._name is None:
            raise HoldfastError("invalid", "release_all() needs a named holder (as_). Use close() instead.")
        runtime, call = self._runtime.get(), object()
        runtime.releasing[call] = current_caller()  # A shutdown waits for it.
        try:
            runtime.release_session()
            self._close_named(self._name)
        finally:
            runtime.releasing.pop(call, None)

    def _close_named(self, holder: str) -> None:
        path = f"/v1/sessions/{named_session_id(holder)}"
        status, view = self._nodes.request("GET", path)
        session = view["ended"] if status == 410 else view
        loss = rejection_error(view, holder) if status == 410 and session.get("lostHolds") else None
        if status == 200 and session.get("ended"):
            loss = lost_earlier_error(
                [name for each in session["ended"] for name in each.get("names", [])], view
            )
        if status in (200, 410):
            # With `createdAt`, a delayed duplicate cannot end the named holder's next session.
            status, view = self._nodes.request("DELETE", path, {"createdAt": session["createdAt"]})
        if loss is not None:
            raise loss
        if status >= 400 and status != 404:
            raise rejection_error(view)

    async def release_all_async(self) -> None:
        await run_in_thread(self.release_all).finish()

    def begin_shutdown(self, timeout: Duration | None = 30) -> None:
        """Starts a `shutdown` without waiting for it. Safe in a signal handler, even under gevent."""
        deadlines = deadlines_after(seconds("timeout", timeout))
        self._lifecycle.is_draining = True
        # Unlike `Thread.start`, this takes no mutex and does not wait for the thread.
        with contextlib.suppress(RuntimeError):  # Without a thread, a later `shutdown` drains the client.
            _thread.start_new_thread(self._drain, deadlines)

    def shutdown(self, timeout: Duration | None = 30) -> bool:
        """Drains the client, and then closes it. A `timeout` of None is unlimited.

        Stop your server or queue consumer first. In a signal handler, use `begin_shutdown`.

        Waits and campaigns end, `lost` is set on leaders' terms, and new calls are rejected unless they are
        inside a `with` block. All other holds stay valid. Returns True once they are released. It does not
        wait for the calling thread's own holds; the client then closes after their release. If other
        work needs one of those locks, it returns False and continues in the background.

        Returns False after `timeout`, or on `close`. At the deadline, the remaining holds are marked as lost,
        and the session is left to expire.
        """
        thread = threading.get_ident()
        return self._start_drain(timeout, lambda caller: caller.thread == thread)()

    async def shutdown_async(self, timeout: Duration | None = 30) -> bool:
        """Like `shutdown`, but does not wait for the calling task's own holds."""
        task = asyncio.current_task()
        return await run_in_thread(self._start_drain(timeout, lambda caller: caller.task is task)).result()

    def _start_drain(self, timeout: Duration | None, is_own: Callable[[Caller], bool]) -> Callable[[], bool]:
        """Starts to drain, and returns a function that waits for the result."""
        lifecycle = self._lifecycle
        halfway, deadline = deadlines_after(seconds("timeout", timeout))
        own = [hold for hold in holds_in_use(lifecycle) if hold._caller and is_own(hold._caller)]
        own += enclosing_blocks(lifecycle)
        # A signal handler may have interrupted a release, which continues only after it returns.
        runtimes = self._runtime.get(), self._guard_runtime.get()
        is_releasing = any(is_own(caller) for each in runtimes for caller in list(each.releasing.values()))
        for hold in own:
            hold._is_closing = True
        lifecycle.begin_draining()
        try:
            drain = run_in_thread(lambda: self._drain(halfway, deadline))
        except RuntimeError:  # The interpreter is exiting, or is out of threads.
            drain = None

        def is_last() -> bool:
            holds = holds_in_use(lifecycle)
            if drain is None:
                stop_waits_and_terms(holds, halfway)
            return lifecycle.closed.is_set() or all(hold._is_closing for hold in holds)

        def wait() -> bool:
            if is_held_by_caller(registry.get().mutex) or self._runtime.get().is_locked_by_caller():
                return False  # A signal handler has interrupted code that the other holders need.
            if own or is_releasing:
                wait_until(lambda: is_last() or is_needed_by_work(own, holds_in_use(lifecycle)), deadline)
                return is_last() and not lifecycle.is_aborted
            if drain is None:
                self._drain(halfway, deadline)
            else:
                drain.wait()
            return not lifecycle.is_aborted

        return wait

    def _drain(self, halfway: float, deadline: float) -> None:
        lifecycle, runtimes = self._lifecycle, (self._runtime.get(), self._guard_runtime.get())
        lifecycle.begin_draining()

        def is_over() -> bool:
            stop_waits_and_terms(holds_in_use(lifecycle), halfway)
            is_idle = not holds_in_use(lifecycle) and not any(each.is_releasing() for each in runtimes)
            return is_idle or lifecycle.closed.is_set()

        if not wait_until(is_over, deadline):
            lifecycle.is_aborted = lifecycle.has_timed_out = True
        self._close(lambda _: True)

    def close(self) -> None:
        """Marks all holds as lost, and stops renewing them. See also `shutdown`.

        A lock passes on only when it is released, or when its `with` block, `once` or `elect` ends. This
        waits up to five seconds for those of other threads. Any other lock expires with the session.
        """
        thread = threading.get_ident()
        self._close(lambda caller: caller.thread == thread)

    async def close_async(self) -> None:
        thread, tasks = threading.get_ident(), (None, asyncio.current_task(), _elections.campaign_task.get())
        await run_in_thread(
            lambda: self._close(lambda caller: caller.thread == thread and caller.task in tasks)
        ).finish()

    def _close(self, is_own: Callable[[Caller], bool]) -> None:
        lifecycle = self._lifecycle
        holds = [] if lifecycle.closed.is_set() else holds_in_use(lifecycle)
        if holds:
            lifecycle.is_aborted = True
        lifecycle.begin_draining()
        lifecycle.closed.set()
        runtimes = self._runtime.get(), self._guard_runtime.get()
        deadline = monotonic() + _BLOCKS_SECONDS
        for runtime in runtimes:
            runtime.stop_session()
        kept = [each.name for each in holds if each.fence and not (each._blocks or each._is_left)]
        if kept and self._name is None and not lifecycle.has_timed_out:
            advice = "release each hold before you close the client"
            warn_visibly(f"{kept[0]} stays held until it is released or the session expires: {advice}")
        for runtime in runtimes:
            wait_until(functools.partial(runtime.is_used_only_by, is_own), deadline)
            runtime.finish_closing()
        forget_holds(lifecycle)
        self._nodes.close()

    def __enter__(self) -> Holdfast:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Holdfast:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close_async()

    @property
    def _session(self) -> Session | None:
        return self._runtime.get().session

    def _create(self, target: Target, wait: Duration | None, deadline: Duration | None = None) -> Lock:
        limits = Limits(seconds("wait", wait), seconds("deadline", deadline))
        return Lock(self._runtime, self._name, self._hooks, target, limits)

    def _guard(self, hold: Hold, limits: Limits, started: float) -> Lock:
        """Excludes the named holder's other processes, which share the hold on the job's lock."""
        target = lock_target(f"{trim(hold.name)}#once", False, {})
        target = target._replace(is_standby=hold._state.target.is_standby)
        guard = Lock(self._guard_runtime, None, Hooks(), target, limits.after(monotonic() - started))
        guard._state.is_guard = True
        return guard

    def _candidate(self, name: str, value: str | None) -> Lock:
        if self._name is not None:
            text = "All processes of a named holder would lead at the same time. Use a client without as_."
            raise HoldfastError("invalid", text)
        check_type("value", value, str, "a string")
        fields = {"metadata": None if value is None else {"value": value}}
        return self._campaign(lock_target(normalize("name", name), False, fields))

    def _campaign(self, target: Target) -> Lock:
        return self._create(target._replace(is_campaign=True, is_standby=True), None)

    def _end_of_call(self) -> threading.Event:
        """Returns the event after which the caller gets no more service. Nested calls outlast a drain."""
        return self._lifecycle.closed if enclosing_blocks(self._lifecycle) else self._lifecycle.draining

    def _change_source(self, prefix: str, since: int | None) -> ChangeSource:
        check_type("since", since, int, "a revision")
        return ChangeSource(self._nodes, "prefix", normalize("prefix", prefix), since)


def _claim_fields(
    max_hold: Duration | None,
    min_hold: Duration | None,
    lock_delay: Duration | None,
    metadata: Mapping[str, str] | None,
    beside: Hold | None,
) -> Json:
    check_type("beside", beside, Hold, "a Hold")
    return {
        "beside": None if beside is None else beside._claim,
        "maxHoldMs": milliseconds("max_hold", max_hold),
        "minHoldMs": milliseconds("min_hold", min_hold),
        "lockDelayMs": milliseconds("lock_delay", lock_delay),
        "metadata": metadata_field(metadata),
    }


def _default_label(name: str | None) -> str:
    if name is None:
        return host_label()
    return name if len(name) <= _LABEL_LENGTH_MAX else f"{name[:40]}\u2026{name[-80:]}"


def _set_deadline(lock: Lock, deadline: Duration | None) -> None:
    """A subclass may override `Holdfast.lock` without that parameter."""
    if deadline is not None:
        lock._limits = lock._limits._replace(deadline=seconds("deadline", deadline))
