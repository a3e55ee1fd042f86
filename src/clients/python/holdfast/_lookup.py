"""Resolves host names. A DNS outage must not keep a client from reconnecting to the last known address."""

from __future__ import annotations

import contextlib
import socket
from typing import Any

from ._concurrency import run_in_thread

_SLOW_SECONDS = 1.0

_last_known: dict[tuple[str, int], list[Any]] = {}


def lookup(host: str, port: int) -> list[Any]:
    """Like `getaddrinfo`, but returns the last result if the lookup fails or is slow."""

    def resolve() -> None:
        _last_known[host, port] = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)

    known = _last_known.get((host, port))
    if known is None:
        resolve()
    elif known[0][4][0] != host:  # Otherwise the host is an IP address.
        with contextlib.suppress(RuntimeError):  # No thread can be started.
            run_in_thread(resolve).done.wait(_SLOW_SECONDS)
    return _last_known[host, port]
