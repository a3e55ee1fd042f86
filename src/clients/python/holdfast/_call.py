"""The send loop. Every request is idempotent, so a retry resends it unchanged.

A thread stays with an overdue try, while the rest of the loop continues on another. The first final response
counts, so a resend never makes a slow request slower.
"""

from __future__ import annotations

import copy
import json
import math
import socket
import time
from typing import Callable, NamedTuple

from ._addresses import RECONNECT_SECONDS, Address, State, Try
from ._backoff import ABSENT_TIMEOUT_SECONDS, REDIRECTS_MAX, backoff_seconds
from ._classify import Reply, Unusable, Verdict
from ._clock import monotonic
from ._concurrency import Job, run_in_thread, wait_in_slices
from ._discovery import Discovery
from ._endpoints import are_dev_endpoints, explain_failure, lacks_tls, origin_of
from ._errors import HoldfastError, Unavailable
from ._failover import FailoverWatch
from ._http import NotHttp, Request
from ._identity import REPLACED, Cluster
from ._places import Submission
from ._resends import OPEN_TRIES_MAX, may_resend
from ._signals import reraise_if_from_handler
from ._transport import Abandoned, Transport

_ATTEMPT_SECONDS = 6.0  # An overdue try has a second more, in which another node may explain it.
_SEARCH_SECONDS = 1.0
_SHORT_OF_TIME_SECONDS = 2.0


