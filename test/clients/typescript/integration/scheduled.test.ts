/** A scheduled job follows the test cluster's virtual clock, which starts at the beginning of 2020. */
import { expect, it } from "vitest";
import { createTestCluster } from "../../../../src/testing.ts";

it("a scheduled job runs once per virtual minute", async () => {
  const cluster = await createTestCluster();
  const client = cluster.connect();
  const tick = () =>
    cluster.until(client.once("job", { schedule: "* * * * *", timeZone: "UTC" }, ({ jobKey }) => jobKey));

  const results = [await tick(), await tick(), await cluster.advance(60_000).then(tick)];

  expect(results).toEqual([
    { ran: true, result: "2020-01-01T00:00:00Z" },
    { ran: false, note: "" },
    { ran: true, result: "2020-01-01T00:01:00Z" },
  ]);
});

it("a schedule with a minimum hold is rejected before it can block other hosts", async () => {
  const cluster = await createTestCluster();
  const client = cluster.connect();
  const schedule = { schedule: "@daily", timeZone: "UTC" };
  cluster.setClock(client, 3_600_000);

  const error = await cluster.until(
    client.once("job", schedule, { minHoldMs: 60_000 }, () => 1).catch(String),
  );
  const next = await cluster.until(cluster.connect().once("job", schedule, { waitMs: 0 }, () => 1));

  expect(error).toContain("remove minHoldMs");
  expect(next.ran).toBe(true);
});

it.each([
  ["an error whose message is an object", Object.assign(new Error(), { message: { status: 500 } })],
  ["an object without a prototype", Object.create(null)],
])("a job with keepError rethrows %s", async (_, thrown) => {
  const cluster = await createTestCluster();
  const options = { overdueAfterMs: 60_000, keepError: true };

  const job = cluster.connect().once("job", "k", options, () => Promise.reject(thrown));

  await expect(cluster.until(job)).rejects.toBe(thrown);
});
