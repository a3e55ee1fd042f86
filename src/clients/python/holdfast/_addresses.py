"""The address of a node, and the tries that are in flight there."""

from __future__ import annotations

import enum
import math
from typing import Protocol

from ._clock import monotonic
from ._http import Request
from ._lookup import Peer
from ._resends import RESEND_AFTER_SECONDS, SLOW_SECONDS

RECONNECT_SECONDS = 10.0  # How long an address rests after a failure, unless a request needs it.
# How long a node that hangs can delay a new client. With 2 s, a slow cluster's clients keep each other out.
OVERDUE_SECONDS_MAX = 5.0
_FREE_ROTATIONS = 2  # Two of five nodes may be sick, so that many rotations need no pause.


class State(enum.IntEnum):
    """The result of an address's latest try, best first."""

    UP = enum.auto()
    REJECTING = enum.auto()  # A node returned a retryable error or a redirect, or knows no leader.
    UNUSED = enum.auto()  # It was never tried, or its connections were closed as surplus.
    FAILED = enum.auto()  # A try fails quickly.
    SILENT = enum.auto()  # A response is overdue, so another try would be expensive.


class Address:
    def __init__(self, url: str) -> None:
        self.url, self.state = url, State.UNUSED
        self.is_trusted = False  # It is configured, or a node of this cluster has responded there.
        self.is_shared = True  # It may lead to several nodes, like a host name or a load balancer.
        self.node = ""  # The ID of the node that last responded there, or that advertises it.
        self.term = 0  # Of its last success.
        self.turn = 0  # Higher if a keepalive went there more recently.
        self.failed_at = -math.inf
        self.rotations, self._rotate_at = 0, -math.inf  # Since its last success.
        # The table's rules do not read the rest.
        self.failure = ""
        self.short: dict[Try, None] = {}  # In flight, and no long polls.
        self.slow: dict[Try, None] = {}  # See _failover.py.
        self.batch_at = -math.inf  # Until then, operations are sent there alone.
        self.query: Try | None = None  # See _discovery.py.

    @property
    def is_open(self) -> bool:
        return self.state <= State.REJECTING

    def is_same_node(self, other: Address) -> bool:
        return self is other or (self.node != "" and self.node == other.node)

    def record_failure(self, state: State, now: float, why: str = "") -> None:
        self.state, self.failed_at, self.failure = state, now, why

    def may_rotate(self, now: float) -> bool:
        """Follows a response without a leader. Whether a new connection should look for another node.

        Without a quorum, all nodes respond like that, so the pauses grow.
        """
        if not self.is_shared or (self.rotations >= _FREE_ROTATIONS and now < self._rotate_at):
            return False
        self.rotations += 1
        pause = SLOW_SECONDS * 2.0 ** min(self.rotations - _FREE_ROTATIONS, 16)
        self._rotate_at = now + min(pause, RECONNECT_SECONDS)
        return True


class _ClusterState(Protocol):
    """The part of the address table that a try reads when it starts."""

    term: int
    leader: str
    was_quiet: bool


class Try:
    def __init__(self, address: Address, request: Request, timeout: float, table: _ClusterState) -> None:
        """`timeout` is that of the whole request."""
        self.address, self.request, self.sent = address, request, monotonic()
        self.term, self.leader = table.term, table.leader  # What the client knew last.
        self.node = address.node  # The one that it probably reaches.
        self.peer: Peer | None = None
        self.thread = 0
        self.is_eager = table.was_quiet and not request.held and not request.is_background
        self.has_rotated = False  # Its response had no leader, and the next try there gets a new connection.
        self.is_unreached = False  # It is slow to get the address's first TCP connection.
        self.is_resent = False  # The pool sent it again, so its response does not cover the first copy.
        self.is_abandoned = self.is_over = False
        limit = RESEND_AFTER_SECONDS if self.is_eager else OVERDUE_SECONDS_MAX
        self._overdue_at = self.sent + request.held + min(timeout / 2, limit)

    @property
    def is_overdue(self) -> bool:
        return self.has_used(1)

    def has_used(self, share: float) -> bool:
        """Returns whether this share of the time until it is overdue has passed."""
        return self.is_unreached or monotonic() > self.sent + share * (self._overdue_at - self.sent)

    def record_unreached(self) -> None:
        self.is_unreached = not self.address.is_open

    def record_peer(self, peer: Peer) -> None:
        self.peer = peer

    def record_resent(self) -> None:
        self.is_resent = True

    def unlist(self) -> None:
        self.address.short.pop(self, None)
        self.address.slow.pop(self, None)
