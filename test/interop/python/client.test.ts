/**
 * Tests whole Python programs: forks, exits, and cooperation with other clients. The client's own tests are in
 * src/clients/python/tests. Most tests run concurrently, so each uses its own lock names.
 */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createHoldfast, type Holdfast } from "../../../src/index.ts";
import { hasPython, Program } from "../../clients/python/python-program.ts";
import { bodyOf, Cluster, holdfast as command, eventually } from "../../support/cluster.ts";
import { root } from "../../support/root.ts";

let cluster: Cluster;
let library: Holdfast;

function python(code: string, endpoints = cluster.urls): Program {
  const file = join(cluster.directory, `program-${Math.random().toString(36).slice(2)}.py`);
  writeFileSync(file, `from holdfast import *\nimport time, threading\n${code}\n`);
  return new Program([file], { HOLDFAST_ENDPOINTS: endpoints.join() });
}

beforeAll(async () => {
  cluster = await Cluster.start();
  library = createHoldfast({ endpoints: cluster.urls, label: "typescript", lockDelayMs: 0 });
});

afterAll(async () => {
  await library.close();
  await cluster.destroy();
});

describe.skipIf(!hasPython).concurrent("the Python client", () => {
  it("runs the example from the docs, which acquires and releases a lock", async () => {
    const program = new Program([join(root, "docs/examples/lock.py"), "1"], {
      HOLDFAST_ENDPOINTS: cluster.urls.join(),
    });

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toMatch(/^held, fence \d+\nreleased\n$/);
  });

  it("acquires several resources atomically, in any order", async () => {
    const program = python(`
balances, mistakes = {"py/1": 100, "py/2": 100}, []
def move(h, source, target):
    for _ in range(10):
        with h.lock([source, target, {"lock": "py/rates", "mode": "shared"}]) as lock:
            lock.check()
            before = dict(balances)
            time.sleep(0.001)
            if before != balances: mistakes.append(before)
            balances[source], balances[target] = before[source] - 1, before[target] + 1
with Holdfast() as h:
    threads = [threading.Thread(target=move, args=(h, *names)) for names in (("py/1", "py/2"), ("py/2", "py/1"))]
    for each in threads: each.start()
    for each in threads: each.join()
    print(balances, mistakes)
    with h.lock(("py/1", "py/2", {"lock": "py/1"}), wait=0) as lock: print(list(lock.sequencers))
    with h.lock("py/deploy"):
        def older():
            try: h.lock("py/deploy", latest="web").__enter__()
            except NotAcquired as error: print(error.code)
        each = threading.Thread(target=older)
        each.start()
        while h._nodes.request("GET", "/v1/locks/py%2Fdeploy")[1]["queueLength"] == 0: time.sleep(0.01)
        try: Holdfast().lock("py/deploy", wait=0).__enter__()
        except NotAcquired as error: print(error.code)
        try: Holdfast().lock("py/deploy", wait=1, latest="web").__enter__()
        except NotAcquired as error: print(error.code)
        each.join()
    try:
        with h.lock("py/taken") as lock:
            h._nodes.request("POST", "/v1/claims/%s:revoke" % lock._claim, {"reason": "hotfix", "inMs": 8000})
            print("lost", lock.lost.wait(20))
    except LockLost as error: print(error)`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe(
      "{'py/1': 100, 'py/2': 100} []\n['py/1', 'py/2']\nlocked\nsuperseded\nwait-timeout\nlost True\npy/taken is lost: an operator revoked it (hotfix)\n",
    );
  });

  it("reads and writes notes, including those shared with the TypeScript client", async () => {
    await library.withLock("py/import", (lock) => lock.write("row 1"));
    const program = python(`
import asyncio
h, other = Holdfast(), Holdfast(lock_delay=0)
lock = h.lock("py/import")
with lock:
    print(lock.note)
    writers = [threading.Thread(target=lock.write, args=("row %d" % row,)) for row in range(5)]
    for each in writers: each.start()
    for each in writers: each.join()
    lock.write("row 2")
    print(lock.note)
    for wrong in ("x" * 5000, "\\ud800", "\\ud83d\\udd12"):
        try: lock.write(wrong)
        except HoldfastError as error: print(error.code)
    try: lock.write(b"row")
    except TypeError: print("TypeError")
with other.lock(["py/b", {"semaphore": "py/pool", "capacity": 1}, "py/import "]) as both:
    both.write("of b")
    both.write("row 3", "py/import ")
    print(both.note, both.notes)
async def main():
    async with h.lock("py/b") as b:
        await asyncio.to_thread(b.write, b.note + "!")
asyncio.run(main())
with h.lock("py/b", shared=True) as shared:
    print(shared.note)
    try: shared.write("x")
    except HoldfastError as error: print(error.code)
a, b = Holdfast(as_="py job"), Holdfast(as_="py job")
with a.lock("py/shared-note") as one, b.lock("py/shared-note") as two:
    one.write("1")
    two.write("2")
    one.write("3")
with b.lock("py/shared-note") as two: print(two.note)
b.release_all()
late = other.lock("py/late").__enter__()
other._nodes.request("DELETE", "/v1/claims/" + late._claim, session=late._session.id)
try: late.write("x")
except LockLost as error: print(error, late.lost.is_set())
print("end")`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output.split("\n")).toEqual([
      "row 1",
      "row 2",
      "invalid",
      "invalid",
      "invalid",
      "TypeError",
      "of b {'py/b': 'of b', 'py/import': 'row 3'}",
      "of b!",
      "invalid",
      "3",
      "py/late is lost: The note was not written, because the claim is no longer held (released). True",
      "end",
      "",
    ]);
    await library.withLock("py/import", (lock) => expect(lock.note).toBe("row 3"));
  });

  it("gives separate slots and independent waits to concurrent clients with the same named holder", async () => {
    const program = python(`
name = "jenkins-" + "x" * 200
h = Holdfast()
h.lock("py/eu").__enter__()
a, b = Holdfast(as_=name, ttl=60, lock_delay=0), Holdfast(as_=name)
ended = []
def wait():
    try: a.lock("py/eu").__enter__()
    except NotAcquired as error: ended.append(error.code)
waiting = threading.Thread(target=wait)
waiting.start()
while h._nodes.request("GET", "/v1/locks/py%2Feu")[1]["queueLength"] < 1: time.sleep(0.01)
with b.lock("py/us", wait=0): print("us")
with a.permits("py/handsets", capacity=2, slots=True) as one, b.permits("py/handsets", slots=True) as two: print(one.slots, two.slots)
print(h._nodes.request("GET", "/v1/semaphores/py%2Fhandsets")[0])
b.release_all()
waiting.join(20)
print(ended)`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("us\n[0] [1]\n404\n['session-closed']\n");
  });

  it("opens a new session if the first session ends before its open response arrives", async () => {
    let isFirst = true;
    const proxy = createServer(async (request, response) => {
      const url = `${cluster.urls[0]}${request.url}`;
      if (!isFirst || request.url !== "/v1/sessions")
        return void response.writeHead(307, { location: url, "holdfast-node": "n9" }).end();
      isFirst = false;
      const body = await text(request);
      const opened = await fetch(url, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body,
      });
      const { sessionId } = (await opened.json()) as { readonly sessionId: string };
      await fetch(`${url}/${sessionId}`, { method: "DELETE" });
      request.socket.destroy();
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const { port } = proxy.address() as AddressInfo;
    const program = python('with Holdfast().lock("py/reopened"): print("held")', [
      `http://127.0.0.1:${port}`,
    ]);

    expect(await program.ended, program.output).toBe(0);
    expect([program.output, isFirst]).toEqual(["held\n", false]);
    proxy.close();
  });

  it("acquires separate locks in a child process forked by C code, which bypasses Python's fork hooks", async () => {
    const program = python(`
import ctypes, os
h = Holdfast(lock_delay=0)
with h.lock("py/loaded"): pass
child = ctypes.PyDLL(None).fork()
if child == 0:
    with h.lock("py/child") as lock: print("child", lock.fence > 0)
    os._exit(0)
os.waitpid(child, 0)
with h.lock("py/child", wait=0): print("free")`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("child True\nfree\n");
  });

  it("reuses a named holder's locks across clients and reports a lost lock once", async () => {
    const program = python(`
def seen(): return h._nodes.request("GET", "/v1/locks/py%2Fnamed")[1]
with Holdfast(as_="release 42", ttl=60, lock_delay=0) as h:
    with h.lock("py/named") as first: print(seen()["holders"][0]["owner"])
with Holdfast(as_="release 42") as h:
    with h.lock("py/named") as second, h.lock(["py/named"]) as third: print(first.fence == second.fence == third.fence)
    print(seen()["state"])
    h.release_all()
    h.release_all()
    print(seen()["state"])
    try:
        with h.lock("py/named", max_hold=0.1): pass
    except LockLost: pass
    while seen()["state"] == "held": time.sleep(0.05)
    for _ in range(2):
        try:
            with h.lock("py/named") as lock: print("held")
        except LockLost as error: print(error)
    reference = seen()["holders"][0]["sessionRef"]
    h._nodes.request("POST", "/v1/sessions/%s:kill" % reference, {"reason": "stuck", "holderIsGone": True})
with Holdfast(as_="release 42") as h:
    for call in (h.lock("other").__enter__, h.release_all, h.lock("other").__enter__, h.release_all):
        try: print(type(call()).__name__)
        except LockLost as error: print("lost", "release_all" in str(error))`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output.split("\n")).toEqual([
      "release 42",
      "True",
      "held",
      "free",
      "py/named was lost, and others may have worked meanwhile",
      "held",
      "lost True",
      "lost True",
      "Hold",
      "NoneType",
      "",
    ]);
  });

  it("accepts endpoints without http:// and rejects invalid endpoints immediately", async () => {
    const program = python(
      `
with Holdfast() as h, h.lock("no scheme"): print("held")
for wrong in ("redis://127.0.0.1:6379", "127.0.0.1:port", "http://", "7400", ","):
    try: Holdfast(wrong)
    except HoldfastError as error: print(error.code, error)`,
      cluster.urls.map((url) => url.replace("http://", "")),
    );

    expect(await program.ended, program.output).toBe(0);
    expect(program.output.split("\n")).toEqual([
      "held",
      "setup redis://127.0.0.1:6379 is no address of a node; one is http://10.0.3.7:7400",
      "setup 127.0.0.1:port is no address of a node; one is http://10.0.3.7:7400",
      "setup http:// is no address of a node; one is http://10.0.3.7:7400",
      "setup 7400 is no address of a node; one is http://10.0.3.7:7400",
      "setup name at least one node, as http://10.0.3.7:7400",
      "",
    ]);
  });

  it("ignores discovered plain HTTP nodes if all configured endpoints use TLS", async () => {
    const program = python(`
from holdfast._endpoints import Endpoints
for named in (["https://a"], ["https://a", "http://b"]):
    endpoints = Endpoints(named, False)
    endpoints.adopt([{"id": "c", "http": "http://c"}, {"id": "d", "http": "https://d"}, {"id": "e"}])
    print(*endpoints.given, *endpoints.members)`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("https://a https://d\nhttps://a http://b http://c https://d\n");
  });

  it("keeps waiting in a new session if an operator kills the original session", async () => {
    const lock = await library.lock("py/wanted");
    const program = python(`
with Holdfast(label="ended") as h:
    with h.lock("py/wanted"): print("got it")`);
    const waiting = async (): Promise<string | undefined> => {
      const { queue = [] } = (await bodyOf(`${cluster.urls[0]}/v1/locks/py%2Fwanted`)) ?? {};
      return (queue as readonly { sessionRef: string }[])[0]?.sessionRef;
    };
    const before = await eventually(waiting, () => program.output);
    expect((await command(["session", "kill", before, "--reason", "by a test"], cluster.urls)).code).toBe(0);
    const hasExited = program.ended.then(() => true);
    const isNew = async (): Promise<boolean> => ![before, undefined].includes(await waiting());
    await Promise.race([hasExited, eventually(isNew, () => program.output)]);
    await lock.release();

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("got it\n");
  });

  it("fails pending and new acquires after close", async () => {
    const held = await library.lock("closing");
    const program = python(`
h = Holdfast()
def take(name):
    try:
        with h.lock(name, wait=60): print("got it")
    except HoldfastError as error: print(error.code, error)
waiter = threading.Thread(target=take, args=("closing",))
waiter.start()
import sys
sys.stdin.read()
h.close()
waiter.join()
take("another")`);
    await eventually(
      async () => (await bodyOf(`${cluster.urls[0]}/v1/locks/closing`))?.["queueLength"] === 1,
      () => `the client is not waiting:\n${program.output}`,
    );
    program.stop();

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("closed this client was closed\nclosed this client was closed\n");
    await held.release();
  });

  it("reports lease expiry on time when renewals hang or throw", async () => {
    const program = python(`
import http.client
for failure in (lambda: time.sleep(20), lambda: (_ for _ in ()).throw(http.client.IncompleteRead(b""))):
    h = Holdfast(ttl=6)
    lock = h.lock("cut off")
    lock.__enter__()
    h._session.nodes.keep_alive = lambda *_: failure()
    print("told", lock.lost.wait(7))
print("threads", threading.active_count() < 9)`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("told True\ntold True\nthreads True\n");
  });

  it("keeps the parent process's lock regardless of how a forked child exits", async () => {
    const program = python(`
import os, sys
with Holdfast(label="parent") as h, h.lock("forked") as lock:
    for end in ("_exit", "sys.exit", "falls out"):
        if os.fork() == 0:
            try: lock.check()
            except LockLost as error: print("lost" if lock.lost.is_set() else "?", str(error).replace(str(os.getppid()), "PARENT"))
            if end == "_exit": os._exit(0)
            if end == "sys.exit": sys.exit(0)
            break
        os.wait()
        lock.check()
        try: Holdfast(label="other").lock("forked", wait=0).__enter__()
        except NotAcquired as error: print(end, error)`);

    expect(await program.ended, program.output).toBe(0);
    const lostLine =
      "lost forked is lost: it belongs to process PARENT, which took it before this one was forked";
    const lines = program.output.split("\n");
    expect(lines.filter((line) => line === lostLine)).toHaveLength(3);
    expect(lines.filter((line) => line.endsWith("forked was not acquired: parent has it"))).toHaveLength(3);
    // The child gets LockLost when it exits its `with` block normally. The lock did not protect the child.
    expect(lines.filter((line) => line.startsWith("holdfast.LockLost:"))).toHaveLength(1);
  });

  it.each(["fork", "spawn"])("gives each multiprocessing worker its own session (%s)", async (variant) => {
    const program = python(`
import multiprocessing
h = Holdfast()
def work(number):
    with h, h.lock("worker/%d" % number) as lock:
        lock.check()
        return h._nodes.request("GET", "/v1/locks/worker/%d" % number)[1]["holders"][0]["sessionRef"]
if __name__ == "__main__":
    with h.lock("master") as lock:
        with multiprocessing.get_context("${variant}").Pool(3, maxtasksperchild=1) as pool:
            print("sessions", len(set(pool.map(work, range(4), chunksize=1))))
        lock.check()
    print("kept")`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("sessions 4\nkept\n");
  });

  it("does not block a child forked while another thread was opening the session", async () => {
    const program = python(`
import os
h = Holdfast()
request, opening, forked = h._nodes.request, threading.Event(), threading.Event()
def slow(*rest, **more):
    opening.set()
    forked.wait()
    return request(*rest, **more)
h._nodes.request = slow
thread = threading.Thread(target=lambda: h.lock("opened/parent").__enter__())
thread.start()
opening.wait()
if os.fork() == 0:
    h._nodes.request = request
    with h.lock("opened/child"): print("child")
    os._exit(0)
os.wait()
forked.set()
thread.join()
print("parent")`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("child\nparent\n");
  });

  it("lets eight threads share one lock object, each with its own hold", async () => {
    const program = python(`
from concurrent.futures import ThreadPoolExecutor
with Holdfast() as h:
    lock, inside = h.lock("by eight", wait=50), []
    def work(_):
        with lock as hold:
            inside.append(1)
            lock.check()
            assert lock.fence == hold.fence and len(inside) == 1
            inside.pop()
            return hold.fence
    with ThreadPoolExecutor(8) as pool: fences = list(pool.map(work, range(24)))
    print("turns", len(set(fences)))
    print(h._nodes.request("GET", "/v1/locks/by%20eight")[1]["state"])`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("turns 24\nfree\n");
  });

  it("releases a `with` block's hold even if the block exits on another thread or task", async () => {
    const program = python(`
import asyncio, contextlib, contextvars
from concurrent.futures import ThreadPoolExecutor
pools = [ThreadPoolExecutor(1), ThreadPoolExecutor(1)]
def plain():
    with gpus as hold: yield hold
def stacked():
    with contextlib.ExitStack() as stack:
        hold = stack.enter_context(gpus)
        moved = stack.pop_all()
    with moved: yield hold
async def awaited():
    async with gpus as hold: yield hold
async def async_stacked():
    async with contextlib.AsyncExitStack() as stack: yield await stack.enter_async_context(gpus)
async def advance(request):
    async for hold in request: return hold
loop = asyncio.new_event_loop()
def step(thread, request):
    if hasattr(request, "asend"): return loop.run_until_complete(advance(request))
    return pools[thread].submit(contextvars.copy_context().run, next, request, None).result()
for name in (None, "py pool"):
    with Holdfast(as_=name) as h:
        gpus = h.permits("py/gpus", capacity=3, slots=True, wait=0)
        for dependency in (plain, stacked, awaited, async_stacked):
            first, second, third, fourth = (dependency() for _ in range(4))
            holds = [step(0, first), step(1, second), step(0, third)]
            step(0, second)
            print(dependency.__name__, [hold.slots for hold in holds], step(1, fourth).slots)
            for request in (first, third, fourth): step(1, request)`);

    expect(await program.ended, program.output).toBe(0);
    const lines = ["plain", "stacked", "awaited", "async_stacked"].map(
      (variant) => `${variant} [[0], [1], [2]] [1]\n`,
    );
    expect(program.output).toBe(lines.join("").repeat(2));
  });

  it("does not let an explicit __exit__ call release a hold that may still be in use", async () => {
    const program = python(`
import warnings
def held(*holds): print([hold._why is None for hold in holds])
with Holdfast() as h, warnings.catch_warnings(record=True) as warned:
    lock = h.lock("py/explicit", shared=True)
    with lock as paired:
        a, b, c = [lock.__enter__() for _ in range(3)]
        a.__exit__(None, None, None)
        held(paired, a, b, c)
        for _ in range(3):
            lock.__exit__(None, None, None)
            held(paired, a, b, c)
    print(h._nodes.request("GET", "/v1/locks/py%2Fexplicit")[1]["state"], [each.category.__name__ for each in warned if each.filename == __file__])`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output.split("\n")).toEqual([
      "[True, False, True, True]",
      "[True, False, True, True]",
      "[True, False, False, False]",
      "[True, False, False, False]",
      "free ['RuntimeWarning']",
      "",
    ]);
  });

  it("keeps the parent's hold when a forked child exits another thread's `with` block", async () => {
    const program = python(`
import os
def request():
    with h.lock("py/inherited"): yield
with Holdfast() as h:
    running = request()
    thread = threading.Thread(target=next, args=(running,))
    thread.start()
    thread.join()
    if os.fork() == 0:
        running.close()
        os._exit(0)
    os.wait()
    print(h._nodes.request("GET", "/v1/locks/py%2Finherited")[1]["state"])
    running.close()`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toMatch(/^held$/m);
  });

  it.each([
    ["releases its holds at exit", "", "free"],
    [
      "leaves its holds to expire if a daemon thread is still running at exit",
      "threading.Thread(target=time.sleep, args=(600,), daemon=True).start()",
      "held",
    ],
  ])("%s", async (_, more, state) => {
    const name = `py-exit-${state}`;
    const program = python(`
h = Holdfast(ttl=600)
def rows():
    with h.lock("${name}-rows"): yield
suspended = rows()
next(suspended)
h.lock("${name}").acquire()
h._nodes._routing.get().transport.discover_at = 0  # The next request starts a thread.
${more}`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("");
    expect(await bodyOf(`${cluster.urls[0]}/v1/locks/${name}`)).toMatchObject({ state });
  });

  it("allows re-entering a lock object inside its own `with` block", async () => {
    const program = python(`
with Holdfast() as h:
    for lock in (h.lock("nested", shared=True), h.permits("nested", 1, capacity=2), h.lock("nested alone", wait=0)):
        with lock as outer:
            try:
                with lock as inner: print("inner", lock.fence == inner.fence > outer.fence)
            except NotAcquired as error: print(error.code)
            lock.check()
            print("outer", lock.fence == outer.fence)
        try: outer.check()
        except LockLost as error: print(error)`);

    expect(await program.ended, program.output).toBe(0);
    const both = "inner True\nouter True\nnested is lost: it was released\n";
    expect(program.output).toBe(`${both}${both}locked\nouter True\nnested alone is lost: it was released\n`);
  });

  it("waits in `async with` without blocking the event loop, and cleans up after a cancelled task", async () => {
    const program = python(`
import asyncio, contextvars
async def main():
    async with Holdfast() as h:
        lock, turns = h.lock("async"), []
        async def work():
            async with lock as hold:
                await asyncio.sleep(0)
                lock.check()
                turns.append(hold.fence == lock.fence)
        def seen(): return h._nodes.request("GET", "/v1/locks/async")[1]
        await asyncio.gather(*(work() for _ in range(40)))
        print("turns", turns.count(True))
        async with lock:
            waiting = contextvars.Context().run(asyncio.ensure_future, work())  # It must not inherit the hold.
            while seen()["queueLength"] == 0: await asyncio.sleep(0.01)
            waiting.cancel()
            await asyncio.wait([waiting])
            print("cancelled", waiting.cancelled(), seen()["queueLength"])
        for steps in range(30):
            hasty = asyncio.ensure_future(work())
            for _ in range(steps): await asyncio.sleep(0.0005)
            hasty.cancel()
            await asyncio.wait([hasty])
        async with h.lock("async", wait=1): print("free")
asyncio.run(main())`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("turns 40\ncancelled True 0\nfree\n");
  });

  it("lets a synchronous `with` under asyncio wait for other clients, but never for another task in the same process", async () => {
    const held = await library.lock("plain/other");
    const program = python(`
import asyncio
async def work():
    with h.lock("plain/same"): await asyncio.sleep(0.1)
async def main():
    with h.lock("plain/free"), h.lock("plain/other"): print("waited")
    for result in await asyncio.gather(work(), work(), return_exceptions=True): print(type(result).__name__, result)
with Holdfast(label="me") as h: asyncio.run(main())`);
    await eventually(
      async () => (await bodyOf(`${cluster.urls[0]}/v1/locks/plain/other`))?.["queueLength"] === 1,
      () => `the client is not waiting:\n${program.output}`,
    );
    await held.release();

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toMatch(
      /^waited\nNoneType None\nNotAcquired plain\/same was not acquired: me has it\. .* use `async with`\n$/,
    );
  });

  it("also checks lease expiry against the wall clock, in case the machine was suspended", async () => {
    const program = python(`
from holdfast import _clock
h = Holdfast()
for look in (lambda lock: lock.check(), lambda lock: print("told", lock.lost.wait(20))):
    try:
        with h.lock("paused") as lock:
            now = _clock._wall
            _clock._wall = lambda: now() + 3600
            look(lock)
    except LockLost as error: print(error)
    _clock._wall = now
    h.close()
    h = Holdfast()`);

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toMatch(/^paused is lost: .*\ntold True\npaused is lost: .*\n$/);
  });

  it("fails fast on connection errors that a retry cannot fix", async () => {
    const plainHttp = createServer((_, response) => response.end("hello"));
    const nonHttp = createTcpServer((socket) => socket.end("no HTTP\r\n\r\n"));
    const ports = await Promise.all(
      [plainHttp, nonHttp].map(async (server) => {
        await once(server.listen(0, "127.0.0.1"), "listening");
        return (server.address() as AddressInfo).port;
      }),
    );
    const [unusedAddress] = await cluster.spareAddresses(1);
    const urls = [`https://127.0.0.1:${ports[0]}`, `http://127.0.0.1:${ports[1]}`, `http://${unusedAddress}`];
    const program = python(
      `
for url in ${JSON.stringify(urls)}:
    try: Holdfast(url, timeout=None if url == ${JSON.stringify(`http://${unusedAddress}`)} else 3600).lock("a").__enter__()
    except HoldfastError as error: print(error.code, error)`,
    );

    expect(await program.ended, program.output).toBe(0);
    for (const server of [plainHttp, nonHttp]) server.close();
    expect(program.output.split("\n")).toMatchObject([
      expect.stringMatching(/does not use TLS: use the endpoint http:/),
      expect.stringMatching(/does not speak HTTP/),
      expect.stringMatching(/no node is responding \(connection refused\)/),
      "",
    ]);
  });

  it("reports the cause and the endpoints tried when no node is reachable", async () => {
    const unusedAddresses = await cluster.spareAddresses(1);
    const program = python(
      `
try: Holdfast(timeout=0.5).lock("a").__enter__()
except HoldfastError as error: print(error.code, error)`,
      [`http://${unusedAddresses[0]}`],
    );

    expect(await program.ended).toBe(0);
    expect(program.output).toMatch(
      /^unavailable no node is responding \(connection refused\); tried: http:\S+\n$/,
    );
  });
});

/** This depends on prompt responses, so it does not share the CPU with other tests. */
describe.skipIf(!hasPython)("the Python client", () => {
  it("measures max_hold from the grant, regardless of the time spent waiting", async () => {
    const lock = await library.lock("limited/later");
    const program = python(`
with Holdfast() as h, h.lock("limited/later", max_hold=1) as lock: print("lost", lock.lost.is_set())`);
    await eventually(
      async () => {
        const response = await fetch(`${cluster.urls[0]}/v1/locks/limited%2Flater`);
        return (((await response.json()) as { readonly waitedMs?: number }).waitedMs ?? 0) > 1_200;
      },
      () => "no claim is waiting",
    );
    await lock.release();

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toBe("lost False\n");
  });
});
