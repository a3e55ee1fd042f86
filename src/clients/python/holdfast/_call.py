"""The send loop. Every request is idempotent, so a retry resends it unchanged."""

from __future__ import annotations

import socket
import time
from typing import Callable, NamedTuple

from ._addresses import Address, State
from ._backoff import REDIRECTS_MAX, backoff_seconds, may_fail_fast
from ._classify import Reply, Unusable, Verdict
from ._discovery import Discovery
from ._endpoints import DEV_ENDPOINTS, explain_failure, lacks_tls, origin_of
from ._errors import HoldfastError
from ._failover import FailoverWatch
from ._http import Request
from ._identity import REPLACED, Cluster
from ._signals import reraise_if_from_handler
from ._transport import Abandoned, Transport, Try

_ATTEMPT_SECONDS = 6.0  # An overdue try has a second more, in which another node may explain it.


class Routing(NamedTuple):
    """The parts that one process's calls share."""

    transport: Transport
    discovery: Discovery
    watch: FailoverWatch
    has_timeout: bool  # The application set one, perhaps because the nodes start together with it.


class Call:
    """Retries one request until a response is final. Raises Abandoned once `stop` returns true."""

    attempt: Try  # The latest.

    def __init__(
        self,
        routing: Routing,
        request: Request,
        cluster: Cluster | None,
        timeout: float,
        stop: Callable[[], bool] | None,
    ) -> None:
        self._routing, self._request, self._cluster, self._stop = routing, request, cluster, stop
        self._begun, self._timeout = time.monotonic(), timeout
        self._end = self._begun + timeout + request.held
        self._tried: list[Address] = []
        self._pauses = self._redirects = 0
        self._permanently_failed: set[str] = set()
        self._has_listener = False  # Some endpoint has done more than refuse the connection.
        self._code = "unavailable"

    def run(self) -> Reply:
        target: Address | None = None
        rejection: Reply | None = None  # Returned unless another endpoint serves the request.
        while True:
            self._tick()
            if self._cluster is not None and self._cluster.replaced.locked():
                return Reply(
                    Verdict.FINAL, 410, {}, {"code": "session-expired", "detail": REPLACED}, "", False
                )
            address, target, reply = target or self._pick([]), None, None
            self._begin_try(address)
            try:
                reply = self._send(max(0.1, self._end - time.monotonic()))
                if reply.verdict is Verdict.FINAL:
                    return reply
                self._has_listener = True
                reason = reply.body.get("detail", f"{address.url} responded with {reply.status}")
                rejection = reply if reply.is_permanent and not self._request.is_keepalive else rejection
                if reply.body.get("reason") == "requests":  # A handshake would only add to the overload.
                    target = address if time.monotonic() - self._begun < self._timeout * 3 / 4 else None
                elif reply.verdict is Verdict.REDIRECT:
                    target, reason = self._follow(address.url, reply)
                    if target is not None:
                        continue
            except (OSError, ValueError) as error:
                reraise_if_from_handler(error)
                if lacks_tls(error) and time.monotonic() < self._end and self._routing.transport.fall_back():
                    continue
                reason = self._record_error(address.url, error)
            candidates = self._routing.transport.table.candidates(self._request.is_keepalive)
            has_untried = any(each not in self._tried for each in candidates)
            pause = self._pause_after(reply, has_untried)
            is_late = time.monotonic() + pause >= self._end
            if rejection is not None and (is_late or not has_untried):
                return rejection
            self._check_may_continue(reason, is_late)
            self._pauses, self._redirects = self._pauses + (pause > 0), 0
            self._sleep(pause)

    # A keepalive's hedge extends the next five methods.

    def _pick(self, pending: list[Address]) -> Address:
        table, is_keepalive = self._routing.transport.table, self._request.is_keepalive
        address = table.pick(is_keepalive, self._tried, pending)
        if address in self._tried:  # No candidate has served the request.
            candidates = table.candidates(is_keepalive)
            self._routing.discovery.connect(True, lambda each: each not in candidates)
        return address

    def _send(self, left: float) -> Reply:
        def tick() -> None:
            self._tick()
            self._routing.watch.tick(self.attempt)

        # A new client's query races the other endpoints.
        limit = _ATTEMPT_SECONDS + (_ATTEMPT_SECONDS if self._request.is_discovery else self._request.held)
        return self._routing.transport.exchange(self.attempt, self._cluster, min(left, limit), tick)

    def _tick(self) -> None:
        if self._stop is not None and self._stop():
            raise Abandoned

    def _pause_after(self, reply: Reply | None, has_untried: bool) -> float:
        if self.attempt.is_abandoned:
            self._tried.clear()
            return 0
        best = self._routing.transport.table.candidates(False)[0]
        if reply is None and (has_untried or (best.is_open and best is not self.attempt.address)):
            return 0
        return backoff_seconds(self._pauses, reply.body.get("retryAfterMs", 0) if reply else 0)

    def _sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def _begin_try(self, address: Address) -> None:
        self.attempt = Try(address, self._request, self._timeout, self._routing.transport.table)
        if self._tried and self._request.held and self._request.path.startswith("/v1/claims/"):
            # The node may already proxy to a new leader, where abandoning the poll would cancel the claim.
            self.attempt.term = 0
        self._tried[:] = [*(each for each in self._tried if each is not address), address]

    def _follow(self, origin: str, redirect: Reply) -> tuple[Address | None, str]:
        """Returns the target, or why the next try cannot go there."""
        url, is_keepalive = origin_of(redirect.headers.get("location", "")), self._request.is_keepalive
        if not url:
            return None, f"{origin} redirects to an invalid location"
        if origin.startswith("https:") and not url.startswith("https:"):
            reason = f"{origin} redirects to {url}, which does not use TLS"
            if not redirect.cluster_id and not is_keepalive:  # Nodes before 0.5.0 do not proxy every route.
                raise HoldfastError("insecure", reason)
            return None, reason
        target, self._redirects = self._routing.transport.table.at(url), self._redirects + 1
        if not target.is_trusted:
            self._routing.discovery.connect(True, lambda each: each is target)
        elif (target.state < State.FAILED or target not in self._tried) and self._redirects <= REDIRECTS_MAX:
            return target, ""
        return None, f"{origin} redirects to {url}: {target.failure or 'it has not served the request'}"

    def _record_error(self, url: str, error: Exception) -> str:
        reason, is_permanent = explain_failure(url, error)
        self._has_listener |= not isinstance(error, (ConnectionRefusedError, socket.gaierror))
        if is_permanent:
            self._permanently_failed.add(url)
            if isinstance(error, Unusable) and error.status >= 300:
                self._code = "not-holdfast"
        return reason

    def _check_may_continue(self, reason: str, is_late: bool) -> None:
        """Before any node has ever responded, a failure is more likely a mistake than an outage."""
        endpoints = self._routing.transport.endpoints
        known, is_new = (
            list(dict.fromkeys([*endpoints.given, *endpoints.members])),
            not endpoints.has_responded,
        )
        is_absent = may_fail_fast(not is_new, self._routing.has_timeout, self._has_listener)
        if (is_late and not self._has_listener) or (is_absent and time.monotonic() - self._begun > 2):
            text = f"no node is responding ({reason}); tried: {', '.join(known)}"
            if set(known).issubset(DEV_ENDPOINTS):
                text += ". Start a cluster with `holdfast dev`, or list its nodes in HOLDFAST_ENDPOINTS"
            raise HoldfastError("unavailable", text)
        if is_late or (is_new and self._permanently_failed.issuperset(known)):
            code = self._code if is_new else "unavailable"
            raise HoldfastError(code, f"no node completed the request: {reason}")
