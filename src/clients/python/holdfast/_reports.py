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
    """Uses the release if there is one.

    A plain success is not worth a request of its own, and a job with a key has already reported its success.
    """
    if is_released:
        return "release"
    is_needless = outcome["outcome"] == "succeeded" and ("jobKey" in outcome or not is_monitored)
    return "none" if is_needless else "request"
