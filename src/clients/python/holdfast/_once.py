"""Run-once jobs, with the rules of `holdfast run --once` and `--newer`.

A lock's note records that a job has succeeded. If the job fails or its process crashes, the next caller
runs it again. The caller needs exclusive use of the hold from the check until the record.
"""

from __future__ import annotations

import dataclasses
import math
from typing import Generic, TypeVar

from ._arguments import lock_path
from ._concurrency import submitted_at
from ._errors import HoldfastError, NotRecorded, expect_success
from ._hold import Hold

T = TypeVar("T")

_NUMBER_MAX = 2**53 - 1
_RETRY_SECONDS = 0.2


@dataclasses.dataclass(frozen=True)
class OnceResult(Generic[T]):
    ran: bool
    result: T | None  # What the work returned, if it ran.
    note: str  # The key of the last successful job, or the highest number of any.


class Job:
    def __init__(self, key: str | int) -> None:
        if isinstance(key, bool) or not isinstance(key, (str, int)):
            raise TypeError(f"key must be a string or an integer, not {type(key).__name__}")
        if key == "" or (isinstance(key, int) and not 0 <= key <= _NUMBER_MAX):
            raise ValueError("key must be a non-empty string, or an integer from 0 to 2**53 - 1")
        self._note = str(key)
        self._number = key if isinstance(key, int) else None

    def is_due(self, hold: Hold) -> bool:
        """If the job is due, also reserves the space to record its success."""
        is_due = self._check(hold)
        hold._job_key, hold._is_skipped = self._note, not is_due
        return is_due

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
                    text = (
                        f"the job under {hold.name} succeeded, but may run again because it was not recorded"
                    )
                    raise NotRecorded("not-recorded", f"{text}: {error}", error.problem) from error
            hold.lost.wait(_RETRY_SECONDS)

    def _record(self, hold: Hold) -> None:
        if self._number is None:
            expect_success(hold._write_note(self._note, None, {"once": True}))
            return
        while True:
            hold.check()
            # The work may have recorded a higher number. Rewriting it still verifies that the lock is held.
            current = _current_note(hold)
            is_higher = (_parse_number(current) or 0) > self._number
            response = hold._write_note(current if is_higher else self._note, None, {"replaces": current})
            if response[1].get("code") != "note-changed":
                expect_success(response)
                return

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
