"""Decides the one outcome that a `with` block reports. See test/conformance/rules/outcomes.json."""

from __future__ import annotations

import asyncio

from ._errors import Json, NotRecorded
from ._loss import Loss


class CleanExit(SystemExit):
    """Stands for `sys.exit(0)`, which is not a failure."""


class SignalExit(SystemExit):
    """Stands for `sys.exit(0)` in a signal handler, which leaves the interrupted work unfinished."""


def outcome_of(
    error_type: object, loss: Loss | None, *, is_job: bool = False, is_skipped: bool = False
) -> Json:
    """A `once` job has been recorded exactly if it was due and has raised nothing."""
    if is_skipped:
        return {"outcome": "skipped"}
    if is_job and error_type is None:
        return {"outcome": "succeeded"}
    if loss is None:
        return {"outcome": "succeeded" if error_type in (None, CleanExit) and not is_job else "failed"}
    if loss.cause is None or error_type is NotRecorded:
        return {"outcome": "lost"}
    return {"outcome": "terminated", "cause": loss.cause}


def has_term_failed(error_type: object, loss: Loss | None, is_asked_to_stop: bool) -> bool:
    """A leader that is stopped may raise anything."""
    is_error = error_type not in (None, CleanExit, SignalExit, asyncio.CancelledError)
    return is_error and loss is None and not is_asked_to_stop
