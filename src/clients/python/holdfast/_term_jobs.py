"""Protects a `once_async` job inside `elect_async`, which would be cancelled together with its leader.

A shutdown delays the term's stop for such a job. If the job is cancelled after all, it is not recorded.
"""

from __future__ import annotations

import asyncio
from typing import Awaitable, Callable, TypeVar, cast

from ._cancellation import observe
from ._elections import campaign_task
from ._hold import Hold, enclosing_blocks
from ._loss import CLOSED
from ._once import Job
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

    async def run(self, job: Job, work: Callable[[Hold], Awaitable[T]]) -> T:
        terms = [term for term in self._terms if term._cancelled_leader is None]
        for term in terms:
            if not _is_draining(term):
                term._jobs.add(self)
        try:
            if terms and not hasattr(asyncio.current_task(), "cancelling"):
                result = await cast("Awaitable[T]", observe(work(job.hold), self._handle_cancellation))
            else:
                result = await job.cancellation.watch(work(job.hold))
        finally:
            for term in terms:
                if term._cancelled_leader is not None and self._is_cancelled_with(term):
                    job.interruption = term._loss() or CLOSED
        if job.interruption is not None:  # The work has swallowed the cancellation.
            raise asyncio.CancelledError
        return result

    def _handle_cancellation(self, _: BaseException) -> None:
        self._cancelled_with.update(term for term in self._terms if term._cancelled_leader is not None)

    def _is_cancelled_with(self, term: Hold) -> bool:
        """Before Python 3.11, a task does not show its cancellation, so `run` has to observe it."""
        task = asyncio.current_task()
        cancelling = getattr(task, "cancelling", None)
        if cancelling is not None:
            return bool(cancelling())
        return task is term._cancelled_leader or term in self._cancelled_with


def _is_draining(term: Hold) -> bool:
    return term._lifecycle is not None and term._lifecycle.is_draining
