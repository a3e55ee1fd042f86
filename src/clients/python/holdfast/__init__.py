"""Distributed locks, semaphores and leader election on a Holdfast cluster.

    from holdfast import Holdfast

    with Holdfast() as holdfast, holdfast.lock("nightly/report", wait=60) as hold:
        ...  # hold.fence is the fencing token, and hold.lost is set if the lock is lost

`async with` does the same under asyncio. See docs/reference/python.md in the Holdfast repository.
"""

from ._changes import Leader
from ._client import Holdfast
from ._concurrency import AwaitableEvent
from ._errors import HoldfastError, LockLost, NotAcquired, NotRecorded, Unavailable
from ._events import CallEvent, FailedWait, LockEvent, SessionState
from ._health import Health
from ._hold import Hold, Revocation
from ._inspection import Holder, Holders, SemaphoreStatus
from ._lock import Lock as Lock
from ._names import name_of
from ._once import OnceResult, Schedule
from ._version import __version__ as __version__

# Without Lock, so that `import *` does not shadow threading.Lock.
__all__ = [
    "AwaitableEvent",
    "CallEvent",
    "FailedWait",
    "Health",
    "Hold",
    "Holder",
    "Holders",
    "Holdfast",
    "HoldfastError",
    "Leader",
    "LockEvent",
    "LockLost",
    "NotAcquired",
    "NotRecorded",
    "OnceResult",
    "Revocation",
    "Schedule",
    "SemaphoreStatus",
    "SessionState",
    "Unavailable",
    "name_of",
]
