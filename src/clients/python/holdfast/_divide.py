"""Divides keys among the live workers of a fleet. docs/internals/divide.md describes it.

Each key is an election that only its assigned worker enters, so workers that disagree about the assignment
lose time, but never run a key twice. The blocking form runs the same tasks, and each callback on a thread.
"""

from __future__ import annotations

import asyncio
import functools
import inspect
import random
import threading
from typing import Any, AsyncIterator, Awaitable, Callable, Coroutine, Iterable, NamedTuple, Union

from ._arguments import check_finished
from ._assignment import assign, key_lock_of, place_keys, workers_lock_of
from ._clock import monotonic
from ._concurrency import SLICE_SECONDS, Job, run_in_thread, wait_uncancelled
from ._elections import elect_async
from ._errors import HoldfastError, Json
from ._events import logger, warn_visibly
from ._hold import Hold
from ._inspection import Holders
from ._lock import Lock
from ._shutdown import stop_term

Keys = Union[Iterable[str], Callable[[], Iterable[str]]]
AsyncKeys = Union[Keys, Callable[[], Awaitable[Iterable[str]]]]
KeyWork = Callable[[str, Hold], Awaitable[object]]
OnError = Callable[[Union[str, None], Exception], object]

_SETTLE_SECONDS = 0.5  # Changes within this time cause one rebalance.
# A rebalance starts this many keys, or as many as are running. A fleet's first workers soon lose most keys.
_STARTS_MIN = 128
_BACKOFF_SECONDS_MIN, _BACKOFF_SECONDS_MAX = 0.5, 16.0


class Calls(NamedTuple):
    """What a division needs of its client."""

    membership: Callable[[str], Lock]
    candidate: Callable[[str], Lock]
    holders: Callable[[str], Awaitable[Holders]]
    changes: Callable[[str, int], AsyncIterator[Json]]
    is_draining: Callable[[], bool]


