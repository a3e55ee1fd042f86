"""The acquire protocol, written once for threads and for asyncio.

An Acquisition advances in steps, on the caller's thread or task. A step never waits: it returns a Pause
instead, so a waiting task needs neither a thread nor a connection. A rare step that does block is announced
by the one before it, and runs on a worker if its caller must not block.
"""

from __future__ import annotations

import contextlib
import copy
import math
import uuid
from typing import Generator, NamedTuple, Optional, Tuple, TypeVar, Union

from ._arguments import Limits, Target, lock_path, resource_name, trim, without_none
from ._backoff import backoff_seconds
from ._batches import Operation
from ._claims import POLL_SECONDS, Claim
from ._clock import monotonic, now
from ._concurrency import AwaitableEvent
from ._errors import (
    HoldfastError,
    Json,
    NotAcquired,
    Unavailable,
    expect_success,
    lost_earlier_error,
    lost_error,
    rejection_error,
)
from ._lease import deadline_of
from ._loss import MAX_HOLD, session_ended
from ._places import Place, Places, Submission
from ._reporter import Reporter
from ._runtime import Runtime
from ._session import Session
from ._transport import Abandoned

_WAIT_SECONDS_MAX = 86_400.0  # The API's limit for one claim. A cluster's settings may be lower.
_BUSY_SECONDS = 0.5
_ELAPSED_SECONDS = 0.1
_GIVE_UP_SECONDS = 2.0
_FIRST_RESPONSE_SECONDS = 2.0  # A wait limit is also a deadline, but leaves this long to reach a node.
_SHORT_LIVED_SECONDS = 2.0
_GRACE_SECONDS = 0.1  # For the cluster's own response to the end of the wait.
_QUEUED_GRACE_SECONDS = 1.0  # More for a wait limit: naming the blocking claims takes two round trips.
# The claim of a nested `holdfast run`, which covers only the processes inside that command.
_SCOPED_PREFIX = "run_"


class Pause(NamedTuple):
    """Wait for the event, at most for `seconds`."""

    event: AwaitableEvent | Operation
    seconds: float | None
    blocked_by: tuple[Json, ...] = ()
    is_in_client: bool = False  # The wait is not for a holder.


class Blocking:
    """The next step may block."""


class Grant(NamedTuple):
    session: Session
    claim: Claim
    view: Json
    notes: dict[str, str]
    max_hold_until: float


# When the request was sent, and the status and body of its response. None if the session ended first.
_Outcome = Optional[Tuple[float, int, Json]]
T = TypeVar("T")
_Steps = Generator[Union[Pause, Blocking], None, T]


