"""A session and its lease.

One thread renews the lease. A second thread watches the deadlines; it sends no requests and runs no
application code, so that nothing can delay the report of a loss. Neither depends on an event loop.
"""

from __future__ import annotations

import contextlib
import itertools
import math
import os
import threading
import time
import uuid
import weakref
from typing import Callable

from ._acknowledgment import next_seen
from ._arguments import named_session_id
from ._batches import Batcher, Operation
from ._claims import Claim, ClaimPoller
from ._clock import monotonic, now
from ._concurrency import start_thread
from ._errors import HoldfastError, Json, expect_success, rejection_error
from ._events import StateReporter
from ._fork import PerProcess, inherited_reason
from ._identity import REPLACED
from ._lapse import RenewalHistory
from ._lease import deadline_of, lease_of
from ._loss import CLOSED, MAX_HOLD, Loss, hold_ended, revoked, session_ended
from ._nodes import Nodes, SessionNodes
from ._opening import next_opening_step
from ._reports import REPORT_SECONDS

# After one of these responses to a release, the claim holds nothing.
_RELEASED = (200, 404, 409, 410)
_CLAIM_POLLS_MAX = 4
_ACKS_MAX = 64
_NOT_RENEWED = "its session was not renewed in time"


class Session:
    def __init__(
        self,
        nodes: Nodes,
        fields: Json,
        name: str | None,
        client_closed: threading.Event,
        states: StateReporter,
        renewal_seconds_max: float = math.inf,
    ) -> None:
        self._renewal_seconds_max = renewal_seconds_max
        self.name, self._client_closed, self._states = name, client_closed, states
        self.id = named_session_id(name) if name else str(uuid.uuid4())
        self.end_reason: Loss | None = None
        self.was_released = False  # Whether a process of this named holder has released everything.
        self.is_orphaned = False  # Set by a finalizer, which can neither block nor start a thread.
        self.claim_polls = threading.Semaphore(_CLAIM_POLLS_MAX)  # Limits a named holder's long polls.
        self._pid = os.getpid()
        self._mutex = threading.RLock()  # Never held during a request.
        self._changed = threading.Condition(self._mutex)
        self._stop = threading.Event()
        self._claims: set[Claim] = set()
        # Claims whose release the cluster has not confirmed, each with its outcome.
        self._unreleased: dict[str, Json | None] = {}
        self.releasing_holds: set[str] = set()  # Those of them that a shutdown waits for.
        # Hooks that precede a release after a lapse, by claim ID. Each may return a new outcome.
        self.before_late_release: dict[str, Callable[[], Json | None]] = {}
        self._is_retrying = self._is_closed = False
        self._ended: dict[str, Loss] = {}  # Like `revokes`, from the last renewal, by claim ID.
        self.revokes: dict[str, tuple[float, str]] = {}
        # A named holder's claims that this process gave up at their deadline. The cluster ends them shortly.
        self.elapsed: set[str] = set()
        self._seen = 0
        self._numbers = itertools.count(1)
        self._acks: list[int] = []
        sent, view = self._open(nodes, fields)
        self.ref, self.ttl_ms = view["sessionRef"], view.get("ttlMs")
        self.lease = lease_of(sent, view)
        self.opened_at = monotonic()
        self._history = RenewalHistory(sent)
        self.poller = ClaimPoller(self.nodes, self.id, view["revision"], self.end)
        # A named holder's claims are not numbered, so a batch of them could not be resent.
        self.acquires, self.nested_acquires, self._releases = (
            Batcher(self.nodes, self.id, may_batch=name is None) for _ in range(3)
        )
        _sessions.get().add(self)
        self.nodes.cluster.listeners[self._handle_replacement] = None
        try:
            start_thread(self._watch_deadlines, "deadlines")
            start_thread(self._renew_until_over, "renewal")
            if name is None:
                start_thread(self.poller.run, "poll")
        except BaseException:
            self.end(Loss("its threads could not be started"))
            raise

    def _open(self, nodes: Nodes, fields: Json) -> tuple[float, Json]:
        is_resent = False
        while True:
            self.nodes = SessionNodes(nodes)  # If the check sees another cluster, the opening restarts.
            nodes.check_cluster()
            sent = now()
            response = self.nodes.request("POST", "/v1/sessions", {**fields, "sessionId": self.id})
            step = next_opening_step(
                response,
                now() - sent,
                is_resent=is_resent,
                is_replaced=self.nodes.cluster.replaced.locked(),
                is_named=self.name is not None,
            )
            if step == "use":
                return sent, response[1]
            if step == "fail":
                raise rejection_error(response[1])
            if step == "new-id":
                self.id = str(uuid.uuid4())
            is_resent = step == "resend"

    def _handle_replacement(self) -> None:
        if os.getpid() == self._pid:
            self.end(Loss(REPLACED))

    @property
    def is_over(self) -> bool:
        return self.end_reason is not None or not self.lease.is_valid(now())

    @property
    def has_holds(self) -> bool:
        """Whether the application may still work under a hold, even a lost one, that `close` would free."""
        return self.name is None and any(claim.on_loss is not None for claim in list(self._claims))

    @property
    def is_releasing(self) -> bool:
        return not self.is_over and any(each in self._unreleased for each in list(self.releasing_holds))

    def next_claim_id(self) -> str:
        """The cluster rejects a delayed duplicate of a numbered ID even after it has forgotten the claim."""
        return f"{self.ref}_{next(self._numbers)}" if self.name is None else str(uuid.uuid4())

    def record_final(self, body: Json) -> None:
        """Takes the final response to a claim. The next acquire lets the cluster forget that claim."""
        if "ack" in body:
            self._acks.append(body["ack"])

    def take_acks(self) -> Json:
        """Returns the pending acks as an acquire's field, which lets the cluster forget those claims."""
        acks: list[int] = []
        with contextlib.suppress(IndexError):  # Another thread has taken the last one.
            while self._acks and len(acks) < _ACKS_MAX:
                acks.append(self._acks.pop())
        return {"acks": acks} if acks else {}

    def restore_acks(self, fields: Json) -> None:
        """Keeps those of a request that no node has applied, for the next request."""
        self._acks.extend(fields.get("acks", ()))

    def add(self, claim: Claim) -> None:
        with self._mutex:
            self._claims.add(claim)
            self._apply_renewal(claim)
            if self.end_reason is not None:
                claim.lose(self.end_reason)

    def deliver(self, claim: Claim, max_hold_until: float, on_loss: Callable[[Loss], None]) -> Loss | None:
        """Starts reporting the claim's loss. Returns the reason instead if it is already lost."""
        with self._mutex:
            claim.limit(max_hold_until, MAX_HOLD)
            loss = self.loss_of(claim)
            if loss is None:
                claim.on_loss = on_loss
                if claim.until < math.inf:
                    self._changed.notify_all()
            return loss

    def loss_of(self, claim: Claim) -> Loss | None:
        """Reads the clock itself, because the thread that watches the deadlines may not have run yet."""
        if claim.loss is not None:
            return claim.loss
        if self.is_over:
            return self.end_reason or self.lapse()
        return claim.until_reason if claim.until < math.inf and now() >= claim.until else None

    def lapse(self, summary: str = "its lease has expired") -> Loss:
        return Loss(f"{summary}: {self._history.explain(now())}")

    def remove(self, claim: Claim) -> None:
        """Forgets a claim under which nothing runs."""
        self.poller.discard(claim)
        with self._mutex:
            self._claims.discard(claim)

    def give_up(self, claim: Claim, outcome: Json | None = None) -> bool:
        """Removes a claim. Returns true if it needs a `release`, which is retried until it succeeds."""
        is_own = claim.is_own and os.getpid() == self._pid
        if is_own:
            self._unreleased[claim.id] = outcome
        if self.name is not None and now() >= claim.until:
            self.elapsed.add(claim.id)
        self.remove(claim)
        if is_own and self.name is None and self.is_over:
            self._start_retrying()  # The caller must not wait for a cluster that is probably down.
            return False
        return is_own

    def withdraw(self, claim: Claim) -> None:
        """Gives a claim up, and releases it in the background."""
        if self.give_up(claim):
            self._start_retrying()

    def release(self, claim_id: str, timeout: float | None = None) -> tuple[int, Json] | None:
        """Returns the response, or None if no node confirmed the claim's end."""
        try:
            self._run_hook(claim_id)
            path, outcome = f"/v1/claims/{claim_id}", self._unreleased.get(claim_id)
            response = self.nodes.request("DELETE", path, outcome or None, self.id, timeout=timeout)
        except HoldfastError:
            response = None
        return self._record_release(claim_id, response)

    def begin_release(
        self,
        claim_id: str,
        on_done: Callable[[tuple[int, Json] | None], object],
        may_block: bool = False,
        timeout: float | None = None,
    ) -> Operation:
        """Like `release`, for a claim without a hook. It shares a request with concurrent releases."""
        outcome = self._unreleased.get(claim_id)

        def finish(operation: Operation) -> None:
            if isinstance(operation.error, HoldfastError):
                operation.error = None
            on_done(self._record_release(claim_id, operation.response))

        fields = {"op": "release", "sessionId": self.id, "claimId": claim_id, **(outcome or {})}
        operation = Operation(
            ("DELETE", f"/v1/claims/{claim_id}", outcome or None), fields, finish, None, timeout
        )
        self._releases.submit(operation, may_block)
        return operation

    def _record_release(self, claim_id: str, response: tuple[int, Json] | None) -> tuple[int, Json] | None:
        if response is None or response[0] not in _RELEASED:
            if response and self.is_over and response[0] < 500:  # The cluster is up, so the session expires.
                self._unreleased.pop(claim_id, None)
            self._start_retrying()
            return None
        self._unreleased.pop(claim_id, None)
        self.releasing_holds.discard(claim_id)
        self.record_final(response[1])
        return response

    def release_after_stop(self, claim_id: str) -> None:
        """Other holds may keep the session from being closed."""
        if self._is_closed and self.name is None and claim_id in self._unreleased:
            self.release(claim_id, 2)

    def _run_hook(self, claim_id: str) -> None:
        hook = self.before_late_release.get(claim_id)
        if hook is not None:
            self._unreleased[claim_id] = hook() or self._unreleased.get(claim_id)
            self.before_late_release.pop(claim_id, None)

    def report(self, claim_id: str, outcome: Json) -> bool:
        """Reports on a hold that is not released. Returns false if a retry could help."""
        if os.getpid() != self._pid:
            return True
        try:
            path = f"/v1/claims/{claim_id}:report"
            return self.nodes.request("POST", path, outcome, self.id, timeout=REPORT_SECONDS)[0] < 500
        except HoldfastError as error:
            return error.code != "unavailable"

    def release_pending(self, timeout: float | None = 2) -> None:
        """Tries once to release each claim whose release is unconfirmed."""
        for claim_id in list(self._unreleased):
            if os.getpid() != self._pid or (
                claim_id in self._unreleased and not self.release(claim_id, timeout)
            ):
                break

    @property
    def _should_retry(self) -> bool:
        """Stays true after a lapse: cluster time stops in an outage, so the session may outlive its lease."""
        is_closed = self._is_closed or self._client_closed.is_set()
        return bool(self._unreleased) and not is_closed and os.getpid() == self._pid

    def _start_retrying(self) -> None:
        if self._should_retry and not self._is_retrying:
            self._is_retrying = True
            try:
                start_thread(self._retry_releases, "release")  # Renewals must not wait for releases.
            except RuntimeError:
                self._is_retrying = False

    def _retry_releases(self) -> None:
        try:
            while self._should_retry:
                self.release_pending(None)
                time.sleep(0.2)
        finally:
            self._is_retrying = False
        self._start_retrying()  # A claim may have been given up since the last check.

    def _watch_deadlines(self) -> None:
        try:
            self._enforce_deadlines()
        finally:  # Without this thread, a holder would not be notified in time.
            self.end(Loss("an internal error stopped the client from watching its deadlines"))

    def _enforce_deadlines(self) -> None:
        with self._mutex:
            while self.end_reason is None:
                current = now()
                self._history.record_wake(current)
                if self.is_orphaned:
                    self.end(Loss("its client is no longer referenced"))
                    return
                if not self.lease.is_valid(current):
                    self.end(self.lapse(_NOT_RENEWED))
                    return
                # The wait does not count the time that the machine is suspended, so it is short. But between
                # calls that hold the GIL, only one thread gets a turn, and the renewal needs most of them.
                is_starved = self._history.stalls_repeatedly(current)
                wake_at = min(self.lease.until, current + (5 if is_starved else 1))
                is_healthy = current < self.lease.jeopardy_at
                self._states.report("healthy" if is_healthy else "jeopardy")
                if is_healthy and not is_starved:
                    wake_at = min(wake_at, self.lease.jeopardy_at)
                for claim in list(self._claims):
                    if current >= claim.until:
                        claim.lose(claim.until_reason)
                    else:
                        wake_at = min(wake_at, claim.until)
                self._history.wake_at = wake_at
                self._changed.wait(max(0.001, wake_at - now()))

    def _seconds_until_renewal(self) -> float:
        return min(max(0, self.lease.renew_at - now()), self._renewal_seconds_max)

    def _renew_until_over(self) -> None:
        while not self._stop.wait(self._seconds_until_renewal()) and not self.is_over:
            try:
                self._renew()
            except Exception:  # No failure ends the lease. Only the clock does.
                self.lease = self.lease._replace(renew_at=now() + 0.05)
                continue
            self._start_retrying()
        if os.getpid() == self._pid:
            self.end(self.lapse(_NOT_RENEWED))
            if self.is_orphaned:
                self.close()
            elif not self._is_closed or self.name is not None:
                self.release_pending(None)

    def _renew(self) -> None:
        sent = now()
        status, view = self._keep_alive({"seen": self._seen})
        if status in (404, 410):
            self.was_released |= view.get("ended", {}).get("reason") == "closed"
            self.end(session_ended(view))
            return
        expect_success((status, view))
        with self._mutex:
            self._ended = {each["claimId"]: hold_ended(each) for each in view.get("ended", [])}
            self.revokes = {
                each["claimId"]: (deadline_of(sent, each["leftMs"]), each["reason"])
                for each in view.get("revokes", [])
            }
            claims = list(self._claims) if self._ended or self.revokes else []
            for claim in claims:
                self._apply_renewal(claim)
            # Only now, so that the new lease never covers a hold that this response has ended.
            self.lease = self.lease.renewed(lease_of(sent, view), now())
            if not self.is_over:
                self._history.record_renewal(sent)
            self._seen = next_seen(self._seen, view, {claim.id for claim in claims}, self.name is not None)
            if self.revokes or not self._history.stalls_repeatedly(now()):
                self._changed.notify_all()

    def _apply_renewal(self, claim: Claim) -> None:
        if claim.id in self.revokes:
            until, reason = self.revokes[claim.id]
            claim.limit(until, revoked(reason))
        if claim.id in self._ended:
            claim.lose(self._ended[claim.id])

    def _keep_alive(self, body: Json, timeout: float = math.inf) -> tuple[int, Json]:
        path, left = f"/v1/sessions/{self.id}:keepalive", min(timeout, self.lease.until - now())
        return self.nodes.keep_alive(path, body, left, self._should_stop, self._history.record_failure)

    def _should_stop(self) -> bool:
        return self.end_reason is not None

    def acknowledge_losses(self) -> list[str]:
        """Lets a named holder acquire its lost locks again, and returns their names."""
        try:
            status, view = self._keep_alive({}, self.nodes.timeout)
        except HoldfastError:
            if self.is_over:
                return []
            raise
        if status != 200:  # The session has ended since.
            return []
        self._keep_alive({"seen": view["revision"]}, self.nodes.timeout)
        self.elapsed.difference_update(each["claimId"] for each in view.get("ended", []))
        return [name for each in view.get("ended", []) for name in each.get("names", [])]

    def end(self, reason: Loss) -> None:
        """Ends the session in this process, and reports the loss of all its holds."""
        with self._mutex:
            is_lost = self.end_reason is None and not (self._is_closed or self.is_orphaned)
            self.end_reason = self.end_reason or reason
            for claim in list(self._claims):
                # The session may outlive the lease, and the cluster may still grant a queued claim.
                if claim.on_loss is None and claim.is_own and claim.loss is None:
                    self._unreleased[claim.id] = None
                claim.lose(self.end_reason)
            self._changed.notify_all()
            if is_lost:
                self._states.report("lost")
        self.nodes.cluster.listeners.pop(self._handle_replacement, None)
        self._stop.set()
        self.poller.stop()

    def stop(self) -> None:
        self._is_closed = True
        self.end(CLOSED)

    def close(self) -> None:
        self.stop()
        if self.name is not None:
            self.release_pending(None)  # The process may exit next, and the session lives on.
            return
        with contextlib.suppress(HoldfastError):  # The session then expires.
            self.nodes.request("DELETE", f"/v1/sessions/{self.id}", timeout=2)


def _disown_sessions(sessions: weakref.WeakSet[Session]) -> None:
    for session in list(sessions):
        # A thread that exists only in the parent may hold the old mutex.
        session._mutex = threading.RLock()
        session._changed = threading.Condition(session._mutex)
        session.end_reason = Loss(inherited_reason())
        session.poller.disown()


_sessions = PerProcess(weakref.WeakSet, _disown_sessions)
