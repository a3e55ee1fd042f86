"""Client-side lease validity, in seconds on `_clock.now`. See test/conformance/rules/leases.json."""

from __future__ import annotations

from typing import NamedTuple

from ._errors import Json


class Lease(NamedTuple):
    until: float
    renew_at: float
    jeopardy_at: float  # When the next renewal is overdue.

    def is_valid(self, now: float) -> bool:
        return now < self.until

    def renewed(self, granted: Lease, now: float) -> Lease:
        """Never revives a lease. Nor does it shorten one, because the cluster does not."""
        return granted._replace(until=max(self.until, granted.until)) if self.is_valid(now) else self


def lease_of(sent: float, grant: Json) -> Lease:
    renew_at = deadline_of(sent, grant["renewAfterMs"])
    return Lease(deadline_of(sent, grant["leaseMs"]), renew_at, deadline_of(renew_at, grant["leaseMs"] / 6))


def deadline_of(sent: float, left_ms: float) -> float:
    """Counts from when the request was sent, because the cluster may have received it at once."""
    return sent + left_ms / 1000
