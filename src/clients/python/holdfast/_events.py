"""Reports the events of locks, calls and sessions to the `holdfast` logger and to the client's hooks."""

from __future__ import annotations

import contextlib
import contextvars
import dataclasses
import logging
from typing import Callable, Literal, NamedTuple, TypeVar

from ._concurrency import Workers
from ._errors import HoldfastError, Json, NotAcquired
from ._fork import PerProcess
from ._signals import reraise_if_from_handler

E = TypeVar("E")

logger = logging.getLogger("holdfast")
_null_handler = logging.NullHandler()
logger.addHandler(_null_handler)
_log_writer = PerProcess(lambda: Workers(1))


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


@dataclasses.dataclass(frozen=True)
class CallEvent:
    """An `acquire`, a `with` block or a `once` has finished."""

    name: str
    outcome: str  # See "Measuring" in docs/reference/clients.md.
    duration: float  # Seconds, including the wait, and a block's work and release.


SessionState = Literal["healthy", "jeopardy", "lost"]
Hook = Callable[[LockEvent], object]


class Hooks(NamedTuple):
    on_lock: Hook | None = None
    on_wait_failed: Callable[[FailedWait], object] | None = None
    on_call: Callable[[CallEvent], object] | None = None


class StateReporter:
    """Reports changes in order, on a thread of its own, where a slow hook delays no deadline."""

    def __init__(self, hook: Callable[[SessionState], object] | None) -> None:
        self._hook, self._worker = hook, Workers(1)
        self._state: SessionState = "healthy"

    def report(self, state: SessionState) -> None:
        if self._hook is not None and state != self._state:
            self._state = state
            with contextlib.suppress(RuntimeError):  # No thread can be started.
                self._worker.submit(lambda: call_hook("on_state", self._hook, state))


def outcome_without_grant(error: BaseException) -> str:
    if not isinstance(error, HoldfastError):
        return "cancelled"
    if isinstance(error, NotAcquired):
        return "not-acquired"
    return {"unavailable": "unavailable", "closed": "closed", "lock-lost": "lost"}.get(error.code, "rejected")


def emit_failed_wait(hooks: Hooks, failure: FailedWait) -> None:
    if hooks.on_wait_failed is not None:
        try:
            hooks.on_wait_failed(failure)
        except Exception:  # A broken hook must not keep the claim from being withdrawn.
            logger.exception("The on_wait_failed hook failed")


def warn_visibly(message: str) -> None:
    """Reports a mistake of the application, on stderr if the application has not configured logging."""
    logger.warning("%s", message)
    is_configured = logger.handlers != [_null_handler] or logging.root.handlers
    if not is_configured and logging.lastResort and logger.isEnabledFor(logging.WARNING):
        logging.lastResort.handle(logging.makeLogRecord({"msg": f"holdfast: {message}"}))


def warn_in_background(message: str, *arguments: object) -> None:
    """For the threads that renew a lease or report a loss, because a log handler may block."""
    context = contextvars.copy_context()
    with contextlib.suppress(RuntimeError):  # No thread can be started.
        _log_writer.get().submit(lambda: context.run(logger.warning, message, *arguments))


def is_observed(hook: Hook | None) -> bool:
    """Whether an event other than a loss is worth creating."""
    return hook is not None or logger.isEnabledFor(logging.DEBUG)


def emit(hook: Hook | None, event: LockEvent, is_background: bool = False) -> None:
    if event.kind == "lost":
        warn = warn_in_background if is_background else logger.warning
        warn("%s is lost: %s", event.name, event.reason)
    else:
        logger.debug("%s: %s (fence %s)", event.name, event.kind, event.fence)
    call_hook("on_lock", hook, event)


def call_hook(name: str, hook: Callable[[E], object] | None, event: E) -> None:
    if hook is not None:
        try:
            hook(event)
        except Exception as error:  # A broken hook must not leak or lose a lock.
            reraise_if_from_handler(error)
            logger.exception("The %s hook failed", name)
