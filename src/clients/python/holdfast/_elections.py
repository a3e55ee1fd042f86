"""Leader election. The leader is the holder of a lock, and campaigns again after losing it."""

from __future__ import annotations

import asyncio
import contextvars
import time
from typing import Any, Awaitable, Callable, TypeVar

from ._concurrency import wait_uncancelled
from ._errors import HoldfastError, LockLost
from ._events import logger
from ._hold import Hold
from ._lock import Lock
from ._runtime import closed_error
from ._signals import reraise_if_from_handler

T = TypeVar("T")

_RETRY_SECONDS = 0.5

# Inside `lead`: the task that holds the lock on its behalf.
campaign_task: contextvars.ContextVar[asyncio.Task[Any] | None] = contextvars.ContextVar(
    "holdfast_campaign", default=None
)


def elect(lock: Lock, lead: Callable[[Hold], T]) -> T:
    while True:
        term = None
        try:
            with lock as term:
                return lead(term)
        except Exception as error:
            if not _should_campaign_again(lock, term, error):
                raise
        time.sleep(_RETRY_SECONDS)


async def elect_async(lock: Lock, lead: Callable[[Hold], Awaitable[T]]) -> T:
    while True:
        term = None
        try:
            async with lock as term:
                return await _lead_until_lost(term, lead)
        except Exception as error:
            if not _should_campaign_again(lock, term, error):
                raise
        await asyncio.sleep(_RETRY_SECONDS)


async def _lead_until_lost(term: Hold, lead: Callable[[Hold], Awaitable[T]]) -> T:
    token = campaign_task.set(asyncio.current_task())
    try:
        leading = asyncio.ensure_future(lead(term))
    finally:
        campaign_task.reset(token)
    lost = asyncio.ensure_future(term.lost.wait_async())
    try:
        await asyncio.wait([leading, lost], return_when=asyncio.FIRST_COMPLETED)
    finally:
        lost.cancel()
        term._cancelled_leader = leading if term.lost.is_set() else None
        leading.cancel()  # Only once: AnyIO repeats its cancellations, and `cancel` ignores its shields.
        await wait_uncancelled(leading.done, lambda: asyncio.wait([leading]))
    if leading.cancelled():
        term.check()
        if term._is_asked_to_stop:
            raise closed_error()
    return leading.result()


def _should_campaign_again(lock: Lock, term: Hold | None, error: Exception) -> bool:
    reraise_if_from_handler(error)
    if term is not None and term._is_asked_to_stop:
        return False
    if term is not None:  # An error of the current leader's own work propagates.
        return term.lost.is_set()
    if isinstance(error, LockLost):  # Lost before the grant arrived.
        return True
    if isinstance(error, HoldfastError) and (error.code == "unavailable" or error.problem.get("retryable")):
        logger.warning("The campaign for %s failed, retrying: %s", lock.name, error)
        return True
    return False
