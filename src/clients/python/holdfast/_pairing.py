"""Pairs each `__exit__` with its own `__enter__`, on an object that several callers share.

Python does not tell `__exit__` which `__enter__` it belongs to, and neither thread, task nor context
identifies it: FastAPI runs the two on different pool threads, each in a copied context. But `with` and
ExitStack look up `__exit__` just before they call `__enter__`, and keep the result. So every lookup returns
a new function, and the `__enter__` that follows stores its hold where that function finds it.
"""

from __future__ import annotations

import inspect
import sys
import threading
import types
import weakref
from typing import Any, Callable

from ._outcomes import CleanExit, SignalExit
from ._signals import is_from_handler

_GENERATORS = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
_lookup = threading.local()  # `last` is this thread's latest lookup of `__exit__` or `__aexit__`.


class Block:
    """How far one `with` block has got. It outlives its Pair."""

    __slots__ = ("is_left", "may_still_run")

    def __init__(self, frame: types.FrameType) -> None:
        # The garbage collector drops a suspended generator's Pair before it runs its cleanup.
        self.may_still_run = bool(frame.f_code.co_flags & _GENERATORS)
        self.is_left = False


class Pair:
    """Only the exit function and its call refer to it, so it is dropped when its `with` statement is over."""

    __slots__ = ("__weakref__", "block", "hold", "is_statement")

    def __init__(self, is_statement: bool, block: Block) -> None:
        self.is_statement = is_statement  # True for a `with` statement, false for an ExitStack.
        self.block = block
        self.hold: Any = None  # What `__enter__` returned.


class PairedExit:
    """A descriptor for `__exit__` or `__aexit__`. It calls `method(manager, pair, error type)`."""

    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method

    def __get__(self, instance: object, _: object = None) -> Callable[..., Any]:
        frame = sys._getframe(1)
        pair = Pair(instance is not None, Block(frame))
        # `with` looks it up on the instance and enters on the same line. ExitStack looks it up on the class
        # and enters a few lines later.
        _lookup.last = frame, frame.f_lineno if pair.is_statement else None, weakref.ref(pair)

        def leave(manager: object, error_type: object, error: object = None, *_: object) -> Any:
            pair.block.may_still_run = False
            _lookup.last = None  # Do not keep the frame of an explicit call alive.
            if isinstance(error, SystemExit) and error.code in (None, 0):
                error_type = SignalExit if is_from_handler(error) else CleanExit
            if error is not None and pair.hold is not None:
                pair.hold._record_error(error)
            return self._method(manager, pair, error_type)

        return leave if instance is None else types.MethodType(leave, instance)


def pair_for(frame: types.FrameType) -> Pair | None:
    """Returns the pair that `frame` is entering, or None for an explicit call of `__enter__`."""
    last, _lookup.last = getattr(_lookup, "last", None), None
    return last[2]() if last and last[0] is frame and last[1] in (None, frame.f_lineno) else None
