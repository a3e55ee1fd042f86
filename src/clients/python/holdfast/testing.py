"""For an application's tests: a temporary cluster from `holdfast dev`, and a hold that needs none."""

from __future__ import annotations

import contextlib
import json
import os
import secrets
import socket
import subprocess
import tempfile
import threading
from typing import Iterator, Sequence

from ._arguments import normalize
from ._errors import HoldfastError, expect_success
from ._fake_hold import FakeHold
from ._inspection import read_holders, write_capacity
from ._nodes import Nodes

__all__ = ["FakeHold", "dev_cluster", "revoke", "set_capacity"]

_PEER_PORT_OFFSET = 10


@contextlib.contextmanager
def dev_cluster(
    command: Sequence[str] = ("holdfast",), nodes: int = 1, timeout: float = 60
) -> Iterator[list[str]]:
    """Yields the endpoints of a new cluster, and deletes it afterward. `command` runs the Holdfast CLI."""
    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder, tempfile.TemporaryFile("w+") as errors:
        options = [
            "--nodes",
            str(nodes),
            "--port",
            str(_free_port(nodes)),
            "--data",
            os.path.join(folder, "data"),
        ]
        try:
            process = subprocess.Popen(
                [*command, "dev", *options, "--output", "ndjson"],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=errors,
                encoding="utf-8",
            )
        except OSError as error:
            raise HoldfastError(
                "setup", f"Cannot run {command[0]}: {error}. Install the Holdfast CLI."
            ) from None
        with process:
            try:
                endpoints = _wait_until_ready(process, timeout)
                if endpoints is None:
                    errors.seek(0)
                    raise HoldfastError("setup", f"`holdfast dev` did not start: {errors.read().strip()}")
                yield endpoints
            finally:
                process.terminate()
                process.communicate()


def revoke(endpoints: Sequence[str], name: str) -> None:
    """Force-unlocks a lock or semaphore. Its holders notice with their next renewal, in a third of a TTL."""
    with contextlib.closing(Nodes(endpoints, None, None, None)) as nodes:
        holders, _ = read_holders(nodes, normalize("name", name))
        if not holders:
            raise HoldfastError("not-found", f"{name} is not held")
        for holder in holders:
            path = f"/v1/claims/{holder['claimId']}:revoke"
            expect_success(nodes.request("POST", path, {"reason": "revoked by a test"}))


def set_capacity(endpoints: Sequence[str], name: str, capacity: int) -> None:
    """Sets a semaphore's capacity, as an operator would."""
    with contextlib.closing(Nodes(endpoints, None, None, None)) as nodes:
        write_capacity(nodes, normalize("name", name), capacity)


def _wait_until_ready(process: subprocess.Popen[str], timeout: float) -> list[str] | None:
    timer = threading.Timer(timeout, process.terminate)
    timer.start()
    try:
        events = (json.loads(line) for line in process.stdout or () if line.startswith("{"))
        return next((list(event["endpoints"]) for event in events if event.get("event") == "ready"), None)
    finally:
        timer.cancel()


def _free_port(nodes: int) -> int:
    """Returns a first port for `holdfast dev`, below the range that outgoing connections use."""
    for _ in range(100):
        first = 10_000 + secrets.randbelow(10_000)
        with contextlib.suppress(OSError):
            for port in (first + offset + node for offset in (0, _PEER_PORT_OFFSET) for node in range(nodes)):
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", port))
            return first
    raise HoldfastError("setup", "Cannot find free ports on 127.0.0.1.")
