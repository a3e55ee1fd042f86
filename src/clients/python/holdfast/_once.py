"""Run-once jobs, with the rules of `holdfast run --once` and `--newer`.

A lock's note records that a job has succeeded. If the job fails or its process crashes, the next caller
runs it again. The caller needs exclusive use of the hold from the check until the record.
"""

from __future__ import annotations

import dataclasses
import math
import time
from typing import Generic, TypeVar

from ._arguments import Duration, Target, check_type, lock_path, milliseconds, without_none
from ._attempt import Attempt
from ._concurrency import submitted_at
from ._errors import HoldfastError, Json, NotRecorded, expect_success
from ._hold import Hold

T = TypeVar("T")

_NUMBER_MAX = 2**53 - 1
_RETRY_SECONDS = 0.2


@dataclasses.dataclass(frozen=True)
class OnceResult(Generic[T]):
    ran: bool
    result: T | None  # What the work returned, if it ran.
    note: str  # The key of the last successful job, or the highest number of any.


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
        fields = {"expression": self.expression, "timeZone": self.time_zone, "rerun": bool(self.rerun)}
        due_within = milliseconds("due_within", self.due_within)
        return without_none({**fields, "dueWithinMs": due_within, "startedAtMs": int(time.time() * 1000)})


class Job:
    def __init__(self, key: str | int | Schedule) -> None:
        if isinstance(key, bool) or not isinstance(key, (str, int, Schedule)):
            raise TypeError(f"key must be a string or an integer, not {type(key).__name__}")
        if key == "" or (isinstance(key, int) and not 0 <= key <= _NUMBER_MAX):
            raise ValueError("key must be a non-empty string, or an integer from 0 to 2**53 - 1")
        self._schedule = key._starting_now() if isinstance(key, Schedule) else None
        self._note = "" if self._schedule else str(key)
        self._attempt_fields: Json = {}
        self._number = key if isinstance(key, int) else None

    def target_from(self, target: Target) -> Target:
        """The spare instances of a monitored job wait as standbys."""
        is_scheduled, has_deadline = self._schedule is not None, target.overdue_after_ms is not None
        if is_scheduled and has_deadline:
            raise ValueError("with a Schedule, use due_within instead of overdue_after")
        return target._replace(is_job=True, is_standby=is_scheduled or has_deadline)

    def is_due(self, hold: Hold) -> bool:
        """If the job is due, also reserves the space to record its success."""
        started = self._start(hold)
        if self._schedule is None:
            is_due = self._check(hold)
        else:
            hold.check()
            is_due, self._note = bool(started["due"]), started["jobKey"]
            hold.notes[hold._note_key(None)] = started["note"]
        hold.job_key, hold._is_skipped = self._note, not is_due
        return is_due

    def _start(self, hold: Hold) -> Json:
        """Announces a monitored job, or a named holder's step."""
        grant, target = hold._grant, hold._state.target
        assert grant is not None
        if grant.claim.is_own and self._schedule is None and target.overdue_after_ms is None:
            return {}
        attempt = hold._attempt = Attempt(grant.session, grant.claim, target)
        hold.check()  # A cancelled task may have left the block already.
        fields: Json = {"schedule": self._schedule} if self._schedule else {"jobKey": self._note}
        started = attempt.start(hold._state.runtime.get(), fields)
        self._attempt_fields = attempt.own_fields
        return started

    def _check(self, hold: Hold) -> bool:
        # The note comes first, so that a finished job is skipped even if no space is left.
        if self._is_covered_by(hold, _current_note(hold)):
            return False
        body = {"lock": hold._note_key(None), "note": self._note, "once": self._number is None}
        reservation = expect_success(hold._post("reserve-note", body))
        if reservation["done"] or self._is_covered_by(hold, reservation["note"]):
            return False
        hold.check()
        return True

    def record(self, hold: Hold) -> None:
        """Retries while the hold is valid, because the next holder would otherwise repeat the job."""
        hold.check()
        while True:
            submitted_at.set(math.inf)  # An earlier timeout must not fail the retry.
            try:
                return self._record(hold)
            except HoldfastError as error:
                # A rejected token may be replaced. If it is not, renewals fail too, which ends the hold.
                if error.code not in ("unavailable", "unauthenticated"):
                    if hold._session.is_over and hold._session.name is None:
                        hold._session.unrecorded[hold._claim] = lambda: self._record_late(hold)
                    text = (
                        f"the job under {hold.name} succeeded, but may run again because it was not recorded"
                    )
                    raise NotRecorded("not-recorded", f"{text}: {error}", error.problem) from error
            hold.lost.wait(_RETRY_SECONDS)

    def _record(self, hold: Hold) -> None:
        if self._number is None:
            expect_success(hold._write_note(self._note, None, {"once": True, **self._attempt_fields}))
            return
        while True:
            hold.check()
            # The work may have recorded a higher number. Rewriting it still verifies that the lock is held.
            current = _current_note(hold)
            response = hold._write_note(
                self._note_after(current), None, {"replaces": current, **self._attempt_fields}
            )
            if response[1].get("code") != "note-changed":
                expect_success(response)
                return

    def _record_late(self, hold: Hold) -> Json | None:
        """Records after a lapse. The cluster accepts that only if the hold has never ended."""
        session, key = hold._session, hold._note_key(None)
        body: Json = {"lock": key, "note": self._note, "once": self._number is None, "seen": hold._revision}
        body.update(self._attempt_fields)
        while True:
            if self._number is not None:
                status, view = session.nodes.request("GET", lock_path(key))
                if status != 200:
                    return None
                current = view.get("note", "")
                body.update(note=self._note_after(current), replaces=current)
            status, view = session.nodes.request("POST", f"/v1/claims/{hold._claim}:note", body, session.id)
            if view.get("code") == "note-conflict":
                body["seen"] = view["claim"]["revision"]
            elif view.get("code") != "note-changed":
                return {"outcome": "succeeded", "jobKey": self._note} if status == 200 else None

    def _note_after(self, current: str) -> str:
        return current if (_parse_number(current) or 0) > (self._number or 0) else self._note

    def _is_covered_by(self, hold: Hold, note: str) -> bool:
        # Only the cluster can tell a recorded key from a progress note with the same text.
        if self._number is None or note == "":
            return False
        number = _parse_number(note)
        if number is None:
            text = f'The note on {hold.name} is {note!r}, which is not a number. Remove it with write("").'
            raise HoldfastError("invalid", text)
        return number >= self._number


def _parse_number(note: str) -> int | None:
    return int(note) if note.isascii() and note.isdigit() and int(note) <= _NUMBER_MAX else None


def _current_note(hold: Hold) -> str:
    """The note in the grant may be stale, because a named holder's processes share the hold."""
    key = hold._note_key(None)
    hold.notes[key] = expect_success(hold._session.nodes.request("GET", lock_path(key))).get("note", "")
    return hold.notes[key]
