/** Tests in virtual time that a lease behaves the same, whichever thread renews it. */

import { MessagePort } from "node:worker_threads";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { createRequests } from "../../../../src/clients/typescript/routing/requests.ts";
import { type ApplicationOptions, VirtualApplication } from "../../../support/virtual/library.ts";
import { createWorld, failing, VirtualProcess, type World } from "../../../support/virtual/world.ts";

let world: World;

beforeEach(async () => {
  world = await createWorld();
});

const leaseMs = 13_500;

async function hold(options: ApplicationOptions = {}, isCrashing = false) {
  const app = new VirtualApplication(world, options);
  // The client's clock and the thread's must differ.
  await world.advance(2_000);
  const lock = await world.until(app.holdfast.lock("a", { lockDelayMs: 0 }));
  await world.advance(500);
  if (isCrashing) app.crashThread();
  const keepalives = () => [...app.sent("keepalive"), ...(app.thread?.sent("keepalive") ?? [])];
  return { app, lock, signal: lock.signal, keepalives };
}

describe.each([
  ["without a thread", () => hold({ maxStallMs: 0 })],
  ["while the thread is starting", () => hold({ threadStartMs: 600_000 })],
  ["when the thread takes over late", () => hold({ threadStartMs: 4_000 })],
  ["while the thread is running", () => hold()],
  ["after the thread has crashed", () => hold({}, true)],
])("%s, a lease", (_, start) => {
  it("is renewed", async () => {
    const { lock } = await start();

    await world.advance(20_000);

    expect(lock.state).toBe("healthy");
  });

  it("counts from the request, and explains its lapse", async () => {
    const { app, lock, signal, keepalives } = await start();
    const late = failing("keepalive", { responseDelayMs: 2_000 }, 1);
    app.faults = (request) => late(request) ?? "undelivered";
    await world.waitFor(() => keepalives().length);

    await world.advance(Number(keepalives()[0]?.atMs) + leaseMs - 1 - world.nowMs);
    expect([signal.aborted, lock.remainingMs()]).toEqual([false, 1]);
    await world.advance(1);

    expect(signal.reason).toMatchObject({
      reason: "lapsed",
      certain: false,
      message: expect.stringContaining("http://n1"),
    });
  });

  it("reports a revocation, and ends the hold before its grace period does", async () => {
    const { lock, signal } = await start();

    await world.revoke("a", 10_000);
    await world.advance(2_000);
    expect(lock.revocation).toBeDefined();
    await world.advance(8_000);

    expect(signal.reason).toMatchObject({ reason: "revoked" });
  });

  it("acknowledges an ended hold only once it is released", async () => {
    const { app, lock, signal } = await start();
    const other = await world.until(app.holdfast.lock("b", { lockDelayMs: 0 }));
    await world.revoke("b");
    await world.revoke("a");
    await world.advance(2_000);
    expect(signal.reason).toMatchObject({ reason: "revoked", certain: true });

    await expect(other.release()).rejects.toMatchObject({ reason: "revoked" });
    await world.advance(2_000);
    expect([(await world.lock("a")).state, (await world.lock("b")).state]).toEqual(["delayed", "free"]);
    await expect(lock.release()).rejects.toMatchObject({ reason: "revoked" });
    await world.advance(100);

    expect(await world.lock("a")).toMatchObject({ state: "free" });
  });

  it("ends with its session", async () => {
    const { signal } = await start();

    await world.killSession("a");
    await world.advance(2_000);

    expect(signal.reason).toMatchObject({ reason: "session-killed", certain: true });
  });

  it("is no longer renewed after the client is closed", async () => {
    const { app, keepalives } = await start();

    await world.until(app.holdfast.close());
    await world.advance(6_000);

    expect(keepalives()).toEqual([]);
  });
});

describe("a main thread that is blocked from 20 s to 45 s", () => {
  it.each([
    [{ threadStartMs: 100 }, "healthy"],
    [{ threadStartMs: 18_000 }, "healthy"],
    [{ threadStartMs: 25_000 }, "healthy"],
    [{ threadStartMs: 40_000 }, "unknown"],
    [{ maxStallMs: 5_000 }, "unknown"],
  ])("with %j finds its lock %s", async (options, state) => {
    const { app, lock } = await hold(options);
    await world.advance(20_000);

    app.machine.pause();
    await world.advance(25_000);
    app.machine.resume();

    expect(lock.state).toBe(state);
  });
});

it("a revocation is not forgotten if the thread starts from an older lease", async () => {
  const { app, lock } = await hold({ threadStartMs: 4_000 });
  await world.revoke("a", 8_000);
  // The thread misses the main thread's updates, as it does when they cross with its start.
  const post = vi.spyOn(MessagePort.prototype, "postMessage").mockReturnValue();
  await world.advance(3_000);
  post.mockRestore();
  app.faults = () => "undelivered";

  await world.advance(5_000);

  expect(app.thread?.sent("keepalive")).not.toEqual([]);
  expect(lock.signal.reason).toMatchObject({ reason: "revoked" });
});

it("the main thread stops renewing once the thread runs, but notices the deadline if that hangs", async () => {
  const { app, signal } = await hold();

  app.thread?.machine.pause();
  await world.advance(leaseMs);

  expect([signal.aborted, app.sent("keepalive")]).toEqual([true, []]);
});

it("a session is not renewed in the cluster that has replaced its own", async () => {
  const { host, requests: sent } = new VirtualProcess(world);
  const requests = createRequests({
    endpoints: world.endpoints,
    clusterId: "testing",
    timeoutMs: 9_000,
    host,
  });
  const request = {
    method: "POST",
    path: "/v1/sessions/s:keepalive",
    leaseLeftMs: 9_000,
    onFailure() {},
  } as const;

  const response = await world.until(requests.keepAlive({ ...request, clusterId: "old" }));

  expect([response?.status, sent]).toEqual([410, []]);
});

it.each([0, 100])(
  "a thread that starts after %i ms renews although the only endpoint fails first",
  async (threadStartMs) => {
    world = await createWorld({ members: 3 });
    const app = new VirtualApplication(world, { threadStartMs });
    const lock = await world.until(app.holdfast.lock("a"));

    app.faults = ({ origin }) => (world.endpoints.includes(origin) ? "undelivered" : undefined);
    // That is the leader, and virtual followers do not proxy.
    world.killLeader();
    await world.advance(leaseMs);

    expect(lock.state).toBe("healthy");
  },
);

it("prompt keepalives in the thread let the main thread resend early again after a slow response", async () => {
  world = await createWorld({ members: 3 });
  const endpoints = ["http://n1", "http://n2", "http://n3"];
  const app = new VirtualApplication(world, { endpoints, faults: () => ({ responseDelayMs: 600 }) });
  await world.until(app.holdfast.lock("a"));
  app.faults = undefined;
  await world.advance(60_000);
  app.faults = failing("GET cluster", "undelivered", 1);

  const health = await world.until(app.holdfast.health());

  expect(health).toMatchObject({ ok: true });
});
