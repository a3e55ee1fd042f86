"""Allows one TLS handshake at a time with a node, because a slow node only gets slower from more of them.

A waiting request replaces a stalled handshake. Keepalives bypass the limit: one address can be a load
balancer with a dead backend.
"""

from __future__ import annotations

import threading
import time


def stalled_seconds(replacements: int) -> float:
    """Returns the age at which a handshake is replaced. See test/conformance/rules/keepalives.json."""
    return 3 << min(replacements, 4)


class Handshake:
    def __init__(self) -> None:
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
            self._waiting.append(handshake)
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
            if age < stalled_seconds(self._replacements):
                return
            self._current.is_replaced = True
        self._replacements = 0 if self._current is None else self._replacements + 1
        self._since = time.monotonic()
        self._current = self._waiting.pop(0)
        self._current.may_start = True
        self._changed.notify_all()
