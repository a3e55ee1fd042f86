// The driver for the TypeScript library. CONFORMANCE_LIBRARY selects a copy of it with a seeded bug.
import { readFile } from "node:fs/promises";
import { emit, serve, setClock } from "./serve.mjs";

const { createHoldfast } = await import(process.env.CONFORMANCE_LIBRARY ?? "../../../lib/index.js");

const features =
  `shared permits slots several notes once named max-hold elections changes deadlock cancel check crowd
  position failover tls clock invalid callbacks break inspect supplier shutdown refresh outcomes measure divide`.split(
    /\s+/,
  );

let holdfast;
const clients = new Map();
let renewalThread;
process.on("worker", (worker) => (renewalThread = worker));
// Every runtime implements a port's `on` with this method.
const hasThreadReported = new Promise((resolve) => {
  const { addEventListener } = MessagePort.prototype;
  MessagePort.prototype.addEventListener = function (type, ...rest) {
    addEventListener.call(this, type, ...rest);
    if (type === "message") addEventListener.call(this, type, ({ data }) => data?.lease && resolve());
  };
});
const holds = new Map();
const controllers = new Map();
const keysOf = new Map();

/** Returns the signal that `cancel` and `resume` abort. */
function signalOf(id) {
  controllers.set(id, new AbortController());
  return controllers.get(id).signal;
}

const aborted = (signal) =>
  new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener("abort", resolve)));
const abort = ({ hold }) => controllers.get(hold).abort();

async function supply(tokenFile) {
  const token = await readFile(tokenFile, "utf8");
  emit({ event: "token" });
  return token === "stall" ? new Promise(() => undefined) : token;
}

