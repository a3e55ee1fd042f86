"""The Python client's application. ../README.md describes its input and output."""

import os
import select
import signal
import sys
import threading
import time
from pathlib import Path

import holdfast
from holdfast import Holdfast, HoldfastError

source = os.environ.get("TOKEN_SOURCE")
client = Holdfast(token=Path(source).read_text if source else None)
work_by_key = {}
dividing = threading.Lock()


class PlannedError(Exception):
    code = "failed"


def record(line):
    os.write(1, f"{line}\n".encode())


def loss_of(hold):
    try:
        hold.check()
    except HoldfastError as error:
        return str(error)
    return ""


def divide(key, work):
    work_by_key[key] = work
    with dividing:  # The first task's call serves all keys.
        client.divide("parts", lambda: list(work_by_key), lambda each, hold: work_by_key[each](hold))


def perform(line):
    task, form, name, key, work_ms, max_hold_ms, ending = line.split()

    def work(hold):
        record(f"{task} begin {hold.fence}")
        state = "failed"
        try:
            if hold.lost.wait(int(work_ms) / 1000):
                state = "moved" if form == "key" and not loss_of(hold) else f"signaled {loss_of(hold)!r}"
                time.sleep(0.2)
                return
            if form == "once":
                with client.lock(f"steps/{name}"):
                    pass
            if ending == "fail":
                raise PlannedError
            state = "finished"
        finally:
            record(f"{task} end {state}")

    try:
        if form == "elect":
            client.elect(name, work)
        elif form == "key":
            divide(name.rpartition("/")[2], work)
        elif form == "once":
            client.once(name, key, work, wait=5, max_hold=int(max_hold_ms) / 1000, overdue_after=25)
        elif form == "scheduled":
            client.once(name, holdfast.Schedule("* * * * *", "UTC"), work, wait=5)
        elif form == "permit":
            with client.permits(name, wait=5) as hold:
                work(hold)
        else:
            with client.lock(name, wait=5, shared=form == "shared") as hold:
                work(hold)
        record(f"{task} result ok")
    except (HoldfastError, PlannedError) as error:
        record(f"{task} result {error.code} {error!r}")


def stop(*_):
    client.shutdown()
    client.close()
    sys.exit()


signal.signal(signal.SIGTERM, stop)
while True:
    # A signal that another thread receives does not wake the main thread, which must run its handler.
    if select.select([sys.stdin], [], [], 0.2)[0]:
        # Each line is one atomic write, and this read empties the pipe, so no line is split.
        lines = os.read(0, 1 << 20).decode().splitlines()
        if not lines:
            break
        for each in lines:
            threading.Thread(target=perform, args=[each]).start()
