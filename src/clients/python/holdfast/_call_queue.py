"""Decides which acquires are in flight. It has no clock and does no I/O.

docs/internals/overload.md describes it, and its cases are in test/conformance/rules/call-queue.json.
"""

from __future__ import annotations

import math
from collections import OrderedDict
from typing import Generic, TypeVar

_PLACES_MIN = 16
_PLACES_INITIAL = 128
_RESPONSES_PER_PLACE = 8  # This many add a place, whereas one sign of overload removes one.
_GIVE_UP_VALID_SECONDS = 1.0  # How long a caller that gave up suggests that others will too.


class QueuedCall:
    """An acquire that waits for a place, or has one."""

    def __init__(self, since: float, deadline: float = math.inf) -> None:
        self.since, self.deadline = since, deadline


C = TypeVar("C", bound=QueuedCall)


class CallQueue(Generic[C]):
    def __init__(self, places_max: int) -> None:
        self.taken: set[C] = set()  # Not a count, so that an interrupted caller can free its place again.
        self._retries: OrderedDict[C, None] = OrderedDict()  # Calls that have had a place before.
        self._waiting: OrderedDict[C, None] = OrderedDict()
        self._late: OrderedDict[C, None] = OrderedDict()  # They would probably miss their deadlines.
        self._places_max, self._places = places_max, float(min(places_max, _PLACES_INITIAL))
        self._gave_up_at = -math.inf
        # The age of the last call that was canceled before its deadline.
        self._canceled_age, self._canceled_at = 0.0, -math.inf

    @property
    def places(self) -> int:
        return int(self._places)

    def add(self, call: C, is_retry: bool) -> None:
        """A call that has had a place before goes ahead of those that have not."""
        (self._retries if is_retry else self._waiting)[call] = None

    def next(self, now: float) -> C | None:
        """Gives a free place to the oldest call that is not late, or else to the oldest."""
        call = self._choose(now) if len(self.taken) < self.places else None
        if call is not None:
            self.taken.add(call)
            self._unlist(call)
        return call

    def _choose(self, now: float) -> C | None:
        passed_over = next(iter(self._late), None)
        if passed_over is not None and not self._is_late(passed_over, now):
            return passed_over
        for calls in (self._retries, self._waiting):
            while (call := next(iter(calls), None)) is not None:
                if not self._is_late(call, now):
                    return call
                self._late[call] = None
                calls.pop(call, None)
        return next(iter(self._late), None)

    def _unlist(self, call: C) -> bool:
        lists = [calls for calls in (self._retries, self._waiting, self._late) if call in calls]
        for calls in lists:
            calls.pop(call, None)
        return bool(lists)

    def _is_late(self, call: C, now: float) -> bool:
        """While callers give up, it is late after half of the time to its deadline, or to their age.

        A call that has clearly outlasted the age at which they cancel is no longer late.
        """

        def is_near(age: float) -> bool:
            return abs(call.since + age - now) < age / 2

        if now - self._gave_up_at < _GIVE_UP_VALID_SECONDS and is_near(call.deadline - call.since):
            return True
        return now - self._canceled_at < _GIVE_UP_VALID_SECONDS and is_near(self._canceled_age)

    def record_give_up(self, call: C, now: float) -> None:
        """Removes a call that is waiting. One that is in flight keeps its place until `free`."""
        if self._unlist(call) or call in self.taken:
            self._gave_up_at = now
            if now < call.deadline:
                self._canceled_age, self._canceled_at = now - call.since, now
            if call in self.taken:
                self.record_overload()

    def record_overload(self) -> None:
        self._places = max(self._places - 1, _PLACES_MIN)

    def record_response(self) -> None:
        """Follows an acquire's final response."""
        # Unused places would let a later burst flood the leader.
        if self._places < _PLACES_INITIAL or self._retries or self._waiting or self._late:
            self._places = min(self._places + 1 / _RESPONSES_PER_PLACE, self._places_max)

    def free(self, call: C) -> None:
        self.taken.discard(call)
