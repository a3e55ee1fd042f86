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
    { ran: false, note: "2020-01-01T00:00:00Z" },
    { ran: true, result: "2020-01-01T00:01:00Z" },
  ]);
});