class Routing(NamedTuple):
    """The parts that one process's calls share."""

    transport: Transport
    discovery: Discovery
    watch: FailoverWatch
    fails_fast: bool  # The client has the default endpoints and the default timeout.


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
        submission: Submission | None = None,
        spent: float = 0,
    ) -> None:
        self._routing, self._request, self._cluster, self._stop = routing, request, cluster, stop
        self._begun, self._timeout = monotonic(), timeout
        self._end = self._begun + timeout + request.held - spent
        self._submission = submission
        self._tried: list[Address] = []
        self._pauses = self._redirects = 0
        self._permanently_failed: set[str] = set()
        self._down: set[str] = set()  # The endpoints where nothing listens.
        self._lack_of_tls = ""  # The failure of an endpoint that does not speak TLS.
        self._has_listener = False  # Some endpoint has done more than refuse the connection.
        self._code = "unavailable"
        self._failing_since = math.inf
        # An earlier try may have been applied, or may still arrive.
        self._is_in_doubt = submission is not None and bool(submission.in_doubt)
        self._earlier: list[Try] = []  # The tries that other threads have kept open.
        self._resend: tuple[Call, Job[Reply]] | None = None
        self._is_over = False

    def run(self) -> Reply:
        try:
            reply = self._retry()
        finally:
            self._is_over = True
        if reply.status >= 400 and self._is_in_doubt and self._submission is not None:
            reply.body["mayStillSucceed"] = True
        return reply

    def _retry(self) -> Reply:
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
            if self._submission is not None and not self._submission.begin(self.attempt):
                raise Abandoned
            try:
                reply = self._send(max(0.1, self._end - monotonic()))
                self._is_in_doubt |= self.attempt.is_resent
                if reply.verdict is Verdict.FINAL:
                    if not (self._request.needs_leader and reply.status < 300 and "leader" not in reply.body):
                        return reply
                    if self._resend is not None:
                        return self._await_resend(*self._resend)
                    if (target := self._find_untried()) is None:
                        return reply
                    continue
                if self._submission is not None and reply.body.get("code") == "overloaded":
                    # A resent try stays in doubt, because a node may have applied its first copy.
                    self._submission.record_overloaded(None if self.attempt.is_resent else self.attempt)
                if self._resend is not None:
                    return self._await_resend(*self._resend)
                self._is_in_doubt = self._has_listener = True
                reason = reply.body.get("detail", f"{address.url} responded with {reply.status}")
                rejection = reply if reply.is_permanent and not self._request.is_keepalive else rejection
                if reply.body.get("reason") == "requests":
                    if self._submission is not None and self._submission.place is not None:
                        self._end = max(self._end, self._submission.place.progressed_at + self._timeout)
                    # A handshake would only add to the overload.
                    has_time = self._end - self._request.held - monotonic() > self._timeout / 4
                    target = address if has_time else None
                elif reply.verdict is Verdict.REDIRECT:
                    target, reason = self._follow(address.url, reply)
                    if target is not None:
                        continue
            except (OSError, ValueError) as error:
                reraise_if_from_handler(error)
                if self._resend is not None:
                    return self._await_resend(*self._resend)
                self._is_in_doubt = True
                reason = self._record_error(address.url, error)
            candidates = self._routing.transport.table.candidates(self._request.is_keepalive)
            has_untried = any(each not in self._tried for each in candidates)
            pause = self._pause_after(reply, has_untried)
            is_late = monotonic() + pause >= self._end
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
            if not self._earlier or self._routing.transport.pool.is_closed:
                self._tick()
            if self._resend is not None:
                if self._resend[1].done.is_set():  # The caller needs its thread back.
                    raise socket.timeout
            elif not (self._earlier and self._stop and self._stop()):  # A resend that has lost may finish.
                self._routing.watch.tick(self.attempt, self._maybe_resend)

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
        table = self._routing.transport.table
        best = table.candidates(False)[0]
        if reply is None and (has_untried or (best.is_open and best is not self.attempt.address)):
            return 0
        body, self._failing_since = reply.body if reply else {}, min(self._failing_since, monotonic())
        # A node without a leader may be the only one, so its advice does not delay the search for another.
        # In a cluster that may be busy, the pause spreads a fleet's handshakes, if the request can afford it.
        may_hurry = table.was_quiet or self._end - monotonic() <= _SHORT_OF_TIME_SECONDS
        is_searching = may_hurry and monotonic() - self._failing_since < _SEARCH_SECONDS
        lacks_leader = body.get("code") in ("no-leader", "indeterminate")
        return backoff_seconds(
            self._pauses, 0 if is_searching and lacks_leader else body.get("retryAfterMs", 0)
        )

    def _sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def _begin_try(self, address: Address) -> None:
        self.attempt = Try(address, self._request, self._timeout, self._routing.transport.table)
        if self._tried and self._request.held and self._request.path.startswith("/v1/claims/"):
            # The node may already proxy to a new leader, where abandoning the poll would cancel the claim.
            self.attempt.term = 0
        self._tried[:] = [*(each for each in self._tried if each is not address), address]

    def _is_harmless(self) -> bool:
        request = self._request
        return may_resend(request.method, request.path, json.loads(request.body or "{}"), request.held)

    def _maybe_resend(self) -> None:
        attempt = self.attempt
        earlier = [each for each in self._earlier if not each.is_over]
        if not self._is_harmless() or len(earlier) + 1 >= OPEN_TRIES_MAX:
            return
        attempt.unlist()
        if attempt.address.is_shared:
            self._routing.transport.record_overdue(attempt)
        else:
            attempt.address.record_failure(State.SILENT, monotonic())
        self._is_in_doubt = self._has_listener = True
        call, stop = copy.copy(self), self._stop
        call._tried, call._earlier = [], [*earlier, attempt]
        call._stop = lambda: self._is_over or (stop is not None and stop())
        try:
            self._resend = call, run_in_thread(call.run)
        except RuntimeError:  # The interpreter is exiting, or is out of threads. This thread moves on.
            attempt.is_abandoned = True
            raise socket.timeout from None

    def _await_resend(self, call: Call, job: Job[Reply]) -> Reply:
        wait_in_slices(job.done, math.inf, self._tick)
        reply = job.wait()
        self.attempt = call.attempt
        return reply

    def _find_untried(self) -> Address | None:
        """Returns an address that may lead to a node which the request has not tried."""
        if self.attempt.has_rotated:
            return self.attempt.address
        table = self._routing.transport.table
        return next(iter(table.ranked(lambda a: a.state is not State.SILENT and a not in self._tried)), None)

    def _follow(self, origin: str, redirect: Reply) -> tuple[Address | None, str]:
        """Returns the target, or why the next try cannot go there."""
        url = origin_of(redirect.headers.get("location", ""))
        if not url:
            return None, f"{origin} redirects to an invalid location"
        if origin.startswith("https:") and not url.startswith("https:"):
            return None, f"{origin} redirects to {url}, which does not use TLS"
        target, self._redirects = self._routing.transport.table.at(url), self._redirects + 1
        if not target.is_trusted:
            self._routing.discovery.connect(True, lambda each: each is target)
        elif (target.state < State.FAILED or target not in self._tried) and self._redirects <= REDIRECTS_MAX:
            return target, ""
        return None, f"{origin} redirects to {url}: {target.failure or 'it has not served the request'}"

    def _record_error(self, url: str, error: Exception) -> str:
        reason, is_permanent = explain_failure(url, error)
        if isinstance(error, (ConnectionRefusedError, socket.gaierror)):
            self._down.add(url)
            return self._lack_of_tls or reason
        self._has_listener = True
        if lacks_tls(error):
            self._lack_of_tls = reason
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
        is_absent = is_new and self._routing.fails_fast
        if not self._has_listener and (
            is_late or (is_absent and monotonic() - self._begun > ABSENT_TIMEOUT_SECONDS)
        ):
            text = f"no node is responding ({reason}); tried: {', '.join(known)}"
            if are_dev_endpoints(known):
                text += ". Start a cluster with `holdfast dev`, or list its nodes in HOLDFAST_ENDPOINTS"
            raise Unavailable("unavailable", text)
        # If the only nodes that listen lack TLS, those that are down are not worth waiting for.
        futile = self._permanently_failed | (self._down if self._lack_of_tls else set())
        if is_late or (is_new and futile.issuperset(known)):
            code = self._code if is_new else "unavailable"
            error = Unavailable if code == "unavailable" else HoldfastError
            raise error(code, f"no node completed the request: {reason}")


class BatchCall(Call):
    """Returns or raises the result of a single try, or of its resend if that try is overdue."""

    def _retry(self) -> Reply:
        address, reply = self._pick([]), None
        self._begin_try(address)
        try:
            reply = self._send(max(0.1, self._end - monotonic()))
        except (OSError, ValueError) as error:
            if isinstance(error, (Unusable, NotHttp)):
                address.batch_at = monotonic() + RECONNECT_SECONDS
            if self._resend is None:
                raise
        if reply is not None and (reply.status == 413 or not reply.headers["holdfast-node"]):
            address.batch_at = monotonic() + RECONNECT_SECONDS
        if self._resend is not None and (reply is None or reply.verdict is not Verdict.FINAL):
            reply = self._await_resend(*self._resend)
        assert reply is not None
        reply.body["mayStillSucceed"] = self._is_in_doubt or self.attempt.is_resent
        return reply

    def _is_harmless(self) -> bool:
        return True  # Only numbered claims are batched.
