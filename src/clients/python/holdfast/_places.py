"""An acquire waits here for its place in the call queue, before it creates its claim."""

from __future__ import annotations

import math
import threading
import time

from ._call_queue import CallQueue, QueuedCall
from ._concurrency import AwaitableEvent


class Places:
    def __init__(self, places_max: int) -> None:
        self.queue: CallQueue[Place] = CallQueue(places_max)
        self.mutex = threading.RLock()  # A signal handler or a finalizer may cancel an acquire.
        self.served_at = -math.inf  # When an acquire last got a response.

    def hand_out(self) -> None:
        """The caller holds the mutex."""
        while (place := self.queue.next(time.monotonic())) is not None:
            place.stalled = time.monotonic() - max(place.queued_at, self.served_at)
            if place.taken is not None:
                place.taken.set()


class Place(QueuedCall):
    """One call's place. Each of its claims takes it again."""

    def __init__(self, places: Places, since: float, deadline: float) -> None:
        super().__init__(since, deadline)
        self.queued_at = math.inf
        self.stalled = 0.0  # The part of the last wait in which no acquire got a response.
        self.taken: AwaitableEvent | None = None  # Only a call that has to wait needs one.
        self._places = places

    def take(self) -> AwaitableEvent | None:
        """Returns None if a place was free, and otherwise an event to wait for."""
        places = self._places
        with places.mutex:
            is_retry, self.queued_at, self.taken = self.queued_at < math.inf, time.monotonic(), None
            places.queue.add(self, is_retry)
            places.hand_out()
            if self not in places.queue.taken:
                self.taken = AwaitableEvent()
            return self.taken

    @property
    def progressed_at(self) -> float:
        """When an acquire last got a response, or never if the call has a time limit of its own."""
        return self._places.served_at if self.deadline == math.inf else -math.inf

    def record_overload(self) -> None:
        with self._places.mutex:
            self._places.queue.record_overload()

    def record_give_up(self) -> None:
        """Leaves the queue. A place that is taken stays so until `free`."""
        with self._places.mutex:
            self._places.queue.record_give_up(self, time.monotonic())

    def free(self, is_served: bool) -> None:
        places = self._places
        with places.mutex:
            if is_served:
                places.served_at = time.monotonic()
                places.queue.record_response()
            places.queue.free(self)
            places.hand_out()


class Submission:
    """Follows the tries of one claim's acquire request, to find out whether a node may have applied it."""

    def __init__(self, place: Place | None) -> None:
        self.place = place  # None for a nested call.
        self.is_cancelled = False  # No further try may start.
        self.in_doubt: set[object] = set()  # The tries that a node has not rejected as overloaded.

    def begin(self, attempt: object) -> bool:
        """Returns false if the try must not be sent. In this order, either side sees the other's write."""
        self.in_doubt.add(attempt)
        if self.is_cancelled:
            self.in_doubt.discard(attempt)
        return attempt in self.in_doubt

    def record_overloaded(self, attempt: object) -> None:
        self.in_doubt.discard(attempt)
        if self.place is not None:
            self.place.record_overload()
