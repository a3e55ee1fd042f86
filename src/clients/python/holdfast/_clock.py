"""The clock that measures leases. It may run fast, which ends a lease early, but never slow."""

from __future__ import annotations

import time

# Smaller differences come from reading one clock after the other. They accumulate until they count.
_JUMP_SECONDS_MIN = 0.05
_BOOTTIME: int | None = getattr(time, "CLOCK_BOOTTIME", None)


def _monotonic() -> float:
    """Includes the time during which the machine is suspended, where the system has such a clock."""
    return time.monotonic() if _BOOTTIME is None else time.clock_gettime(_BOOTTIME)


def _read_both() -> tuple[float, float]:
    """Discards a sample that a thread switch has interrupted, because it would look like a jump."""
    while True:
        before, wall, after = _monotonic(), time.time(), _monotonic()
        if after - before < _JUMP_SECONDS_MIN / 2:
            return after, wall


# The wall clock's offset from the monotonic clock, and the seconds that only the wall clock has counted.
# One tuple, so that threads replace both atomically.
_offsets = time.time() - _monotonic(), 0.0


def now() -> float:
    """Advances with the monotonic clock or the wall clock, whichever advances more.

    After a virtual machine has been paused, often only the wall clock is correct.
    """
    global _offsets
    ahead, missed = _offsets
    monotonic = _monotonic()
    if abs(time.time() - monotonic - ahead) <= _JUMP_SECONDS_MIN:
        return monotonic + missed
    elapsed, offsets = advance((ahead, missed), *_read_both())
    if offsets != (ahead, missed):
        _offsets = offsets
    return elapsed


def advance(offsets: tuple[float, float], monotonic: float, wall: float) -> tuple[float, tuple[float, float]]:
    """Returns the time at a reading of both clocks, and the offsets for the next reading."""
    ahead, missed = offsets
    jump = wall - monotonic - ahead
    if abs(jump) > _JUMP_SECONDS_MIN:
        ahead, missed = ahead + jump, missed + max(0, jump)
    return monotonic + missed, (ahead, missed)
