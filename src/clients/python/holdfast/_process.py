"""What happens to all holds when the process exits."""

from __future__ import annotations

import threading

from ._hold import registry

_RELEASE_SECONDS = 2.0


def release_holds() -> None:
    """Leaves the holds to expire if a daemon thread of the application may still be working under one."""
    current = threading.current_thread()
    if any(each is not current and not each.name.startswith("holdfast-") for each in threading.enumerate()):
        return
    for hold in [hold for holds in list(registry.get().holds.values()) for hold in holds]:
        release = hold._stop()
        if release is not None:
            is_reachable = release.send(_RELEASE_SECONDS)
            release.report(SystemExit)
            if not is_reachable:
                return
