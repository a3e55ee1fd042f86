"""Reports waits, grants, releases and losses to the `holdfast` logger and to the client's hook."""

from __future__ import annotations

import dataclasses
import logging
from typing import Callable, Literal, NamedTuple

from ._errors import Json
from ._signals import reraise_if_from_handler

logger = logging.getLogger("holdfast")
logger.addHandler(logging.NullHandler())


@dataclasses.dataclass(frozen=True)
class LockEvent:
    """Each "granted" event is followed by either "released" or "lost"."""

    kind: Literal["waiting", "granted", "released", "lost"]
    name: str
    fence: int | None = None  # None while waiting.
    waited: float = 0.0  # Seconds from the call to the grant.
    held: float = 0.0  # Seconds from the grant to the release or loss.
    reason: str | None = None  # Why the hold was lost.
    blocked_by: tuple[Json, ...] = ()  # The claims that a waiter is queued behind.


@dataclasses.dataclass(frozen=True)
class FailedWait:
    """A call that reported "waiting" has ended without a grant."""

    name: str
    waited: float  # Seconds since the call began.
    error: BaseException  # What the call raises.


Hook = Callable[[LockEvent], object]


class Hooks(NamedTuple):
    on_lock: Hook | None = None
    on_wait_failed: Callable[[FailedWait], object] | None = None


def emit_failed_wait(hooks: Hooks, failure: FailedWait) -> None:
    if hooks.on_wait_failed is not None:
        try:
            hooks.on_wait_failed(failure)
        except Exception:  # A broken hook must not keep the claim from being withdrawn.
            logger.exception("The on_wait_failed hook failed")


def emit(hook: Hook | None, event: LockEvent) -> None:
    if event.kind == "lost":
        logger.warning("%s is lost: %s", event.name, event.reason)
    else:
        logger.debug("%s: %s (fence %s)", event.name, event.kind, event.fence)
    if hook is not None:
        try:
            hook(event)
        except Exception as error:  # A broken hook must not leak or lose a lock.
            reraise_if_from_handler(error)
            logger.exception("The on_lock hook failed")
