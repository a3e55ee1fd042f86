"""How long a request pauses before a retry. See test/conformance/rules/retries.json."""

from __future__ import annotations

DEFAULT_TIMEOUT_SECONDS = 10.0
REDIRECTS_MAX = 5


def backoff_seconds(pauses: int, retry_after_ms: float, ceiling: float = 0.4) -> float:
    """`pauses` is the number of the request's earlier ones."""
    return max(min(0.025 * (1 << min(pauses, 16)), ceiling), min(2, retry_after_ms / 1000))


def may_fail_fast(has_endpoints: bool, has_responded: bool, has_timeout: bool, has_listener: bool) -> bool:
    """Whether refused connections may end a request before its timeout. See outages.json."""
    return not (has_endpoints or has_responded or has_timeout or has_listener)
