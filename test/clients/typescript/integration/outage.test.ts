/** Tests how clients behave during and after an outage of the whole cluster, in virtual time. */
import { expect, it } from "vitest";
import { LockLostError } from "../../../../src/index.ts";
import { createTestCluster } from "../../../../src/testing.ts";

const ttlMs = 20_000;

it("a lock that lapsed during an outage is released on recovery, without waiting for server-side lease expiry", async () => {
  const cluster = await createTestCluster();
  const [one, two] = [cluster.connect({ ttlMs }), cluster.connect({ ttlMs })];
  const held = await cluster.until(one.lock("job"));

  cluster.restart(2 * ttlMs);
  await cluster.advance(1.5 * ttlMs);
  await expect(cluster.until(held.release())).rejects.toBeInstanceOf(LockLostError);
  await cluster.advance(ttlMs / 2);
  const backMs = cluster.nowMs;
  const next = await cluster.until(two.lock("job"));

  expect(next.fence).toBeGreaterThan(held.fence);
  expect(cluster.nowMs - backMs).toBeLessThan(ttlMs / 2);
});

it("closing a client that holds nothing does not wait for an unavailable cluster", async () => {
  const cluster = await createTestCluster();
  cluster.restart(60_000);
  const holdfast = cluster.connect();
  const waiting = holdfast.lock("job").catch((error: unknown) => String(error));
  await cluster.advance(100);
  const closedMs = cluster.nowMs;

  await cluster.until(holdfast.close());

  expect(cluster.nowMs - closedMs).toBeLessThan(1_500);
  expect(await cluster.until(waiting)).toBe("ClosedError: the client is closed");
});
