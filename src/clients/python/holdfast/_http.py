"""A minimal HTTP/1.1 client with persistent connections. It neither follows redirects nor retries.

Unlike http.client, it can abandon a request at any stage, including connect and the TLS handshake: it
waits in short slices, and between them calls `tick`, which raises to abandon the request.
"""

from __future__ import annotations

import contextlib
import errno
import functools
import math
import os
import selectors
import socket
import ssl
import threading
import urllib.parse
import weakref
from typing import Callable, NamedTuple, TypeVar

from ._clock import monotonic, now
from ._concurrency import SLICE_SECONDS, Tick
from ._fork import PerProcess
from ._handshakes import Handshakes
from ._lookup import Peer, lookup
from ._resends import SLOW_SECONDS
from ._signals import reraise_if_from_handler
from ._version import __version__

T = TypeVar("T")

STALL_SECONDS = 0.5  # If a slice overruns by this much, the thread could not run.
_ADDRESS_SECONDS = 2.0  # How long to try one of a host's addresses before the next.
# A NAT or firewall may have silently dropped a connection that has been idle for longer.
_IDLE_SECONDS_MAX = 60.0
_LINE_BYTES_MAX = 65_536
_BODY_BYTES_MAX = 64 << 20


class NotHttp(OSError):
    """The peer's response is not valid HTTP."""


class Disconnected(ConnectionError):
    """The peer closed the connection before the response was complete."""


# The ALPN protocols belong to the TLS context, from which a new socket copies them.
_alpn_mutex = PerProcess(threading.RLock)


class Request(NamedTuple):
    method: str
    path: str
    headers: dict[str, str]
    body: bytes = b""
    held: float = 0  # How long a node may keep it open.
    is_keepalive: bool = False
    is_discovery: bool = False
    needs_leader: bool = False  # A cluster view without one counts only once no other node is left to try.
    on_peer: Callable[[Peer], None] | None = None  # Called before it dials or uses a connection.
    on_unreached: Callable[[], None] | None = None  # Called while a TCP connection is slow to open.
    on_resent: Callable[[], None] | None = None  # Called if a reused connection breaks. It may have arrived.
    # Returns the time until the next tick, for a request that does not need frequent ones.
    next_slice: Callable[[], float] | None = None

    @property
    def is_background(self) -> bool:
        """Whether the client sends it on its own."""
        return self.is_keepalive or self.is_discovery


class Response(NamedTuple):
    status: int
    headers: dict[str, str]  # With lowercase names.
    body: bytes


class Pool:
    """Keeps the idle connections to each node."""

    def __init__(self) -> None:
        self._handshakes: dict[str, Handshakes] = {}  # By URL without a path.
        self._idle: dict[_Connection, bool] = {}  # Oldest first. The thread that pops one owns it.
        self.is_closed = False

    def send(self, origin: str, tls: ssl.SSLContext | None, request: Request, tick: Tick) -> Response:
        """The request must be idempotent: it is resent if the peer had closed the idle connection."""
        while True:
            connection = self._take(origin, tls, request) or self._connect(origin, tls, request, tick)
            was_idle = connection.is_reusable
            try:
                return self._exchange(connection, request, tick)
            except (ConnectionError, ssl.SSLError) as error:
                reraise_if_from_handler(error)
                if not was_idle:
                    raise
            if request.on_resent:
                request.on_resent()
            self.close_idle(connection.node)
            tick()

    def close(self) -> None:
        """Closes the idle connections. Later requests still work, but do not keep theirs."""
        self.is_closed = True
        for node in {each.node for each in self._idle.copy()}:
            self.close_idle(node)

    def close_idle(self, node: str, unused_since: float = math.inf) -> None:
        for each in self._idle.copy():
            if each.node == node and each.used_at <= unused_since and self._idle.pop(each, False):
                each.close()

    def end_handshake_turn(self, node: str) -> None:
        """Lets other handshakes start beside this thread's."""
        if node in self._handshakes:
            self._handshakes[node].end_turn()

    def end_slow_handshake_turn(self, node: str) -> None:
        if node in self._handshakes:
            self._handshakes[node].end_slow_turn()

    def _take(self, origin: str, tls: ssl.SSLContext | None, request: Request) -> _Connection | None:
        usable, stale_at = [], now() - _IDLE_SECONDS_MAX
        for each in self._idle.copy():
            if each.alive_at < stale_at or (each.origin == origin and each.tls is not tls):
                if self._idle.pop(each, False):
                    each.close()
            elif each.origin == origin:
                usable.append(each)
        # A wait leaves one connection for renewals, which must work even without spare file descriptors.
        if request.held and not request.is_background and len(usable) == 1 and not usable[0].has_polled:
            return None
        return next((each for each in reversed(usable) if self._idle.pop(each, False)), None)

    def _connect(self, origin: str, tls: ssl.SSLContext | None, request: Request, tick: Tick) -> _Connection:
        """Returns a new connection, or one that becomes idle before the handshake may start."""
        connection = _Connection(origin, tls)
        if tls is None or request.is_keepalive:
            return connection.open(request, tick)
        handshakes = self._handshakes.setdefault(connection.node, Handshakes())
        try:
            while not handshakes.take_turn(SLICE_SECONDS):
                tick()
                if idle := self._take(origin, tls, request):
                    return idle
            return connection.open(request, tick)
        finally:
            handshakes.end_turn()

    def _exchange(self, connection: _Connection, request: Request, tick: Tick) -> Response:
        try:
            response = connection.exchange(request, tick)
        except BaseException:
            connection.close()
            raise
        if connection.is_reusable:
            self._idle[connection] = True
            if connection.node in self._handshakes:
                self._handshakes[connection.node].offer_idle()
        else:
            connection.close()
        if self.is_closed:
            self.close()
        return response


