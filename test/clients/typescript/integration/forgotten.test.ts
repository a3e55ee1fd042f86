/**
 * Checks that the client correctly reports a failure during a wait for a lock. The cluster may or may not
 * still have a record of the claim.
 */
import { expect, it } from "vitest";
import { createTestCluster } from "../../../../src/testing.ts";

it.each([0, 200])(
  "an acquire with waitMs %d throws NotAcquiredError for a held lock, even if the cluster keeps no record of ended claims",
  async (waitMs) => {
    const cluster = await createTestCluster({ settings: { rememberedClaimsPerSession: 0 } });
    const [one, two] = [cluster.connect(), cluster.connect()];
    await cluster.until(one.lock("job"));

    await expect(cluster.until(two.lock("job", { waitMs }))).rejects.toMatchObject({
      name: "NotAcquiredError",
      code: waitMs === 0 ? "locked" : "wait-timeout",
    });
  },
);

it("an acquire continues under a new session if its session expires while it waits", async () => {
  const cluster = await createTestCluster();
  const [one, two] = [cluster.connect(), cluster.connect()];
  const lock = await cluster.until(one.lock("job"));
  const waiting = two.withLock("job", () => "it worked");
  await cluster.advance(1_000);
  await cluster.expire(two);
  await cluster.until(lock.release());

  expect(await cluster.until(waiting)).toBe("it worked");
});
