"""Clients of the Python library. See ../testbed/holders.ts for the protocol."""

import itertools
import os
import subprocess
import sys
import threading

from holdfast import Hold, Holdfast, HoldfastError

# A client outlives its lost lock, as in an application, so that it can keep trying to release it.
clients: list[Holdfast] = []


def emit(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def work(name: str, hold: Hold) -> None:
    emit(f"held {name}")
    hold.lost.wait()
    try:
        hold.check()
    except HoldfastError as error:
        emit(f"lost {name} {error}")
        raise


def handle(command: str, name: str) -> None:
    client = Holdfast()
    clients.append(client)
    try:
        if command == "elect":
            client.elect(name, lambda term: work(name, term))
        else:
            with client.lock(name) as hold:
                work(name, hold)
    except HoldfastError as error:
        if error.code != "lock-lost":
            emit(f"error {name} {error}")


def serve() -> None:
    for line in sys.stdin:
        command, name = line.split()
        if command == "ping":
            emit(f"pong {name}")
        else:
            threading.Thread(target=handle, args=(command, name), daemon=True).start()
    os._exit(0)


def distribute() -> None:
    """Spreads the clients over ten processes, because thousands of threads stall on one interpreter lock."""
    command = [sys.executable, "-B", __file__, "serve"]
    workers = [subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) for _ in range(10)]
    pings, others = itertools.cycle(workers), itertools.cycle(workers)
    for line in sys.stdin.buffer:
        next(pings if line.startswith(b"ping") else others).stdin.write(line)


if sys.argv[1:] == ["serve"]:
    serve()
else:
    distribute()
