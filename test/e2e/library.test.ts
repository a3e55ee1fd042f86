/**
 * Tests the TypeScript client against real nodes while injecting faults into the lock holder. Every round
 * checks one invariant on a single clock: the holder's lease validity ends before the next client is granted
 * the lock.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createHoldfast, type Holdfast } from "../../src/index.ts";
import { bodyOf, type Cluster } from "../support/cluster.ts";
import { scaled } from "../support/scale.ts";
import { pause } from "../support/wait.ts";
import { createTools, eventOf, startShortCluster } from "./run-harness.ts";

const rounds = scaled(1);
/** The minimum TTL that this cluster grants. */
const shortTtlMs = 2_000;

let cluster: Cluster;
/** A three-node cluster for the failover test. */
let three: Cluster | undefined;
let next: Holdfast;
const { run, clean } = createTools(() => three ?? cluster);

beforeAll(async () => {
  cluster = await startShortCluster({ size: 1 });
  next = createHoldfast({ endpoints: cluster.urls, ttlMs: 60_000, label: "next" });
});

afterAll(async () => {
  await next.close();
  await clean();
  await Promise.all([cluster.destroy(), three?.destroy()]);
});

/** A monotonic clock that is shared by all processes on this machine. */
const nowMs = (): number => Number(process.hrtime.bigint() / 1_000n) / 1_000;

/** One line of output from a holder process. */
interface HolderEvent {
  readonly event: "held" | "over";
  readonly fence: number;
  /**
   * For `held`, the time at which the client-side lease will expire unless it is renewed. For `over`, the
   * time at which it expired.
   */
  readonly untilMs: number;
  readonly certain?: boolean;
}

const program = `
const now = () => Number(process.hrtime.bigint() / 1000n) / 1000;
const [name, ttlMs, blockMs, maxStallMs, jumpMs] = process.argv.slice(-5);
// A wall clock that jumps while the lock is held.
const trueWallMs = Date.now;
let aheadMs = 0;
Date.now = () => trueWallMs() + aheadMs;
const { createHoldfast } = await import(${JSON.stringify(new URL("../../lib/index.js", import.meta.url).href)});
const holdfast = createHoldfast({ ttlMs: Number(ttlMs), lockDelayMs: 0, label: "holder", maxStallMs: Number(maxStallMs) });
const lock = await holdfast.lock(name);
const report = (fields) => process.stdout.write(JSON.stringify({ fence: lock.fence, ...fields }) + "\\n");
const heldMs = now();
let validUntilMs = heldMs + lock.remainingMs();
report({ event: "held", untilMs: validUntilMs });
if (jumpMs > 0) setTimeout(() => (aheadMs = Number(jumpMs)), 200);
// Give the renewal thread time to start.
if (blockMs > 0 && maxStallMs > 0) await new Promise((resolve) => setTimeout(resolve, 1000));
if (blockMs > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(blockMs));
// Like a well-behaved application, check the lock before each step and stop once it is lost.
for (;;) {
  // Read the clock first, because the process may be paused between the two calls.
  const checkedMs = now();
  const leftMs = lock.remainingMs();
  if (leftMs === 0) break;
  validUntilMs = checkedMs + leftMs;
  await new Promise((resolve) => setTimeout(resolve, 5));
}
report({ event: "over", untilMs: validUntilMs, certain: lock.signal.reason.certain });
process.exit(0);
`;

const holders: ChildProcess[] = [];

afterAll(() => {
  for (const holder of holders) {
    holder.kill("SIGCONT");
    holder.kill("SIGKILL");
  }
});

function startHolder(
  name: string,
  { ttlMs = shortTtlMs, blockMs = 0, maxStallMs = 60_000, jumpMs = 0 }: HolderFault,
): { readonly child: ChildProcess; nextEvent(): Promise<HolderEvent> } {
  const args = ["--input-type=module", "-e", program, name, ttlMs, blockMs, maxStallMs, jumpMs].map(String);
  const child = spawn(process.execPath, args, {
    cwd: fileURLToPath(new URL("../..", import.meta.url)),
    env: { ...process.env, HOLDFAST_ENDPOINTS: cluster.urls.join(",") },
    stdio: ["ignore", "pipe", "inherit"],
  });
  holders.push(child);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return { child, nextEvent: async () => JSON.parse((await lines.next()).value as string) as HolderEvent };
}