const operations = {
  open({ client, endpoints, ttlMs, as, setsClock, timeoutMs = 30_000, tokenFile, handlesSigterm }) {
    // `set-clock` does not reach the renewal thread, so do without it.
    holdfast = createHoldfast({
      endpoints,
      ttlMs,
      as,
      timeoutMs: timeoutMs || undefined,
      maxStallMs: setsClock ? 0 : undefined,
      token: tokenFile && (() => supply(tokenFile)),
      onWaitFailed: ({ name }) => emit({ event: "wait-failed", name }),
      onCall: ({ name, outcome }) => emit({ event: "call", name, outcome }),
      onState: (state) => emit({ event: "state", state: state === "unknown" ? "lost" : state }),
    });
    clients.set(client, holdfast);
    if (handlesSigterm) process.once("SIGTERM", () => holdfast.shutdown().then(() => process.exit()));
    return { features };
  },
  async acquire({ id, client, resources, waitMs, maxHoldMs, invalid, deadlineMs, exits }) {
    const wanted = invalid ? `${resources[0].lock}\ud800` : resources;
    if (deadlineMs !== undefined) setTimeout(abort, deadlineMs, { hold: id });
    const acquiring = clients.get(client).lock(wanted, { waitMs, maxHoldMs, signal: signalOf(id) });
    const lock = await acquiring.catch((error) => {
      if (exits) process.exit();
      throw error;
    });
    holds.set(id, lock);
    lock.signal.addEventListener("abort", () => emit({ event: "lost", id }));
    return { fence: lock.fence, note: lock.note, slots: lock.slots };
  },
  cancel: abort,
  check: ({ hold }) => ({ held: ["healthy", "jeopardy"].includes(holds.get(hold).state) }),
  write: ({ hold, note }) => holds.get(hold).write(note),
  release: ({ hold }) => holds.get(hold).release(),
  nest: ({ id, outer, inner }) =>
    holdfast.withLock(outer, async () => {
      emit({ event: "outer", id });
      await aborted(signalOf(id));
      await holdfast.withLock(inner, () => undefined);
    }),
  async work({
    id,
    name,
    via,
    key = "k",
    closes,
    shutsDown,
    inner,
    leads,
    fails,
    failsOnSignal,
    waitMs,
    maxHoldMs,
    overdueAfterMs,
    schedule,
    rerun,
    keepsError,
    releases,
  }) {
    const work = async (lock) => {
      const { signal } = lock;
      const resumed = aborted(signalOf(id));
      const signaled = aborted(signal).then(() => emit({ event: "signaled", id }));
      if (closes) await holdfast.close();
      if (shutsDown) await holdfast.shutdown({ timeoutMs: 600_000 });
      emit({ event: "working", id });
      await (failsOnSignal ? signaled : resumed);
      if (inner !== undefined) await holdfast.withLock(inner, () => undefined);
      if (releases) await lock.release();
      if (fails || failsOnSignal) throw new Error(`the work failed: ${lock.jobKey}`);
    };
    const options = { waitMs, maxHoldMs, overdueAfterMs, keepError: keepsError };
    if (leads !== undefined)
      await holdfast.elect(leads, (term) => holdfast.once(name, key, work).then(() => aborted(term.signal)));
    else if (via === "once")
      await holdfast.once(
        name,
        schedule ? { schedule, timeZone: "UTC", dueWithinMs: 60_000, rerun } : key,
        options,
        work,
      );
    else await (via === "elect" ? holdfast.elect(name, work) : holdfast.withLock(name, options, work));
  },
  resume: abort,
  async "cancel-job"({ id, name, via, overdueAfterMs }) {
    const [options, work] = [{ overdueAfterMs, signal: signalOf(id) }, () => abort({ hold: id })];
    await (via === "once" ? holdfast.once(name, "k", options, work) : holdfast.withLock(name, options, work));
  },
  close: ({ client }) => clients.get(client).close(),
  async health({ client }) {
    const health = await clients.get(client).health();
    // A keepalive that waits at a node that hangs puts the lease in jeopardy, although there is a leader.
    if (!health.ok && !health.reason.includes("jeopardy")) throw new Error(JSON.stringify(health));
  },
  shutdown: async ({ timeoutMs }) => ({ drained: await holdfast.shutdown({ timeoutMs }) }),
  async holders({ name }) {
    const holders = await holdfast.holders(name);
    return { labels: holders.map(({ label }) => label), revision: holders.revision };
  },
  async semaphore({ name, capacity }) {
    if (capacity !== undefined) await holdfast.semaphore(name).setCapacity(capacity);
    return { ...(await holdfast.semaphore(name).status()) };
  },
  // `keyCount` is for test/interop/divide.full.test.ts, whose lists would take long to read.
  async divide({ id, client, name, keys, keyCount, lingers, fails, tickMs }) {
    const resumed = aborted(signalOf(id));
    keysOf.set(id, keys ?? Array.from({ length: keyCount }, (_, i) => `${i}`));
    const options = { refreshMs: keyCount ?? 200, onError: ({ key }) => emit({ event: "failed", id, key }) };
    await clients.get(client).divide(
      name,
      () => keysOf.get(id),
      options,
      async (key, { fence, signal }) => {
        emit({ event: "working", id, key, fence });
        if (fails) throw new Error("the work failed");
        const timer = tickMs && setInterval(emit, tickMs, { event: "tick", id, key, fence });
        await aborted(signal);
        clearInterval(timer);
        emit({ event: "signaled", id, key, fence });
        if (lingers) await resumed;
      },
    );
  },
  "set-keys": ({ hold, keys }) => void keysOf.set(hold, keys),
  revocation: ({ hold }) => ({ reason: holds.get(hold).revocation?.reason ?? null }),
  // The renewal thread exits unnoticed.
  async break() {
    // Until then the main thread renews, and would simply continue.
    await hasThreadReported;
    await renewalThread.removeAllListeners("exit").terminate();
  },
  repair: () => undefined,
  once: ({ name, key }) => holdfast.once(name, key, () => undefined),
  elect: ({ id, name, value }) =>
    new Promise((resolve, reject) => {
      const campaign = holdfast.elect(name, { value, signal: signalOf(id) }, (term) => {
        resolve({ fence: term.fence });
        return aborted(term.signal);
      });
      campaign.catch(reject);
      holds.set(id, { release: async () => void (await Promise.all([abort({ hold: id }), campaign])) });
    }),
  async observe({ id, name }) {
    for await (const leader of holdfast.observe(name))
      emit({ event: "leader", id, value: leader?.value ?? null });
  },
  async changes({ id, prefix }) {
    for await (const { state } of holdfast.changes(prefix, { since: 0 }))
      emit({ event: "change", id, state });
  },
  "set-clock": setClock,
};

serve(operations, ({ name, reason }) => {
  if (reason === "deadlock" || reason === "superseded") return reason;
  return (
    {
      NotAcquiredError: "not-acquired",
      LockLostError: "lost",
      AbortError: "cancelled",
      NotRecordedError: "not-recorded",
    }[name] ?? "other"
  );
});
