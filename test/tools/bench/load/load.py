"""The load process for the Python library, with one thread per client. See spec.ts for the protocol."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import sys
import threading
import time
from typing import Any

from holdfast import Holdfast, HoldfastError, Lock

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


def run_failover(spec: dict[str, Any]) -> None:
    grants: list[tuple[int, float]] = []

    def cycle(index: int) -> None:
        client = Holdfast(
            endpoints=[f"http://{each}" for each in spec["endpoints"]], ttl=spec["ttlMs"] / 1000
        )
        for abandoned in itertools.count():
            with contextlib.suppress(HoldfastError):
                while True:
                    with client.lock(f"own/{index}-{abandoned}", deadline=spec["attemptMs"] / 1000):
                        grants.append((index, 1000 * time.time()))
            time.sleep(spec["pauseMs"] / 1000)

    for index in range(spec["clients"]):
        threading.Thread(target=cycle, args=(index,)).start()
    while True:
        time.sleep(0.1)
        at_ms, count = 1000 * time.time(), len(grants)
        emit("grants", grants=grants[:count], atMs=at_ms)
        del grants[:count]


threading.excepthook = fail
for received in map(json.loads, sys.stdin):
    (run_failover if received["work"] == "failover" else run_cycles)(received)
