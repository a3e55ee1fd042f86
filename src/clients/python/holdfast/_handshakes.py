"""Allows one TLS handshake at a time with a node, because a slow node only gets slower from more of them.

Keepalives go first, and a waiting request replaces a stalled handshake.
"""

from __future__ import annotations

import math
import threading
import time


def stalled_seconds(replacements: int, lease_left: float) -> float:
    """Returns the age at which a handshake is replaced. See test/conformance/rules/keepalives.json."""
    return min(3, lease_left / 3) * (1 << min(replacements, 4))


class Handshake:
    def __init__(self, lease_left: float) -> None:
        self.lease_left = lease_left  # Infinite unless it is for a keepalive.
        self.thread = threading.get_ident()
        self.may_start = self.is_replaced = False


class Handshakes:
    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._waiting: list[Handshake] = []
        self._current: Handshake | None = None
        self._since = 0.0
        self._replacements = 0  # In a row.

    def add(self, handshake: Handshake) -> None:
        """It must be removed once it has completed, failed or been abandoned."""
        with self._changed:
            if any(each and each.thread == handshake.thread for each in (self._current, *self._waiting)):
                # A signal handler or finalizer cannot wait for the request that it has interrupted.
                handshake.may_start = True
                return
            self._waiting = sorted([*self._waiting, handshake], key=lambda each: each.lease_left == math.inf)
            self._advance()

    def wait(self, handshake: Handshake, seconds: float) -> None:
        """Returns early if the handshake may start, or a connection has become idle."""
        with self._changed:
            self._advance()
            if not handshake.may_start:
                self._changed.wait(seconds)

    def remove(self, handshake: Handshake) -> None:
        with self._changed:
            self._waiting = [each for each in self._waiting if each is not handshake]
            if self._current is handshake:
                self._current = None
            self._advance()

    def offer_idle(self) -> None:
        if self._waiting:
            with self._changed:
                self._changed.notify_all()

    def _advance(self) -> None:
        if not self._waiting:
            return
        if self._current is not None:
            age = time.monotonic() - self._since
            if age < stalled_seconds(self._replacements, self._waiting[0].lease_left):
                return
            self._current.is_replaced = True
        self._replacements = 0 if self._current is None else self._replacements + 1
        self._since = time.monotonic()
        self._current = self._waiting.pop(0)
        self._current.may_start = True
        self._changed.notify_all()
