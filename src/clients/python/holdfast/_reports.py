"""What is reported about a job, and with which timeout. See test/conformance/rules/reports.json."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, Protocol

from ._errors import Json
from ._loss import Loss

if TYPE_CHECKING:
    from ._claims import Claim
    from ._session import Session

REPORT_SECONDS = 2.0  # Short, because the caller waits for the report after its work has ended.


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


def start_job_seconds(client_timeout: float) -> float:
    """Limits how long monitoring can delay a job."""
    return max(client_timeout, 3.0)


def delivery_of(
    outcome: Json, is_released: bool, is_monitored: bool
) -> Literal["release", "request", "none"]:
    """Uses the release if there is one.

    A plain success is not worth a request of its own, and a job with a key has already reported its success.
    """
    if is_released:
        return "release"
    is_needless = outcome["outcome"] == "succeeded" and ("jobKey" in outcome or not is_monitored)
    return "none" if is_needless else "request"
