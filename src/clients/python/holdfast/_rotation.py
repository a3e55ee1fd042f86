"""Decides where keepalives go. Pure. See test/conformance/rules/keepalives.json.

They rotate over a few nodes, so that the connections that a failover needs are already open.
"""

from __future__ import annotations

import collections
import dataclasses
import enum
import math

_NODES_MAX = 3
# After a failure, the rotation does not grow for this long, because other clients may need a handshake more.
_CALM_SECONDS = 10.0


class State(enum.IntEnum):
    """The result of an address's latest try, best first."""

    RENEWED = enum.auto()  # The address is in the rotation.
    RESPONDED = enum.auto()  # It returned an error or a redirect, so its connection is probably still open.
    UNUSED = enum.auto()  # It was never tried, or was taken out of the rotation.
    FAILED = enum.auto()  # The connection failed, or the response is overdue.


@dataclasses.dataclass
class _Entry:
    state: State = State.UNUSED
    turn: int = 0  # Higher for an address that was chosen more recently.
    node: str = ""  # The ID of the node that last renewed at this address.


class Rotation:
    def __init__(self) -> None:
        self.size = 1  # The number of nodes that the cluster asks for.
        self._entries: dict[str, _Entry] = collections.defaultdict(_Entry)
        self._turn = 0
        self._grow_at = -math.inf

    def pick(self, candidates: list[str], started: list[str], pending: list[str]) -> str:
        """Returns the address for a keepalive's next try. The order of `candidates` breaks ties."""
        idle = [each for each in candidates if each not in pending]
        if any(self._entries[each].state is not State.FAILED for each in idle):
            candidates = idle  # A second copy at an address needs another connection.
        # A third would leave none for the others.
        candidates = [each for each in candidates if pending.count(each) < 2] or candidates
        latest = {address: index for index, address in enumerate(started)}
        untried = [each for each in candidates if each not in latest]
        return self._take_best(untried or [min(candidates, key=latest.__getitem__)])

    def grow(self, candidates: list[str], now: float) -> str | None:
        """Returns an address for an extra keepalive that adds it to the rotation, if it is time for one."""
        members = [each for each in candidates if self._entries[each].state is State.RENEWED]
        others = [each for each in candidates if each not in members and not self._is_alias(each)]
        is_due = now >= self._grow_at and len(members) < self.size
        return self._take_best(others) if is_due and others else None

    def record_failure(self, address: str, state: State, now: float) -> None:
        self._entries[address].state, self._grow_at = state, now + _CALM_SECONDS

    def record_renewal(self, address: str, node: str, keep_alive_nodes: int | None) -> list[str]:
        """Returns the addresses that are no longer needed, whose keepalive connections must be closed."""
        self.size = min(max(1, keep_alive_nodes or 1), _NODES_MAX)
        entries, entry = self._entries, self._entries[address]
        entry.node = node
        # A load balancer's address stays in the rotation, whichever node it chooses later.
        is_alias = entry.state is not State.RENEWED and self._is_alias(address)
        entry.state = State.UNUSED if is_alias else State.RENEWED
        connected = [each for each in entries if entries[each].state <= State.RESPONDED]
        surplus = sorted(connected, key=lambda each: (entries[each].state, -entries[each].turn))[self.size :]
        for each in surplus:
            entries[each].state = State.UNUSED
        return [address, *surplus] if is_alias else surplus

    def retain(self, addresses: list[str]) -> list[str]:
        """Forgets all other addresses, and returns them."""
        others = [each for each in self._entries if each not in addresses]
        for each in others:
            del self._entries[each]
        return others

    def _is_alias(self, address: str) -> bool:
        """Whether the address leads to a node that is already in the rotation."""
        node = self._entries[address].node
        members = (each.node for each in self._entries.values() if each.state is State.RENEWED)
        return bool(node) and node in members

    def _take_best(self, addresses: list[str]) -> str:
        best = min(addresses, key=lambda each: (self._entries[each].state, self._entries[each].turn))
        self._turn += 1
        self._entries[best].turn = self._turn
        return best
