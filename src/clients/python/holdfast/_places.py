"""An acquire waits here for its place in the call queue, before it creates its claim."""

from __future__ import annotations

import math
import threading

from ._call_queue import CallQueue, QueuedCall
from ._clock import monotonic
from ._concurrency import AwaitableEvent


class Places:
    def __init__(self) -> None:
        self.queue: CallQueue[Place] = CallQueue()
        self.mutex = threading.RLock()  # A signal handler or a finalizer may cancel an acquire.
        self.served_at = -math.inf  # When an acquire last got a response.

    def hand_out(self) -> None:
        """The caller holds the mutex."""
        while (place := self.queue.next(monotonic())) is not None:
            place.stalled = place.placed_at - max(place.queued_at, self.served_at)
            if place.taken is not None:
                place.taken.set()


class Place(QueuedCall):
    """One call's place. Each of its claims takes it again."""

    def __init__(self, places: Places, deadline: float, is_try_lock: bool) -> None:
        super().__init__(math.inf if is_try_lock else deadline)
        self.stalled = 0.0  # The part of the last wait in which no acquire got a response.
        self.taken: AwaitableEvent | None = None  # Only a call that has to wait needs one.
        self._places, self._is_try_lock = places, is_try_lock

    def take(self) -> AwaitableEvent | None:
        """Returns None if a place was free, and otherwise an event to wait for."""
        places = self._places
        with places.mutex:
            self.taken = None
            places.queue.add(self, monotonic())
            places.hand_out()
            if self not in places.queue.taken:
                self.taken = AwaitableEvent()
            return self.taken

    @property
    def progressed_at(self) -> float:
        """When an acquire last got a response, or never for a try-lock, whose timeout is not extended."""
        return -math.inf if self._is_try_lock else self._places.served_at

    def record_overload(self) -> None:
        with self._places.mutex:
            self._places.queue.record_overload()

    def record_give_up(self) -> None:
        """Leaves the queue. A place that is taken stays so until `free`."""
        with self._places.mutex:
            self._places.queue.record_give_up(self, monotonic())

    def free(self, is_served: bool) -> None:
        places = self._places
        with places.mutex:
            if is_served:
                places.served_at = monotonic()
                places.queue.record_response(places.served_at - self.placed_at)
            places.queue.free(self)
            places.queue.record_give_up(self, monotonic())  # Only if it is still waiting.
            places.hand_out()


class Submission:
    """Follows the tries of one claim's acquire request, to find out whether a node may have applied it."""

    def __init__(self, place: Place | None) -> None:
        self.place = place  # None for a nested call.
        self.is_cancelled = False  # No further try may start.
        self.in_doubt: set[object] = set()  # All tries, except a first that was rejected as overloaded.
        self._first: object = None

    def begin(self, attempt: object) -> bool:
        """Returns false if the try must not be sent. In this order, either side sees the other's write."""
        self._first = self._first or attempt
        self.in_doubt.add(attempt)
        if self.is_cancelled:
            self.in_doubt.discard(attempt)
        return attempt in self.in_doubt

    def record_overloaded(self, attempt: object) -> None:
        if attempt is self._first:
            self.in_doubt.discard(attempt)
        if self.place is not None:
            self.place.record_overload()
