"""Protects a `once_async` job inside `elect_async`, which would be cancelled together with its leader.

A shutdown delays the term's stop for such a job. If the job is cancelled after all, it is not recorded.
"""

from __future__ import annotations

import asyncio
from typing import Awaitable, Callable, TypeVar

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
            result = await work(hold)
        finally:
            for term in terms:
                if term._cancelled_leader is not None and _is_cancelled_with(term):
                    hold._interruption = term._loss() or CLOSED
        if hold._interruption is not None:  # The work has swallowed the cancellation.
            raise asyncio.CancelledError
        return result


def _is_cancelled_with(term: Hold) -> bool:
    """Before Python 3.11, a task does not show its cancellation, so only the leader's own is known."""
    task = asyncio.current_task()
    cancelling = getattr(task, "cancelling", None)
    return task is term._cancelled_leader if cancelling is None else bool(cancelling())


def _is_draining(term: Hold) -> bool:
    return term._lifecycle is not None and term._lifecycle.is_draining
