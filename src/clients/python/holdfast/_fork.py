"""Fork handling. Sessions, holds, sockets, threads and mutexes all stay with the parent process."""

from __future__ import annotations

import os
from typing import Callable, Generic, TypeVar

T = TypeVar("T")

_handlers: list[Callable[[], None]] = []
_pid = os.getpid()


class PerProcess(Generic[T]):
    """A value that each process creates on first use.

    A fork hook would be too early: a gevent worker patches the standard library after the fork, and a
    mutex created before the patch blocks all of its greenlets.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[object, T] = {}

    def get(self) -> T:
        detect_fork()
        try:
            return self._values[_generation]
        except KeyError:
            # Threads may race to create the value, but all of them get the first one stored.
            return self._values.setdefault(_generation, self._create())


# Identifies this process. Unlike a process ID, it cannot recur in a descendant.
_generation = object()


def in_child(handler: Callable[[], None]) -> Callable[[], None]:
    """Registers a function that runs in the child after each fork."""
    _handlers.append(handler)
    return handler


def detect_fork() -> None:
    """Runs the handlers once per fork. A server written in C, such as uWSGI, bypasses Python's hooks."""
    global _pid, _generation
    if os.getpid() != _pid:
        _generation, _pid = object(), os.getpid()
        for handler in _handlers:
            handler()


def inherited_reason() -> str:
    return f"it belongs to process {os.getppid()}, which took it before this one was forked"


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=detect_fork)
