"""Decides which acquires are in flight. It has no clock and does no I/O.

docs/internals/overload.md describes it, and its cases are in test/conformance/rules/call-queue.json.
"""

from __future__ import annotations

import math
from collections import OrderedDict
from typing import Generic, TypeVar

_PLACES_MIN, PLACES_INITIAL, _PLACES_MAX = 16, 128, 512
_RESPONSES_PER_PLACE = 8  # This many responses add a place, whereas one sign of overload removes one.
_GIVE_UP_VALID_SECONDS = 1.0  # How long a caller that gave up suggests that others will too.
_OLDEST_EVERY = 8  # While the newest calls go first, the oldest gets this share, so that it cannot starve.
# Giving up is a sign of overload only if the time in flight was this many times the wait for a place.
_FLIGHT_PER_WAIT_MIN = 4
_RESPONSE_WEIGHT = 1 / 8  # The weight of one response time in the moving average.


class QueuedCall:
    """An acquire that waits for a place, or has one."""

    def __init__(self, deadline: float = math.inf) -> None:
        self.deadline = deadline  # Infinite if it is unknown, and for a try-lock.
        # Set with its place if it would miss its deadline. It must then free the place, and fail unsent.
        self.is_late = False
        self.queued_at = self.placed_at = math.inf
        self.responses_before = 0  # The queue's count when it got its place.


C = TypeVar("C", bound=QueuedCall)


class CallQueue(Generic[C]):
    def __init__(self) -> None:
        self.taken: set[C] = set()  # Not a count, so that an interrupted caller can free its place again.
        self._waiting: OrderedDict[C, None] = OrderedDict()
        self._places: float = PLACES_INITIAL
        self._responses = 0
        self._turns = 0
        self._gave_up_at = -math.inf
        self._response = 0.0

    def add(self, call: C, now: float) -> None:
        call.queued_at = now
        self._waiting[call] = None

    def next(self, now: float) -> C | None:
        """Gives a free place to the oldest call or, while callers give up, to the newest."""
        if len(self.taken) + 1 > self._places or not self._waiting:
            return None
        is_giving_up = now - self._gave_up_at < _GIVE_UP_VALID_SECONDS
        self._turns += is_giving_up
        is_newests_turn = is_giving_up and self._turns % _OLDEST_EVERY != 0
        call = next(reversed(self._waiting) if is_newests_turn else iter(self._waiting))
        call.placed_at, call.responses_before = now, self._responses
        self.taken.add(call)
        self._waiting.pop(call, None)
        call.is_late = bool(self._waiting) and call.deadline - now < self._response
        if call.is_late:
            self._gave_up_at = now
        return call

    def record_give_up(self, call: C, now: float) -> None:
        """Removes a call that is waiting. One that is in flight keeps its place until `free`."""
        if call in self._waiting or call in self.taken:
            self._gave_up_at = now
            self._waiting.pop(call, None)
        # Fewer places would only lengthen the waits.
        has_waited = (call.placed_at - call.queued_at) * _FLIGHT_PER_WAIT_MIN > now - call.placed_at
        # Without a response since it was sent, the cluster is silent, not slow.
        if call in self.taken and not has_waited and self._responses > call.responses_before:
            self.record_overload()

    def record_overload(self) -> None:
        self._places = max(self._places - 1, _PLACES_MIN)

    def record_response(self, took: float) -> None:
        """`took` is how long an acquire had its place before a node decided or queued it."""
        self._response += (took - self._response) * _RESPONSE_WEIGHT
        self._responses += 1
        # Unused places would let a later burst flood the leader.
        if self._places < PLACES_INITIAL or self._waiting:
            self._places = min(self._places + 1 / _RESPONSES_PER_PLACE, _PLACES_MAX)

    def free(self, call: C) -> None:
        self.taken.discard(call)
