"""Resolves host names. A DNS outage must not keep a client from reconnecting to the last known address."""

from __future__ import annotations

import math
import socket
from typing import Any, NamedTuple

from ._concurrency import Tick, run_in_thread, wait_in_slices

_SLOW_SECONDS = 1.0

_last_known: dict[tuple[str, int], list[Any]] = {}
_demoted: dict[tuple[str, int], list[str]] = {}  # The IP addresses that have failed, the latest last.


class Peer(NamedTuple):
    host: str
    port: int
    ip: str

    def demote(self) -> None:
        """Makes new connections prefer the host's other IP addresses, which may belong to other nodes."""
        key = self.host, self.port
        others = {each[4][0] for each in _last_known.get(key, ())} - {self.ip}
        _demoted[key] = [*(each for each in _demoted.get(key, ()) if each in others), self.ip]


def lookup(host: str, port: int, tick: Tick) -> list[Any]:
    """Like `getaddrinfo`, but with the demoted addresses last."""
    found = _resolve(host, port, tick)
    order = {ip: i for i, ip in enumerate(_demoted.get((host, port), ()))}
    return sorted(found, key=lambda each: order.get(each[4][0], -1))


def _resolve(host: str, port: int, tick: Tick) -> list[Any]:
    """Returns the last result if the lookup fails or is slow."""

    def resolve() -> None:
        _last_known[host, port] = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)

    known = _last_known.get((host, port))
    if known is not None and known[0][4][0] == host:  # An IP address.
        return known
    try:
        job = run_in_thread(resolve)
    except RuntimeError:  # No thread can be started.
        return known or socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    wait_in_slices(job.done, math.inf if known is None else _SLOW_SECONDS, tick)
    if known is None:
        job.wait()  # Raises the lookup's error.
    return _last_known[host, port]
