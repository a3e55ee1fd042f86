"""The load process for the Python library, with one thread per client. See spec.ts for the protocol."""

from __future__ import annotations

import json
import os
import sys
import threading
import time
from typing import Any

from holdfast import Holdfast, Lock

clients: list[Holdfast] = []


def emit(kind: str, **fields: object) -> None:
    print(json.dumps({"kind": kind, **fields}), flush=True)


def fail(failure: threading.ExceptHookArgs) -> None:
    emit("failed", text=repr(failure.exc_value))
    os._exit(1)


def lock_of(spec: dict[str, Any], caller: int) -> Lock:
    index = 0 if spec["shared"] else caller
    if index == len(clients):
        scheme = "https" if spec["tls"] else "http"
        endpoints = [f"{scheme}://{each}" for each in spec["endpoints"]]
        clients.append(Holdfast(endpoints=endpoints, ttl=spec["ttlMs"] / 1000))
    return clients[index].lock("contended" if spec["contended"] else f"own/{caller}")


def run_cycles(spec: dict[str, Any]) -> None:
    measuring, over = threading.Event(), threading.Event()
    ready = threading.Barrier(spec["clients"] + 1)
    acquire_ms: list[float] = []

    def cycle(lock: Lock) -> None:
        # The first cycle may open a session.
        lock.acquire().release()
        ready.wait()
        while not over.is_set():
            begun = time.perf_counter()
            with lock:
                acquired = time.perf_counter()
            if measuring.is_set():
                acquire_ms.append(1000 * (acquired - begun))

    threads = [threading.Thread(target=cycle, args=(lock_of(spec, i),)) for i in range(spec["clients"])]
    for thread in threads:
        thread.start()
    ready.wait()
    time.sleep(spec["rampUpMs"] / 1000)
    opened = time.perf_counter()
    measuring.set()
    emit("start")
    time.sleep(spec["windowMs"] / 1000)
    measuring.clear()
    elapsed_ms = 1000 * (time.perf_counter() - opened)
    over.set()
    emit("end")
    for thread in threads:
        thread.join()
    emit("samples", elapsedMs=elapsed_ms, acquireMs=acquire_ms)


threading.excepthook = fail
for line in sys.stdin:
    run_cycles(json.loads(line))
