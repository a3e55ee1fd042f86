"""One process's connections to a cluster, and single attempts over them."""

from __future__ import annotations

import math
import os
import queue
import socket
import ssl
import time
from typing import Callable

from ._classify import Reply, Unusable, Verdict, classify
from ._concurrency import Tick
from ._credentials import Credentials
from ._endpoints import Addresses, explain_failure, without_prefix
from ._errors import HoldfastError, Json
from ._failover import Attempt, FailoverWatch
from ._handshakes import Handshakes
from ._http import Pool, Request
from ._identity import Cluster, Identity
from ._routes import Routes
from ._signals import reraise_if_from_handler

REQUESTS_MAX = 16
ATTEMPT_SECONDS = 5.0
_SLOW_SECONDS = 0.2


class Abandoned(Exception):
    """The caller no longer needs the response."""


class Rerouted(Exception):
    """The node is dead or no longer the leader. The request should be resent to `origin`."""

    def __init__(self, origin: str) -> None:
        super().__init__(origin)
        self.origin = origin


class Transport:
    def __init__(self, credentials: Credentials, addresses: Addresses, identity: Identity) -> None:
        self._pid = os.getpid()
        self.credentials, self._addresses, self._identity = credentials, addresses, identity
        self._handshakes: dict[str, Handshakes] = {}
        # Separate pools, so that renewals always have a connection, even without spare file descriptors.
        self._pools = [Pool(self._handshakes) for _ in range(4)]
        self.requests, self.renewals, self.polls, self._watching = self._pools
        self.routes = Routes(addresses, self.probe)
        self.watch = FailoverWatch(self._poll, self.routes.candidates)
        # Both limit `requests`. Releases must not queue behind acquires.
        self.permits, self.release_permits = _create_permits(), _create_permits()

    def attempt(
        self,
        pool: Pool,
        origin: str,
        request: Request,
        cluster: Cluster,
        timeout: float,
        stop: Callable[[], bool] | None,
    ) -> Reply:
        """Sends a request to one node, under the failover watch."""
        attempt, started = Attempt(origin, self.watch.term), time.monotonic()

        def tick() -> None:
            if stop is not None and stop():
                raise Abandoned
            if attempt.resend_to is not None:
                self.routes.mark_failed(origin, f"{origin} did not respond", is_silent=True)
                raise Rerouted(attempt.resend_to)
            elapsed = time.monotonic() - started
            if elapsed >= timeout:
                raise socket.timeout
            if elapsed >= _SLOW_SECONDS:
                self.watch.add(attempt)

        try:
            reply = self._exchange(pool, origin, request, cluster, tick)
        finally:
            self.watch.discard(attempt)
        # A node that rejects or redirects may be in a term that has no leader yet.
        if reply.status < 300:
            self.watch.term = reply.term or self.watch.term
        return reply

    def send(
        self,
        pool: Pool,
        origin: str,
        request: Request,
        cluster: Cluster,
        timeout: float,
        stop: Callable[[], bool],
    ) -> Reply:
        """Like `attempt`, but starts no failover poll."""
        deadline = time.monotonic() + timeout

        def tick() -> None:
            if stop():
                raise Abandoned
            if time.monotonic() >= deadline:
                raise socket.timeout

        return self._exchange(pool, origin, request, cluster, tick)

    def probe(self, origin: str) -> str:
        """Returns the cluster ID at `origin`, which may be empty. The connection is not kept."""
        pool = Pool(self._handshakes)
        pool.close()
        try:
            return self._get(pool, origin, "/v1/cluster", ATTEMPT_SECONDS, lambda: False).cluster_id
        except Unusable as error:
            return error.cluster_id

    def close_silent(self, origin: str, sent: float) -> None:
        """After a timeout, the idle connections that have not worked since `sent` may be dead too."""
        for pool in self._pools:
            pool.close_idle(without_prefix(origin), sent)

    def close(self) -> None:
        for pool in self._pools:
            pool.close()

    def _poll(self, origin: str, path: str, timeout: float, stop: Callable[[], bool]) -> tuple[int, Json]:
        reply = self._get(self._watching, origin, path, timeout, stop)
        return reply.status, reply.body

    def _get(self, pool: Pool, origin: str, path: str, timeout: float, stop: Callable[[], bool]) -> Reply:
        """Sends a GET that every node serves itself."""
        reply = self.send(pool, origin, Request("GET", path, {}), self._identity.cluster, timeout, stop)
        self.watch.ids[origin] = reply.headers["holdfast-node"]
        return reply

    def _exchange(self, pool: Pool, origin: str, request: Request, cluster: Cluster, tick: Tick) -> Reply:
        """Records what the response shows about `origin`. Raises unless a node of this cluster responded."""
        route, sent = self.routes[origin], time.monotonic()
        try:
            base = without_prefix(origin) if route.ignores_prefix else origin
            reply = self._send(pool, base, request, cluster, tick)
            if reply.verdict is Verdict.NO_ROUTE:
                route.ignores_prefix = True
                reply = self._send(pool, without_prefix(origin), request, cluster, tick)
            if reply.verdict is Verdict.NOT_NODE:
                route.ignores_prefix = False  # A gateway may have been reconfigured.
                raise Unusable(origin, reply)
            if reply.verdict is Verdict.OTHER_CLUSTER:
                route.responded_at = -math.inf
                if origin in self._addresses.given:
                    self._identity.maybe_survey()
                raise Unusable(origin, reply)
        except (OSError, ValueError) as error:
            reraise_if_from_handler(error)
            if isinstance(error, socket.timeout):
                self.close_silent(origin, sent)
            self.routes.mark_failed(
                origin, explain_failure(origin, error)[0], isinstance(error, socket.timeout)
            )
            raise
        if "holdfast-cluster" in reply.headers:
            cluster.id, cluster.is_reported = cluster.id or reply.headers["holdfast-cluster"], True
        self.routes.mark_reachable(origin, reply.term)
        return reply

    def _send(self, pool: Pool, base: str, request: Request, cluster: Cluster, tick: Tick) -> Reply:
        def send(token: str) -> Reply:
            if os.getpid() != self._pid:  # Unlike threads, greenlets survive a fork.
                raise HoldfastError("closed", "the request belongs to the parent process")
            tls = self.credentials.tls_for(base)
            headers = {"accept": "application/json", **request.headers}
            if token and not self.credentials.is_anonymous:
                headers["holdfast-token"] = token
            if cluster.id:
                headers["holdfast-cluster"] = cluster.id
            try:
                response = pool.send(base, tls, request._replace(headers=headers), tick)
            except ssl.SSLError:
                self.credentials.expire()
                if request.is_keepalive:
                    self.credentials.maybe_load_in_background()
                raise
            return classify(response, self._identity.cluster.id, has_prefix=base.count("/") > 2)

        return self.credentials.authenticate(send, tick if request.is_keepalive else None)


def _create_permits() -> queue.SimpleQueue[None]:
    """Unlike a semaphore, a SimpleQueue is reentrant.

    The garbage collector may finalize a generator, and thus release a lock, in the middle of another request.
    """
    permits: queue.SimpleQueue[None] = queue.SimpleQueue()
    for _ in range(REQUESTS_MAX):
        permits.put(None)
    return permits
