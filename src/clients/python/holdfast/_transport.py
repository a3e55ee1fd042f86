"""One process's connections to a cluster, and single attempts over them."""

from __future__ import annotations

import json
import os
import queue
import socket
import ssl
import time
from typing import Callable

from ._credentials import Credentials
from ._errors import HoldfastError, Json
from ._failover import Attempt, FailoverWatch
from ._http import Pool, Request, Response

REQUESTS_MAX = 16
_SLOW_SECONDS = 0.2


class Abandoned(Exception):
    """The caller no longer needs the response."""


class Rerouted(Exception):
    """The node is dead or no longer the leader. The request should be resent to `origin`."""

    def __init__(self, origin: str) -> None:
        super().__init__(origin)
        self.origin = origin


class Transport:
    def __init__(self, credentials: Credentials, origins: Callable[[], list[str]]) -> None:
        self._pid = os.getpid()
        self.credentials = credentials
        # Separate pools, so that renewals always have a connection, even without spare file descriptors.
        self.requests, self.renewals, self.polls, self._probes = Pool(), Pool(), Pool(), Pool()
        self.watch = FailoverWatch(self.probe, origins)
        # Limits `requests`. Unlike a semaphore, a SimpleQueue is reentrant: the garbage collector may
        # finalize a generator, and thus release a lock, in the middle of another request.
        self.permits: queue.SimpleQueue[None] = queue.SimpleQueue()
        for _ in range(REQUESTS_MAX):
            self.permits.put(None)

    def attempt(
        self, pool: Pool, origin: str, request: Request, timeout: float, stop: Callable[[], bool] | None
    ) -> Response:
        """Sends a request to one node, under the failover watch."""
        attempt, started = Attempt(origin, self.watch.term), time.monotonic()

        def tick() -> None:
            if stop is not None and stop():
                raise Abandoned
            if attempt.resend_to is not None:
                raise Rerouted(attempt.resend_to)
            elapsed = time.monotonic() - started
            if elapsed >= timeout:
                raise socket.timeout
            if elapsed >= _SLOW_SECONDS:
                self.watch.add(attempt)

        try:
            response = self._send(pool, origin, request, tick)
        finally:
            self.watch.discard(attempt)
        # A node that rejects or redirects may be in a term that has no leader yet.
        if response.status < 300 and response.headers.get("holdfast-term", "").isdecimal():
            self.watch.term = int(response.headers["holdfast-term"])
        return response

    def probe(self, origin: str, path: str, timeout: float, stop: Callable[[], bool]) -> tuple[int, Json]:
        """Sends a GET that every node serves itself."""
        deadline = time.monotonic() + timeout

        def tick() -> None:
            if stop() or time.monotonic() >= deadline:
                raise Abandoned

        response = self._send(self._probes, origin, Request("GET", path, {}), tick)
        if "holdfast-node" in response.headers:
            self.watch.ids[origin] = response.headers["holdfast-node"]
        return response.status, json.loads(response.body)

    def close(self) -> None:
        for pool in (self.requests, self.renewals, self.polls, self._probes):
            pool.close()

    def _send(
        self, pool: Pool, origin: str, request: Request, tick: Callable[[], None], may_retry: bool = True
    ) -> Response:
        if os.getpid() != self._pid:  # Unlike threads, greenlets survive a fork.
            raise HoldfastError("closed", "the request belongs to the parent process")
        tls, token = self.credentials.current(origin)
        headers = {"accept": "application/json", **request.headers}
        if token and not self.credentials.is_anonymous:
            headers["holdfast-token"] = token
        try:
            response = pool.send(origin, tls, request._replace(headers=headers), tick)
        except ssl.SSLError:
            self.credentials.expire()
            raise
        if (
            may_retry
            and response.status in (401, 403)
            and self.credentials.has_new_token(token, response.status)
        ):
            return self._send(pool, origin, request, tick, may_retry=False)
        return response
