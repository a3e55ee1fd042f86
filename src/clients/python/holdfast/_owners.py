"""Tracks which thread or task has which holds, and chooses the `owner` for deadlock detection.

The cluster assumes that an owner releases nothing while it waits. A thread alone does not guarantee that:
it may have handed a hold to another thread, or left it in a suspended generator. A `with` statement whose
frame is on the waiter's call stack does. Where that is not certain, a claim gets a new owner and waits,
because a false rejection is worse than a wait that times out.
"""

from __future__ import annotations

import asyncio
import itertools
import threading
from types import FrameType
from typing import Any, Generic, NamedTuple, TypeVar

from ._arguments import Target, named_session_id

H = TypeVar("H")

_OWNER_LENGTH_MAX = 128
_owner_numbers = itertools.count(1)


class Caller(NamedTuple):
    thread: int
    task: asyncio.Task[Any] | None


def current_caller() -> Caller:
    loop = asyncio._get_running_loop()  # Unlike the alternatives, it raises no exception, which is slow.
    return Caller(threading.get_ident(), None if loop is None else asyncio.current_task(loop))


class Registry(Generic[H]):
    """All holds of this process that are held or waiting, by caller, oldest first."""

    def __init__(self) -> None:
        # Never held across a wait, so it is harmless if it predates gevent's patch.
        self.mutex = threading.RLock()
        self.holds: dict[Caller, list[H]] = {}

    def add(self, caller: Caller, hold: H) -> None:
        with self.mutex:
            self.holds[caller] = [*self.of(caller), hold]

    def remove(self, caller: Caller, hold: H) -> None:
        with self.mutex:
            self.holds[caller] = [each for each in self.of(caller) if each is not hold]
            if not self.holds[caller]:
                del self.holds[caller]

    def of(self, caller: Caller) -> list[H]:
        return self.holds.get(caller, [])


class Owner:
    def __init__(self) -> None:
        self.id = f"o{next(_owner_numbers)}"  # Only private sessions use it, so it is unique in the session.
        # The frame and lock names of each claim that the cluster may still count as this owner's. A frame
        # is identified without a reference, which would keep an abandoned generator from being finalized.
        self._claims: dict[object, tuple[object, frozenset[str]]] = {}

    def add(self, key: object, frame: FrameType, target: Target) -> None:
        self._claims[key] = identify(frame), target.lock_names

    def suspend(self, key: object) -> None:
        """The claim's `with` block has ended. Until `remove`, the owner gets no further claims."""
        self._claims[key] = None, frozenset()

    def remove(self, key: object) -> None:
        self._claims.pop(key, None)

    def encloses(self, stack: set[object], target: Target) -> bool:
        # A lock that the owner already holds would be rejected, whereas a shared lock may be nested.
        claims = list(self._claims.values())
        return all(frame in stack and names.isdisjoint(target.lock_names) for frame, names in claims)


def choose_owner(enclosing: list[Owner], frame: FrameType, target: Target) -> Owner:
    """Returns the owner for a `with` statement in `frame`, given the owners of the caller's holds."""
    stack = stack_of(frame) if enclosing else set()
    return next((owner for owner in reversed(enclosing) if owner.encloses(stack, target)), None) or Owner()


def named_owner(name: str) -> str:
    return name if len(name) <= _OWNER_LENGTH_MAX else named_session_id(name)


def stack_of(frame: FrameType | None) -> set[object]:
    stack: set[object] = set()
    while frame is not None:
        stack.add(identify(frame))
        frame = frame.f_back
    return stack


def awaits_current_task(task: asyncio.Task[Any] | None, frame: object) -> bool:
    """Whether `task` is suspended in that frame until the current task ends, directly or through `gather`.

    asyncio has no public way to tell. If its private attributes change, the result is false.
    """
    current = current_caller().task
    if task is None or current is None:
        return False
    coroutine: Any = task.get_coro()
    while (each := getattr(coroutine, "cr_frame", None)) is not None and identify(each) != frame:
        coroutine = coroutine.cr_await
    pending: list[object] = [] if each is None else [task]
    seen = {id(None)}
    while pending and (future := pending.pop()) is not current:
        if id(future) not in seen:
            seen.add(id(future))
            pending += [getattr(future, "_fut_waiter", None), *getattr(future, "_children", ())]
    return each is not None and future is current


def identify(frame: FrameType) -> object:
    return id(frame), id(frame.f_code)
