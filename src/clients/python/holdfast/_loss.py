"""Why a hold can no longer be relied on."""

from __future__ import annotations

from typing import Literal, NamedTuple

from ._errors import Json


class Loss(NamedTuple):
    message: str
    cause: Literal["max-hold", "revoked", "shutdown"] | None = None  # Set if the hold was ended on purpose.


MAX_HOLD = Loss("its max_hold has elapsed", "max-hold")
CLOSED = Loss("its client was closed", "shutdown")
NOT_ACQUIRED = Loss("it was not acquired")
RELEASED = Loss("it was released")


def revoked(note: str) -> Loss:
    return Loss(f"an operator revoked it ({note})", "revoked")


def hold_ended(ended: Json) -> Loss:
    """Converts an element of `ended` in a keepalive response."""
    if ended["reason"] == "revoked":
        return revoked(ended.get("note", ""))
    return MAX_HOLD if ended["reason"] == "max-hold" else Loss(f"the cluster ended it: {ended['reason']}")


def session_ended(problem: Json) -> Loss:
    return Loss(problem.get("detail", "its session has ended"))
