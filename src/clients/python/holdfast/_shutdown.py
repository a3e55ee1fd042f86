"""Drains a client: ends its waits, asks its leaders to stop, and waits until its holds are released.

It polls without a mutex, because `shutdown` may run in a signal handler that has interrupted the client.
"""

from __future__ import annotations

import math
import time
from typing import Callable

from ._arguments import trim
from ._clock import monotonic
from ._hold import Hold, registry
from ._runtime import Lifecycle

_POLL_SECONDS = 0.01
_DEFAULT_GRACE_SECONDS = 15.0


def deadlines_after(seconds: float | None) -> tuple[float, float]:
    """Returns the times at which half of a shutdown's timeout, and all of it, will have passed."""
    start = monotonic()
    if seconds is None or seconds == math.inf:  # Terms must still stop: a job may be waiting for that.
        return start + _DEFAULT_GRACE_SECONDS, math.inf
    return start + seconds / 2, start + seconds


def holds_in_use(lifecycle: Lifecycle) -> list[Hold]:
    """Returns the holds that are being acquired, are valid, or have a running `with` block."""
    holds = [hold for holds in list(registry.get().holds.values()) for hold in holds]
    return [
        hold
        for hold in holds
        # In this order, because `_interrupt` is cleared last when a grant is delivered.
        if hold._lifecycle is lifecycle and (hold._interrupt or hold._blocks > 0 or hold._why is None)
    ]


def stop_waits_and_terms(holds: list[Hold], halfway: float) -> None:
    """Running jobs delay the stop of their term until `halfway`."""
    for hold in holds:
        interrupt = hold._interrupt
        if interrupt is not None:
            if not any(each._blocks > 0 for each in hold._enclosing):
                interrupt()
        elif hold._state.target.is_campaign and (not hold._jobs or monotonic() >= halfway):
            stop_term(hold)


def stop_term(term: Hold) -> None:
    if not term.lost.is_set():
        term._is_asked_to_stop = True
        term.lost.set()


def is_needed_by_work(own: list[Hold], holds: list[Hold]) -> bool:
    """Returns true if a running block is acquiring a lock or semaphore that one of `own` holds."""
    names = {trim(name) for hold in own if hold.fence for name in hold._state.target.names}
    nested = [hold for hold in holds if any(each._blocks > 0 for each in hold._enclosing)]
    return any(trim(name) in names for hold in nested for name in hold._state.target.names)


def wait_until(condition: Callable[[], bool], deadline: float) -> bool:
    """Returns false if the deadline comes first."""
    while not condition():
        if monotonic() >= deadline:
            return False
        time.sleep(_POLL_SECONDS)
    return True
