"""Routes requests to the cluster: follows redirects, retries on other nodes, and discovers members.

Every request is idempotent, so a retry resends it unchanged.
"""

from __future__ import annotations

import contextlib
import functools
import json
import math
import os
import queue
import socket
import time
import urllib.parse
from typing import Callable, Iterable

from ._concurrency import start_thread, submitted_at
from ._credentials import Credentials
from ._endpoints import explain_failure, lacks_tls, list_endpoints, parse_address
from ._errors import HoldfastError, Json
from ._fork import PerProcess
from ._http import Pool, Request, Response
from ._transport import Abandoned, Rerouted, Transport

# These statuses say nothing about the request. 502 and 504 come from a proxy without a live node.
_TRANSIENT = (307, 408, 502, 503, 504)
_SERVED_BY_ANY_NODE = ("/v1/cluster", "/v1/changes")
_ATTEMPT_SECONDS = 5.0
_REDIRECTS_MAX = 5
# After a node was unreachable, followers are asked for this long to proxy renewals and releases.
_PASS_ON_SECONDS = 30.0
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
        self._given = self.origins = [parse_address(each, scheme) for each in listed]
        plain = [parse_address(each) for each in listed]
        may_fall_back = plain != self._given and not any(each.startswith("https:") for each in plain)
        self._plain = plain if may_fall_back else None  # What replaces `_given` if the cluster has no TLS.
        self._configuration_index: int | None = None  # Of the last discovery.
        self._current = self._given[0]  # Where requests start: usually the leader.
        self._timeout = 10.0 if timeout is None else timeout
        self._uses_full_timeout = (
            timeout is not None
        )  # The nodes may be starting together with the application.
        self._has_responded = False
        self._is_checked = len(self._given) < 2
        self._clusters: dict[str, str] = {}  # A description of one endpoint for each cluster ID.
        self._discover_at = self._pass_on_until = 0.0
        self._outage: tuple[float, str] | None = None  # The last timeout, unless a node has responded since.
        credentials = self._credentials = Credentials(token, ca, token_file)
        credentials.load()
        self._transport = PerProcess(lambda: Transport(credentials.renewed(), lambda: self.origins))

    def request(
        self,
        method: str,
        path: str,
        body: Json | None = None,
        session: str | None = None,
        held: float = 0,
        timeout: float | None = None,
        stop: Callable[[], bool] | None = None,
        hedge: int = 0,
    ) -> tuple[int, Json]:
        """Retries the request until a response is final, and returns its status and body.

        A node may keep the request open for `held` seconds. Raises Abandoned once `stop` returns true.
        The nth `hedge` of a request starts at the nth next node, and asks a follower to proxy it.
        """
        transport, outage = self._transport.get(), self._outage
        if outage is not None and submitted_at.get() < outage[0]:
            # This job has queued behind one that timed out. Without this, the timeouts would add up.
            raise HoldfastError("unavailable", outage[1])
        headers = {"holdfast-session": session} if session else {}
        if hedge:
            headers["holdfast-pass-on"] = "yes"
        if body is not None:
            headers["content-type"] = "application/json"
        request = Request(method, path, headers, b"" if body is None else encode_json(body))
        seconds = (self._timeout if timeout is None else timeout) + held
        send = functools.partial(
            self._retry, transport, request, held, time.monotonic() + seconds, stop, hedge
        )
        try:
            if held:
                return send(transport.polls)
            if path == "/v1/sessions" or path.endswith(":keepalive"):
                return send(transport.renewals)
            try:
                transport.permits.get(timeout=max(0, seconds))
            except queue.Empty:
                raise HoldfastError("unavailable", "no node responded to earlier requests in time") from None
            try:
                return send(transport.requests)
            finally:
                transport.permits.put(None)
        except HoldfastError as error:
            if error.code == "unavailable" and timeout is None:
                self._outage = time.monotonic(), str(error)
            raise

    def _retry(
        self,
        transport: Transport,
        request: Request,
        held: float,
        deadline: float,
        stop: Callable[[], bool] | None,
        hedge: int,
        pool: Pool,
    ) -> tuple[int, Json]:
        started, pause, redirects = time.monotonic(), 0.05, 0
        origin = turn = self._current
        if hedge:
            known = self.origins
            origin = turn = known[((known.index(origin) if origin in known else 0) + hedge) % len(known)]
        attempt_seconds = math.inf if request.path.endswith(":keepalive") else _ATTEMPT_SECONDS + held
        permanently_failed: set[str] = set()
        is_all_refused = True
        while True:
            if stop is not None and stop():
                raise Abandoned
            can_pass_on = request.method == "DELETE" or request.path.endswith(":keepalive")
            if can_pass_on and time.monotonic() < self._pass_on_until:
                request.headers["holdfast-pass-on"] = "yes"
            timeout = max(0.1, min(attempt_seconds, deadline - time.monotonic()))
            try:
                response = transport.attempt(pool, origin, request, timeout, stop)
                is_all_refused = False
                if response.status == 307 and redirects < _REDIRECTS_MAX:
                    origin, redirects = _redirect_target(origin, response), redirects + 1
                    continue
                body = _parse_body(origin, response)
                if response.status not in _TRANSIENT:
                    self._has_responded, self._outage = True, None
                    if origin.startswith("https:"):
                        self._plain = None
                    if not request.path.startswith(_SERVED_BY_ANY_NODE):
                        self._current = origin
                    self._maybe_discover()
                    return response.status, body
                reason = body.get("detail", f"{origin} responded with {response.status}")
                pause = max(pause, min(2, body.get("retryAfterMs", 0) / 1000))
            except Rerouted as rerouted:
                reason, is_all_refused = f"{origin} did not respond", False
                origin = turn = self._current = rerouted.origin
                if time.monotonic() < deadline:
                    continue
            except (OSError, ValueError) as error:
                if lacks_tls(error) and time.monotonic() < deadline and self._fall_back(transport):
                    origin = turn = self._current
                    continue
                reason, is_permanent = explain_failure(origin, error)
                is_all_refused &= isinstance(error, (ConnectionRefusedError, socket.gaierror))
                self._pass_on_until = time.monotonic() + _PASS_ON_SECONDS
                if is_permanent:
                    permanently_failed.add(origin)
            origin = turn = self._rotate(turn, origin)
            redirects, now = 0, time.monotonic()
            is_late = now + pause >= deadline
            # Before any node has ever responded, a failure is more likely a mistake than an outage.
            is_new = not self._has_responded
            if is_all_refused and (is_late or (is_new and not self._uses_full_timeout and now - started > 2)):
                remedy = "Start a cluster with `holdfast dev`, or list its nodes in HOLDFAST_ENDPOINTS"
                text = f"no node is responding ({reason}); tried: {', '.join(self.origins)}. {remedy}"
                raise HoldfastError("unavailable", text)
            if is_late or (is_new and permanently_failed.issuperset(self.origins)):
                raise HoldfastError("unavailable", f"no node completed the request: {reason}")
            time.sleep(pause)
            pause = min(0.4, 2 * pause)

    def _fall_back(self, transport: Transport) -> bool:
        """Switches the endpoints without a scheme to HTTP, if that is allowed.

        They get no token: a cluster without TLS ignores it, and an impostor must not receive it.
        """
        plain = self._plain
        if plain is not None and self._given is not plain:
            self._credentials.is_anonymous = transport.credentials.is_anonymous = True
            self._given = self.origins = plain
            self._current, self._is_checked = plain[0], len(plain) < 2
        return plain is not None

    def follow_configuration(self, index: int | None) -> None:
        """Triggers discovery unless the known members are those of this configuration."""
        if index is not None and index != self._configuration_index:
            self._discover_at = 0
            self._maybe_discover()

    def _rotate(self, turn: str, failed: str) -> str:
        """Returns the node after `turn`, skipping the one that failed unless it is the only one."""
        known = self.origins  # Another thread may replace the list.
        start = known.index(turn) + 1 if turn in known else 0
        following = next((each for each in known[start:] + known[:start] if each != failed), failed)
        if self._current == failed:
            self._current = following
        return following

    def check_one_cluster(self) -> None:
        """With endpoints of two clusters, two processes could hold the same lock, one in each."""
        if not self._is_checked:
            self._query_cluster_ids()
        if len(self._clusters) > 1:
            clusters = " and ".join(list(self._clusters.values()))
            text = f"the endpoints belong to two clusters, {clusters}: list the nodes of only one cluster"
            raise HoldfastError("two-clusters", text)

    def _query_cluster_ids(self) -> None:
        transport = self._transport.get()

        def identify(origin: str) -> None:
            with contextlib.suppress(Exception):  # An endpoint that does not respond is no evidence.
                view = transport.probe(origin, "/v1/cluster", _ATTEMPT_SECONDS, lambda: False)[1]
                self._clusters[view["clusterId"]] = f"{origin} of {view.get('name') or view['clusterId']}"

        threads = [start_thread(functools.partial(identify, each), "check") for each in self._given]
        # A dead endpoint must not delay the first lock for long. A later response still counts for the next.
        deadline = time.monotonic() + 0.3
        for thread in threads:
            thread.join(max(0, deadline - time.monotonic()))
        self._is_checked = True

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
        allows_plain = any(each.startswith("http:") for each in self._given)
        usable = [each for each in learned if allows_plain or each.startswith("https:")]
        self.origins = list(dict.fromkeys(self._given + usable))
        self._transport.get().watch.members = members
        self._configuration_index = view.get("configuration", {}).get("index")

    def close(self) -> None:
        self._transport.get().close()


