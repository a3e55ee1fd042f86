"""How long a request pauses before a retry. See test/conformance/rules/retries.json."""

from __future__ import annotations

DEFAULT_TIMEOUT_SECONDS = 10.0
ABSENT_TIMEOUT_SECONDS = 2.0  # Replaces it at the default endpoints, until something has listened there.
REDIRECTS_MAX = 5


def backoff_seconds(pauses: int, retry_after_ms: float, ceiling: float = 0.4) -> float:
    """`pauses` is the number of the request's earlier ones."""
    return max(min(0.025 * (1 << min(pauses, 16)), ceiling), min(2, retry_after_ms / 1000))
