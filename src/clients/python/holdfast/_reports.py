"""What is reported about a job, and with which timeout. See test/conformance/rules/reports.json."""

from __future__ import annotations

from typing import Literal

from ._errors import Json

REPORT_SECONDS = 2.0  # Short, because the caller waits for the report after its work has ended.


def start_job_seconds(client_timeout: float) -> float:
    """Limits how long monitoring can delay a job."""
    return max(client_timeout, 3.0)


def delivery_of(
    outcome: Json, is_released: bool, is_monitored: bool
) -> Literal["release", "request", "none"]:
    """Uses the release if there is one. A plain success is not worth a request of its own."""
    if is_released:
        return "release"
    return "none" if outcome == {"outcome": "succeeded"} and not is_monitored else "request"
