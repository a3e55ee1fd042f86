"""Explains why a lease lapsed. Times are on `_clock.now`. See test/conformance/rules/keepalives.json."""

from __future__ import annotations

import math
import re

_STALL_SECONDS_MIN = 0.5  # Shorter delays are normal on a busy host.
_RECENT_SECONDS = 30.0


class RenewalHistory:
    """What has happened since the last successful renewal was sent."""

    def __init__(self, sent: float) -> None:
        self.wake_at = math.inf  # When the thread that watches the deadlines should run next.
        self._renewed_at = sent
        self._tries: dict[str, str] = {}
        self._stall = self._stall_end = 0.0
        self._stall_ends = -math.inf, -math.inf  # Of the last two, even before that renewal.

    def record_renewal(self, sent: float) -> None:
        self._renewed_at, self._tries = sent, {}
        if self._stall_end <= sent:
            self._stall = 0

    def record_failure(self, address: str, result: str) -> None:
        self._tries[address] = re.sub(r"\.$", "", result)

    def record_wake(self, now: float) -> None:
        """Measures a stall by how late that thread is, which includes a jump of the clock."""
        if now - self.wake_at > self._stall:
            self._stall, self._stall_end = now - self.wake_at, now
        if now - self.wake_at >= _STALL_SECONDS_MIN:
            self._stall_ends = self._stall_ends[1], now

    def stalls_repeatedly(self, now: float) -> bool:
        return now - self._stall_ends[0] < _RECENT_SECONDS

    def explain(self, now: float) -> str:
        results = sorted(f"{address} ({result})" for address, result in self._tries.copy().items())
        tried = f"tried {', '.join(results)}" if results else "no keepalive failed"
        stall = max(self._stall, now - self.wake_at)
        stalled = "not stalled" if stall < _STALL_SECONDS_MIN else f"stalled for {stall:.1f} s"
        if self.stalls_repeatedly(now):
            stalled = "stalled repeatedly, by calls that hold the GIL or by an overloaded host"
        return f"last renewed {now - self._renewed_at:.1f} s ago; {tried}; the client was {stalled}"
