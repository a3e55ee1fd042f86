"""Sends requests to the cluster. docs/internals/connections.md describes how the parts fit together."""

from __future__ import annotations

import functools
import json
import math
import os
import queue
from typing import Any, Callable, Iterable

from ._addresses import State
from ._backoff import DEFAULT_TIMEOUT_SECONDS
from ._call import BatchCall, Call, Routing
from ._classify import Reply, Verdict
from ._clock import monotonic
from ._concurrency import submitted_at
from ._credentials import Credentials
from ._discovery import DISCOVERY, Discovery
from ._endpoints import Endpoints, are_default_endpoints, list_endpoints, origin_of
from ._errors import HoldfastError, Json, Unavailable
from ._failover import FailoverWatch
from ._fork import PerProcess
from ._http import Request
from ._identity import Cluster, Identity
from ._keepalive import KeepAliveCall
from ._places import Submission
from ._transport import Transport

_BATCH_PATH = "/v1/batch"
_TRY_SECONDS_MIN = 0.1
_STALLED = "no node responded to earlier requests in time"


class Nodes:
    def __init__(
        self,
        endpoints: str | Iterable[str] | None,
        token: str | Callable[[], str] | None,
        ca: str | os.PathLike[str] | None,
        timeout: float | None,
    ) -> None:
        token = token or os.environ.get("HOLDFAST_TOKEN")
        token_file = None if token else os.environ.get("HOLDFAST_TOKEN_FILE")
        ca = ca or os.environ.get("HOLDFAST_CA")
        known = self._endpoints = Endpoints(list_endpoints(endpoints), bool(token or token_file or ca))
        self._timeout = DEFAULT_TIMEOUT_SECONDS if timeout is None else timeout
        self._outage: tuple[float, str] | None = None  # The last timeout, unless a node has responded since.
        self._served_at = -math.inf  # A timeout is no sign of an outage if others were served meanwhile.
        fails_fast = timeout is None and are_default_endpoints(known.given)
        credentials = Credentials(token, ca, token_file, self._timeout)
        credentials.load()

        def create_routing() -> Routing:
            transport = Transport(credentials.renewed(), known, self.identity)
            discovery = Discovery(transport, self._timeout)
            return Routing(transport, discovery, FailoverWatch(transport, discovery), fails_fast)

        routing = self._routing = PerProcess(create_routing)
        self.identity: Identity = Identity(
            known, lambda url: routing.get().discovery.identify(url), self._reset
        )

    def check_cluster(self) -> None:
        """Connects to a random endpoint, and waits for a majority of the endpoints in its cluster."""
        transport = self._routing.get().transport
        if transport.responded_at == math.inf:
            table = transport.table
            table.all = dict(transport.random.sample(list(table.all.items()), len(table.all)))
        if self.identity.needs_check:
            url, view = self._call(DISCOVERY, None, None, None)
            members = {origin_of(each.get("http", "")): each for each in view.body.get("members", [])}
            up = [origin for origin, member in members.items() if member.get("state") == "up"]
            # Behind a port forward, a member's address may lead to another cluster from here.
            self.identity.check(view.cluster_id, up if url in up else [url], list(members), self._timeout)
        self.identity.check_not_mixed()

    def keep_alive(
        self,
        cluster: Cluster,
        path: str,
        body: Json,
        lease_left: float,
        stop: Callable[[], bool],
        on_failure: Callable[[str, str], None],
    ) -> tuple[int, Json]:
        """Like `request`, but over the rotation of nodes, and until the lease ends."""
        routing = self._routing.get()
        routing.transport.credentials.prepare(lease_left)
        headers = {"content-type": "application/json"}
        request = Request("POST", path, headers, encode_json(body), is_keepalive=True)
        call = KeepAliveCall(routing, request, cluster, lease_left, stop, on_failure)
        attempt, reply = call.run()
        self._outage = None
        # A stalled process cannot afford this: it needs the GIL often, and discovery borrows the connection.
        if not call.was_stalled:
            if attempt is not None and reply.status == 200:
                routing.discovery.maintain(attempt, reply)
            routing.transport.credentials.maybe_load_in_background()
        return reply.status, reply.body

    def request(
        self,
        method: str,
        path: str,
        body: Json | None = None,
        session: str | None = None,
        held: float = 0,
        timeout: float | None = None,
        stop: Callable[[], bool] | None = None,
        cluster: Cluster | None = None,
        submission: Submission | None = None,
        spent: float | None = None,
    ) -> tuple[int, Json]:
        """Retries the request until a response is final, and returns its status and body.

        A node may keep the request open for `held` seconds. Raises Abandoned once `stop` returns true.
        A request of a session names its `cluster`, and no other may serve it. A Batcher, which limits its
        own requests, passes the part of the timeout that the request has `spent` there.
        """
        headers = {"holdfast-session": session} if session else {}
        if body is not None:
            headers["content-type"] = "application/json"
        request = Request(method, path, headers, b"" if body is None else encode_json(body), held)
        reply = self._call(request, cluster, timeout, stop, submission, spent)[1]
        return reply.status, reply.body

    def list_failures(self) -> list[str]:
        """Describes the latest try at each address where it has failed."""
        failed = self._routing.get().transport.table.ranked(lambda each: each.state >= State.FAILED)
        return [each.failure for each in failed if each.failure]

    def can_batch(self) -> bool:
        best = self._routing.get().transport.table.candidates(False)[0]
        return best.state is State.UP and monotonic() >= best.batch_at

    def send_batch(self, cluster: Cluster, operations: list[Json], spent: float) -> tuple[int, Json]:
        """Tries once. The body has `mayStillSucceed` if a second copy of the batch was sent."""
        body = encode_json({"operations": operations})
        request = Request("POST", _BATCH_PATH, {"content-type": "application/json"}, body)
        reply = self._call(request, cluster, None, None, None, spent)[1]
        return reply.status, reply.body

    def fetch_view(self, timeout: float) -> tuple[int, Json]:
        """Like `request`, for the cluster view of a node that knows a leader, if there is one."""
        reply = self._call(Request("GET", "/v1/cluster", {}, needs_leader=True), None, timeout, None)[1]
        return reply.status, reply.body

    def _call(
        self,
        request: Request,
        cluster: Cluster | None,
        timeout: float | None,
        stop: Callable[[], bool] | None,
        submission: Submission | None = None,
        spent: float | None = None,
    ) -> tuple[str, Reply]:
        """Also returns the address that has served the request, if one has."""
        routing, outage, served_at = self._routing.get(), self._outage, self._served_at
        if outage is not None and submitted_at.get() < outage[0]:
            # This job has queued behind one that timed out. Without this, the timeouts would add up.
            raise Unavailable("unavailable", outage[1])
        transport, seconds = routing.transport, self._timeout if timeout is None else timeout
        if spent is not None and spent > max(seconds, _TRY_SECONDS_MIN):
            raise Unavailable("unavailable", _STALLED if outage is None else outage[1])
        transport.credentials.prepare(seconds)
        create = BatchCall if request.path == _BATCH_PATH else Call
        call = create(routing, request, cluster, seconds, stop, submission, spent or 0)
        is_reserved = cluster is not None or request.method == "DELETE"
        permits = transport.reserved_permits if is_reserved else transport.permits
        is_exempt = (
            spent is not None or request.held or request.is_discovery or request.path == "/v1/sessions"
        )
        try:
            reply = call.run() if is_exempt else _run_with_permit(call, permits, seconds)
        except HoldfastError as error:
            if error.code == "unavailable" and seconds == self._timeout and self._served_at == served_at:
                self._outage = monotonic(), str(error)
            raise
        if reply.verdict is Verdict.FINAL:
            self._outage, self._served_at = None, monotonic()
        if reply.status >= 300:
            return "", reply
        routing.discovery.maintain(call.attempt, reply)
        return call.attempt.address.url, reply

    def _reset(self) -> None:
        self._endpoints.members = {}
        self._routing.get().transport.reset_addresses()

    def close(self) -> None:
        self._routing.get().transport.pool.close()


