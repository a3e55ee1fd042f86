/** Tests the client's `once` (Guarantees §4). */
import { afterEach, beforeEach, expect, it } from "vitest";
import {
  createHoldfast,
  type Holdfast,
  type HoldfastOptions,
  type Lock,
  LockLostError,
  NotAcquiredError,
} from "../../../../src/index.ts";
import { createTestCluster, type TestCluster } from "../../../../src/testing.ts";
import { startServer } from "../../../server/frontend/harness.ts";

let cluster: TestCluster;
const clients: Holdfast[] = [];

beforeEach(async () => {
  cluster = await createTestCluster();
});

afterEach(async () => {
  for (const one of clients.splice(0)) void one.close();
  await cluster.advance(5_000);
});

function connect(options: HoldfastOptions = {}): Holdfast {
  const client = cluster.connect({ ttlMs: 10_000, lockDelayMs: 0, ...options });
  clients.push(client);
  return client;
}

/** Creates a job that resolves `started` when it begins and runs until `finish` is called. */
function slowWork() {
  let finish = (): void => undefined;
  let start: (lock: Lock) => void;
  const started = new Promise<Lock>((resolve) => (start = resolve));
  const work = (lock: Lock) => {
    start(lock);
    return new Promise<void>((resolve) => (finish = resolve));
  };
  return { work, started, finish: () => finish() };
}

it("once() runs a job only once per key across all clients, but lets the next caller retry a failed job", async () => {
  const [one, two] = [connect(), connect()];
  await expect(one.once("report", "monday", () => Promise.reject(new Error("no data")))).rejects.toThrow(
    "no data",
  );

  const results = [
    await two.once("report", "monday", () => 1),
    await one.once("report", "tuesday", { waitMs: 0 }, () => 2),
    await one.once("report", "monday", () => 3),
  ];

  expect(results).toEqual([
    { ran: true, result: 1 },
    { ran: true, result: 2 },
    { ran: false, note: "" },
  ]);
});

it("once() with `newer` runs only for a higher key, and rejects a non-numeric note", async () => {
  const holdfast = connect();
  const ran = [];
  for (const newer of [9, 10, 9, 10]) ran.push((await holdfast.once("deploy", { newer }, () => 0)).ran);
  await holdfast.withLock("mixed", (lock) => lock.write("monday"));

  expect(ran).toEqual([true, true, false, false]);
  await expect(holdfast.once("mixed", { newer: 1 }, () => 0)).rejects.toThrow("numeric note");
});

it.each(["", 7, { newer: -1 }, undefined])("once() rejects the key %j", async (key) => {
  await expect(connect().once("a", key as string, () => 0)).rejects.toThrow(TypeError);
});

it.each(["\ud800", "a\0b", "x".repeat(5_000)])(
  "once() does not start a job if its key cannot be stored verbatim",
  async (key) => {
    let isStarted = false;

    await expect(connect().once("a", key, () => (isStarted = true))).rejects.toMatchObject({
      code: "invalid",
    });
    expect(isStarted).toBe(false);
  },
);

it("concurrent once() calls exclude each other even if their clients share a named holder", async () => {
  const [one, two] = [connect({ as: "pipeline" }), connect({ as: "pipeline" })];
  const slow = slowWork();
  const first = one.once("migrate", "v7", slow.work);
  await slow.started;

  const others = [one, two].map((client) => client.once("migrate", "v7", () => "again"));
  await expect(two.once("migrate", "v8", { waitMs: 0 }, () => 0)).rejects.toThrow(NotAcquiredError);
  slow.finish();

  expect((await Promise.all([first, ...others])).map(({ ran }) => ran)).toEqual([true, false, false]);
});

it("a named holder's job reads the note that the job before it has written", async () => {
  const slow = slowWork();
  const first = connect({ as: "pipeline" }).once("import", "monday", slow.work);
  const lock = await slow.started;
  const second = connect({ as: "pipeline" }).once("import", "tuesday", ({ note }) => note);
  await cluster.advance(100);

  await lock.write("5000");
  slow.finish();

  expect((await Promise.all([first, second]))[1]).toEqual({ ran: true, result: "5000" });
});

it("once() with a named holder aborts the job and does not record it if the job's guard lock is revoked", async () => {
  const server = await startServer();
  const holdfast = createHoldfast({ endpoints: server.url, as: "pipeline", lockDelayMs: 0 });
  const slow = slowWork();
  const job = holdfast.once("migrate", "v7", slow.work);
  const lock = await slow.started;
  const [guard] = (await server.request("GET", "/v1/locks/migrate%23once")).body["holders"] as {
    claimId: string;
  }[];

  await server.request("POST", `/v1/claims/${guard?.claimId}:revoke`, { reason: "a test" });
  await new Promise((resolve) => lock.signal.addEventListener("abort", resolve));
  slow.finish();

  await expect(job).rejects.toThrow(LockLostError);
  expect((await holdfast.once("migrate", "v7", () => 0)).ran).toBe(true);
  await holdfast.close();
  await server.close();
});
