"""The state that one client has in one process: its current session and its worker threads."""

from __future__ import annotations

import copy
import threading
import time

from ._concurrency import Workers
from ._errors import HoldfastError, Json
from ._nodes import Nodes
from ._session import Session
from ._transport import REQUESTS_MAX


class Runtime:
    def __init__(self, nodes: Nodes, fields: Json, name: str | None, closed: threading.Event) -> None:
        self.session: Session | None = None
        self.workers = Workers(REQUESTS_MAX)
        self.notifier = Workers(1)  # Reports losses, which happen just when the workers are stuck.
        self._nodes, self._fields, self._name, self._closed = nodes, fields, name, closed
        self._opening = threading.RLock()  # A signal handler may call `close`.
        self._failure: tuple[float, HoldfastError] | None = None

    def live_session(self) -> Session:
        """Returns the current session, or opens one. Concurrent callers share one attempt."""
        started = time.monotonic()
        with self._opening:
            if self._closed.is_set():
                raise closed_error()
            self._nodes.check_one_cluster()
            if self.session is None or self.session.is_over:
                if self.session is not None:  # A renewal that is still in flight must not revive it.
                    self.session.end("its lease has expired")
                if self._failure is not None and self._failure[0] > started:
                    raise copy.copy(self._failure[1])
                try:
                    self.session = Session(self._nodes, self._fields, self._name)
                except HoldfastError as error:
                    self._failure = time.monotonic(), copy.copy(error)
                    raise
            return self.session

    def close_session(self, is_release: bool = False) -> None:
        with self._opening:
            session, self.session = self.session, None
        if session is not None:
            session.was_released |= is_release
            session.close()


def closed_error() -> HoldfastError:
    return HoldfastError("closed", "this client was closed")
