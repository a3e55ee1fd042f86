/** Tests `holdfast/testing`, the in-process cluster for tests. */
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { type Holdfast, type Lock, LockLostError, UnavailableError } from "../../src/index.ts";
import { createTestCluster, type TestCluster } from "../../src/testing.ts";

let cluster: TestCluster;
const clients: Holdfast[] = [];

beforeEach(async () => {
  cluster = await createTestCluster();
});

afterEach(async () => {
  for (const one of clients.splice(0)) void one.close();
  await cluster.advance(5_000);
});

function connect(): Holdfast {
  const client = cluster.connect({ ttlMs: 10_000, lockDelayMs: 0 });
  clients.push(client);
  return client;
}

describe("the test cluster", () => {
  it("sets a capacity, and revokes every hold of a lock or semaphore", async () => {
    const holdfast = connect();
    await cluster.setCapacity("pool", 2);
    const pool = holdfast.semaphore("pool", { capacity: 1 });
    const holds = [await pool.acquire(), await pool.acquire(), await holdfast.lock("job")];

    for (const name of ["pool", "job"]) await cluster.revoke(name);
    await cluster.advance(4_000);

    expect(holds.map(({ state }) => state)).toEqual(["lost", "lost", "lost"]);
    await expect(cluster.revoke("job")).rejects.toThrow("not held");
    await Promise.allSettled(holds.map((hold) => hold.release()));
  });

  it("does not outrun real I/O in until", async () => {
    const [holdfast, begunMs, before] = [connect(), performance.now(), cluster.nowMs];
    const work = () => new Promise((resolve) => setTimeout(resolve, 20));

    await cluster.until(Promise.all([1, 2, 3].map(() => holdfast.withLock("job", work))));

    // A timer can fire a millisecond early.
    expect(cluster.nowMs - before).toBeLessThanOrEqual(1.05 * (performance.now() - begunMs));
  });

  it("stops waiting for real timers, so that work can poll until its lock is lost", async () => {
    const holdfast = cluster.connect({ ttlMs: 3_000_000 });
    const working = holdfast.withLock("job", async ({ signal }) => {
      cluster.partition(holdfast);
      while (!signal.aborted) await new Promise((resolve) => setTimeout(resolve, 5));
    });

    await expect(cluster.until(working)).rejects.toThrow(LockLostError);
  });

  it("grants and releases locks without advancing virtual time", async () => {
    const [one, two] = [connect(), connect()];
    const before = cluster.nowMs;
    const held = await one.lock("job");

    expect(await two.tryLock("job")).toBeUndefined();
    await held.release();
    const next = await two.lock("job");

    expect(next.fence).toBeGreaterThan(held.fence);
    expect(await two.withLock("other", () => "done")).toBe("done");
    expect(cluster.nowMs).toBe(before);
  });

  it("renews a held lock as time advances, and keeps other clients waiting", async () => {
    const [one, two] = [connect(), connect()];
    const held = await one.lock("job");
    const waiting = two.lock("job", { waitMs: 60_000 });
    await cluster.advance(50_000);

    expect(held.state).toBe("healthy");
    await held.release();
    await expect(waiting).resolves.toMatchObject({ name: "job" });
  });

  it("simulates a partition, in which the holder detects the loss before the next grant", async () => {
    const [one, two] = [connect(), connect()];
    let lostAtMs = 0;
    const work = one.withLock("job", async ({ signal }) => {
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      lostAtMs = cluster.nowMs;
    });
    const failure = work.catch((error: unknown) => error);
    await cluster.advance(0);
    cluster.partition(one);
    let grantedAtMs = 0;
    await cluster.until(two.lock("job").then(() => (grantedAtMs = cluster.nowMs)));

    expect(lostAtMs).toBeGreaterThan(0);
    expect(lostAtMs).toBeLessThan(grantedAtMs);
    await expect(failure).resolves.toBeInstanceOf(LockLostError);
    await expect(failure).resolves.toMatchObject({ certain: false });
    cluster.heal(one);
    await expect(one.tryLock("again")).resolves.toBeDefined();
  });

  it("simulates a process pause, after which assertHeld() throws", async () => {
    const one = connect();
    const held = await one.lock("job");
    cluster.pause(one);
    await cluster.advance(60_000);

    expect(() => held.assertHeld()).toThrow(LockLostError);
    cluster.resume(one);
    expect(held.signal.aborted).toBe(true);
  });

  it("expires a session on demand", async () => {
    const one = connect();
    const held = await one.lock("job");
    await cluster.expire(one);
    await cluster.advance(10_000);

    expect(held.state).toBe("lost");
    await expect(held.release()).rejects.toMatchObject({ certain: true, reason: "session-expired" });
  });

  it("keeps all locks when the leader is killed and when all members restart", async () => {
    const one = connect();
    const held = await one.lock("job");
    cluster.killLeader();
    await cluster.advance(8_000);
    cluster.restart();
    await cluster.advance(8_000);

    expect(held.state).toBe("healthy");
    await held.release();
  });

  it("does not leave a waiter hanging when the leader is killed before responding", async () => {
    const [one, two] = [connect(), connect()];
    const held = await one.lock("job");
    const waiting = two.lock("job");
    await cluster.advance(1_000);
    cluster.killLeader();
    await cluster.advance(3_000);
    await cluster.until(held.release());
    const releasedAtMs = cluster.nowMs;
    await cluster.until(waiting);

    expect(cluster.nowMs - releasedAtMs).toBeLessThan(1_000);
  });

  it("keeps working with fake timers installed", async () => {
    vi.useFakeTimers();
    try {
      const held = await connect().lock("job");
      await cluster.advance(20_000);
      expect(held.state).toBe("healthy");
    } finally {
      vi.useRealTimers();
    }
  });

  it("fails acquires with a retryable error when no node is reachable", async () => {
    const one = connect();
    cluster.partition(one);
    const outcome = one.lock("job").catch((error: unknown) => error);
    await cluster.advance(60_000);

    await expect(outcome).resolves.not.toBeInstanceOf(LockLostError);
    await expect(outcome).resolves.toMatchObject({ retryable: true });
    cluster.heal(one);
    cluster.restart(60_000);
    await expect(cluster.until(one.tryLock("job"))).rejects.toBeInstanceOf(UnavailableError);
  });

  it("makes until() give up on a promise that never settles", async () => {
    const lone = await createTestCluster({ members: 1 });
    await expect(lone.until(new Promise(() => undefined))).rejects.toThrow("an hour");
  });

  it("explains how to advance time when a call is waiting on a stopped clock", async () => {
    const warning = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    const held = await connect().lock("taken");

    const waiting = connect().lock("taken");
    await vi.waitFor(() => expect(warning).toHaveBeenCalled(), { timeout: 10_000 });

    expect(warning.mock.calls).toEqual([[expect.stringContaining("cluster.until(…)"), "HoldfastWarning"]]);
    await held.release();
    await cluster.until(waiting);
    warning.mockRestore();
  });

  it("is deterministic for a given seed", async () => {
    const run = async (): Promise<readonly unknown[]> => {
      const again = await createTestCluster({ seed: 7, members: 5 });
      const lock: Lock = await again.connect().lock("job");
      again.killLeader();
      await again.advance(20_000);
      const seen = [again.nowMs, lock.fence, lock.state];
      await lock.release();
      return seen;
    };
    expect(await run()).toEqual(await run());
  });

  it("rejects a client of another cluster", async () => {
    const other = await createTestCluster({ members: 1 });
    expect(() => other.partition(connect())).toThrow(TypeError);
  });
});
