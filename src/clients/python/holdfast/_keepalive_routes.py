"""Sends single tries of a client's keepalives, and keeps its rotation and connections in step with them.

Any node proxies a keepalive, so none of this depends on finding the leader.
"""

from __future__ import annotations

import collections
import contextlib
import math
import random
import threading
import time
from typing import Callable, NamedTuple

from ._classify import Reply, Unusable, Verdict
from ._concurrency import start_thread
from ._endpoints import Addresses, parse_address, without_prefix
from ._errors import HoldfastError
from ._http import Request
from ._identity import Cluster
from ._rotation import Rotation, State
from ._routes import CURRENT_SECONDS, REPROBE_SECONDS
from ._transport import Transport

# The time that a try may take if nothing waits for it. Abandoning it sooner would close its connection.
BACKGROUND_SECONDS = 5.0


class KeepAlive(NamedTuple):
    request: Request
    cluster: Cluster
    stop: Callable[[], bool]  # Ends all of its tries, even those in the background.


class KeepAliveRoutes:
    def __init__(self, transport: Transport, addresses: Addresses) -> None:
        self._transport, self._addresses = transport, addresses
        self._mutex = threading.RLock()  # Never held during a request.
        self._rotation = Rotation()
        # Spreads the clients over the nodes, without touching the application's random sequence.
        self._order: dict[str, float] = collections.defaultdict(random.Random().random)
        self._followed: str | None = None  # Where other requests last went.
        self._preferred: str | None = None  # The same, or the target of a later redirect.
        self._stand_in: str | None = None  # The follower that requests use until the new leader is known.
        self._is_growing = False

    def candidates(self) -> list[str]:
        """Leaves out the addresses that have never been reachable, as behind a load balancer."""
        routes = self._transport.routes
        usable = routes.candidates()
        return [each for each in self._known() if each in usable or routes[each].responded_at > -math.inf]

    def pick(self, started: list[str], pending: list[str]) -> str:
        with self._mutex:
            current = self._addresses.current
            if current is not None and current != self._followed:
                self._followed = self._preferred = current
                if self._rotation.size == 1:  # Without rotation, keepalives follow the other requests.
                    self._close([each for each in self._rotation.retain([]) if each != current])
            self._close(self._rotation.retain(self._known()))
            return self._rotation.pick(self.candidates(), started, pending)

    def send(self, origin: str, keepalive: KeepAlive, timeout: float) -> Reply:
        transport, (request, cluster, stop) = self._transport, keepalive
        transport.renewals.retained.add(without_prefix(origin))
        try:
            reply = transport.send(transport.renewals, origin, request, cluster, timeout, stop)
        except (OSError, ValueError) as error:
            self._record_failure(origin, State.RESPONDED if isinstance(error, Unusable) else State.FAILED)
            self._addresses.avoid(origin)
            raise
        if reply.verdict is Verdict.FINAL and reply.status == 200:
            self._record_renewal(origin, reply)
        elif reply.status not in (404, 410):  # The end of one session says nothing about the node.
            self._record_failure(origin, State.FAILED if reply.verdict is Verdict.FINAL else State.RESPONDED)
        target = redirect_target(reply)
        if target is not None and (target.startswith("https:") or origin.startswith("http:")):
            self._preferred = target  # The node cannot proxy, and the leader may not have been discovered.
            self.probe_others()
        return reply

    def record_overdue(self, origin: str, sent: float) -> None:
        self._record_failure(origin, State.FAILED)
        self._transport.close_silent(origin, sent)

    def record_overtaken(self, origin: str) -> None:
        """Another node has renewed while this one is overdue, so other requests would hang there too."""
        self._transport.routes.mark_failed(origin, f"{origin} did not respond in time", is_silent=True)
        self._addresses.avoid(origin)

    def probe_others(self, age: float = REPROBE_SECONDS) -> None:
        """Probes the addresses that are not candidates, if their last failure is older than `age`."""
        for each in set(self._known()).difference(self.candidates()):
            self._transport.routes.maybe_probe(each, age)

    def maybe_grow(self, keepalive: KeepAlive) -> None:
        """Repeats a successful keepalive at one more node, so that no lease waits for that handshake."""
        self.probe_others(CURRENT_SECONDS)
        with self._mutex:
            origin = None if self._is_growing else self._rotation.grow(self.candidates(), time.monotonic())
            if origin is None:
                return
            self._is_growing = True

        def grow() -> None:
            with contextlib.suppress(Exception):  # `send` records the result.
                self.send(origin, keepalive, BACKGROUND_SECONDS)
            self._is_growing = False

        try:
            start_thread(grow, "keepalive")
        except RuntimeError:  # The interpreter is exiting, or is out of threads.
            self._is_growing = False

    def _known(self) -> list[str]:
        known, preferred = sorted(self._addresses.known, key=self._order.__getitem__), self._preferred
        return list(dict.fromkeys([preferred, *known] if preferred else known))

    def _record_renewal(self, origin: str, reply: Reply) -> None:
        node = reply.headers["holdfast-node"]
        with self._mutex:
            self._close(self._rotation.record_renewal(origin, node, reply.body.get("keepAliveNodes")))
            self._maybe_replace_leader(origin, reply)

    def _maybe_replace_leader(self, origin: str, renewal: Reply) -> None:
        """Spares an idle client's next request the search for a new leader. The old one may be silent."""
        watch, is_proxied = self._transport.watch, "holdfast-revision" not in renewal.headers
        is_unknown = self._addresses.current in (None, self._stand_in)
        if renewal.term > watch.term or (renewal.term == watch.term and is_unknown and not is_proxied):
            self._addresses.current, watch.term = origin, renewal.term
            self._stand_in = origin if is_proxied else None

    def _record_failure(self, origin: str, state: State) -> None:
        with self._mutex:
            self._rotation.record_failure(origin, state, time.monotonic())

    def _close(self, origins: list[str]) -> None:
        for origin in map(without_prefix, origins):
            self._transport.renewals.retained.discard(origin)
            self._transport.renewals.close_idle(origin)


def redirect_target(reply: Reply) -> str | None:
    if reply.verdict is Verdict.REDIRECT:
        with contextlib.suppress(HoldfastError):
            return without_prefix(parse_address(reply.headers.get("location", "")))
    return None
