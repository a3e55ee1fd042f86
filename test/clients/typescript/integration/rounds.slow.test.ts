/**
 * Injects faults into a lock holder's environment over many rounds, in virtual time. Every round checks the
 * same invariant against a single clock: the holder considers its lock lost before the lock is granted to the
 * next waiter. `test/e2e/library.test.ts` does the same with real processes.
 */
import { expect, it } from "vitest";
import { createPrng, type Prng } from "../../../../src/base/prng.ts";
import { createFenceGuard, createMemoryFenceStore, FenceError } from "../../../../src/fencing.ts";
import type { Holdfast } from "../../../../src/index.ts";
import { createTestCluster, type TestCluster } from "../../../../src/testing.ts";
import { scaled } from "../../../support/scale.ts";
import { testSeed } from "../../../support/seed.ts";

const rounds = scaled(200);
const ttlMs = 6_000;

interface Fault {
  /** Whether the holder keeps its lock through this fault. */
  readonly isKept: boolean;
  begin(cluster: TestCluster, holder: Holdfast, random: Prng): void;
  end?(cluster: TestCluster, holder: Holdfast): void;
}

const faults: Readonly<Record<string, Fault>> = {
  "the leader is killed": {
    isKept: true,
    begin: (cluster, _holder, random) => cluster.killLeader(random.between(100, 10_000)),
  },
  "the whole cluster is started again": {
    isKept: true,
    begin: (cluster, _holder, random) => cluster.restart(random.between(0, 1_000)),
  },
  "the holder stands still for longer than its lease": {
    isKept: false,
    begin: (cluster, holder) => cluster.pause(holder),
    end: (cluster, holder) => cluster.resume(holder),
  },
  "the holder reaches nobody": {
    isKept: false,
    begin: (cluster, holder) => cluster.partition(holder),
    end: (cluster, holder) => cluster.heal(holder),
  },
  "the holder's wall clock is set forwards": {
    isKept: false,
    begin: (cluster, holder, random) => cluster.setClock(holder, random.between(ttlMs, 1e9)),
  },
  "the holder's wall clock is set back": {
    isKept: true,
    begin: (cluster, holder, random) => cluster.setClock(holder, -random.between(1, 1e9)),
  },
  "an operator ends its session": {
    isKept: false,
    begin: (cluster, holder) => void cluster.expire(holder),
  },
};

/**
 * Runs one round. Returns the gap in ms from the end of the holder's lease validity to the next grant.
 * Returns undefined if the holder kept the lock.
 */
async function round(cluster: TestCluster, fault: Fault, random: Prng): Promise<number | undefined> {
  const options = { ttlMs, lockDelayMs: 0 };
  const [one, two] = [cluster.connect(options), cluster.connect(options)];
  const held = await cluster.until(one.lock("job"));
  let lastValidAtMs = cluster.nowMs;
  let granted: { readonly atMs: number; readonly leftMs: number } | undefined;
  const next = two.lock("job").then((lock) => {
    granted = { atMs: cluster.nowMs, leftMs: held.remainingMs() };
    return lock;
  });
  await cluster.advance(random.between(0, 2 * ttlMs));
  fault.begin(cluster, one, random);
  const untilMs = cluster.nowMs + 5 * ttlMs;
  while (granted === undefined && cluster.nowMs < untilMs) {
    if (held.remainingMs() > 0) lastValidAtMs = cluster.nowMs;
    await cluster.advance(random.between(1, 200));
  }
  fault.end?.(cluster, one);
  const { atMs, leftMs = 0 } = granted ?? {};
  expect(leftMs).toBe(0);
  if (atMs === undefined) await cluster.until(held.release());
  const later = await cluster.until(next);
  expect(later.fence).toBeGreaterThan(held.fence);
  await cluster.until(Promise.all([one.close(), two.close()]));
  return atMs === undefined ? undefined : atMs - lastValidAtMs;
}

it.each(Object.entries(faults))(
  "two clients never believe that they hold the same lock at once when %s",
  async (name, fault) => {
    const random = createPrng(testSeed, name);
    const gapsMs: number[] = [];
    let cluster = await createTestCluster();
    for (let i = 0; i < rounds; i++) {
      // Replace the cluster regularly, because its log is never compacted.
      if (i % 10 === 9) cluster = await createTestCluster({ seed: i });
      const ms = await round(cluster, fault, random);
      expect(ms === undefined, `round ${i}: whether the holder kept its lock`).toBe(fault.isKept);
      if (ms !== undefined) gapsMs.push(ms);
    }
    const least = gapsMs.length === 0 ? "every lock was kept" : `at least ${Math.min(...gapsMs)} ms apart`;
    console.log(`${name}: ${rounds} rounds, ${least}`);
  },
);

it("a stale write causes a lost update without fencing, and is rejected with fencing", async () => {
  const cluster = await createTestCluster();
  const guard = createFenceGuard({ store: createMemoryFenceStore() });
  const plain = { count: 0 };
  const fenced = { count: 0 };
  const [one, two] = [cluster.connect({ ttlMs }), cluster.connect({ ttlMs })];
  const late = await one.lock("counter");
  const read = [plain.count, fenced.count] as const;
  cluster.pause(one);
  const update = two.withLock("counter", async ({ sequencer }) => {
    plain.count++;
    await guard.use("counter", sequencer, () => fenced.count++);
  });
  await cluster.until(update);
  cluster.resume(one);

  // The holder does not check that it still holds the lock. Checking would not help, because the holder could
  // pause between the check and the write.
  plain.count = read[0] + 1;
  const write = guard.use("counter", late.sequencer, () => (fenced.count = read[1] + 1));
  await expect(write).rejects.toBeInstanceOf(FenceError);
  const again = one.withLock("counter", ({ sequencer }) =>
    guard.use("counter", sequencer, () => fenced.count++),
  );
  await cluster.until(again);

  // Each counter should have received two updates.
  expect([plain.count, fenced.count]).toEqual([1, 2]);
});
