"""The traffic process for the Python library's asyncio API. See ../testbed/traffic.ts for the protocol."""

from __future__ import annotations

import asyncio
import itertools
import json
import os
import sys
import time

from holdfast import Holdfast, HoldfastError, LockLost


class Traffic:
    def __init__(self, kind: str, deadline_ms: int) -> None:
        self.kind = kind
        self.wait = deadline_ms / 1000 or None
        self.shared = None if kind == "short-lived" else Holdfast()
        self.serials = itertools.count()
        self.counts = dict.fromkeys(["started", "completed", "failed", "lost", "probed"], 0)
        self.last_error = ""
        self.is_looping = False

    async def serve(self) -> None:
        reader = asyncio.StreamReader()
        protocol = asyncio.StreamReaderProtocol(reader)
        await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
        commands = {"call": self.counted, "loop": self.loop, "probe": self.probe}
        # The event loop keeps only weak references to its tasks.
        tasks: set[asyncio.Task[object]] = {asyncio.create_task(self.report())}
        async for line in reader:
            command, count = line.decode().split()
            self.is_looping = command == "loop"
            for _ in range(int(count)):
                task = asyncio.create_task(commands[command]())
                tasks.add(task)
                task.add_done_callback(tasks.discard)
        os._exit(0)

    async def report(self) -> None:
        while True:
            line = json.dumps({"atMs": 1000 * time.time(), "error": self.last_error, **self.counts})
            print(line, flush=True)
            await asyncio.sleep(0.1)

    async def loop(self) -> None:
        while self.is_looping:
            if not await self.counted():
                await asyncio.sleep(0.1)

    async def counted(self) -> bool:
        self.counts["started"] += 1
        try:
            await self.attempt()
        except Exception as error:
            self.counts["failed"] += 1
            self.counts["lost"] += isinstance(error, LockLost)
            self.last_error = repr(error)
            return False
        self.counts["completed"] += 1
        return True

    async def probe(self) -> None:
        try:
            await self.attempt()
        except (HoldfastError, asyncio.TimeoutError):
            return
        self.counts["probed"] += 1

    async def attempt(self) -> None:
        name = "load/hot" if self.kind == "hot" else f"load/{next(self.serials)}"
        client = self.shared or Holdfast()
        try:
            # `wait` alone does not limit the time in the client's own queue.
            hold = await asyncio.wait_for(client.lock(name, wait=self.wait).acquire_async(), self.wait)
            await hold.release_async()
        finally:
            if client is not self.shared:
                await client.close_async()


asyncio.run(Traffic(sys.argv[1], int(sys.argv[2])).serve())
