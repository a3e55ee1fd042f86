"""Sends a keepalive that stays in flight until the lease ends, because a slow response is not a lost one.

Whenever a third of the remaining time has passed, a duplicate goes to another node.
The first response counts.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import time
from typing import Callable

from ._backoff import hedge_seconds
from ._concurrency import start_thread
from ._errors import HoldfastError, Json
from ._nodes import SessionNodes
from ._transport import Abandoned


def hedged_keepalive(
    nodes: SessionNodes, path: str, body: Json, seconds: float, stop: Callable[[], bool]
) -> tuple[int, Json]:
    deadline, hedges = time.monotonic() + seconds, itertools.count(1)
    responses: list[tuple[int, Json]] = []
    is_over = False

    def next_hedge_at() -> float:
        return time.monotonic() + hedge_seconds(deadline - time.monotonic())

    hedge_at = next_hedge_at()

    def is_done() -> bool:
        return is_over or bool(responses) or stop()

    def send_duplicate(hedge: int) -> None:
        with contextlib.suppress(Abandoned, HoldfastError):
            left = deadline - time.monotonic()
            responses.append(nodes.request("POST", path, body, timeout=left, stop=is_done, hedge=hedge))

    def tick() -> bool:
        nonlocal hedge_at
        if time.monotonic() >= hedge_at:
            hedge_at = next_hedge_at()
            with contextlib.suppress(RuntimeError):  # Without a thread, the original is still in flight.
                start_thread(functools.partial(send_duplicate, next(hedges)), "renewal")
        return is_done()

    try:
        return nodes.request("POST", path, body, timeout=seconds, stop=tick)
    except Abandoned:
        if not responses:
            raise
        return responses[0]
    finally:
        is_over = True