class _Connection:
    def __init__(self, origin: str, tls: ssl.SSLContext | None) -> None:
        self._socket: socket.socket | None = None
        self.origin, self.tls = origin, tls
        self.used_at = 0.0
        # When its last request was sent, on the clock that counts a suspend. A response that is read after a
        # freeze may have arrived before it.
        self.alive_at = 0.0
        self.is_reusable = False
        self.has_polled = False  # Its last request was a long poll.
        self._url = urllib.parse.urlsplit(origin)
        self.node = f"{self._url.scheme}://{self._url.netloc}"
        host = self._url.netloc.rpartition("@")[2]
        self._host_line = f"host: {host if host.isascii() else host.encode('idna').decode()}"
        self._buffer = bytearray()
        self._tick: Tick = _never
        self._next_slice: Callable[[], float] | None = None
        self._uses_descriptor = False
        _connections.get().add(self)

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()

    __del__ = close

    def open(self, request: Request, tick: Tick) -> _Connection:
        self._tick, self._on_unreached = tick, request.on_unreached or _never
        try:
            self._open(request)
        except BaseException:
            self.close()
            raise
        return self

    def exchange(self, request: Request, tick: Tick) -> Response:
        self._tick, self._next_slice, stream = tick, request.next_slice, self._socket
        assert stream is not None
        self.has_polled, self.alive_at = request.held > 0, now()
        if request.on_peer:
            request.on_peer(self._peer)
        lines = [
            f"{request.method} {self._url.path}{request.path} HTTP/1.1",
            self._host_line,
            f"user-agent: Python-holdfast/{__version__}",
            f"content-length: {len(request.body)}",
            *map(": ".join, request.headers.items()),
        ]
        unsent = "\r\n".join(lines).encode() + b"\r\n\r\n" + request.body
        # A plain socket polls before each operation, and so gives up the GIL twice. Its descriptor does not.
        self._uses_descriptor = request.is_keepalive and self.tls is None and os.name == "posix"
        if self._uses_descriptor:
            with contextlib.suppress(BlockingIOError):
                unsent = unsent[os.write(stream.fileno(), unsent) :]
        while unsent:
            unsent = unsent[self._patiently(functools.partial(stream.send, unsent)) :]
        try:
            response = self._read_response()
            while response.status < 200:
                response = self._read_response()
        except ValueError as error:
            reraise_if_from_handler(error)
            raise NotHttp(str(error)) from None
        self.is_reusable &= not self._buffer  # Surplus bytes must not become the next response.
        self.used_at, self._tick, self._next_slice = monotonic(), _never, None
        return response

    def _open(self, request: Request) -> None:
        host, port = self._url.hostname or "", self._url.port or (443 if self.tls else 80)
        found = lookup(host, port, self._tick)
        for i, (family, *_, address) in enumerate(found, 1):
            self._peer, is_last = Peer(host, port, address[0]), i == len(found)
            if request.on_peer:  # The resend of an overdue try must not dial this address too.
                request.on_peer(self._peer)
            deadline = math.inf if is_last else monotonic() + _ADDRESS_SECONDS
            try:
                stream = self._connect(family, address, deadline)
                break
            except OSError as error:
                reraise_if_from_handler(error)
                if is_last:
                    raise
                self.close()
                self._peer.demote()
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.tls is None:
            return
        with _alpn_mutex.get():
            # A node starts a keepalive's handshake ahead of those of new clients.
            self.tls.set_alpn_protocols(["http/1.1", *["holdfast-renewal"] * request.is_keepalive])
            secure = self.tls.wrap_socket(
                stream, server_hostname=host.rstrip("."), do_handshake_on_connect=False
            )
        self._socket = secure
        self._patiently(secure.do_handshake)

    def _connect(self, family: int, address: tuple[object, ...], deadline: float) -> socket.socket:
        stream = self._socket = socket.socket(family, socket.SOCK_STREAM)
        stream.setblocking(False)
        code = stream.connect_ex(address)
        if code in (errno.EINPROGRESS, errno.EWOULDBLOCK):
            # Unlike epoll and kqueue, these selectors need no file descriptor.
            with getattr(selectors, "PollSelector", selectors.SelectSelector)() as selector:
                selector.register(stream, selectors.EVENT_WRITE)
                waited = 0.0  # Without this process's own stalls.
                while not selector.select(SLICE_SECONDS):
                    if (waited := waited + SLICE_SECONDS) >= SLOW_SECONDS:
                        self._on_unreached()
                    self._tick()
                    if monotonic() >= deadline:
                        raise socket.timeout
            code = stream.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code != 0:
            raise OSError(code, os.strerror(code))
        return stream

    def _patiently(self, operation: Callable[[], T]) -> T:
        stream = self._socket
        assert stream is not None
        seconds, may_skip_tick = SLICE_SECONDS, True
        while True:
            if seconds != stream.gettimeout():  # Setting it gives up the GIL.
                stream.settimeout(seconds)
            due = monotonic() + seconds
            try:
                return operation()
            except socket.timeout as error:
                reraise_if_from_handler(error)
            # After a stall, the response has probably arrived, and a tick would blame the node.
            if not may_skip_tick or monotonic() < due + STALL_SECONDS:
                self._tick()
                seconds = SLICE_SECONDS if self._next_slice is None else self._next_slice()
            may_skip_tick = False

    def _read_response(self) -> Response:
        version, code, *_ = self._read_line().split(" ")
        if not version.startswith("HTTP/1."):
            raise ValueError("invalid status line")
        status, headers = int(code), self._read_headers()
        self.is_reusable = version == "HTTP/1.1" and "close" not in headers.get("connection", "").lower()
        self.is_reusable &= status != 421  # A TCP load balancer may pick a better backend for the next one.
        if status < 200 or status in (204, 304):
            body = b""
        elif "chunked" in headers.get("transfer-encoding", "").lower():
            body = self._read_chunks()
        elif "content-length" in headers:
            body = self._read(_parse_length(headers["content-length"]))
        else:
            self.is_reusable = False
            while self._receive():
                pass
            body = self._read(len(self._buffer))
        return Response(status, headers, body)

    def _read_headers(self) -> dict[str, str]:
        # The headers have usually arrived in full, and splitting them at once is much faster.
        end = self._buffer.find(b"\r\n\r\n")
        if end < 0 or self._buffer.startswith(b"\r\n"):
            lines = list(iter(self._read_line, ""))
        else:
            lines = self._read(end + 4).decode("latin-1").split("\r\n")[:-2]
        fields = list(map(_parse_field, lines))
        headers = dict(fields)
        if len(headers) < len(fields) and "content-length" in headers:
            lengths = (value for name, value in fields if name == "content-length")
            headers["content-length"] = ",".join(lengths)
        return headers

    def _read_chunks(self) -> bytes:
        body = bytearray()
        while size := int(self._read_line().partition(";")[0], 16):
            if size < 0 or len(body) + size > _BODY_BYTES_MAX:
                raise ValueError("invalid chunk size")
            body += self._read(size)
            self._read_line()
        self._read_headers()
        return bytes(body)

    def _read_line(self) -> str:
        while (end := self._buffer.find(b"\n")) < 0:
            if len(self._buffer) > _LINE_BYTES_MAX:
                raise ValueError("line too long")
            if not self._receive():
                raise Disconnected
        return self._read(end + 1).decode("latin-1").rstrip("\r\n")

    def _read(self, size: int) -> bytes:
        while len(self._buffer) < size:
            if not self._receive():
                raise Disconnected
        data = bytes(self._buffer[:size])
        del self._buffer[:size]
        return data

    def _receive(self) -> bool:
        """Returns false at the end of the stream."""
        stream = self._socket
        assert stream is not None
        if len(self._buffer) > _BODY_BYTES_MAX:
            raise ValueError("response too large")
        if self._buffer:
            self._tick()  # A response that trickles in must not outlast the deadline.
        data = None
        if self._uses_descriptor:
            with contextlib.suppress(BlockingIOError):
                data = os.read(stream.fileno(), 65_536)
        if data is None:
            data = self._patiently(lambda: stream.recv(65_536))
        self._buffer += data
        return bool(data)


@functools.lru_cache(maxsize=64)  # Most lines are the same in every response.
def _parse_field(line: str) -> tuple[str, str]:
    name, _, value = line.partition(":")
    return name.lower(), value.strip()


@functools.lru_cache(maxsize=64)
def _parse_length(value: str) -> int:
    """Repeated lengths must agree (RFC 9112 §6.3)."""
    first, *others = {each.strip() for each in value.split(",")}
    if others or not (first.isascii() and first.isdigit()):
        raise ValueError("invalid content length")
    return int(first)


def _never() -> None:
    """The tick of an idle connection."""


def _close_inherited(connections: weakref.WeakSet[_Connection]) -> None:
    """Closes the child's descriptors, which sends nothing and leaves the parent's connections intact."""
    for connection in list(connections):
        connection.close()


_connections = PerProcess(weakref.WeakSet, _close_inherited)
