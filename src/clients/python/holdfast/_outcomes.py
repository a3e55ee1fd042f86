"""Decides the one outcome that a `with` block reports to the cluster."""

from __future__ import annotations

from ._errors import Json, NotRecorded

# How the reasons for a loss begin, if the hold was ended on purpose.
MAX_HOLD = "its max_hold has elapsed"
REVOKED = "an operator revoked it"
CLOSED = "its client was closed"
_CAUSES = {MAX_HOLD: "max-hold", REVOKED: "revoked", CLOSED: "shutdown"}


class CleanExit(SystemExit):
    """Stands for `sys.exit(0)`, which is not a failure."""


class SignalExit(SystemExit):
    """Stands for `sys.exit(0)` in a signal handler, which leaves the interrupted work unfinished."""


def outcome_of(is_skipped: bool, error_type: object, loss: str | None) -> Json:
    if is_skipped:
        return {"outcome": "skipped"}
    if loss is None:
        return {"outcome": "succeeded" if error_type in (None, CleanExit) else "failed"}
    cause = next((cause for reason, cause in _CAUSES.items() if loss.startswith(reason)), None)
    if cause is None or error_type is NotRecorded:
        return {"outcome": "lost"}
    return {"outcome": "terminated", "cause": cause}
