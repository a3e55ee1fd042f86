"""Keeps a client in one cluster. Only its configured endpoints can move it to another, as after a restore."""

from __future__ import annotations

import contextlib
import functools
import threading
import time
from typing import Callable

from ._concurrency import start_thread
from ._endpoints import Addresses
from ._errors import HoldfastError
from ._survey import Survey, describe_mismatch

REPLACED = "the cluster was replaced, for example by a restore"

# A dead endpoint must not delay the first lock for long. A later response still counts for the next.
_CHECK_SECONDS = 0.3
_SURVEY_SECONDS_MAX = 10.0


class Cluster:
    """One cluster. A session belongs to the one in which it was opened."""

    def __init__(self, cluster_id: str) -> None:
        self.id = cluster_id  # Empty until a node reports it.
        self.listeners: dict[Callable[[], None], None] = {}  # Called when the client adopts another cluster.
        self.is_reported = False  # Whether a node has sent the ID as a header, as nodes do since 0.5.0.
        self.replaced = threading.Lock()  # An atomic flag. It is never waited for.


class Identity:
    def __init__(
        self, addresses: Addresses, identify: Callable[[str], str], reset: Callable[[], None]
    ) -> None:
        """`identify` requests an endpoint's cluster ID, and `reset` forgets the old cluster's members."""
        self.cluster = Cluster("")
        self._addresses, self._identify, self._reset = addresses, identify, reset
        self._first_ids: dict[str, str] = {}  # The cluster ID that each configured endpoint reported first.
        self._mismatch: str | None = None
        self._surveying_until = 0.0  # A flag would stay set in the child of a fork.

    def check(self) -> None:
        """With endpoints of two clusters, two processes could hold the same lock, one in each."""
        given = self._addresses.given
        if len(given) > 1 and any(each not in self._first_ids for each in given):
            deadline = time.monotonic() + _CHECK_SECONDS
            for thread in self._survey():
                thread.join(max(0, deadline - time.monotonic()))
        self.check_not_mixed()

    def check_not_mixed(self) -> None:
        mismatch = self._mismatch
        if mismatch is not None:
            self.maybe_survey()  # It may turn out to be a restore in progress.
            text = f"the endpoints belong to two clusters, {mismatch}: list the nodes of only one cluster"
            raise HoldfastError("two-clusters", text)

    def maybe_survey(self) -> None:
        if time.monotonic() >= self._surveying_until:
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting, or is out of threads.
                self._survey()

    def _survey(self) -> list[threading.Thread]:
        """Requests every configured endpoint's cluster ID, and adopts a new one that all responses have."""
        cluster, pending = self.cluster, set(self._addresses.given)
        survey = Survey()

        def query(origin: str) -> None:
            needs_more = True
            while needs_more:
                reported = ""
                with contextlib.suppress(Exception):  # An endpoint that does not respond is no evidence.
                    reported = self._identify(origin)
                if not reported or self.cluster is not cluster:
                    break
                needs_more = survey.record(origin, reported, cluster.id)
                self._first_ids.setdefault(origin, reported)
                self._compare(dict(survey.ids))
            pending.discard(origin)
            if not pending:
                self._maybe_adopt(cluster, survey)
                self._surveying_until = 0

        self._surveying_until = time.monotonic() + _SURVEY_SECONDS_MAX
        return [start_thread(functools.partial(query, each), "check") for each in list(pending)]

    def _compare(self, ids: dict[str, str]) -> None:
        if any(self._first_ids.get(origin, reported) != reported for origin, reported in ids.items()):
            self._mismatch = None  # That endpoint has been restored, and the others will follow.
        elif mismatch := describe_mismatch(ids):
            self._mismatch = mismatch

    def _maybe_adopt(self, old: Cluster, survey: Survey) -> None:
        successor = survey.successor(old.id)
        if successor is not None and self._mismatch is None and old.replaced.acquire(blocking=False):
            self.cluster, self._first_ids = Cluster(successor), survey.ids
            self._reset()
            for listener in list(old.listeners):
                listener()