class Division:
    def __init__(self, calls: Calls, name: str, work: KeyWork, on_error: OnError | None) -> None:
        self._calls, self._name, self._work, self._on_error = calls, name, work, on_error
        self._self: int | None = None  # None while this client is not a worker.
        self._workers: set[int] = set()
        self._keys: dict[str, int] = {}
        self._assigned: set[str] = set()
        self._running: dict[str, asyncio.Future[None]] = {}  # The keys that are awaited, running or stopping.
        self._stopping: set[str] = set()  # Each is cancelled only once.
        self._pausing: set[str] = set()
        self._changed = asyncio.Event()

    async def run(self, source: AsyncKeys, refresh: float) -> None:
        """Returns after a shutdown, and raises a failure or its cancellation, once all work has ended."""
        first = asyncio.ensure_future(_read_keys(source))
        try:
            while not first.done():
                if self._calls.is_draining():
                    return
                await asyncio.wait([first], timeout=SLICE_SECONDS)
        finally:
            first.cancel()
        self._keys = place_keys(first.result())
        parts: list[Coroutine[Any, Any, None]] = [self._join(), self._watch(), self._rebalance()]
        if callable(source):
            parts.append(self._refresh(source, refresh if refresh > 0 else 5))
        tasks: list[asyncio.Future[None]] = [asyncio.ensure_future(each) for each in parts]
        for task in tasks:  # Otherwise asyncio logs the errors that a shutdown causes.
            task.add_done_callback(lambda each: each.cancelled() or each.exception())
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if not self._calls.is_draining():
                done.pop().result()
        finally:
            self._assigned = set()
            for task in tasks:
                task.cancel()
            # A shutdown stops the running callbacks itself, after their run-once jobs.
            self._stop(self._pausing if self._calls.is_draining() else self._running)
            tasks += self._running.values()
            await wait_uncancelled(lambda: all(each.done() for each in tasks), lambda: asyncio.wait(tasks))

    async def _join(self) -> None:
        """Leaves as soon as it is stopped, so that the successors queue while the callbacks finish."""

        async def stay(hold: Hold) -> None:
            self._self = hold.fence
            self._changed.set()
            try:
                await asyncio.Event().wait()
            finally:
                self._self = None
                self._changed.set()

        await elect_async(self._calls.membership(workers_lock_of(self._name)), stay)

    async def _watch(self) -> None:
        """Reads the workers once, and then follows the changes. More reads would flood the leader."""
        lock = workers_lock_of(self._name)
        while True:
            try:
                holders = await self._calls.holders(lock)
                workers = self._workers = {each.fence for each in holders}
                self._changed.set()
                async for change in self._calls.changes(lock, holders.revision):
                    if change["state"] == "missed":
                        break
                    if "fence" in change and any(each.get("lock") == lock for each in change["resources"]):
                        (workers.add if change["state"] == "held" else workers.discard)(change["fence"])
                        self._changed.set()
            except HoldfastError as error:
                if error.code != "unavailable" and not error.problem.get("retryable"):
                    raise
            await asyncio.sleep(_SETTLE_SECONDS)

    async def _refresh(self, source: AsyncKeys, seconds: float) -> None:
        while True:
            await asyncio.sleep(seconds)
            try:
                keys = await _read_keys(source)
                if keys != self._keys.keys():
                    self._keys = place_keys(keys)
                    self._changed.set()
            except Exception as error:
                self._report(None, error)

    async def _rebalance(self) -> None:
        while True:
            await self._changed.wait()
            await asyncio.sleep(_SETTLE_SECONDS)
            self._changed.clear()
            # Until its watch shows this worker, it may lack earlier ones too, and would claim too many keys.
            known = assign(self._workers, self._keys) if self._self in self._workers else {}
            self._assigned = {key for key, worker in known.items() if worker == self._self}
            self._stop(self._running.keys() - self._assigned)
            gained = list(self._assigned - self._running.keys())
            starts_max = max(_STARTS_MIN, len(self._assigned) - len(gained))
            for key in gained[:starts_max]:
                self._maybe_start(key)
            if len(gained) > starts_max:
                self._changed.set()

    def _stop(self, keys: Iterable[str]) -> None:
        for key in set(keys) - self._stopping:
            self._stopping.add(key)
            self._running[key].cancel()

    def _maybe_start(self, key: str) -> None:
        """A key that comes back while its callback is stopping starts again only afterwards."""
        if key in self._assigned and key not in self._running and not self._calls.is_draining():
            task = self._running[key] = asyncio.ensure_future(self._run_until_stopped(key))
            task.add_done_callback(lambda _: self._handle_end(key))

    def _handle_end(self, key: str) -> None:
        del self._running[key]
        self._stopping.discard(key)
        self._pausing.discard(key)
        self._maybe_start(key)

    async def _run_until_stopped(self, key: str) -> None:
        lock, pause = self._calls.candidate(key_lock_of(self._name, key)), _BACKOFF_SECONDS_MIN
        while True:
            begun, failure = monotonic(), None
            try:
                await elect_async(lock, functools.partial(self._run_work, key))
            except Exception as error:
                failure = error
            if key in self._stopping or self._calls.is_draining():
                return
            if failure is not None:
                self._report(key, failure)
            if failure is None or monotonic() - begun > _BACKOFF_SECONDS_MAX:
                pause = _BACKOFF_SECONDS_MIN
            self._pausing.add(key)
            await asyncio.sleep(pause * random.SystemRandom().uniform(0.5, 1))
            self._pausing.discard(key)
            pause = min(2 * pause, _BACKOFF_SECONDS_MAX)

    async def _run_work(self, key: str, hold: Hold) -> None:
        try:
            await self._work(key, hold)
        except asyncio.CancelledError as error:
            if key in self._stopping or hold.lost.is_set():
                raise
            raise RuntimeError("the work raised CancelledError, although it was not stopped") from error

    def _report(self, key: str | None, error: Exception) -> None:
        if self._on_error is None:
            what = "listing the keys" if key is None else f"the key {key!r}"
            warn_visibly(f"divide {self._name!r}: {what} failed, retrying: {error!r}")
            return
        try:
            self._on_error(key, error)
        except Exception:
            logger.exception("on_error failed")


def on_thread(work: Callable[[str, Hold], object]) -> KeyWork:
    """Runs a blocking callback on its own thread. A cancellation sets `hold.lost`, and waits for it."""

    async def run(key: str, hold: Hold) -> None:
        job = Job(hold.wrap(lambda: check_finished(work(key, hold), "Use divide_async instead.")))
        threading.Thread(target=job.run, name=f"divide-{key}", daemon=True).start()
        try:
            await job.result()
        finally:
            if not job.done.is_set():
                stop_term(hold)
                await wait_uncancelled(job.done.is_set, job.done.wait_async)

    return run


async def _read_keys(source: AsyncKeys) -> frozenset[str]:
    given: Any = await run_in_thread(source).result() if callable(source) else source
    given = await given if inspect.isawaitable(given) else given
    keys = None if isinstance(given, str) else frozenset(given)
    if keys is None or not all(isinstance(each, str) for each in keys):
        raise TypeError("keys must be a list of strings, or a function that returns one")
    return keys
