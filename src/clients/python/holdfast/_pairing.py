"""Pairs each `__exit__` with its own `__enter__`, on an object that several callers share.

Python does not tell `__exit__` which `__enter__` it belongs to, and neither thread, task nor context
identifies it: FastAPI runs the two on different pool threads, each in a copied context. But `with` and
ExitStack look up `__exit__` just before they call `__enter__`, and keep the result. So every lookup returns
a new function, and the `__enter__` that follows stores its hold where that function finds it.
"""

from __future__ import annotations

import sys
import threading
import types
from typing import Any, Callable

from ._outcomes import CleanExit, SignalExit
from ._signals import is_from_handler

_lookup = threading.local()  # `last` is this thread's latest lookup of `__exit__` or `__aexit__`.


class Pair:
    def __init__(self, is_statement: bool) -> None:
        self.is_statement = is_statement  # True for a `with` statement, false for an ExitStack.
        self.hold: Any = None  # What `__enter__` returned.


class PairedExit:
    """A descriptor for `__exit__` or `__aexit__`. It calls `method(manager, hold or None, error type)`."""

    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method

    def __get__(self, instance: object, _: object = None) -> Callable[..., Any]:
        frame, pair = sys._getframe(1), Pair(instance is not None)
        # `with` looks it up on the instance and enters on the same line. ExitStack looks it up on the class
        # and enters a few lines later.
        _lookup.last = frame, frame.f_lineno if pair.is_statement else None, pair

        def leave(manager: object, error_type: object, error: object = None, *_: object) -> Any:
            _lookup.last = None  # Do not keep the frame of an explicit call alive.
            if isinstance(error, SystemExit) and error.code in (None, 0):
                error_type = SignalExit if is_from_handler(error) else CleanExit
            if error is not None and pair.hold is not None:
                pair.hold._record_error(error)
            return self._method(manager, pair.hold, error_type)

        return leave if instance is None else types.MethodType(leave, instance)


def pair_for(frame: types.FrameType) -> Pair | None:
    """Returns the pair that `frame` is entering, or None for an explicit call of `__enter__`."""
    last, _lookup.last = getattr(_lookup, "last", None), None
    return last[2] if last and last[0] is frame and last[1] in (None, frame.f_lineno) else None
