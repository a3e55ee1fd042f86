"""Calls the application's token function: on its own thread, with a deadline, and before a JWT expires.

Requests trigger the refresh, so an idle client needs no timer, and keepalives keep a holder's token fresh.
"""

from __future__ import annotations

import base64
import itertools
import json
import math
import threading
import time
from typing import Callable

from ._clock import monotonic
from ._concurrency import Tick, start_thread, wait_in_slices
from ._errors import HoldfastError, Unavailable
from ._events import warn_in_background

_CALL_SECONDS_MAX = 10.0
# These limit the calls while the function fails, or keeps returning a JWT that is about to expire.
_PAUSE_SECONDS_MIN = 1.0
_EXPIRED_PAUSE_SECONDS = 5.0


class _Call:
    def __init__(self, number: int) -> None:
        self.number = number
        self.deadline = monotonic() + _CALL_SECONDS_MAX  # Until then, concurrent callers share it.
        self.done = threading.Event()
        self.error: BaseException | None = None


class Supplier:
    def __init__(self, function: Callable[[], str]) -> None:
        self.token = ""
        self._function = function
        self._mutex = threading.RLock()  # Never held while the function runs.
        self._numbers = itertools.count(1)
        self._last: _Call | None = None
        self._token_number = 0  # Of the call that returned `token`.
        self._expires_at = self._refresh_at = math.inf  # On the wall clock.

    def maybe_refresh(self) -> None:
        if time.time() >= self._refresh_at:
            self._start(self.token)

    def refresh(self, stale: str, timeout: float, tick: Tick | None = None) -> None:
        """Replaces the token if it is still `stale`. Raises only if there is no earlier token to keep."""
        call = self._start(stale)
        if call is None:
            return
        seconds = min(timeout, call.deadline - monotonic())
        if not wait_in_slices(call.done, seconds, tick or (lambda: None)):
            call.deadline = 0
            if not self.token:
                raise Unavailable("unavailable", "The token function did not return in time.")
            warn_in_background("The token function did not return in time, so the last token stays in use")
        elif not self.token:
            raise HoldfastError("setup", f"The token function failed: {call.error}") from call.error

    def _start(self, stale: str) -> _Call | None:
        with self._mutex:
            last = self._last
            if self.token != stale:
                return None
            if last is not None and not last.done.is_set() and monotonic() < last.deadline:
                return last
            call = self._last = _Call(next(self._numbers))
        try:
            start_thread(lambda: self._run(call), "token")
        except RuntimeError as error:  # The interpreter is exiting, or is out of threads.
            call.error = error
            call.done.set()
        return call

    def _run(self, call: _Call) -> None:
        try:
            token = self._function()
            with self._mutex:
                # A result that comes after its deadline still counts, unless a later call has returned first.
                if call.number > self._token_number:
                    self.token, self._token_number, self._expires_at = token, call.number, _expiry_of(token)
        except BaseException as error:
            call.error = error
            if self.token:
                warn_in_background("The token function failed, so the last token stays in use: %s", error)
        left = self._expires_at - time.time()
        pause = max(_PAUSE_SECONDS_MIN, left * 2 / 3) if left > 0 else _EXPIRED_PAUSE_SECONDS
        self._refresh_at = time.time() + pause
        call.done.set()


def _expiry_of(token: str) -> float:
    """Returns a JWT's `exp`, or infinity for any other token."""
    try:
        return float(json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["exp"])
    except (LookupError, TypeError, ValueError):
        return math.inf
