"""Assigns the keys of `divide` to its workers, by consistent hashing with bounded loads.

Every library must compute the same result: see test/conformance/rules/divide.json.
"""

from __future__ import annotations

import bisect
import hashlib
import struct
from typing import AbstractSet, Mapping

from ._arguments import trim
from ._names import name_of

_HASHES_PER_WORKER = 4  # Each gives eight points.


def workers_lock_of(name: str) -> str:
    """Each worker holds this lock in shared mode, and is identified by its fencing token."""
    return f"{trim(name)}/workers"


def key_lock_of(name: str, key: str) -> str:
    return f"{trim(name)}/keys/{name_of(key)}"


def place_keys(keys: AbstractSet[str]) -> dict[str, int]:
    """Orders and hashes the keys. That is most of the work, and does not depend on the workers."""
    return {key: _points_of(name)[0] for name, key in sorted((name_of(key), key) for key in keys)}


def assign(workers: AbstractSet[int], keys: Mapping[str, int]) -> dict[str, int]:
    """Returns each key's worker. Their numbers of keys differ by at most one. There must be a worker."""
    ring = sorted(
        (point, each)
        for each in workers
        for i in range(_HASHES_PER_WORKER)
        for point in _points_of(f"{each}/{i}")
    )
    share, extras = divmod(len(keys), len(workers))
    loads, result = dict.fromkeys(workers, 0), {}
    for key, point in keys.items():
        at = bisect.bisect_left(ring, (point, 0))
        while loads[ring[at % len(ring)][1]] >= share + min(extras, 1):
            at += 1
        worker = ring[at % len(ring)][1]
        extras -= loads[worker] == share
        loads[worker] += 1
        result[key] = worker
    return result


def _points_of(text: str) -> tuple[int, ...]:
    return struct.unpack(">8I", hashlib.sha256(text.encode()).digest())
