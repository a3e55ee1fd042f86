"""Reads the holders of a lock or semaphore, and reads or sets a semaphore's capacity."""

from __future__ import annotations

import dataclasses
import math
from typing import List

from ._arguments import lock_path, quote
from ._errors import Json, expect_success
from ._nodes import Nodes


@dataclasses.dataclass(frozen=True)
class Holder:
    label: str
    fence: int
    metadata: dict[str, str]
    # The name of the holder's access token, if it used one other than the initial admin token.
    token: str | None = dataclasses.field(default=None, compare=False)


class Holders(List[Holder]):
    revision = 0
    """Pass it to `changes` as `since`, to miss no later change."""


@dataclasses.dataclass(frozen=True)
class SemaphoreStatus:
    capacity: int
    held: int  # The permits that are held. It exceeds the capacity if that was lowered.
    available: int  # The free permits, which excludes those in a lock-delay.
    waiting: int  # The number of waiting claims.
    is_set: bool  # Whether `set_capacity` or an operator has set the capacity.


def list_holders(nodes: Nodes, name: str) -> Holders:
    views, revision = read_holders(nodes, name)
    holders = Holders(Holder(v["label"], v["fence"], v.get("metadata", {}), v.get("token")) for v in views)
    holders.revision = revision
    return holders


def read_holders(nodes: Nodes, name: str) -> tuple[list[Json], int]:
    holders: list[Json] = []
    is_lock, query, revision = True, "", 0
    while True:
        status, view = nodes.request("GET", (lock_path(name) if is_lock else _semaphore_path(name)) + query)
        if view.get("code") == "kind-mismatch" or (not is_lock and status == 404):
            is_lock = not is_lock
            continue
        after = expect_success((status, view)).get("nextAfter", math.inf)
        revision = revision if query else max(view.get("readRevision", 0), view["revision"])
        holders += [each for each in view["holders"] if each["fence"] <= after]
        if after == math.inf:
            return holders, revision
        query = f"?after={after}"


def read_semaphore(nodes: Nodes, name: str) -> SemaphoreStatus | None:
    response = nodes.request("GET", _semaphore_path(name))
    if response[0] == 404:
        return None
    view = expect_success(response)
    held = view["capacity"] - view["available"] - view["cooling"]
    available = max(0, view["available"])
    return SemaphoreStatus(view["capacity"], held, available, view["queueLength"], view["isSet"])


def write_capacity(nodes: Nodes, name: str, capacity: int) -> None:
    expect_success(nodes.request("PUT", _semaphore_path(name), {"capacity": capacity}))


def _semaphore_path(name: str) -> str:
    return f"/v1/semaphores/{quote(name)}"
