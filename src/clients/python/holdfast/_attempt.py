"""One attempt under a hold: its start, its lease, and the fields that tie its report to that start."""

from __future__ import annotations

import contextlib
import math
import time
import uuid

from ._arguments import Target
from ._claims import Claim
from ._concurrency import submitted_at
from ._errors import HoldfastError, Json, expect_success
from ._events import logger, outcome_without_grant, warn_visibly
from ._loss import Loss
from ._reports import start_job_seconds
from ._runtime import Runtime
from ._session import Session

_ERROR_LENGTH_MAX = 2048
_RETRY_SECONDS = 0.2
_STEP_RENEWAL_SECONDS = 1.0  # The cluster tells a parallel step from a retry by this sign of life.


class Attempt:
    def __init__(self, session: Session, claim: Claim, target: Target) -> None:
        self.own_fields: Json = {}  # The ID, once the cluster has confirmed the start.
        self.error_fields: Json = {}
        self.call_outcome: str | None = None  # Set if the cluster has not accepted the schedule.
        self._session, self._claim, self._target = session, claim, target
        self._id: str | None = None  # None if the cluster is older than 0.6.0.
        self._is_monitored = self._is_abandoned = False
        self._lease: Session | None = None

    def start(self, runtime: Runtime, fields: Json) -> Json:
        """Returns the response. Only a schedule needs it, so any other failure is just a warning."""
        if self._target.overdue_after_ms is not None:
            fields = {**fields, "overdueAfterMs": self._target.overdue_after_ms}
        self._is_monitored = "overdueAfterMs" in fields or "schedule" in fields
        try:
            started = self._announce(runtime, fields)
        except HoldfastError as error:
            if self._claim.loss is None and "schedule" in fields:
                self.call_outcome = outcome_without_grant(error)
                raise
            if self._claim.loss is None and self._is_monitored:
                reason = "it requires nodes of 0.5.0 or later" if error.code == "not-found" else error
                logger.warning("The job %s runs without monitoring: %s", self._target.name, reason)
            return {}
        finally:
            if self._is_abandoned:  # A cancelled task has not waited for this thread.
                self.abandon()
        for warning in started.get("warnings", ()):
            warn_visibly(warning["message"])
        return started

    def _announce(self, runtime: Runtime, fields: Json) -> Json:
        self._id, is_step = str(uuid.uuid4()), not self._claim.is_own
        body = {**fields, "attemptId": self._id, "step": is_step, "lock": self._target.name}
        if is_step and self._is_monitored:
            self._lease = runtime.open_sibling(self._session, _STEP_RENEWAL_SECONDS)
        if self._lease is not None:
            body["leaseRef"] = self._lease.ref
        status, view = self._post("start-attempt", body)
        if status == 200:
            self.own_fields = {"attemptId": self._id}
        if status != 404 and view.get("reason") != "version":
            return expect_success((status, view))
        self._id = None
        self._close_lease()
        if "overdueAfterMs" not in fields:
            raise HoldfastError("config-conflict", "a schedule requires nodes of 0.6.0 or later")
        return expect_success(
            self._post("start-job", {"overdueAfterMs": fields["overdueAfterMs"], "step": is_step})
        )

    def _post(self, verb: str, body: Json) -> tuple[int, Json]:
        session, path = self._session, f"/v1/claims/{self._claim.id}:{verb}"
        timeout = start_job_seconds(session.nodes.timeout)
        status, view = session.nodes.request("POST", path, body, session.id, timeout=timeout)
        if status == 410 or view.get("code") == "claim-lost":
            self._claim.lose(Loss(view["detail"]))
        return status, view

    def record_error(self, error: object) -> None:
        if self._target.keeps_error and self.own_fields:
            text = type(error).__name__
            with contextlib.suppress(Exception):  # A broken `__str__` must not prevent the release.
                text = f"{text}: {error}"[-_ERROR_LENGTH_MAX:]
            self.error_fields = {"error": text.encode(errors="replace").decode()}

    def report(self, outcome: Json) -> None:
        """A monitored step that stays unreported is lost, so it retries while the hold is valid."""
        session, claim = self._session, self._claim
        body = outcome if self._id is None else {**outcome, "attemptId": self._id}
        try:
            while not session.report(claim.id, body) and self._is_monitored and not session.loss_of(claim):
                time.sleep(_RETRY_SECONDS)
                submitted_at.set(math.inf)  # An earlier timeout must not fail the retry.
            self._close_lease()
        finally:
            self.abandon()

    def report_after_release(self, outcome: Json) -> None:
        """For a block that has released its hold early. A second release carries the outcome."""
        if not self._claim.is_own:
            self.report(outcome)
        elif self._id is not None and self._session.give_up(self._claim, outcome):
            self._session.release(self._claim.id)

    def _close_lease(self) -> None:
        if self._lease is not None and not self._lease.is_over:
            self._lease.close()

    def abandon(self) -> None:
        """Ends the lease without blocking. An attempt that has not reported is then lost."""
        self._is_abandoned = True
        if self._lease is not None:
            self._lease.is_orphaned = True
