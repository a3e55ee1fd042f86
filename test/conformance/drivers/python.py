"""The driver for the Python client (../README.md). Each request runs in its own task."""

import asyncio
import contextlib
import json
import os
import pathlib
import signal
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from holdfast import Holdfast, LockLost, NotAcquired, NotRecorded, Schedule, _clock

FEATURES = (
    "shared permits slots several notes once named max-hold elections changes deadlock cancel check crowd "
    "position failover tls clock invalid callbacks break inspect supplier shutdown refresh outcomes "
    "measure interrupts divide"
)
WRITE = os.write


def emit(**message):
    os.write(1, f"{json.dumps(message)}\n".encode())


def seconds(ms):
    return None if ms is None else ms / 1000


def supply(path):
    token = pathlib.Path(path).read_text()
    emit(event="token")
    if token == "stall":
        threading.Event().wait()
    return token


class Driver:
    def __init__(self):
        self.holds, self.tasks, self.resumed, self.watchers = {}, {}, {}, []
        self.clients, self.keys = {}, {}

    async def open(self, request):
        self.client = self.clients[request.get("client")] = Holdfast(
            request.get("endpoints"),
            ttl=seconds(request["ttlMs"]),
            as_=request.get("as"),
            timeout=seconds(request.get("timeoutMs", 30_000) or None),
            token=(lambda: supply(request["tokenFile"])) if "tokenFile" in request else None,
            on_wait_failed=lambda failure: emit(event="wait-failed", name=failure.name),
            on_call=lambda call: emit(event="call", name=call.name, outcome=call.outcome),
            on_state=lambda state: emit(event="state", state=state),
        )
        if request.get("handlesSigterm"):
            asyncio.get_running_loop().add_signal_handler(
                signal.SIGTERM, lambda: self.watchers.append(asyncio.ensure_future(self.terminate()))
            )
        return {"features": FEATURES.split()}

    def client_of(self, request):
        return self.clients[request.get("client")]

    async def terminate(self):
        await self.client.shutdown_async()
        os._exit(0)

    async def acquire(self, request):
        resources = request["resources"]
        wanted = resources[0]["lock"] + "\ud800" if request.get("invalid") else resources
        wait, max_hold = seconds(request.get("waitMs")), seconds(request.get("maxHoldMs"))
        acquiring = self.client_of(request).lock(wanted, wait=wait, max_hold=max_hold).acquire_async()
        try:
            hold = await (
                asyncio.wait_for(acquiring, seconds(request["deadlineMs"]))
                if "deadlineMs" in request
                else acquiring
            )
        except Exception:
            if request.get("exits"):
                os._exit(1)
            raise
        self.holds[request["id"]] = hold
        del self.tasks[request["id"]]
        self.watchers.append(asyncio.ensure_future(self.report_loss(request["id"], hold)))
        return {"fence": hold.fence, "note": hold.note, "slots": hold.slots}

    async def report_loss(self, hold_id, hold):
        await hold.lost
        emit(event="lost", id=hold_id)

    async def cancel(self, request):
        if request["hold"] in self.tasks:
            self.tasks[request["hold"]].cancel()

    async def check(self, request):
        try:
            self.holds[request["hold"]].check()
        except LockLost:
            return {"held": False}
        return {"held": True}

    async def write(self, request):
        await self.holds[request["hold"]].write_async(request["note"])

    async def release(self, request):
        if request["hold"] in self.resumed:  # A leader resigns by returning.
            return await self.resume(request)
        # The blocking API, on another thread than the one that acquired the hold.
        await asyncio.get_running_loop().run_in_executor(None, self.holds[request["hold"]].release)

    async def pause(self, request):
        self.resumed[request["id"]] = asyncio.Event()
        await self.resumed[request["id"]].wait()

    async def resume(self, request):
        self.resumed[request["hold"]].set()

    async def nest(self, request):
        async with self.client.lock(request["outer"]):
            emit(event="outer", id=request["id"])
            await self.pause(request)
            async with self.client.lock(request["inner"]):
                pass

    async def lead_job(self, request):
        """Uses asyncio, because only there does a term's stop reach a job."""

        async def job(_):
            emit(event="working", id=request["id"])
            try:
                await self.pause(request)
            except asyncio.CancelledError:
                emit(event="signaled", id=request["id"])
                await self.pause(request)

        async def lead(term):
            await self.client.once_async(request["name"], "k", job)
            await term.lost

        await self.client.elect_async(request["leads"], lead)

    async def work(self, request):
        """Uses the blocking API, each call on a thread of its own."""
        if "leads" in request:
            return await self.lead_job(request)
        loop, resumed = asyncio.get_running_loop(), threading.Event()
        self.resumed[request["id"]] = resumed

        async def report_signal(hold):
            await hold.lost
            emit(event="signaled", id=request["id"])

        def work(hold):
            if request.get("closes"):
                self.client.close()
            if request.get("shutsDown"):
                self.client.shutdown(600)
            resumed.clear()
            emit(event="working", id=request["id"])
            self.watchers.append(asyncio.run_coroutine_threadsafe(report_signal(hold), loop))
            (hold.lost if request.get("failsOnSignal") else resumed).wait()
            if "inner" in request:
                self.client.holders(request["inner"])  # A call on the block's own thread needs no wrapper.
                ThreadPoolExecutor(1).submit(
                    hold.wrap(self.client.lock(request["inner"])(lambda: None))
                ).result()
            if request.get("releases"):
                hold.release()
            if request.get("fails") or request.get("failsOnSignal"):
                raise OSError(f"the work failed: {hold.job_key}")

        def run():
            options = {
                "max_hold": seconds(request.get("maxHoldMs")),
                "wait": seconds(request.get("waitMs")),
                "overdue_after": seconds(request.get("overdueAfterMs")),
                "keep_error": "keepsError" in request,
            }
            if "schedule" in request:
                schedule = Schedule(request["schedule"], "UTC", 60, "rerun" in request)
                self.client.once(request["name"], schedule, work, **options)
            elif request["via"] == "once":
                self.client.once(request["name"], request.get("key", "k"), work, **options)
            elif request["via"] == "elect":
                self.client.elect(request["name"], work)
            else:
                with self.client.lock(request["name"], **options) as hold:
                    work(hold)

        await loop.run_in_executor(ThreadPoolExecutor(1), run)

    async def cancel_job(self, request):
        async def work(_):
            asyncio.current_task().cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(0)

        name, overdue_after = request["name"], seconds(request.get("overdueAfterMs"))
        if request["via"] == "once":
            await self.client.once_async(name, "k", work, overdue_after=overdue_after)
        else:
            async with self.client.lock(name, overdue_after=overdue_after) as hold:
                await work(hold)

    async def close(self, request):
        await self.client_of(request).close_async()

    async def health(self, request):
        health = await self.client_of(request).health_async()
        if not health.ok:
            raise OSError(health.reason)

    async def shutdown(self, request):
        return {"drained": await self.client.shutdown_async(seconds(request["timeoutMs"]))}

    async def holders(self, request):
        holders = await self.client.holders_async(request["name"])
        return {"labels": [each.label for each in holders], "revision": holders.revision}

    async def semaphore(self, request):
        if "capacity" in request:
            await self.client.set_capacity_async(request["name"], request["capacity"])
        status = await self.client.semaphore_status_async(request["name"])
        fields = dict(vars(status)) if status else {}
        return fields and {"isSet": fields.pop("is_set"), **fields}

    async def divide(self, request):
        """Uses the blocking API, which runs the asynchronous one."""
        call, resumed = request["id"], threading.Event()
        self.keys[call], self.resumed[call] = request["keys"], resumed

        def work(key, hold):
            emit(event="working", id=call, key=key, fence=hold.fence)
            if request.get("fails"):
                raise OSError("the work failed")
            while not hold.lost.wait(seconds(request.get("tickMs"))):
                emit(event="tick", id=call, key=key, fence=hold.fence)
            emit(event="signaled", id=call, key=key, fence=hold.fence)
            if request.get("lingers"):
                resumed.wait()

        def run():
            self.client_of(request).divide(
                request["name"],
                lambda: self.keys[call],
                work,
                refresh=0.2,
                on_error=lambda key, _: emit(event="failed", id=call, key=key),
            )

        await asyncio.get_running_loop().run_in_executor(ThreadPoolExecutor(1), run)

    async def set_keys(self, request):
        self.keys[request["hold"]] = request["keys"]

    async def revocation(self, request):
        revocation = self.holds[request["hold"]].revocation
        return {"reason": revocation and revocation.reason}

    async def break_(self, _):
        """Kills every thread of the client that sends a request."""

        def send(stream, data):
            if stream.family == socket.AF_UNIX:  # The event loop's own.
                return super(socket.socket, stream).send(data)
            raise SystemExit

        socket.socket.send = send
        os.write = lambda descriptor, data: WRITE(1, data) if descriptor == 1 else sys.exit()

    async def repair(self, _):
        del socket.socket.send
        os.write = WRITE

    async def once(self, request):
        result = await self.client.once_async(request["name"], request["key"], lambda _: asyncio.sleep(0))
        return {"ran": result.ran}

    async def elect(self, request):
        async def lead(term):
            emit(id=request["id"], fence=term.fence)
            await self.pause(request)

        await self.client.elect_async(request["name"], lead, value=request["value"])

    async def observe(self, request):
        async for leader in self.client.observe_async(request["name"]):
            emit(event="leader", id=request["id"], value=leader and leader.value)

    async def changes(self, request):
        async for change in self.client.changes_async(request["prefix"], since=0):
            emit(event="change", id=request["id"], state=change["state"])

    async def set_clock(self, request):
        wall = _clock._wall
        _clock._wall = lambda: wall() + seconds(request["byMs"])

    async def handle(self, request):
        self.tasks[request["id"]] = asyncio.current_task()
        try:
            response = (
                await getattr(self, request["op"].replace("-", "_").replace("break", "break_"))(request) or {}
            )
        except asyncio.CancelledError:
            response = {"error": "cancelled"}
        except Exception as error:
            response = {"error": code_of(error), "message": repr(error)}
        emit(id=request["id"], **response)


def code_of(error):
    if isinstance(error, NotRecorded):
        return "not-recorded"
    if isinstance(error, NotAcquired):
        return error.code if error.code in ("deadlock", "superseded") else "not-acquired"
    return "lost" if isinstance(error, LockLost) else "other"


async def main():
    driver, reader, handlers = Driver(), asyncio.StreamReader(), []
    await asyncio.get_running_loop().connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(reader), sys.stdin
    )
    async for line in reader:
        handlers.append(asyncio.ensure_future(driver.handle(json.loads(line))))
    os._exit(0)


asyncio.run(main())