interface HolderFault {
  readonly ttlMs?: number;
  readonly blockMs?: number;
  readonly maxStallMs?: number;
  /** Moves the holder's wall clock forward by this much. */
  readonly jumpMs?: number;
  readonly inject?: (holder: ChildProcess) => Promise<unknown>;
}

/**
 * Injects a fault while another client waits for the lock. Returns the margin in ms between the end of the
 * holder's lease validity and the next grant.
 */
async function lostBeforeGranted(name: string, fault: HolderFault): Promise<number> {
  const holder = startHolder(name, fault);
  const held = await holder.nextEvent();
  const granted = next.lock(name).then((lock) => ({ lock, atMs: nowMs() }));
  await fault.inject?.(holder.child);
  const [over, { lock, atMs }] = await Promise.all([holder.nextEvent(), granted]);
  expect(over.event).toBe("over");
  expect(lock.fence).toBeGreaterThan(held.fence);
  expect(atMs, "granted while the previous holder still considered its lease valid").toBeGreaterThan(
    over.untilMs,
  );
  await lock.release();
  return atMs - over.untilMs;
}

const roundNumbers = Array.from({ length: rounds }, (_, i) => i + 1);

describe("a holder", () => {
  it.each<[string, HolderFault]>([
    [
      "its event loop is blocked for twice the TTL without a renewal thread",
      { blockMs: 2 * shortTtlMs, maxStallMs: 0 },
    ],
    ["its event loop is blocked for longer than maxStallMs", { blockMs: 3 * shortTtlMs, maxStallMs: 500 }],
    [
      "its process is paused for twice the TTL",
      {
        inject: async (holder: ChildProcess) => {
          holder.kill("SIGSTOP");
          await pause(2 * shortTtlMs);
          holder.kill("SIGCONT");
        },
      },
    ],
    ["its wall clock jumps forward by a minute", { jumpMs: 60_000, maxStallMs: 0 }],
    ["its wall clock jumps forward while a renewal thread is running", { jumpMs: 60_000 }],
    [
      "no node responds for twice the TTL",
      {
        inject: async () => {
          for (const node of cluster.nodes) node.signal("SIGSTOP");
          await pause(2 * shortTtlMs);
          for (const node of cluster.nodes) node.signal("SIGCONT");
        },
      },
    ],
  ])("considers its lock lost before the next grant when %s", async (what, fault) => {
    const marginsMs: number[] = [];
    for (const round of roundNumbers) marginsMs.push(await lostBeforeGranted(`${what} ${round}`, fault));

    const least = Math.round(Math.min(...marginsMs));
    process.stdout.write(`library, ${what}: ${rounds} rounds, no overlap, minimum margin ${least} ms\n`);
  });
});

it("the renewal thread keeps a lock while the event loop is blocked for longer than the TTL", async () => {
  const holder = startHolder("blocked", { ttlMs: 7_000, blockMs: 20_000 });
  const held = await holder.nextEvent();
  const attempts: unknown[] = [];
  for (let i = 0; i < 4; i++) {
    await pause(2_000);
    attempts.push(await next.tryLock("blocked"));
  }
  holder.child.kill("SIGKILL");

  expect(attempts).toEqual([undefined, undefined, undefined, undefined]);
  const after = await next.lock("blocked");
  expect(after.fence).toBeGreaterThan(held.fence);
  await after.release();
});

