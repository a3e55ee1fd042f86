"""Keeps a client in one cluster. Only its configured endpoints can move it to another, as after a restore."""

from __future__ import annotations

import contextlib
import functools
import threading
import time
from typing import Callable

from ._clock import monotonic
from ._concurrency import start_thread
from ._endpoints import Endpoints
from ._errors import HoldfastError, Unavailable
from ._survey import Survey, describe_mismatch, has_majority

REPLACED = "the cluster was replaced, for example by a restore"

# How long to wait for endpoints that the majority does not need, so that a mixed list fails the first lock.
_CHECK_SECONDS = 0.3
_RETRY_SECONDS = 0.2
_SURVEY_SECONDS_MAX = 10.0


class Cluster:
    """One cluster. A session belongs to the one in which it was opened."""

    def __init__(self, cluster_id: str) -> None:
        self.id = cluster_id  # Empty until a node reports it.
        self.listeners: dict[Callable[[], None], None] = {}  # Called when the client adopts another cluster.
        self.is_confirmed = False  # Whether a majority of the configured endpoints belong to it.
        self.replaced = threading.Lock()  # An atomic flag. It is never waited for.


class Identity:
    def __init__(
        self, endpoints: Endpoints, identify: Callable[[str], str], reset: Callable[[], None]
    ) -> None:
        """`identify` requests an endpoint's cluster ID, and `reset` forgets the old cluster's members."""
        self.cluster = Cluster("")
        self._endpoints, self._identify, self._reset = endpoints, identify, reset
        self._first_ids: dict[str, str] = {}  # The cluster ID that each configured endpoint reported first.
        self._mismatch: str | None = None
        self._surveying_until = 0.0  # A flag would stay set in the child of a fork.

    @property
    def needs_check(self) -> bool:
        """With endpoints of two clusters, two processes could hold the same lock, one in each."""
        return len(self._endpoints.given) > 1 and not self.cluster.is_confirmed

    def check(self, reported: str, vouched: list[str], members: list[str], timeout: float) -> None:
        """Queries the endpoints until there is a majority or a mismatch.

        A node of the `reported` cluster has listed the `members`, and `vouched` for those that need no query.
        """
        cluster, survey, given, begun = self.cluster, Survey(), self._endpoints.given, monotonic()
        for each in given:
            if reported and each in vouched:
                self._record(survey, each, reported)
        queries = self._survey(survey, [each for each in given if each not in survey.ids])
        if not set(given).issubset(members):
            for thread in queries.values():
                thread.join(max(0, begun + _CHECK_SECONDS - monotonic()))
        while self.cluster is cluster:
            ids = dict(survey.ids)
            if self._mismatch is not None:
                return
            responded = () if describe_mismatch(ids) else ids
            silent = [each for each in given if each not in members and each not in responded]
            if has_majority(given, silent):
                cluster.is_confirmed = True
                return
            if monotonic() >= begun + timeout:
                raise Unavailable(
                    "unavailable",
                    f"too few endpoints responded to identify the cluster; no response from "
                    f"{', '.join(silent)}: restore them or remove them from the endpoints, or list the "
                    "members by their advertised addresses",
                )
            idle = [each for each in silent if each in queries and not queries[each].is_alive()]
            queries.update(self._survey(survey, idle))
            time.sleep(_RETRY_SECONDS)

    def check_not_mixed(self) -> None:
        mismatch = self._mismatch
        if mismatch is not None:
            self.maybe_survey()  # It may turn out to be a restore in progress.
            text = f"the endpoints belong to two clusters, {mismatch}: list the nodes of only one cluster"
            raise HoldfastError("two-clusters", text)

    def maybe_survey(self) -> None:
        if monotonic() >= self._surveying_until:
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting, or is out of threads.
                self._survey(Survey(), self._endpoints.given)

    def _survey(self, survey: Survey, origins: list[str]) -> dict[str, threading.Thread]:
        """Requests these endpoints' cluster IDs, and adopts a new one that all reports have."""
        cluster, pending = self.cluster, set(origins)

        def query(origin: str) -> None:
            needs_more = True
            while needs_more:
                reported = ""
                with contextlib.suppress(Exception):  # An endpoint that does not respond is no evidence.
                    reported = self._identify(origin)
                if not reported or self.cluster is not cluster:
                    break
                needs_more = self._record(survey, origin, reported)
            pending.discard(origin)
            if not pending:
                self._maybe_adopt(cluster, survey)
                self._surveying_until = 0

        if origins:
            self._surveying_until = monotonic() + _SURVEY_SECONDS_MAX
        return {each: start_thread(functools.partial(query, each), "check") for each in origins}

    def _record(self, survey: Survey, origin: str, reported: str) -> bool:
        self._first_ids.setdefault(origin, reported)
        # `check` stops waiting once the survey has the report, so a mismatch must be known by then.
        self._compare({**survey.ids, origin: reported})
        return survey.record(origin, reported, self.cluster.id)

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