class Acquisition:
    def __init__(
        self,
        runtime: Runtime,
        target: Target,
        limits: Limits,
        owner: str | None,
        is_own: bool,
        places: Places | None,
        may_block: bool,
    ):
        """`places` is None for a nested call. `may_block` is true on a thread."""
        self.grant: Grant | None = None
        self.reporter: Reporter | None = None
        if target.create_reporter is not None:
            self.reporter = target.create_reporter(runtime, target)
        self.owner = owner
        self._runtime, self._target, self._is_own = runtime, target, is_own
        self._started = monotonic()
        wait_end, end = (math.inf if each is None else self._started + each for each in limits)
        is_try_lock, own_end = wait_end == self._started, end
        if not is_try_lock:
            end = min(end, max(wait_end, self._started + _FIRST_RESPONSE_SECONDS))
        # The cluster normally ends the wait by the call's deadline, and names the blocking claims.
        self._deadline, self.gives_up_at = min(wait_end, end), end + _GRACE_SECONDS
        self.gives_up_queued_at = min(own_end, end + _QUEUED_GRACE_SECONDS) + _GRACE_SECONDS
        self._may_block = may_block and end == math.inf  # A request cannot be cut short.
        self.workers = runtime.hold_workers if places is None else runtime.workers
        self._wait_max = _WAIT_SECONDS_MAX
        self._latest_since: int | None = None
        self._current: tuple[Session, Claim] | None = None  # The claim that may be queued or held.
        self._place = None if places is None else Place(places, end, is_try_lock)
        self._submission: Submission | None = None  # Of the current claim, unless that was adopted.
        self._operation: Operation | None = None  # The latest.
        self._is_cancelled = False
        self._is_last_claim = False  # Whether the current claim waits until the deadline.
        self._short_lived: list[float] = []  # When the latest sessions ended, if each did so at once.
        self._steps = self._run()

    def step(self) -> Pause | Blocking | None:
        """Returns None once `grant` is set. After any exception, the caller must call `cancel`."""
        try:
            return None if self._is_cancelled else next(self._steps, None)
        finally:
            if self._is_cancelled and self.cancel():  # The claim may be newer than the cancellation.
                self.withdraw()

    def cancel(self) -> bool:
        """Gives up without blocking, even during a step. Returns true if `withdraw` should follow."""
        self._is_cancelled = True
        submission, current = self._submission, self._current
        if submission is not None:
            submission.is_cancelled = True
        if self._place is not None:
            self._place.record_give_up()
            if self._operation is None or self._operation.is_over:  # Otherwise its end frees the place.
                self._place.free(False)
        if current is not None and submission is not None and not submission.in_doubt:
            current[0].remove(current[1])
            return False
        outcome = None
        if self.reporter is not None and self.grant is not None:  # Its block will never run.
            outcome = {"outcome": "skipped"}
            self.reporter.abandon()
        return current is not None and current[0].give_up(current[1], outcome)

    def wake(self) -> None:
        """Ends the Pause of a cancelled acquisition."""
        current = self._current
        if current is not None:
            current[1].changed.set()
        if self._place is not None and self._place.taken is not None:
            self._place.taken.set()

    def withdraw(self) -> Operation | None:
        """Starts to release the cancelled claim. Without a thread, that follows the next renewal."""
        current = self._current
        if current is not None:
            with contextlib.suppress(RuntimeError):
                return current[0].begin_release(current[1].id, lambda _: None, timeout=_GIVE_UP_SECONDS)
        return None

    @property
    def _left(self) -> float:
        return max(0, self._deadline - monotonic())

    def _run(self) -> _Steps[None]:
        yield from self._acquire()
        if self.grant is not None and self.reporter is not None:
            yield Blocking()
            self.reporter.handle_grant(self.grant.session, self.grant.claim)

    def _acquire(self) -> _Steps[None]:
        session = None
        while True:
            if session is not None and session.is_over:
                yield from self._back_off_after(session)
            session = yield from self._live_session()
            yield from self._take_place()
            if session.is_over:
                self._free_place(False)
                self._check_not_released(session, {})
                continue
            submission = self._submission = Submission(self._place)
            claim = self._track(session, Claim(session.next_claim_id(), self._is_own))
            if self._is_cancelled:  # Checked after `_track`, so that either side sees the other's write.
                return
            outcome = yield from self._submit(session, claim, submission)
            if outcome is not None and outcome[1] == 200 and outcome[2].get("state") == "held":
                if (yield from self._accept(session, claim, outcome[0], outcome[2])):
                    return
                outcome = None
            if self._is_cancelled:
                return
            if outcome is None:
                session.end(session.loss_of(claim) or session.lapse())
                session.give_up(claim)
                self._check_not_released(session, {})
                continue
            sent, status, body = outcome
            may_still_succeed = body.pop("mayStillSucceed", False)
            if status >= 500:
                # The outcome is unknown, so the claim stays current and gets released.
                raise rejection_error(body)
            if may_still_succeed:  # The rejection says nothing about an earlier try.
                session.withdraw(claim)
            else:
                session.remove(claim)
                session.record_final(body)
            self._current = None
            if (yield from self._adopt(session, sent, body)):
                return
            if session.name is not None or status == 422:
                yield Blocking()
            delay = self._retry_delay(session, status, body)
            if delay > 0:
                yield Pause(AwaitableEvent(), delay)

    def _live_session(self) -> _Steps[Session]:
        found = self._runtime.live_session()
        if isinstance(found, Session):
            return found
        while not found.done.is_set():
            yield Pause(found.done, None, is_in_client=True)
        try:
            return found.wait()
        except HoldfastError as error:  # Each caller gets its own traceback.
            raise copy.copy(error) from error.__cause__

    def _back_off_after(self, ended: Session) -> _Steps[None]:
        """Limits the sessions that one call opens if each of them ends at once."""
        if monotonic() - ended.opened_at > _SHORT_LIVED_SECONDS:
            self._short_lived.clear()
            return
        self._short_lived.append(monotonic())
        if self._short_lived[-1] - self._short_lived[0] > self._runtime.timeout:
            text = f"each new session ended at once ({(ended.end_reason or ended.lapse()).message})"
            raise Unavailable("unavailable", f"{text}. Check whether this host's clock jumps or is mocked")
        yield Pause(AwaitableEvent(), backoff_seconds(len(self._short_lived), 0, 1), is_in_client=True)

    def _take_place(self) -> _Steps[None]:
        place = self._place
        taken = None if place is None else place.take()
        if place is None or taken is None:
            return
        while not taken.is_set():  # A timer of uvloop can end the pause early.
            yield Pause(taken, None, is_in_client=True)
        if place.stalled >= self._runtime.timeout or place.is_late:
            self._free_place(False)
            raise Unavailable("unavailable", "earlier acquires of this client got no response in time")

    def _free_place(self, is_served: bool) -> None:
        if self._place is not None:
            self._place.free(is_served)

    def _track(self, session: Session, claim: Claim) -> Claim:
        session.add(claim)
        self._current = session, claim
        return claim

    def _submit(self, session: Session, claim: Claim, submission: Submission) -> _Steps[_Outcome]:
        """Sends one claim, and follows it until it is granted or denied."""
        wait = min(self._wait_max, self._left)
        self._is_last_claim = wait < self._wait_max
        fields = {**self._target.fields, "claimId": claim.id, "waitMs": int(wait * 1000), "pollMs": 0}
        fields.update(session.take_acks())
        if self.owner is not None:
            fields["owner"] = self.owner
        if self._latest_since is not None:  # A resubmitted claim must not displace a newer one.
            fields["latestSince"] = self._latest_since
        if session.name is None:
            # A named holder's claim must end with its process, because the session may outlive that.
            fields["onDisconnect"] = "keep"
            session.poller.expect(claim)
        sent = now()
        standby = (
            without_none({"standby": True, "schedule": self._target.schedule})
            if self._target.is_standby
            else {}
        )
        try:
            status, body = yield from self._send(session, {**fields, **standby}, submission)
        except Abandoned:
            return None
        session.poller.observe(body.get("revision", 0))
        if status == 202 and "latest" in fields and self._latest_since is None:
            self._latest_since = fields["latestSince"] = body["revision"]
        if status == 202:
            outcome = yield from self._wait(session, claim, tuple(body.get("blockedBy", ())))
            if outcome is None:
                return None
            sent, status, body = outcome
        session.poller.discard(claim)
        if "maxHoldLeftMs" in body and now() - sent > 0.1:
            # The time left counts from when the request was sent, and this request waited for the grant.
            yield Blocking()
            return self._fetch(session, claim, 0)
        if status == 200 and body.get("reason") == "wait-timeout" and self._is_last_claim:
            # The rejection of a resent acquire lists the blocking claims.
            again = yield from self._send(session, fields, None)
            if again[0] == 423:
                status, body = again
            elif again[0] < 300 and session.give_up(claim):  # The cluster had forgotten the claim.
                yield Blocking()
                session.release(claim.id)
        return sent, status, body

    def _send(
        self, session: Session, fields: Json, submission: Submission | None
    ) -> _Steps[tuple[int, Json]]:
        def handle_end(operation: Operation) -> None:
            if submission is not None and not submission.in_doubt:
                session.restore_acks(fields)
            if self._is_cancelled:  # The first withdrawal may have overtaken the acquire.
                self._free_place(submission is not None and operation.response is not None)
                if self.cancel():
                    self.withdraw()

        batched = {"op": "acquire", "sessionId": session.id, **self._target.subject, **fields}
        operation = Operation(("POST", self._target.path, fields), batched, handle_end, submission)
        place = None if submission is None else submission.place
        if place is not None:
            operation.started -= place.stalled
        (session.nested_acquires if self._place is None else session.acquires).submit(
            operation, self._may_block
        )
        self._operation = operation
        while not operation.is_done:
            yield Pause(operation, None, is_in_client=True)
        if place is not None:
            place.free(operation.response is not None)
        operation.join()
        assert operation.response is not None
        return operation.response

    def _wait(self, session: Session, claim: Claim, blocked_by: tuple[Json, ...]) -> _Steps[_Outcome]:
        if session.name is None:
            session.poller.enqueue(claim)
        is_polling = session.name is not None
        while True:
            if session.name is not None:
                seconds: float | None = 0 if is_polling else 1
            else:  # The cluster ends the wait. The timeout only covers a cluster that has stopped responding.
                seconds = None if self._deadline == math.inf else self._left + 1
            yield Pause(claim.changed, seconds, blocked_by)
            claim.changed.clear()
            if session.is_over:
                return None
            if claim.decision is not None:
                return claim.decision[0], 200, claim.decision[1]
            yield Blocking()
            # A named holder polls each claim separately: the session's poll would also keep the claims of
            # its dead processes queued. Waiters beyond the limit on long polls check once a second.
            is_polling = session.name is not None and session.claim_polls.acquire(blocking=False)
            try:
                outcome = self._fetch(session, claim, POLL_SECONDS if is_polling else 0)
            except HoldfastError as error:
                if error.code != "unavailable" or self._left == 0:
                    raise
                claim.changed.set()  # The claim's state is still unknown, so fetch it again.
                continue
            finally:
                if is_polling:
                    session.claim_polls.release()
            if outcome is None or outcome[1] != 202:
                return outcome

    def _fetch(self, session: Session, claim: Claim, seconds: int) -> _Outcome:
        def stop() -> bool:
            return self._is_cancelled or session.is_over

        path, sent = f"/v1/claims/{claim.id}?pollMs={seconds * 1000}", now()
        try:
            status, body = session.nodes.request("GET", path, session=session.id, held=seconds, stop=stop)
        except Abandoned:
            return None
        if status == 404:
            return sent, 200, {"state": "ended", "reason": "forgotten"}
        if status >= 400 and status != 410:  # The claim may still be queued, so it must be released.
            raise rejection_error(body)
        return sent, status, body

    def _accept(self, session: Session, claim: Claim, sent: float, view: Json) -> _Steps[bool]:
        """Records the grant. Returns false if the session has ended first."""
        notes = {}
        for resource in view["resources"]:
            if "lock" in resource:
                name = resource["lock"]
                if resource.get("noteOmitted"):  # The response had no room for the note.
                    yield Blocking()
                    resource = expect_success(session.nodes.request("GET", lock_path(name)))
                notes[name] = resource.get("note", "")
        if session.is_over:
            return False
        self.grant = Grant(
            session, claim, view, notes, deadline_of(sent, view.get("maxHoldLeftMs", math.inf))
        )
        return True

    def _adopt(self, session: Session, sent: float, problem: Json) -> _Steps[bool]:
        """Shares the hold that the named holder already has, if it covers the request."""
        if session.name is None or problem.get("code") != "already-held" or _is_scoped(problem):
            return False
        view = problem["claim"]
        if view["claimId"] in session.elapsed:
            return False
        held = {resource_name(each) for each in view["resources"]}
        if not all(name in held or trim(name) in held for name in self._target.names):
            raise rejection_error(problem)
        self._submission = None
        claim = self._track(session, Claim(view["claimId"], is_own=False))
        return (yield from self._accept(session, claim, sent, view))

    def _retry_delay(self, session: Session, status: int, body: Json) -> float:
        """Returns the delay before sending a new claim, or raises the error that ends the call."""
        self._check_not_released(session, body)
        name, is_ended = self._target.name, body.get("state") == "ended"
        code = str(body.get("reason") if is_ended else body.get("code"))
        if code == "claim-lost" and session.name is not None:
            raise lost_earlier_error(session.acknowledge_losses() or [name], body)
        if session.is_over or code.startswith("session-") or body.get("missing") == "session":
            session.end(session_ended(body))
            return 0
        if code == "max-hold":  # It elapsed before the grant arrived.
            raise lost_error(name, MAX_HOLD.message, body)
        if status == 422 and "/waitMs" in str(body.get("errors")):
            if self._deadline == math.inf and self._wait_max == _WAIT_SECONDS_MAX:
                settings = session.nodes.request("GET", "/v1/cluster")[1].get("settings", {})
                self._wait_max = min(settings.get("waitMsMax", 60_000) / 1000, _WAIT_SECONDS_MAX - 1)
                return 0
        elif code == "already-held" and body["claim"]["claimId"] in session.elapsed:
            return _ELAPSED_SECONDS
        elif code in ("already-held", "already-waiting"):
            if session.name is None and self.owner is not None:
                self.owner = str(uuid.uuid4())  # Without the enclosing holds, the claim simply queues.
                return 0
            if self._left > 0:  # Another process of the same named holder is in the way.
                return min(_BUSY_SECONDS, self._left)
            if code == "already-held":
                raise NotAcquired("locked", f"{name} was not acquired: a nested `holdfast run` has it", body)
        elif self._has_left_queue_early(body):
            return 0
        raise rejection_error(body, name)

    def _has_left_queue_early(self, body: Json) -> bool:
        if body.get("reason") == "wait-timeout":  # A long wait outlasts each of its claims.
            return not self._is_last_claim
        if body.get("code") == "claim-ended" and body.get("reason") == "refused":  # Its blocker has gone.
            return True
        return bool(body.get("forgotten")) or body.get("reason") in ("forgotten", "cancelled")

    def _check_not_released(self, session: Session, body: Json) -> None:
        """After `release_all`, a waiter must not start new work under the same named holder."""
        is_closed = body.get("reason") == "session-closed" or body.get("ended", {}).get("reason") == "closed"
        if session.name is not None and (is_closed or session.was_released):
            text = f"{self._target.name} was not acquired: {session.name} was released"
            raise NotAcquired("session-closed", text, body)


def _is_scoped(problem: Json) -> bool:
    return bool(problem["claim"]["claimId"].startswith(_SCOPED_PREFIX))
