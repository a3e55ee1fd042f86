"""Fork handling. Sessions, holds, sockets, threads and mutexes all stay with the parent process."""

from __future__ import annotations

import os
import threading
from typing import Any, Callable, Generic, TypeVar

from ._concurrency import is_held_by_caller

T = TypeVar("T")


class _Process:
    """Identifies a process. Unlike a process ID, it cannot recur in a descendant."""

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.children: dict[int, _Process] = {}  # Written only in the child, so that its threads agree.
        self.cleanup = threading.RLock()


_current = _Process()
_registries: list[tuple[dict[_Process, Any], Callable[[Any], None]]] = []


class PerProcess(Generic[T]):
    """A value that each process creates on first use.

    A fork hook would be too early: a gevent worker patches the standard library after the fork, and a
    mutex created before the patch blocks all of its greenlets.
    """

    def __init__(self, create: Callable[[], T], disown: Callable[[T], None] | None = None) -> None:
        """`disown` runs in the child of a fork, with the parent's value. It is for module-level values."""
        self._create = create
        self._values: dict[_Process, T] = {}
        if disown is not None:
            _registries.append((self._values, disown))

    def get(self) -> T:
        process = detect_fork()
        try:
            return self._values[process]
        except KeyError:
            # Threads may race to create the value, but all of them get the first one stored.
            return self._values.setdefault(process, self._create())


def detect_fork() -> _Process:
    """Disowns the parent's values. A server written in C, such as uWSGI, bypasses Python's fork hooks."""
    global _current
    known = _current
    if known.pid == os.getpid():
        return known
    child = known.children.setdefault(os.getpid(), _Process())
    if not is_held_by_caller(child.cleanup):
        with child.cleanup:  # Until it is done, an inherited hold would look valid to other threads.
            for values, disown in _registries:
                if known in values:
                    disown(values.pop(known))
            _current = child
    return child


def inherited_reason() -> str:
    return f"it belongs to process {os.getppid()}, which took it before this one was forked"


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=detect_fork)
