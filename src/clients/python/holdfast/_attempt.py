"""One attempt of a job under a hold: its start, its lease and its report."""

from __future__ import annotations

import contextlib
import math
import time
import uuid

from ._arguments import Target, without_none
from ._cancellation import Cancellation
from ._claims import Claim
from ._concurrency import submitted_at
from ._errors import HoldfastError, Json, expect_success
from ._events import logger, warn_visibly
from ._loss import RELEASED, Loss
from ._outcomes import outcome_of
from ._reports import start_job_seconds
from ._runtime import Runtime
from ._session import Session

_ERROR_LENGTH_MAX = 2048
_RETRY_SECONDS = 0.2
_STEP_RENEWAL_SECONDS = 1.0  # The cluster tells a parallel step from a retry by this sign of life.


class Attempt:
    """The Reporter of a monitored `with` block. It is created on the caller's thread or task."""

    _session: Session
    _claim: Claim

    def __init__(self, runtime: Runtime, target: Target) -> None:
        self.call_outcome: str | None = None
        self.cancellation = Cancellation()
        self._runtime, self._target = runtime, target
        self._id = str(uuid.uuid4())
        self._is_monitored = target.overdue_after_ms is not None or target.schedule is not None
        self._is_confirmed = self._is_abandoned = False
        self._error_fields: Json = {}
        self._lease: Session | None = None

    def handle_grant(self, session: Session, claim: Claim) -> None:
        """If the cluster does not confirm the start, the block runs unmonitored, with a warning."""
        self._session, self._claim = session, claim
        try:
            expect_success(self._start({}))
        except HoldfastError as error:
            if claim.loss is None:
                logger.warning("The job %s runs without monitoring: %s", self._target.name, error)

    def _start(self, fields: Json) -> tuple[int, Json]:
        """May be repeated."""
        is_step = not self._claim.is_own
        if is_step and self._is_monitored and self._lease is None:
            self._lease = self._runtime.open_sibling(self._session, _STEP_RENEWAL_SECONDS)
            if self._is_abandoned:  # A cancelled task has not waited for this thread.
                self.abandon()
        body = {**fields, "attemptId": self._id, "step": is_step, "lock": self._target.name}
        body.update(overdueAfterMs=self._target.overdue_after_ms, leaseRef=self._lease and self._lease.ref)
        status, view = self._post_start(without_none(body))
        self._is_confirmed = status == 200
        for warning in view.get("warnings", ()):
            warn_visibly(warning["message"])
        return status, view

    def _post_start(self, body: Json) -> tuple[int, Json]:
        session, path = self._session, f"/v1/claims/{self._claim.id}:start-attempt"
        timeout = start_job_seconds(session.nodes.timeout)
        status, view = session.nodes.request("POST", path, body, session.id, timeout=timeout)
        if status == 410 or view.get("code") == "claim-lost":
            self._claim.lose(Loss(view["detail"]))
        return status, view

    def record_error(self, error: object) -> None:
        if self._target.keeps_error and self._is_confirmed:
            text = type(error).__name__
            with contextlib.suppress(Exception):  # A broken `__str__` must not prevent the release.
                text = f"{text}: {error}"[-_ERROR_LENGTH_MAX:]
            self._error_fields = {"error": text.encode(errors="replace").decode()}

    def outcome_after(self, error_type: object, loss: Loss | None) -> Json | None:
        if error_type is GeneratorExit:
            return {"outcome": "skipped"}
        outcome = outcome_of(error_type, None if loss == RELEASED else loss)
        if outcome["outcome"] == "succeeded" and self.cancellation.is_requested:
            outcome, self.call_outcome = {"outcome": "terminated"}, "succeeded"
        return {**outcome, **self._error_fields}

    def report(self, outcome: Json) -> None:
        """A monitored step that stays unreported is lost, so it retries while the hold is valid."""
        session, claim = self._session, self._claim
        body = {**outcome, "attemptId": self._id}
        try:
            while not session.report(claim.id, body) and self._is_monitored and not session.loss_of(claim):
                time.sleep(_RETRY_SECONDS)
                submitted_at.set(math.inf)  # An earlier timeout must not fail the retry.
            self._close_lease()
        finally:
            self.abandon()

    def report_after_release(self, outcome: Json) -> None:
        """A second release carries the outcome."""
        if not self._claim.is_own:
            self.report(outcome)
        elif self._session.give_up(self._claim, outcome):
            self._session.release(self._claim.id)

    def _close_lease(self) -> None:
        if self._lease is not None and not self._lease.is_over:
            self._lease.close()

    def abandon(self) -> None:
        """Ends the lease without blocking. An attempt that has not reported is then lost."""
        self._is_abandoned = True
        if self._lease is not None:
            self._lease.is_orphaned = True