it("library and `holdfast run` clients keep their locks and queue positions when the leader is killed", async () => {
  three = await startShortCluster({ inProcess: true });
  const { urls } = three;
  const one = createHoldfast({ endpoints: urls, ttlMs: 10_000 });
  const next = createHoldfast({ endpoints: urls, ttlMs: 60_000 });
  for (const round of roundNumbers) {
    const killed = await three.leaderToKill();
    const lock = await one.lock("kept");
    const waiting = next.lock("kept");
    const running = run(["run", "--ttl", "30s", "-c", "echo ready; read line; exit 4"]);
    await running.waitForOutput("stdout", /ready/);
    const fence = eventOf(running, "acquired")?.["fence"];

    await killed.kill();
    const { url } = await three.leader();

    const view = await bodyOf(`${url}/v1/locks/run`);
    expect(view).toMatchObject({ state: "held", holders: [{ fence }] });
    running.child.stdin?.end("\n");
    expect((await running.ended).code).toBe(4);
    lock.assertHeld();
    expect(await one.tryLock("kept")).toBeUndefined();

    await lock.release();

    const after = await waiting;
    expect(after.fence, `round ${round}`).toBeGreaterThan(lock.fence);
    await after.release();
  }
  await Promise.all([one.close(), next.close()]);
  process.stdout.write(`library, leader killed: ${rounds} rounds, every lock kept\n`);
});

it("clients keep their locks and queue positions when all nodes are killed and restarted", async () => {
  const one = createHoldfast({ endpoints: cluster.urls, ttlMs: 20_000 });
  // A client keeps waiting as long as its session is alive, even if the outage exceeds its request timeout.
  const waiter = createHoldfast({ endpoints: cluster.urls, ttlMs: 60_000, timeoutMs: 1_000 });
  for (const round of roundNumbers) {
    const lock = await one.lock("restarted");
    const waiting = waiter.lock("restarted");
    const { url } = await cluster.leader();
    while ((await bodyOf(`${url}/v1/locks/restarted`))?.["queueLength"] !== 1) await pause(20);
    // After this call, the client knows that its claim is waiting. Responses on one connection are ordered.
    await waiter.withLock("restarted elsewhere", () => undefined);
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await pause(1_500);
    for (const node of cluster.nodes) node.start();
    await cluster.leader();
    lock.assertHeld();
    expect(await one.tryLock("restarted")).toBeUndefined();

    await lock.release();

    const after = await waiting;
    expect(after.fence, `round ${round}`).toBeGreaterThan(lock.fence);
    await after.release();
  }
  await Promise.all([one.close(), waiter.close()]);
  process.stdout.write(`library, all nodes killed: ${rounds} rounds, every lock kept\n`);
});

/** Runs a script that uses the built library, and returns its output lines. */
async function runScript(program: string, flags: readonly string[] = []): Promise<readonly string[]> {
  const library = JSON.stringify(new URL("../../lib/index.js", import.meta.url).href);
  const text = `import { createHoldfast } from ${library}; ${program}`;
  const child = spawn(process.execPath, [...flags, "--no-warnings", "--input-type=module", "-e", text], {
    env: { ...process.env, HOLDFAST_ENDPOINTS: cluster.urls.join(",") },
    stdio: ["ignore", "pipe", "inherit"],
  });
  holders.push(child);
  const lines: string[] = [];
  for await (const line of createInterface({ input: child.stdout })) lines.push(line);
  return lines;
}

it("the client works in a process that is not permitted to start threads", async () => {
  const permission = process.allowedNodeEnvironmentFlags.has("--permission") ? "" : "experimental-";
  const program = `
    const holdfast = createHoldfast();
    console.log(await holdfast.withLock("threadless", () => "held"));
    await holdfast.close();`;

  expect(await runScript(program, [`--${permission}permission`, "--allow-fs-read=*"])).toEqual(["held"]);
});

it("closing the client lets the process exit even with requests in flight", async () => {
  const program = `
    const holdfast = createHoldfast({ timeoutMs: 60_000 });
    const lock = await holdfast.lock("last");
    void holdfast.lock("last").catch((error) => console.log(error.name));
    await new Promise((resolve) => setTimeout(resolve, 100));
    await holdfast.close();
    const closedAt = performance.now();
    process.on("exit", () => console.log(performance.now() - closedAt < 30_000));`;

  expect(await runScript(program)).toEqual(["ClosedError", "true"]);
});
