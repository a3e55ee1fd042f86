"""Routes requests to the cluster: follows redirects, retries on other nodes, and discovers members.

Every request is idempotent, so a retry resends it unchanged.
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import queue
import socket
import time
import urllib.parse
from typing import Any, Callable, Iterable

from ._backoff import DEFAULT_TIMEOUT_SECONDS, REDIRECTS_MAX, backoff_seconds, may_fail_fast
from ._classify import Reply, Unusable, Verdict
from ._concurrency import start_thread, submitted_at
from ._credentials import Credentials
from ._endpoints import DEV_ENDPOINTS, Addresses, explain_failure, lacks_tls, list_endpoints, parse_address
from ._errors import HoldfastError, Json
from ._fork import PerProcess
from ._http import Pool, Request
from ._identity import REPLACED, Cluster, Identity
from ._keepalive import KeepAliveCall
from ._keepalive_routes import KeepAlive, KeepAliveRoutes
from ._routes import REPROBE_SECONDS, Detour
from ._signals import reraise_if_from_handler
from ._transport import ATTEMPT_SECONDS, Abandoned, Rerouted, Transport

_SERVED_BY_ANY_NODE = ("/v1/cluster", "/v1/changes")
_DISCOVERY_SECONDS = 60.0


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
        listed = list_endpoints(endpoints)
        scheme = "https" if token or token_file or ca else "http"
        addresses = self._addresses = Addresses([parse_address(each, scheme) for each in listed])
        plain = [parse_address(each) for each in listed]
        may_fall_back = plain != addresses.given and not any(each.startswith("https:") for each in plain)
        self._plain = plain if may_fall_back else None  # What replaces them if the cluster has no TLS.
        self._configuration_index: int | None = None  # Of the last discovery.
        self._timeout = DEFAULT_TIMEOUT_SECONDS if timeout is None else timeout
        self._uses_full_timeout = (
            timeout is not None
        )  # The nodes may be starting together with the application.
        self._has_responded = False
        self._discover_at = 0.0
        self._outage: tuple[float, str] | None = None  # The last timeout, unless a node has responded since.
        credentials = self._credentials = Credentials(token, ca, token_file, self._timeout)
        credentials.load()
        self.identity: Identity = Identity(
            addresses, lambda each: self._transport.get().probe(each), self._reset
        )
        self._transport = PerProcess(lambda: Transport(credentials.renewed(), addresses, self.identity))
        self._keepalives = PerProcess(lambda: KeepAliveRoutes(self._transport.get(), addresses))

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
        self._transport.get().credentials.prepare(lease_left)
        headers = {"content-type": "application/json", "holdfast-pass-on": "yes"}
        keepalive = KeepAlive(
            Request("POST", path, headers, encode_json(body), is_keepalive=True), cluster, stop
        )
        call = KeepAliveCall(self._keepalives.get(), keepalive, lease_left, on_failure)
        reply = call.run()
        self._outage = None
        # A stalled process cannot afford this: it needs the GIL often, and discovery borrows the connection.
        if not call.was_stalled:
            if reply.status == 200:
                self._keepalives.get().maybe_grow(keepalive)
            if reply.body.get("configurationIndex") not in (None, self._configuration_index):
                self._discover_at = 0
            self._maybe_discover()
            self._transport.get().credentials.maybe_load_in_background()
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
    ) -> tuple[int, Json]:
        """Retries the request until a response is final, and returns its status and body.

        A node may keep the request open for `held` seconds. Raises Abandoned once `stop` returns true.
        A request of a session names its `cluster`, and no other may serve it.
        """
        transport, outage = self._transport.get(), self._outage
        if outage is not None and submitted_at.get() < outage[0]:
            # This job has queued behind one that timed out. Without this, the timeouts would add up.
            raise HoldfastError("unavailable", outage[1])
        headers = {"holdfast-session": session} if session else {}
        if body is not None:
            headers["content-type"] = "application/json"
        request = Request(method, path, headers, b"" if body is None else encode_json(body))
        seconds = (self._timeout if timeout is None else timeout) + held
        transport.credentials.prepare(seconds - held)
        send = functools.partial(
            self._retry, transport, request, held, time.monotonic() + seconds, stop, cluster
        )
        try:
            if held:
                return send(transport.polls)
            # A session's first keepalive then needs no new connection, and neither does a later discovery.
            if path == "/v1/sessions" or (path == "/v1/cluster" and transport.renewals.retained):
                return send(transport.renewals)
            permits = transport.release_permits if method == "DELETE" else transport.permits
            try:
                permits.get(timeout=max(0, seconds))
            except queue.Empty:
                raise HoldfastError("unavailable", "no node responded to earlier requests in time") from None
            try:
                return send(transport.requests)
            finally:
                permits.put(None)
        except HoldfastError as error:
            if error.code == "unavailable" and timeout in (None, self._timeout):
                self._outage = time.monotonic(), str(error)
            raise

    def _retry(
        self,
        transport: Transport,
        request: Request,
        held: float,
        deadline: float,
        stop: Callable[[], bool] | None,
        cluster: Cluster | None,
        pool: Pool,
    ) -> tuple[int, Json]:
        started, pauses, redirects, routes = time.monotonic(), 0, 0, transport.routes
        tried: set[str] = set()
        origin = self._pick(transport, tried)
        permanently_failed: set[str] = set()
        is_all_refused, code = True, "unavailable"
        rejection: Reply | None = None  # Returned unless another endpoint serves the request.
        while True:
            if stop is not None and stop():
                raise Abandoned
            if cluster is not None and cluster.replaced.locked():
                return 410, {"code": "session-expired", "detail": REPLACED}
            was_passed_on = routes.detour is not None
            if was_passed_on:
                request.headers["holdfast-pass-on"] = "yes"
            else:
                request.headers.pop("holdfast-pass-on", None)
            timeout = max(0.1, min(ATTEMPT_SECONDS + held, deadline - time.monotonic()))
            retry_after_ms = 0
            try:
                reply = transport.attempt(
                    pool, origin, request, cluster or self.identity.cluster, timeout, stop
                )
                is_all_refused = False
                if reply.verdict is Verdict.FINAL:
                    self._record_response(origin, request)
                    routes.probe_unusable()
                    return reply.status, reply.body
                reason = reply.body.get("detail", f"{origin} responded with {reply.status}")
                retry_after_ms = reply.body.get("retryAfterMs", 0)
                if reply.is_permanent:
                    rejection = reply
                if reply.verdict is Verdict.REDIRECT and redirects < REDIRECTS_MAX:
                    redirects, self._has_responded = redirects + 1, True
                    origin, reason = _follow(transport, origin, reply, was_passed_on, deadline)
                    if reason is None or (not was_passed_on and time.monotonic() < deadline):
                        continue
            except Rerouted as rerouted:
                reason, is_all_refused = f"{origin} did not respond", False
                origin = self._addresses.current = rerouted.origin
                if time.monotonic() < deadline:
                    continue
            except (OSError, ValueError) as error:
                reraise_if_from_handler(error)
                if lacks_tls(error) and time.monotonic() < deadline and self._fall_back(transport):
                    origin = self._pick(transport, tried)
                    continue
                reason, is_permanent = explain_failure(origin, error)
                is_all_refused &= isinstance(error, (ConnectionRefusedError, socket.gaierror))
                if is_permanent:
                    permanently_failed.add(origin)
                    if isinstance(error, Unusable) and error.status >= 300:
                        code = "not-holdfast"
            tried.add(origin)
            self._addresses.avoid(origin)
            routes.probe_unusable(REPROBE_SECONDS)
            redirects, now, known = 0, time.monotonic(), self._addresses.known
            pause = backoff_seconds(pauses, retry_after_ms)
            is_late = now + pause >= deadline
            if rejection is not None and (is_late or tried.issuperset(routes.candidates())):
                return rejection.status, rejection.body
            # Before any node has ever responded, a failure is more likely a mistake than an outage.
            is_new = not self._has_responded
            is_absent = may_fail_fast(self._has_responded, self._uses_full_timeout, not is_all_refused)
            if (is_all_refused and is_late) or (is_absent and now - started > 2):
                text = f"no node is responding ({reason}); tried: {', '.join(known)}"
                if set(known).issubset(DEV_ENDPOINTS):
                    text += ". Start a cluster with `holdfast dev`, or list its nodes in HOLDFAST_ENDPOINTS"
                raise HoldfastError("unavailable", text)
            if is_late or (is_new and permanently_failed.issuperset(known)):
                raise HoldfastError(
                    code if is_new else "unavailable", f"no node completed the request: {reason}"
                )
            time.sleep(pause)
            origin, pauses = self._pick(transport, tried), pauses + 1

    def _pick(self, transport: Transport, tried: set[str]) -> str:
        """Returns the leader if it is known, and otherwise the next candidate that is not in `tried`."""
        current = self._addresses.current
        if current is not None:
            return current
        candidates = transport.routes.candidates()
        if tried.issuperset(candidates):
            tried.clear()
        return next(each for each in candidates if each not in tried)

    def _record_response(self, origin: str, request: Request) -> None:
        self._has_responded, self._outage = True, None
        if origin.startswith("https:"):
            self._plain = None
        if self._addresses.current is None or not request.path.startswith(_SERVED_BY_ANY_NODE):
            self._addresses.current = origin
        self._maybe_discover()

    def _fall_back(self, transport: Transport) -> bool:
        """Switches the endpoints without a scheme to HTTP, if that is allowed.

        They get no token: a cluster without TLS ignores it, and an impostor must not receive it.
        """
        plain = self._plain
        if plain is not None and self._addresses.given is not plain:
            self._credentials.is_anonymous = transport.credentials.is_anonymous = True
            self._addresses.given = self._addresses.known = plain
            self._addresses.current = None
            if len(plain) > 1:
                self.identity.maybe_survey()
        return plain is not None

    def _reset(self) -> None:
        transport = self._transport.get()
        self._addresses.known, self._addresses.current, self._discover_at = self._addresses.given, None, 0
        transport.routes.reset()
        transport.watch.term, transport.watch.members = 0, []

    def _maybe_discover(self) -> None:
        if time.monotonic() >= self._discover_at:
            self._discover_at = time.monotonic() + _DISCOVERY_SECONDS
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting, or is out of threads.
                start_thread(self._learn, "discovery")

    def _learn(self) -> None:
        try:
            view = self.request("GET", "/v1/cluster", timeout=2)[1]
            members = view["members"]
            learned = [parse_address(each["http"]) for each in members if "http" in each]
        except Exception:  # The known nodes stay in use.
            return
        allows_plain = any(each.startswith("http:") for each in self._addresses.given)
        usable = [each for each in learned if allows_plain or each.startswith("https:")]
        self._addresses.known = list(dict.fromkeys(self._addresses.given + usable))
        self._transport.get().routes.probe_unusable()
        self._transport.get().watch.members = members
        self._configuration_index = view.get("configuration", {}).get("index")

    def close(self) -> None:
        self._transport.get().close()


class SessionNodes:
    """Sends the requests of one session, which only its own cluster may serve."""

    def __init__(self, nodes: Nodes) -> None:
        self.cluster = nodes.identity.cluster
        self._nodes, self.timeout = nodes, nodes._timeout
        self.keep_alive = functools.partial(nodes.keep_alive, self.cluster)

    def request(self, method: str, path: str, *args: Any, **options: Any) -> tuple[int, Json]:
        options["cluster"] = self.cluster
        return self._nodes.request(method, path, *args, **options)

    def request_with(
        self, newer: Json | None, method: str, path: str, body: Json | None, **options: Any
    ) -> tuple[int, Json]:
        """Adds fields that nodes before 0.5.0 reject. A newer follower may proxy to an older leader."""
        if newer and self.cluster.is_reported:
            response = self.request(method, path, {**(body or {}), **newer}, **options)
            if response[0] != 422:
                return response
        return self.request(method, path, body, **options)


_encoder = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"))


def encode_json(body: Json) -> bytes:
    """Encodes as UTF-8. With ASCII escapes, the server would join two lone surrogates into one character."""
    try:
        return _encoder.encode(body).encode()
    except UnicodeEncodeError as error:
        text = f"A string contains the surrogate {error.object[error.start]!a}, which UTF-8 cannot encode."
        raise HoldfastError("invalid", text) from None


def _follow(
    transport: Transport, origin: str, redirect: Reply, was_passed_on: bool, deadline: float
) -> tuple[str, str | None]:
    """Returns a redirect's target, or else sets a detour and returns `origin` and the reason."""
    parts = urllib.parse.urlsplit(redirect.headers.get("location", ""))
    address, target = f"{parts.scheme}://{parts.netloc}", None
    failure: str | None
    if parts.scheme not in ("http", "https") or not parts.netloc:
        failure = f"{origin} redirects to an invalid location"
    elif origin.startswith("https:") and parts.scheme != "https":
        failure = f"{origin} redirects to {address}, which does not use TLS"
        if was_passed_on and not redirect.cluster_id:  # Nodes before 0.5.0 do not proxy every route.
            raise HoldfastError("insecure", failure)
    else:
        target, failure = address, transport.routes.reach(address, deadline)
    if failure is None:
        return address, None
    transport.routes.detour = Detour(target, redirect.term)
    return origin, failure
