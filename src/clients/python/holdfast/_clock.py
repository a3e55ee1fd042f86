"""The client's clocks. `monotonic` measures timeouts.

`now` measures leases. It may run fast, which ends a lease early, but never slow.
"""

from __future__ import annotations

import functools
import time
from typing import Callable

# Smaller differences come from reading one clock after the other. They accumulate until they count.
_JUMP_SECONDS_MIN = 0.05


def _reader(name: str, fallback: Callable[[], float]) -> Callable[[], float]:
    """Tools such as freezegun replace `time.time` and `time.monotonic`, also in the globals of any module."""
    if hasattr(time, "clock_gettime") and hasattr(time, name):
        return functools.partial(time.clock_gettime, getattr(time, name))
    return functools.partial(fallback)


monotonic = _reader("CLOCK_MONOTONIC", time.monotonic)
# Includes the time during which the machine is suspended, where the system has such a clock.
_uptime = _reader("CLOCK_BOOTTIME", monotonic)
_wall = _reader("CLOCK_REALTIME", time.time)


def _read_both() -> tuple[float, float]:
    """Discards a sample that a thread switch has interrupted, because it would look like a jump."""
    while True:
        before, wall, after = _uptime(), _wall(), _uptime()
        if after - before < _JUMP_SECONDS_MIN / 2:
            return after, wall


# The wall clock's offset from the monotonic clock, and the seconds that only the wall clock has counted.
# One tuple, so that threads replace both atomically.
_offsets = _wall() - _uptime(), 0.0


def now() -> float:
    """Advances with the monotonic clock or the wall clock, whichever advances more.

    After a virtual machine has been paused, often only the wall clock is correct.
    """
    global _offsets
    ahead, missed = _offsets
    uptime = _uptime()
    if abs(_wall() - uptime - ahead) <= _JUMP_SECONDS_MIN:
        return uptime + missed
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
