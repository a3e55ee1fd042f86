"""What happens to all holds when the process exits or forks."""

from __future__ import annotations

import threading

from ._concurrency import AwaitableEvent
from ._fork import detect_fork, inherited_reason
from ._hold import registry
from ._loss import Loss

_RELEASE_SECONDS = 2.0


def release_holds() -> None:
    """Leaves the holds to expire if a daemon thread of the application may still be working under one."""
    detect_fork()
    current = threading.current_thread()
    if any(each is not current and not each.name.startswith("holdfast-") for each in threading.enumerate()):
        return
    for hold in [hold for holds in list(registry.holds.values()) for hold in holds]:
        release = hold._stop()
        if release is not None:
            is_reachable = release.send(_RELEASE_SECONDS)
            release.report(SystemExit)
            if not is_reachable:
                return


def disown_holds() -> None:
    """Marks every inherited hold as lost, including those of other threads, whose generators may run here."""
    inherited, thread = registry.holds, threading.get_ident()
    registry.reset()
    for caller, holds in list(inherited.items()):
        for hold in holds:
            state = hold._state
            hold._why, hold._owner, hold._permits_owner = hold._why or Loss(inherited_reason()), None, None
            hold._unreported.clear()
            # A thread that exists only in the parent may hold the mutex of an old event.
            hold.lost, state.lost, state.unpaired_exits = AwaitableEvent(), AwaitableEvent(), 0
            hold.lost.set()
            if caller.thread == thread:
                registry.add(caller, hold)
            else:
                hold._unregister()
                state.unpaired = [each for each in state.unpaired if each is not hold]
