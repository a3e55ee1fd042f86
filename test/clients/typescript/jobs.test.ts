/** Tests what the library does with a job that is canceled, stale or ahead of the cluster's release. */
import { describe, expect, it } from "vitest";
import { VirtualApplication } from "../../support/virtual/library.ts";
import { createWorld, failing } from "../../support/virtual/world.ts";

const overdueAfterMs = 60_000;

describe("work that returns normally after its caller has canceled it", () => {
  it("is not recorded by `once`, which runs it again", async () => {
    const world = await createWorld();
    const { holdfast } = new VirtualApplication(world);
    const stop = new AbortController();

    const canceled = holdfast.once("a", "monday", { signal: stop.signal, overdueAfterMs }, () =>
      stop.abort(),
    );

    await expect(world.until(canceled)).rejects.toMatchObject({ code: "not-recorded" });
    expect(await world.job("a")).toMatchObject({ lastOutcome: "terminated", failures: 1 });
    expect(await world.until(holdfast.once("a", "monday", () => 1))).toEqual({ ran: true, result: 1 });
  });

  it("gives a monitored callback's result, but is no success of its job", async () => {
    const world = await createWorld();
    const { holdfast } = new VirtualApplication(world);
    const stop = new AbortController();

    const canceled = holdfast.withLock("a", { signal: stop.signal, overdueAfterMs }, () => stop.abort() ?? 1);

    expect([await world.until(canceled), (await world.job("a"))?.lastOutcome]).toEqual([1, "terminated"]);
  });
});

it("a waiting scheduled call is superseded by the next scheduled time", async () => {
  const world = await createWorld();
  const { holdfast } = new VirtualApplication(world);
  const stuck = await world.until(holdfast.lock("a"));
  const call = () => holdfast.once("a", { schedule: "* * * * *", timeZone: "UTC" }, ({ jobKey }) => jobKey);
  const stale = call().catch((error: unknown) => error);
  await world.advance(60_000);

  const newest = call();
  expect(await world.until(stale)).toMatchObject({ name: "NotAcquiredError", reason: "superseded" });
  await world.until(stuck.release());

  expect(await world.until(newest)).toEqual({ ran: true, result: "2020-01-01T00:01:00Z" });
});

it("a call with an invalid schedule is rejected before it gets the lock", async () => {
  const world = await createWorld();
  const app = new VirtualApplication(world);

  const call = app.holdfast.once("a", { schedule: "@daily", timeZone: "BST" }, () => 1);

  await expect(world.until(call)).rejects.toMatchObject({ code: "invalid" });
  expect(app.sent("start-attempt")).toEqual([]);
});

it.each([
  [Infinity, "config-conflict"],
  [3, true],
])("`once` gets %d rejections for the cluster's version, and ends with %s", async (times, result) => {
  const world = await createWorld();
  const tooOld = { status: 409, body: { code: "config-conflict", reason: "version" } };
  const { holdfast } = new VirtualApplication(world, { faults: failing("start-attempt", tooOld, times) });
  let hasRun = false;

  const ended = holdfast
    .once("a", "monday", () => (hasRun = true))
    .then(
      ({ ran }) => ran,
      ({ code }) => code,
    );

  expect([await world.until(ended), hasRun]).toEqual([result, result === true]);
});
