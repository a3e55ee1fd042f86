"""The state that one client has in one process: its current session and its worker threads."""

from __future__ import annotations

import asyncio
import os
import socket
import threading
import weakref
from typing import Callable

from ._concurrency import Job, Workers, is_held_by_caller, run_in_thread
from ._errors import HoldfastError, Json
from ._events import SessionState, StateReporter
from ._nodes import Nodes
from ._owners import Caller
from ._places import Places
from ._session import Session
from ._transport import REQUESTS_MAX


class Lifecycle:
    """How far a client has got in shutting down."""

    def __init__(self) -> None:
        self.is_draining = False  # Only nested calls are accepted.
        self.draining = threading.Event()  # Follows `is_draining`. A signal handler cannot safely set it.
        self.closed = threading.Event()  # Implies `draining`.
        self.is_aborted = False  # Whether it was closed while a hold was in use.
        self.has_timed_out = False  # Whether the deadline of a shutdown has closed it.

    def begin_draining(self) -> None:
        self.is_draining = True
        self.draining.set()


class Runtime:
    def __init__(
        self,
        nodes: Nodes,
        fields: Json,
        name: str | None,
        lifecycle: Lifecycle,
        on_state: Callable[[SessionState], object] | None = None,
    ) -> None:
        self.lifecycle, self.timeout = lifecycle, nodes._timeout
        self.session: Session | None = None
        self.places = Places()  # For blocking calls.
        self._loop_places: weakref.WeakKeyDictionary[object, Places] = weakref.WeakKeyDictionary()
        self.workers = Workers(REQUESTS_MAX)
        self.hold_workers = Workers(REQUESTS_MAX)  # Work under a hold must not queue behind acquires.
        self.notifier = Workers(1)  # Reports losses, which happen just when the workers are stuck.
        self.blocks: dict[object, Caller] = {}  # The holds that a `with` block is using.
        self.releasing: dict[object, Caller] = {}  # The releases that are in flight.
        self.reporting: set[object] = set()  # The holds that report an outcome before the session is closed.
        self.has_warned_of_inherited_hold = False
        self._nodes, self._fields, self._name, self._closed = nodes, fields, name, lifecycle.closed
        self._mutex = threading.RLock()  # A signal handler may call `close`.
        self._states = StateReporter(on_state)
        self._closing = threading.RLock()
        self._opening: Job[Session] | None = None

    def __del__(self) -> None:
        """No client, lock or hold is left. A named holder's locks are renewed until the process exits."""
        if self.session is not None and self._name is None:
            self.session.is_orphaned = True

    def places_of_loop(self) -> Places:
        """Each event loop has its own call queue, because a blocked or stopped loop frees no place."""
        loop = asyncio.get_running_loop()
        return self._loop_places.get(loop) or self._loop_places.setdefault(loop, Places())

    def live_session(self) -> Session | Job[Session]:
        """Returns the current session, or the job that opens one. That job outlasts an interrupted caller."""
        with self._mutex:
            if self._closed.is_set():
                raise closed_error()
            if self.session is not None and not self.session.is_over:
                self._nodes.identity.check_not_mixed()
                return self.session
            if self.session is not None:  # A renewal that is still in flight must not revive it.
                self.session.end(self.session.lapse())
            opening = self._opening = self._opening or run_in_thread(self._open)
            return opening

    def _open(self) -> Session:
        session = None
        try:
            session = Session(self._nodes, self._fields, self._name, self._closed, self._states)
        finally:
            with self._mutex:
                self._opening = None
                is_closed = self._closed.is_set()
                if not is_closed:
                    self.session = session
        if is_closed:
            session.close()
            raise closed_error()
        return session

    def open_sibling(self, session: Session, renewal_seconds_max: float) -> Session | None:
        """Tries to open a private session with the same TTL, which the caller must close."""
        fields = {"ttlMs": session.ttl_ms, "label": host_label()}
        try:
            return Session(self._nodes, fields, None, self._closed, StateReporter(None), renewal_seconds_max)
        except HoldfastError:
            return None

    def is_locked_by_caller(self) -> bool:
        session = self.session
        return is_held_by_caller(self._mutex) or (session is not None and is_held_by_caller(session._mutex))

    def is_releasing(self) -> bool:
        """Includes the releases that are retried in the background."""
        session = self.session
        return bool(self.releasing) or (session is not None and session.is_releasing)

    def is_used_only_by(self, is_own: Callable[[Caller], bool]) -> bool:
        return all(map(is_own, list(self.blocks.values()))) and not self.reporting

    def stop_session(self) -> None:
        """Notifies the holders of a client that is closing. The cluster keeps the locks."""
        with self._mutex:
            session = self.session
        if session is not None:
            session.stop()
            # The session may be left to expire, so its waiting claims must be withdrawn.
            if self.blocks or session.has_holds:
                session.release_pending()

    def finish_closing(self) -> None:
        """Closes the session if the client is closed and its last hold has been released."""
        if not self._closed.is_set():
            return
        with self._closing:  # A concurrent `close` must not return before the session is closed.
            with self._mutex:
                session = self.session
            if session is not None:
                session.stop()
                if not (self.blocks or self.reporting or session.has_holds):
                    self.session = None
                    session.close()

    def release_session(self) -> None:
        with self._mutex:
            session, self.session = self.session, None
        if session is not None:
            session.was_released = True
            session.close()


def closed_error() -> HoldfastError:
    return HoldfastError("closed", "this client was closed")


def host_label() -> str:
    return f"{os.environ.get('USER') or 'python'}@{socket.gethostname()}"
