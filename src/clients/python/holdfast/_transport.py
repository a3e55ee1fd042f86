"""One process's connections to a cluster. A try sends a request once, and updates the address table."""

from __future__ import annotations

import math
import os
import queue
import random
import socket
import ssl
import threading
import time

from ._address_table import AddressTable
from ._addresses import State, Try
from ._classify import Reply, Unusable, Verdict, classify, has_prefix
from ._clock import monotonic
from ._concurrency import Tick
from ._credentials import Credentials
from ._endpoints import Endpoints, explain_failure, origin_of, without_prefix
from ._errors import HoldfastError, Json
from ._http import Pool
from ._identity import Cluster, Identity
from ._signals import reraise_if_from_handler

REQUESTS_MAX = 16
_DISCOVERY_SECONDS = 60.0


class Abandoned(Exception):
    """The caller no longer needs the response."""


class Transport:
    def __init__(self, credentials: Credentials, endpoints: Endpoints, identity: Identity) -> None:
        self._pid = os.getpid()
        self.credentials, self.endpoints, self._identity = credentials, endpoints, identity
        self.pool = Pool()
        self.random = random.Random()  # The application's own sequence must not change.
        self.responded_at = math.inf  # Of the first response.
        # Both limit the short requests that no Batcher sends. Records and the other requests of holds must
        # not queue behind reads.
        self.permits, self.reserved_permits = _create_permits(), _create_permits()
        self.reset_addresses()

    def reset_addresses(self) -> None:
        self.table = AddressTable(self.endpoints.given)
        self.configuration_index, self.discover_at = 0, 0.0
        self._list_members()

    def exchange(self, attempt: Try, cluster: Cluster | None, timeout: float, on_tick: Tick) -> Reply:
        """Raises unless a node of this cluster responded, or a gateway redirected."""
        address, cluster = attempt.address, cluster or self._identity.cluster

        def tick() -> None:
            on_tick()
            if monotonic() >= attempt.sent + timeout:
                raise socket.timeout

        try:
            self._await_turn(attempt, self.table.turn_seconds(timeout), tick)
            reply = self._send_to_node(attempt, cluster, tick)
            cluster.id = cluster.id or reply.cluster_id
            self._record_response(attempt, reply)
            return reply
        except (OSError, ValueError) as error:
            reraise_if_from_handler(error)
            if isinstance(error, socket.timeout):
                self.record_silence(attempt)
            else:
                address.record_failure(State.FAILED, monotonic(), explain_failure(address.url, error)[0])
            raise
        finally:
            attempt.is_over = True
            attempt.unlist()

    def record_silence(self, attempt: Try) -> None:
        """The idle connections that have not worked since the try was sent may be dead too."""
        address = attempt.address
        address.record_failure(State.SILENT, monotonic(), f"{address.url} did not respond in time")
        self._avoid_node(attempt, attempt.sent)

    def record_overdue(self, attempt: Try) -> None:
        """Lets the resend of a try at a shared address open a connection at once."""
        self.record_silence(attempt)
        self.pool.end_slow_handshake_turn(without_prefix(attempt.address.url))

    def _avoid_node(self, attempt: Try, unused_since: float) -> None:
        """Gives the next try at the address a new connection, which may lead to another node."""
        origin = without_prefix(attempt.address.url)
        if attempt.peer is not None:
            attempt.peer.demote()
        self.pool.close_idle(origin, unused_since)
        self.pool.end_handshake_turn(origin)

    def _await_turn(self, attempt: Try, seconds: float, tick: Tick) -> None:
        """A client with one caller needs one connection, even if the node is slow."""
        address, attempt.thread = attempt.address, threading.get_ident()
        others = list(address.short)
        if not attempt.request.held:
            address.short[attempt] = None
        # A signal handler or finalizer cannot wait for the request that it has interrupted.
        if len(others) != 1 or address.state is State.SILENT or others[0].thread == attempt.thread:
            return
        # Even a quiet cluster holds a keepalive until its next heartbeat.
        ahead = others[0].request
        if attempt.request.is_background or (
            ahead.is_discovery if self.table.is_quiet else ahead.is_background
        ):
            while not others[0].is_over and (waited := monotonic() - attempt.sent) < seconds:
                time.sleep(min(0.001 + waited / 2, 0.1))
                tick()

    def _send_to_node(self, attempt: Try, cluster: Cluster, tick: Tick) -> Reply:
        address, url = attempt.address, attempt.address.url
        reply = self._send(url, attempt, cluster, tick)
        if reply.verdict is Verdict.NOT_NODE:
            raise Unusable(url, reply)
        if reply.verdict is Verdict.OTHER_CLUSTER:
            address.is_trusted = url in self.endpoints.given
            if address.is_trusted:
                self._identity.maybe_survey()
            raise Unusable(url, reply)
        return reply

    def _record_response(self, attempt: Try, reply: Reply) -> None:
        address, request, now = attempt.address, attempt.request, monotonic()
        address.is_trusted, address.node = True, reply.headers["holdfast-node"]
        is_final, is_view = reply.verdict is Verdict.FINAL, bool(reply.body.get("members"))
        if reply.verdict is not Verdict.RETRYABLE:
            self.endpoints.has_responded, self.responded_at = True, min(self.responded_at, now)
        if not request.held:
            self.table.record_latency(now - attempt.sent, is_final, now)
            # A prompt query is no sign of a quiet cluster, because the client's whole fleet may be starting.
            shows_load = self.table.was_quiet or not request.is_discovery
            if shows_load and (is_final or reply.body.get("code") == "overloaded"):
                self.table.record_load(is_final, request.is_background, reply.term > attempt.term, now)
        code = reply.body.get("code")
        is_leaderless = code in ("no-leader", "indeterminate") or (is_view and "leader" not in reply.body)
        attempt.has_rotated = (is_leaderless or reply.verdict is Verdict.REDIRECT) and address.may_rotate(now)
        if attempt.has_rotated:
            self._avoid_node(attempt, math.inf)
        if reply.body.get("reason") == "connections" or (request.is_keepalive and reply.needs_token):
            address.record_failure(State.FAILED, now)  # Another node may accept it.
        elif not is_final or (is_view and "leader" not in reply.body):
            address.record_failure(State.REJECTING, now)
        elif reply.status >= 400:  # A follower rejects some requests itself, even without a leader.
            self.table.record_success(address, address.term, "")
        elif request.method == "GET" or reply.is_proxied:
            self.table.record_success(address, reply.term, reply.body.get("leader", ""))
        else:
            self.table.record_success(address, reply.term, address.node)
        if is_view:
            self._adopt_members(reply.body)

    def _adopt_members(self, view: Json) -> None:
        index = view.get("configuration", {}).get("index", 0)
        if index >= self.configuration_index:
            self.configuration_index, self.discover_at = index, monotonic() + _DISCOVERY_SECONDS
            self.endpoints.adopt(view["members"])
            self._list_members()
            advertised = [origin_of(each.get("http", "")) for each in view["members"]]
            for url, address in list(self.table.all.items()):
                address.is_shared = len(advertised) > 1 and advertised.count(url) != 1

    def _list_members(self) -> None:
        table, members = self.table, self.endpoints.members
        for url in self.random.sample(list(members), len(members)):  # Spreads the clients over the nodes.
            table.at(url).node = members[url]
        for url, each in list(table.all.items()):
            # A gateway may have redirected to an address that no member advertises.
            if url not in members and url not in self.endpoints.given and each.state is not State.UP:
                table.all.pop(url, None)

    def _send(self, base: str, attempt: Try, cluster: Cluster, tick: Tick) -> Reply:
        request = attempt.request

        def send(token: str) -> Reply:
            if os.getpid() != self._pid:  # Unlike threads, greenlets survive a fork.
                raise HoldfastError("closed", "the request belongs to the parent process")
            tls = self.credentials.tls_for(base)
            headers = {"accept": "application/json", "holdfast-pass-on": "yes", **request.headers}
            if token:
                headers["holdfast-token"] = token
            if cluster.id:
                headers["holdfast-cluster"] = cluster.id
            try:
                complete = request._replace(
                    headers=headers,
                    on_peer=attempt.record_peer,
                    on_unreached=attempt.record_unreached,
                    on_resent=attempt.record_resent,
                )
                response = self.pool.send(base, tls, complete, tick)
            except ssl.SSLError:
                self.credentials.expire()
                if request.is_keepalive:
                    self.credentials.maybe_load_in_background()
                raise
            return classify(response, self._identity.cluster.id, has_prefix(base))

        return self.credentials.authenticate(send, tick if request.is_background else None)


def _create_permits() -> queue.SimpleQueue[None]:
    """Unlike a semaphore, a SimpleQueue is reentrant.

    The garbage collector may finalize a generator, and thus release a lock, in the middle of another request.
    """
    permits: queue.SimpleQueue[None] = queue.SimpleQueue()
    for _ in range(REQUESTS_MAX):
        permits.put(None)
    return permits
