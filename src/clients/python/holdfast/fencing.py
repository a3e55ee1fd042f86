"""Guards a resource by rejecting holders whose fencing token is lower than one already seen.

A process that was paused beyond its lease may act too late, and only the resource can stop it. The guard
never contacts the cluster, and does not verify signatures: it stops stale clients, not malicious ones.
"""

from __future__ import annotations

import base64
import contextlib
import re
import threading
import weakref
import zlib
from typing import Iterator, MutableMapping

from ._arguments import normalize, trim
from ._errors import HoldfastError

__all__ = ["FenceError", "FenceGuard"]

_SEQUENCER_LENGTH_MAX = 1024
_SEQUENCER = re.compile(r"hf1\.([\w-]+)\.([0-9a-f]{8})|hf2\.([\w-]+)\.[0-9a-f]{8}\.[\w-]{86}", re.ASCII)
_FIELDS = re.compile(r"(.+)\n(exclusive|shared|permits)\n([1-9][0-9]{0,15})\n.+\n(.+)")


class FenceError(HoldfastError):
    """`code` is "stale", "missing", "malformed", "other-lock", "other-cluster" or "unordered"."""


class FenceGuard:
    """Admits the current holder of a lock, and rejects earlier ones.

    `store` is required. It maps a lock's name to the highest exclusive and shared fencing tokens seen. It
    must persist as long as the resource, and each assignment must be durable, so a dict suits only a
    resource in this process's memory. Only one process may use a store. With `cluster_id`, sequencers of
    other clusters are rejected.
    """

    def __init__(
        self, store: MutableMapping[str, tuple[int, int]] | None = None, cluster_id: str | None = None
    ) -> None:
        if store is None:
            raise TypeError(
                "FenceGuard needs a store: pass a mapping that is as durable as the resource, "
                "or {} for a resource in this process's memory"
            )
        self._store = store
        self._cluster_id = cluster_id
        self._mutex = threading.Lock()
        self._turns: weakref.WeakValueDictionary[str, threading.Semaphore] = weakref.WeakValueDictionary()

    @contextlib.contextmanager
    def use(self, name: str, presented: str | int | None, shared: bool = False) -> Iterator[None]:
        """Raises FenceError unless `presented`, a sequencer or fencing token, is current for the lock `name`.

        Blocks for one name are serialized, so that no later holder can act between the check and the work.
        They block the thread, so do not await inside. `shared` is the mode of a bare fencing token.
        """
        name = trim(normalize("name", name))
        fence, shared = self._parse(name, presented, shared)
        with self._mutex:
            turn = self._turns.setdefault(name, threading.Semaphore())
        with turn:
            exclusive_mark, shared_mark = self._store.get(name, (0, 0))
            highest = exclusive_mark if shared else max(exclusive_mark, shared_mark)
            if fence < highest:
                text = f"{name}: fencing token {fence} is stale; the highest token seen is {highest}"
                raise FenceError("stale", text)
            marks = (exclusive_mark, max(shared_mark, fence)) if shared else (fence, shared_mark)
            if marks != (exclusive_mark, shared_mark):
                self._store[name] = marks
            yield

    def _parse(self, name: str, presented: str | int | None, shared: bool) -> tuple[int, bool]:
        if presented is None or presented == "":
            raise FenceError("missing", f"{name}: the sequencer of the held lock is required")
        if type(presented) is int and 0 < presented < 2**53:
            return presented, shared
        fields = _parse_sequencer(presented) if isinstance(presented, str) else None
        if fields is None:
            raise FenceError("malformed", f"{name}: expected a hold's sequencer or fence")
        cluster_id, mode, fence, lock = fields
        if self._cluster_id not in (None, cluster_id):
            raise FenceError(
                "other-cluster", f"{name}: the sequencer belongs to another cluster ({cluster_id})"
            )
        if lock != name:
            raise FenceError(
                "other-lock", f"this resource is protected by {name}, but the sequencer is for {lock}"
            )
        if mode == "permits":
            raise FenceError(
                "unordered", f"{name} is a semaphore, whose holders cannot be ordered by fencing token"
            )
        return int(fence), mode == "shared"


def _parse_sequencer(text: str) -> tuple[str, ...] | None:
    match = _SEQUENCER.fullmatch(text) if len(text) <= _SEQUENCER_LENGTH_MAX else None
    if match is None:
        return None
    unsigned, checksum, signed = match.groups()
    if unsigned is not None and zlib.crc32(f"hf1.{unsigned}".encode()) != int(checksum, 16):
        return None
    try:
        fields = _FIELDS.fullmatch(base64.urlsafe_b64decode((unsigned or signed) + "==").decode())
    except ValueError:
        return None
    return None if fields is None else fields.groups()