class SessionNodes:
    """Sends the requests of one session, which only its own cluster may serve."""

    def __init__(self, nodes: Nodes) -> None:
        self.cluster = nodes.identity.cluster
        self._nodes, self.timeout = nodes, nodes._timeout
        self.keep_alive = functools.partial(nodes.keep_alive, self.cluster)
        self.send_batch = functools.partial(nodes.send_batch, self.cluster)

    def can_batch(self) -> bool:
        return not self.cluster.replaced.locked() and self._nodes.can_batch()

    def request(self, method: str, path: str, *args: Any, **options: Any) -> tuple[int, Json]:
        options["cluster"] = self.cluster
        return self._nodes.request(method, path, *args, **options)


_encoder = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"))


def encode_json(body: Json) -> bytes:
    """Encodes as UTF-8. With ASCII escapes, the server would join two lone surrogates into one character."""
    try:
        return _encoder.encode(body).encode()
    except UnicodeEncodeError as error:
        text = f"A string contains the surrogate {error.object[error.start]!a}, which UTF-8 cannot encode."
        raise HoldfastError("invalid", text) from None


def _run_with_permit(call: Call, permits: queue.SimpleQueue[None], seconds: float) -> Reply:
    try:
        permits.get(timeout=max(0, seconds))
    except queue.Empty:
        raise Unavailable("unavailable", _STALLED) from None
    try:
        return call.run()
    finally:
        permits.put(None)