def encode_json(body: Json) -> bytes:
    """Encodes as UTF-8. With ASCII escapes, the server would join two lone surrogates into one character."""
    try:
        return json.dumps(body, ensure_ascii=False).encode()
    except UnicodeEncodeError as error:
        text = f"A string contains the surrogate {error.object[error.start]!a}, which UTF-8 cannot encode."
        raise HoldfastError("invalid", text) from None


def _redirect_target(origin: str, response: Response) -> str:
    parts = urllib.parse.urlsplit(response.headers.get("location", ""))
    if parts.scheme not in ("http", "https") or not parts.netloc:
        raise ValueError("the redirect has no valid location")
    target = f"{parts.scheme}://{parts.netloc}"
    if origin.startswith("https:") and parts.scheme != "https":
        raise HoldfastError("insecure", f"{origin} redirects to {target}, which does not use TLS")
    return target


def _parse_body(origin: str, response: Response) -> Json:
    with contextlib.suppress(ValueError):
        body = json.loads(response.body)
        if isinstance(body, dict):
            return body
    if response.status in _TRANSIENT:
        return {}
    if response.status < 300:
        raise ValueError("the response is not a JSON object")
    raise HoldfastError(
        "not-holdfast", f"{origin} responded with {response.status}, but is not a Holdfast node"
    )
