"""Clients of the Python library. See ../clients.ts for the protocol."""

import os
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


def main() -> None:
    for line in sys.stdin:
        command, name = line.split()
        if command == "ping":
            emit(f"pong {name}")
        else:
            threading.Thread(target=handle, args=(command, name), daemon=True).start()
    os._exit(0)


main()
