/** Tests in virtual time how long the library retries the record, report and release that end a hold. */
import { beforeEach, describe, expect, it } from "vitest";
import { VirtualApplication } from "../../../support/virtual/library.ts";
import { createWorld, failing, type World } from "../../../support/virtual/world.ts";

let world: World;

beforeEach(async () => {
  world = await createWorld();
});

const timeoutMs = 3_000;
const transient = [
  [503, "unavailable"],
  [500, "internal"],
  [401, "unauthenticated"],
] as const;

describe("a job's record", () => {
  it.each(transient)("is retried after %d %s while the hold is valid", async (status, code) => {
    const app = new VirtualApplication(world, {
      timeoutMs,
      faults: failing("report", { status, body: { code } }),
    });
    const job = app.holdfast.once("a", "monday", () => 1);
    await world.advance(20_000);

    app.faults = undefined;

    expect(await world.until(job)).toEqual({ ran: true, result: 1 });
  });

  it("is not written if a named holder's job loses its guard lock", async () => {
    const app = new VirtualApplication(world, { as: "ci" });
    const job = app.holdfast.once("a", "monday", ({ signal }) => world.sleep(10_000, signal).catch(() => 0));
    await world.advance(500);

    await world.revoke("a%23once");

    await expect(world.until(job)).rejects.toMatchObject({ reason: "revoked" });
    expect([app.records, world.nowMs < 10_000]).toEqual([[], true]);
  });

  it("is not retried if it is forbidden", async () => {
    const app = new VirtualApplication(world, {
      faults: failing("report", { status: 403, body: { code: "forbidden" } }),
    });

    await expect(world.until(app.holdfast.once("a", "monday", () => 1))).rejects.toMatchObject({
      code: "not-recorded",
    });
    expect([app.records.length, (await world.lock("a")).state]).toEqual([1, "free"]);
  });

  it("fails with the lease, but is still written before the release", async () => {
    const { holdfast } = new VirtualApplication(world, { timeoutMs });
    const job = holdfast.once("a", "monday", () => world.restart(25_000));

    await expect(world.until(job)).rejects.toMatchObject({
      code: "not-recorded",
      cause: { reason: "lapsed" },
    });
    await world.advance(15_000);

    expect(await world.until(holdfast.once("a", "monday", { waitMs: 0 }, () => 1))).toMatchObject({
      ran: false,
    });
  });
});

describe("a step's report", () => {
  it.each(transient)("is retried after %d %s if the step is monitored", async (status, code) => {
    const app = new VirtualApplication(world, {
      as: "ci",
      faults: failing("report", { status, body: { code } }),
    });
    const step = app.holdfast.withLock("a", { overdueAfterMs: 600_000 }, () => 1);
    await world.advance(20_000);

    app.faults = undefined;
    await world.until(step);

    expect(await world.job("a")).toMatchObject({ lastOutcome: "succeeded" });
  });

  it("is not retried otherwise", async () => {
    const app = new VirtualApplication(world, {
      as: "ci",
      faults: failing("report", { status: 500, body: { code: "internal" } }),
    });

    const failed = app.holdfast.once("a", "monday", () => Promise.reject(new Error("failed")));

    await expect(world.until(failed)).rejects.toThrow("failed");
    expect(app.sent("report")).toHaveLength(1);
  });
});

describe("a release", () => {
  it("follows a grant that has overtaken a shutdown, which another hold delays", async () => {
    const { holdfast } = new VirtualApplication(world, {
      onLock: (event) => void (event.name === "a" && event.kind === "granted" && holdfast.shutdown()),
    });
    await world.until(holdfast.lock("b"));

    await expect(world.until(holdfast.lock("a"))).rejects.toMatchObject({ code: "closed" });

    expect([(await world.lock("a")).state, (await world.lock("b")).state]).toEqual(["free", "held"]);
  });

  it.each([...transient, [403, "forbidden"] as const])(
    "is retried after %d %s while another hold renews the session",
    async (status, code) => {
      const app = new VirtualApplication(world, {
        timeoutMs,
        faults: failing("DELETE claims", { status, body: { code } }),
      });
      const other = await world.until(app.holdfast.lock("b"));
      const lock = await world.until(app.holdfast.lock("a"));
      await expect(world.until(lock.release())).rejects.toThrow();
      await world.advance(20_000);

      app.faults = undefined;
      await world.advance(2_000);

      expect([(await world.lock("a")).state, other.state]).toEqual(["free", "healthy"]);
    },
  );

  it("that never succeeds lets the session expire, and is then given up", async () => {
    const app = new VirtualApplication(world, {
      faults: failing("DELETE claims", { status: 403, body: { code: "forbidden" } }),
    });
    const lock = await world.until(app.holdfast.lock("a"));

    await expect(world.until(lock.release())).rejects.toMatchObject({ code: "forbidden" });
    await world.advance(21_000);

    expect(await world.lock("a")).toMatchObject({ state: "free" });
    expect(app.sent("DELETE claims").at(-1)?.atMs).toBeLessThan(15_000);
  });
});

it.each([90, 2_000])(
  "a named holder that learns of its max-hold with a grant delayed by %d ms is not told of that loss again",
  async (responseDelayMs) => {
    const application = new VirtualApplication(world, { as: "pipeline" });
    const { holdfast } = application;
    application.faults = ({ body }) => ("maxHoldMs" in body ? { responseDelayMs } : undefined);
    const late = world.until(holdfast.withLock("a", { maxHoldMs: 30 }, () => 1));
    await expect(late).rejects.toMatchObject({ code: "lock-lost", reason: "max-hold" });
    application.faults = undefined;

    expect(await world.until(holdfast.withLock("a", () => 2))).toBe(2);
  },
);
