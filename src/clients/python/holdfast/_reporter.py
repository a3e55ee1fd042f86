"""The hooks that a job adds to a hold."""

from __future__ import annotations

from typing import Protocol

from ._claims import Claim
from ._errors import Json
from ._loss import Loss
from ._session import Session


class Reporter(Protocol):
    """The hooks with which a job reports on its hold, in place of a plain `with` block's outcome."""

    call_outcome: str | None  # For `on_call`, if that differs from the reported outcome.

    def handle_grant(self, session: Session, claim: Claim) -> None:
        """Runs before the caller receives the hold, and may block."""

    def abandon(self) -> None:
        """The caller will never receive the hold."""

    def record_error(self, error: object) -> None: ...

    def outcome_after(self, error_type: object, loss: Loss | None) -> Json | None: ...

    def report(self, outcome: Json) -> None:
        """Sends an outcome that no release carries."""

    def report_after_release(self, outcome: Json) -> None:
        """For a block that has released its hold early."""
