"""A session's claims, and the single long poll that serves all of its waiters."""

from __future__ import annotations

import math
import threading
import time
from typing import Callable

from ._clock import now
from ._concurrency import AwaitableEvent
from ._errors import Json
from ._loss import MAX_HOLD, Loss, session_ended
from ._nodes import SessionNodes

POLL_SECONDS = 10  # Below the request time limit of common proxies.
_RETRY_SECONDS = 0.2


class Claim:
    """The client's record of a claim.

    It exists before the acquire is sent, so that it records a loss that overtakes the grant.
    """

    def __init__(self, claim_id: str, is_own: bool) -> None:
        self.id = claim_id
        self.is_own = is_own  # False if it belongs to a named holder, whose other processes may use it.
        self.until = math.inf  # The deadline of a max_hold or a revoke.
        self.until_reason = MAX_HOLD
        self.loss: Loss | None = None
        self.on_loss: Callable[[Loss], None] | None = None  # Set when the caller receives the hold.
        self.changed = AwaitableEvent()  # Wakes the waiter.
        self.decision: tuple[float, Json] | None = None  # When the poll was sent, and the claim it returned.

    def limit(self, until: float, reason: Loss) -> None:
        if until < self.until:
            self.until_reason, self.until = reason, until

    def lose(self, reason: Loss) -> None:
        if self.loss is None:
            self.loss = reason
            self.changed.set()
            if self.on_loss is not None:
                self.on_loss(reason)


class ClaimPoller:
    """Polls `GET /v1/sessions/{id}/claims` while any claim is queued."""

    def __init__(
        self, nodes: SessionNodes, session_id: str, revision: int, end_session: Callable[[Loss], None]
    ) -> None:
        self._nodes, self._session_id, self._end_session = nodes, session_id, end_session
        self._revision = revision  # The highest revision known to be committed.
        self._cursor = 0
        self._pending: dict[str, tuple[Claim, int]] = {}  # With a revision from before each was sent.
        self._queued: set[str] = set()
        self._wake = threading.Event()
        self._is_stopped = False

    def expect(self, claim: Claim) -> None:
        """Must precede the acquire, because the poll may report the grant before the acquire returns."""
        self._pending[claim.id] = claim, self._revision

    def observe(self, revision: int) -> None:
        self._revision = max(self._revision, revision)

    def enqueue(self, claim: Claim) -> None:
        self._queued.add(claim.id)
        if claim.id not in self._pending:  # Decided or abandoned in the meantime.
            self._queued.discard(claim.id)
        self._wake.set()

    def discard(self, claim: Claim) -> None:
        self._pending.pop(claim.id, None)
        self._queued.discard(claim.id)

    def stop(self) -> None:
        self._is_stopped = True
        self._wake.set()

    def disown(self) -> None:
        """Stops without using a mutex, for the child of a fork."""
        self._is_stopped = True

    def run(self) -> None:
        while not self._is_stopped:
            if not self._queued:
                self._wake.wait()
                self._wake.clear()
                continue
            try:
                self._poll()
            except Exception:  # Waiters keep their place until the lease or their own deadline ends.
                time.sleep(_RETRY_SECONDS)

    def _poll(self) -> None:
        # Changes from before the oldest pending claim concern no waiter.
        oldest = min((revision for _, revision in list(self._pending.values())), default=0)
        query = f"since={max(self._cursor, oldest)}&pollMs={POLL_SECONDS * 1000}"
        path, sent = f"/v1/sessions/{self._session_id}/claims?{query}", now()
        status, body = self._nodes.request("GET", path, held=POLL_SECONDS, stop=lambda: self._is_stopped)
        if status == 410:
            self._end_session(session_ended(body))
            return
        for view in body.get("claims", []):
            entry = self._pending.get(view["claimId"])
            if entry is not None and view["state"] != "waiting":
                claim = entry[0]
                claim.decision = sent, view
                self.discard(claim)
                claim.changed.set()
        if status != 200 or body.get("forgotten"):
            # The response may lack decisions. A waiter that wakes without one fetches its own claim.
            for claim, _ in list(self._pending.values()):
                claim.changed.set()
        if status == 200:
            self._cursor = body["revision"]
        else:
            time.sleep(1)
