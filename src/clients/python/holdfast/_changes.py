"""Watches changes to locks, and the leader of an election.

All nodes report the same changes with the same revisions, so a watch resumes on any node. A source is a
function that blocks for one poll and returns its items; `iterate` and `iterate_async` repeat it.
"""

from __future__ import annotations

import dataclasses
import threading
import time
from typing import AsyncIterator, Callable, Iterator, List, TypeVar

from ._arguments import lock_path, quote
from ._claims import POLL_SECONDS
from ._concurrency import run_in_thread
from ._errors import HoldfastError, Json, expect_success
from ._events import logger
from ._nodes import Nodes
from ._transport import Abandoned

T = TypeVar("T")
Stop = Callable[[], bool]
Source = Callable[[Stop], List[T]]

_RETRY_SECONDS = 0.5


@dataclasses.dataclass(frozen=True)
class Leader:
    value: str | None  # What the leader passed to `elect`.
    label: str
    fence: int


class ChangeSource:
    def __init__(self, nodes: Nodes, parameter: str, name: str, since: int | None) -> None:
        self._nodes, self._path, self.since = nodes, f"/v1/changes?{parameter}={quote(name)}", since

    def __call__(self, stop: Stop) -> list[Json]:
        if self.since is None:
            view = expect_success(self._nodes.request("GET", self._path, stop=stop))
        else:
            path = f"{self._path}&since={self.since}&pollMs={POLL_SECONDS * 1000}"
            view = expect_success(self._nodes.request("GET", path, held=POLL_SECONDS, stop=stop))
        self.since = view["revision"]
        changes: list[Json] = view["changes"]
        if not view.get("forgotten"):
            return changes
        revision = changes[0]["revision"] - 1 if changes else view["revision"]
        return [{"state": "missed", "revision": revision}, *changes]


class LeaderSource:
    def __init__(self, nodes: Nodes, name: str) -> None:
        self._nodes, self._name = nodes, name
        self._changes = ChangeSource(nodes, "name", name, None)
        self._reported: list[Leader | None] = []

    def __call__(self, stop: Stop) -> list[Leader | None]:
        # The first poll returns at once. The read follows the poll, so that no change falls between them.
        if self._reported or self._changes.since is None:
            self._changes(stop)
        holders = expect_success(self._nodes.request("GET", lock_path(self._name), stop=stop))["holders"]
        leaders: list[Leader | None] = [
            Leader(each.get("metadata", {}).get("value"), each["label"], each["fence"]) for each in holders
        ]
        previous, self._reported = self._reported, leaders[:1] or [None]
        return [] if self._reported == previous else self._reported


def iterate(source: Source[T], closed: threading.Event) -> Iterator[T]:
    while not closed.is_set():
        yield from _poll(source, closed.is_set)


async def iterate_async(source: Source[T], closed: threading.Event) -> AsyncIterator[T]:
    is_done = False

    def stop() -> bool:
        return is_done or closed.is_set()

    try:
        while not closed.is_set():
            for item in await run_in_thread(lambda: _poll(source, stop)).result():
                yield item
    finally:
        is_done = True


def _poll(source: Source[T], stop: Stop) -> list[T]:
    try:
        return source(stop)
    except Abandoned:
        return []
    except HoldfastError as error:
        if error.code != "unavailable" and not error.problem.get("retryable"):
            raise
        logger.warning("Watching failed, retrying: %s", error)
        time.sleep(_RETRY_SECONDS)
        return []
