"""When a keepalive is duplicated, replaced or retried. See test/conformance/rules/keepalives.json."""

from __future__ import annotations

from ._backoff import backoff_seconds

_HEDGES_MAX = 3
_STALLED_SECONDS = 2.0  # Longer than a node holds a keepalive during an election.
_HEDGE_SECONDS_MAX = 4.0  # Even with a long lease, a caller may be waiting for the response.


def hedge_seconds(left: float) -> float:
    """Returns the time until `next_hedge` applies."""
    return min(max(0.25, left / 3), _HEDGE_SECONDS_MAX)


def next_hedge(ages: list[float], silence: float) -> int | None:
    """Returns the index for a new hedge, which replaces the one that is there, or None to wait.

    `ages` has the age of each hedge's try, or 0 between tries.
    `silence` is the time since any got a response.
    """
    if len(ages) < _HEDGES_MAX:
        return len(ages)
    # The oldest try is never replaced, because a slow response is not a lost one.
    others = sorted((index for index, age in enumerate(ages) if age > 0), key=lambda each: -ages[each])[1:]
    if not others:
        return None
    if silence < _STALLED_SECONDS:
        return others[0] if ages[others[0]] >= _STALLED_SECONDS else None
    # Silent nodes may only be stalled, and then need the open connections of the older tries.
    return others[-1] if ages[others[-1]] >= max(ages) / 6 else None


def retry_seconds(pauses: int, has_untried: bool, retry_after_ms: float) -> float:
    """Returns the pause before a hedge's next try. `pauses` is the number of its earlier ones."""
    return 0 if has_untried and not retry_after_ms else backoff_seconds(pauses, retry_after_ms, ceiling=0.2)
