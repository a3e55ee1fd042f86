"""Tracks which addresses work.

Packets to a node's advertised address may be dropped silently, as behind a load balancer. So no request goes
to such an address before it has responded to a probe, and an address that has failed is probed in the
background while requests use the others. There is no mutex: a race costs at most a redundant probe.
"""

from __future__ import annotations

import contextlib
import math
import time
from typing import Callable, NamedTuple

from ._concurrency import Job, run_in_thread
from ._endpoints import Addresses

# How long a redirected request waits for its target. The probe continues: the network may only be slow.
_WAIT_SECONDS = 1.0
# How long a response or a failure counts as current.
CURRENT_SECONDS = 10.0
# While requests fail, the unusable addresses are probed this often.
REPROBE_SECONDS = 0.2


class Route:
    """What the client knows about one address."""

    def __init__(self) -> None:
        self.ignores_prefix = False  # A node has shown that it has no route under the address's path.
        self.responded_at = self.failed_at = self.probed_at = -math.inf
        self.failure: str | None = None  # None if a node of this cluster has responded since.
        self.is_silent = False  # The failure was a timeout, so another attempt would be expensive.
        self.probe: Job[None] | None = None

    @property
    def is_current(self) -> bool:
        return self.failure is None and time.monotonic() - self.responded_at < CURRENT_SECONDS


class Detour(NamedTuple):
    """Exists while followers must proxy all requests, because the client cannot use the leader's address."""

    target: str | None  # None if the client may not even probe it.
    term: int


class Routes:
    def __init__(self, addresses: Addresses, probe: Callable[[str], object]) -> None:
        self.detour: Detour | None = None
        self._addresses, self._probe = addresses, probe
        self._routes: dict[str, Route] = {}

    def __getitem__(self, address: str) -> Route:
        return self._routes.get(address) or self._routes.setdefault(address, Route())

    def reset(self) -> None:
        self._routes, self.detour = {}, None

    def candidates(self) -> list[str]:
        """Returns the addresses that work, or else those that fail quickly, or else the silent ones."""
        proven = [each for each in self._addresses.known if not self._is_unproven(each)]
        return (
            [each for each in proven if self[each].failure is None]
            or [each for each in proven if not self[each].is_silent]
            or proven
            or self._addresses.given
        )

    def reach(self, target: str, deadline: float) -> str | None:
        """Returns why a redirect to `target` should not be followed, or None."""
        route = self[target]
        if route.is_current:
            return None
        probe = self._start_probe(target)
        if probe is not None and not route.is_silent:
            until = route.probed_at + _WAIT_SECONDS
            if not probe.done.wait(min(until, deadline) - time.monotonic()) and not route.is_current:
                failure = f"{target} did not respond in time"
                if until <= deadline:
                    self.mark_failed(target, failure, is_silent=True)
                return failure
        return route.failure

    def mark_reachable(self, address: str, term: int) -> None:
        route, detour = self[address], self.detour
        route.responded_at, route.failure, route.is_silent = time.monotonic(), None, False
        # The leader of a later term may be reachable.
        if detour is not None and (detour.target == address or term > detour.term):
            self.detour = None

    def mark_failed(self, address: str, why: str, is_silent: bool) -> None:
        route = self[address]
        route.failure, route.failed_at, route.is_silent = why, time.monotonic(), is_silent

    def probe_unusable(self, age: float = CURRENT_SECONDS) -> None:
        """Probes the new addresses, and those whose last failure is older than `age`."""
        known, detour = self._addresses.known, self.detour
        addresses = known if len(known) > 1 else []  # Every attempt goes to a single address anyway.
        if detour is not None and detour.target is not None:
            addresses = [*addresses, detour.target]
            if self[detour.target].failure is None:  # It responded just before the detour began.
                self.detour = None
        for address in addresses:
            self.maybe_probe(address, age)

    def maybe_probe(self, address: str, age: float) -> None:
        route = self[address]
        if (route.failure or self._is_unproven(address)) and time.monotonic() - route.failed_at > age:
            self._start_probe(address)

    def _is_unproven(self, address: str) -> bool:
        return self[address].responded_at == -math.inf and address not in self._addresses.given

    def _start_probe(self, address: str) -> Job[None] | None:
        route = self[address]

        def probe() -> None:
            with contextlib.suppress(Exception):  # The transport records the result.
                self._probe(address)
            route.is_silent = bool(route.failure) and time.monotonic() - route.probed_at >= _WAIT_SECONDS

        if route.probe is None or route.probe.done.is_set():
            route.probed_at = time.monotonic()
            try:
                route.probe = run_in_thread(probe)
            except RuntimeError:  # The interpreter is exiting, or is out of threads.
                return None
        return route.probe
