/** `deadlineMs`, and `tryLock` in a request handler, in virtual time. */
import { beforeEach, describe, expect, it } from "vitest";
import { VirtualApplication } from "../../../support/virtual/library.ts";
import { createWorld, failing, type World } from "../../../support/virtual/world.ts";

let world: World;
let app: VirtualApplication;

beforeEach(async () => {
  world = await createWorld();
  app = new VirtualApplication(world);
});

async function failureOf(call: Promise<unknown>) {
  const startMs = world.nowMs;
  const error = await world.until(call.catch((each: unknown) => each));
  return { error, ms: world.nowMs - startMs };
}

describe("a call with a deadline of 500 ms", () => {
  const options = { deadlineMs: 500 };

  it("names the holder of a taken lock", async () => {
    await world.until(new VirtualApplication(world, { label: "rival" }).holdfast.lock("a"));

    const { error, ms } = await failureOf(app.holdfast.lock("a", options));

    expect(error).toMatchObject({ code: "wait-timeout", blockedBy: [{ label: "rival" }] });
    expect(ms).toBeLessThanOrEqual(700);
  });

  it("reports a taken lock, even if the cluster falls silent during the wait", async () => {
    await world.until(new VirtualApplication(world).holdfast.lock("a"));
    world.host.after(200, () => (app.faults = () => "undelivered"));
    world.host.after(200, () => world.killLeader());

    const { error, ms } = await failureOf(app.holdfast.lock("a", options));

    expect(error).toMatchObject({ name: "NotAcquiredError" });
    expect(ms).toBeLessThanOrEqual(700);
  });

  it("fails as unavailable while its session does not open", async () => {
    app.faults = () => "undelivered";

    const { error, ms } = await failureOf(app.holdfast.withLock("a", options, () => undefined));

    expect(error).toMatchObject({ name: "UnavailableError", statusCode: 503 });
    expect(ms).toBeLessThanOrEqual(700);
  });

  it("releases a grant whose response was lost", async () => {
    app.faults = failing("POST claims", "no-response");

    const { error, ms } = await failureOf(app.holdfast.tryLock("a", options));
    await world.advance(100);

    expect(error).toMatchObject({ name: "IndeterminateError", statusCode: 503 });
    expect(ms).toBeLessThanOrEqual(700);
    expect((await world.lock("a")).holders).toEqual([]);
  });

  it("fails in the call queue without being sent", async () => {
    await world.until(app.holdfast.lock("opens the session"));
    app.faults = failing("POST claims", "undelivered");
    for (let i = 0; i < 512; i++) app.holdfast.lock(`${i}`).catch(() => undefined);

    const { error, ms } = await failureOf(app.holdfast.lock("last", options));

    expect(error).toMatchObject({ name: "UnavailableError" });
    expect(ms).toBeLessThanOrEqual(700);
    expect([
      app.sent("POST claims").filter(({ body }) => body["lock"] === "last"),
      app.sent("DELETE claims"),
    ]).toEqual([[], []]);
  });

  it("limits neither its callback nor its release", async () => {
    app.faults = failing("DELETE claims", { responseDelayMs: 2_000 });

    const result = app.holdfast.withLock("a", options, async (lock) => {
      await world.sleep(2_000);
      return lock.state;
    });

    expect(await world.until(result)).toBe("healthy");
  });

  it("is still canceled by its signal", async () => {
    app.faults = () => "undelivered";
    const controller = new AbortController();
    world.host.after(100, () => controller.abort("gone"));

    expect((await failureOf(app.holdfast.lock("a", { ...options, signal: controller.signal }))).error).toBe(
      "gone",
    );
  });
});

describe("a queued call with a wait limit of 3 s", () => {
  beforeEach(() => world.until(new VirtualApplication(world, { label: "rival" }).holdfast.lock("a")));

  it("names the holder on a slow network", async () => {
    app.faults = () => ({ responseDelayMs: 200 });

    const { error } = await failureOf(app.holdfast.lock("a", { waitMs: 3_000 }));

    expect(error).toMatchObject({ code: "wait-timeout", blockedBy: [{ label: "rival" }] });
  });

  it.each([
    [undefined, 4_200],
    [3_000, 3_200],
  ])("with a deadline of %s ms, ends within %d ms if the cluster falls silent", async (deadlineMs, msMax) => {
    world.host.after(200, () => (app.faults = () => "undelivered"));
    world.host.after(200, () => world.killLeader());

    const { error, ms } = await failureOf(app.holdfast.lock("a", { waitMs: 3_000, deadlineMs }));

    expect([error, ms <= msMax]).toMatchObject([{ name: "NotAcquiredError" }, true]);
  });
});

it("a named holder, which cannot withdraw its claim, learns of a grant that arrives after its wait limit", async () => {
  const rival = await world.until(app.holdfast.lock("a"));
  const named = new VirtualApplication(world, { as: "ci" });
  const call = named.holdfast.lock("a", { waitMs: 3_000 });
  named.faults = failing("GET claims", { responseDelayMs: 2_500 });
  await world.advance(2_900);

  await world.until(rival.release());

  expect(await world.until(call)).toHaveProperty("fence");
});

it("a deadline that is a point in time is rejected", async () => {
  await expect(app.holdfast.lock("a", { deadlineMs: Date.now() + 500 })).rejects.toThrow(TypeError);
});

it("tryLock returns undefined for a lock that its callback took, but throws for the callback's own", async () => {
  const { holdfast } = app;
  const nameOf = (call: Promise<unknown>) => call.catch((error: Error) => error.name);

  const results = holdfast.withLock("outer", async () => {
    await Promise.all([holdfast.lock("a"), holdfast.tryLock("b")]);
    const calls = [
      holdfast.tryLock("a"),
      holdfast.tryLock("b"),
      holdfast.tryLock("outer"),
      holdfast.lock("a"),
    ];
    return Promise.all(calls.map(nameOf));
  });

  expect(await world.until(results)).toEqual([undefined, undefined, "AlreadyHeldError", "AlreadyHeldError"]);
});

describe("a call for the lock of a callback whose async context it has", () => {
  it("is granted once that callback has returned, as the next job of a shared queue must be", async () => {
    const { holdfast } = app;
    let other: Promise<string> | undefined;

    await world.until(
      holdfast.withLock("a", async () => {
        other = holdfast.withLock("a", () => "granted");
        await world.sleep(5_000);
      }),
    );

    expect(await world.until(other as Promise<string>)).toBe("granted");
  });

  it("fails after the client's timeout if the callback waits for it, and leaves no claim", async () => {
    const { holdfast } = app;

    const { error, ms } = await failureOf(
      holdfast.withLock("a", () => holdfast.withLock("a", () => undefined)),
    );

    expect(error).toMatchObject({ name: "AlreadyHeldError" });
    expect(Math.round(ms / 1_000)).toBe(10);
    expect(await world.until(holdfast.tryLock("a"))).toBeDefined();
  });
});
