"""Allows one TLS handshake at a time with an address, because a slow node only gets slower from more.

Keepalives bypass the limit: one address can be a load balancer with a dead backend.
"""

from __future__ import annotations

import threading

from ._clock import monotonic
from ._resends import SLOW_SECONDS

_TURN_SECONDS = 3.0  # How long a handshake delays the next one.


class Handshakes:
    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._thread, self._started, self._until = 0, 0.0, 0.0  # Of the current turn.

    def take_turn(self, seconds: float) -> bool:
        """If the turn is taken, returns false after `seconds`, or sooner if there is news."""
        with self._changed:
            # A signal handler or finalizer cannot wait for the request that it has interrupted.
            if monotonic() < self._until and self._thread != threading.get_ident():
                self._changed.wait(seconds)
                return False
            self._thread, self._started = threading.get_ident(), monotonic()
            self._until = self._started + _TURN_SECONDS
            return True

    def end_turn(self) -> None:
        with self._changed:
            if self._thread == threading.get_ident():
                self._until = 0
                self._changed.notify_all()

    def end_slow_turn(self) -> None:
        """Call this when a request is overdue. The handshake ahead of it may be with a node that hangs."""
        with self._changed:
            if monotonic() - self._started >= SLOW_SECONDS:
                self._until = 0
                self._changed.notify_all()

    def offer_idle(self) -> None:
        if self._until:
            with self._changed:
                self._changed.notify_all()
