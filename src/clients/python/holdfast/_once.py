"""Run-once jobs, with the rules of `holdfast run --once` and `--newer`.

The cluster decides whether a job is due, and records its success. If the job fails or its process crashes,
the next caller runs it again. The caller needs exclusive use of the hold from the start until the record.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import math
import sys
import time
from typing import Generic, TypeVar

from ._arguments import Duration, Target, check_type, milliseconds, resource_name, without_none
from ._attempt import Attempt
from ._clock import monotonic
from ._concurrency import submitted_at
from ._errors import HoldfastError, Json, NotRecorded, expect_success, rejection_error
from ._events import outcome_without_grant
from ._hold import Hold
from ._loss import RELEASED, Loss
from ._outcomes import outcome_of

T = TypeVar("T")

_NUMBER_MAX = 2**53 - 1
_RETRY_SECONDS = 0.2
_VERSION_SECONDS = 5.0  # A new cluster raises its version once its leader has connected to every member.


@dataclasses.dataclass(frozen=True)
class OnceResult(Generic[T]):
    ran: bool
    result: T | None  # What the work returned, if it ran.
    note: str  # The lock's note. With an integer key, that is the highest number of any successful job.


@dataclasses.dataclass(frozen=True)
class Schedule:
    """When your scheduler calls `once`."""

    expression: str  # Five cron fields, or a nickname such as "@daily".
    time_zone: str  # Such as "Europe/Berlin".
    due_within: Duration | None = None  # When a missing success is overdue. Default: `max_hold`, or an hour.
    rerun: bool = False  # Runs the job even if its scheduled time is done.

    def _starting_now(self) -> Json:
        check_type("expression", self.expression, str, "a string")
        check_type("time_zone", self.time_zone, str, "a string")
        fields: Json = {"expression": self.expression, "timeZone": self.time_zone, "rerun": bool(self.rerun)}
        now, due_within = time.time(), milliseconds("due_within", self.due_within)
        fields.update(startedAtMs=int(now * 1000), utcOffsetSeconds=_utc_offset_of(self.time_zone, now))
        return without_none({**fields, "dueWithinMs": due_within})


def _utc_offset_of(time_zone: str, now: float) -> int | None:
    """The leader rejects a run if its own rules give another offset. Returns None if this host has none."""
    if sys.version_info >= (3, 9):
        import zoneinfo

        with contextlib.suppress(Exception):  # The leader also rejects an invalid name.
            offset = datetime.datetime.fromtimestamp(now, zoneinfo.ZoneInfo(time_zone.strip())).utcoffset()
            return None if offset is None else int(offset.total_seconds())
    return None


def identify_job(key: str | int | Schedule) -> Json:
    """Returns the field of a start that identifies the job."""
    if isinstance(key, Schedule):
        return {"schedule": key._starting_now()}
    if isinstance(key, bool) or not isinstance(key, (str, int)):
        raise TypeError(f"key must be a string or an integer, not {type(key).__name__}")
    if key == "" or (isinstance(key, int) and not 0 <= key <= _NUMBER_MAX):
        raise ValueError("key must be a non-empty string, or an integer from 0 to 2**53 - 1")
    return {"jobKey" if isinstance(key, str) else "jobNumber": key}


def job_target(target: Target, identity: Json, keeps_error: bool) -> Target:
    """Every host of a monitored job waits as a standby. The job starts only once it has its guard lock."""
    schedule, has_deadline = identity.get("schedule"), target.overdue_after_ms is not None
    if schedule is not None and has_deadline:
        raise ValueError("with a Schedule, use due_within instead of overdue_after")
    target = target._replace(is_standby=schedule is not None or has_deadline, schedule=schedule)
    return target._replace(keeps_error=keeps_error, create_reporter=None)


class Job(Attempt):
    """One call of `once` under its hold, whose Reporter it becomes."""

    def __init__(self, hold: Hold, identity: Json) -> None:
        super().__init__(hold._state.runtime.get(), hold._state.target)
        assert hold._grant is not None
        self.hold, hold._reporter = hold, self
        self.interruption: Loss | None = None  # Set if the job was cancelled together with its term.
        self._session, self._claim = hold._grant.session, hold._grant.claim
        self._fields: Json = {**identity, "once": True}  # For the start, and then for the record.
        self._is_skipped = self._is_cancelled = False

    def is_due(self) -> bool:
        """Starts the attempt. If the job is due, the cluster reserves the space to record its success."""
        try:
            started = self._start_when_supported()
        except HoldfastError as error:
            self.call_outcome = outcome_without_grant(error)
            self._is_skipped = error.code == "superseded"
            raise
        if self._fields.pop("schedule", None):
            self._fields["jobKey"] = started["jobKey"]
        self.hold.job_key = str(self._fields.get("jobKey", self._fields.get("jobNumber")))
        # The note in the grant may be stale, because a named holder's processes share the hold.
        self.hold.notes[self.hold._note_key(None)] = started["note"]
        self._is_skipped = not started["due"]
        return not self._is_skipped

    def _start_when_supported(self) -> Json:
        until = monotonic() + _VERSION_SECONDS
        while True:
            self.hold.check()  # A cancelled task may have left the block already.
            status, view = self._start(self._fields)
            self.hold.check()
            if status == 200:
                return view
            if view.get("reason") != "version" or monotonic() >= until:
                raise rejection_error(view, self.hold.name)
            self.hold.lost.wait(_RETRY_SECONDS)

    def check_completed(self) -> None:
        """Raises if the work, which has returned, may have stopped halfway. Does not block."""
        self.hold.check()
        if self.cancellation.is_requested:
            self._is_cancelled, self.call_outcome = True, "failed"
            text = f"the job under {self.hold.name} may run again because it was not recorded: its task was"
            text += " cancelled. Work that absorbs a cancellation and finishes must call uncancel()"
            raise NotRecorded("not-recorded", text)

    def record(self) -> None:
        """Retries while the hold is valid, because the next holder would otherwise repeat the job."""
        hold, key = self.hold, self.hold._note_key(None)
        body = {**self._fields, "outcome": "succeeded", "attemptId": self._id, "lock": key}
        while True:
            submitted_at.set(math.inf)  # An earlier timeout must not fail the retry.
            try:
                hold._wait_for_writes()
                view = expect_success(hold._post("report", body))
                break
            except HoldfastError as error:
                # A rejected token may be replaced. If it is not, renewals fail too, which ends the hold.
                if error.code not in ("unavailable", "unauthenticated"):
                    if self._session.is_over and self._session.name is None:
                        self._session.before_late_release[self._claim.id] = lambda: self._record_late(body)
                    text = (
                        f"the job under {hold.name} succeeded, but may run again because it was not recorded"
                    )
                    raise NotRecorded("not-recorded", f"{text}: {error}", error.problem) from error
            hold.lost.wait(_RETRY_SECONDS)
        for each in view["resources"]:
            if resource_name(each) == key and "note" in each:  # A number has become the note.
                hold.notes[key] = each["note"]
        self._close_lease()

    def _record_late(self, body: Json) -> Json | None:
        """Records after a lapse. The cluster accepts that only if the hold has never ended."""
        session = self._session
        status, _ = session.nodes.request("POST", f"/v1/claims/{self._claim.id}:report", body, session.id)
        return {"outcome": "succeeded", "jobKey": self.hold.job_key} if status == 200 else None

    def outcome_after(self, error_type: object, loss: Loss | None) -> Json | None:
        lacks_guard = self._session.name is not None and self.hold._guard is None
        if lacks_guard or self.interruption is not None:
            self.call_outcome = "failed"
        if lacks_guard:  # There is no attempt to report.
            return None
        if error_type is GeneratorExit:
            return super().outcome_after(error_type, loss)
        loss = (None if loss == RELEASED else loss) or self.interruption
        outcome = outcome_of(error_type, loss, is_job=True, is_skipped=self._is_skipped)
        if self._is_cancelled and loss is None:
            outcome = {"outcome": "terminated"}
        return without_none({**outcome, **self._error_fields, "jobKey": self.hold.job_key})
