/**
 * Tests invalid options, which callers can pass if they do not use type checking. Each method reports invalid
 * options before it sends a request.
 */
import { describe, expect, it } from "vitest";
import {
  clientOptions,
  type ElectOptions,
  electOptions,
  type LockOptions,
  lockOptions,
  type PermitOptions,
  permitOptions,
} from "../../../../src/clients/typescript/acquire/options.ts";
import { createHoldfast, type Holdfast, type HoldfastOptions } from "../../../../src/index.ts";
import { VirtualCluster } from "../../../../src/testing/cluster.ts";
import { createTestCluster, type TestClusterOptions } from "../../../../src/testing.ts";

const untyped = (options: object): never => options as never;
const work = () => undefined;

describe("a call throws TypeError, without a request,", () => {
  const daily = { schedule: "@daily", timeZone: "UTC" };

  it.each<[string, (holdfast: Holdfast) => unknown]>([
    ["createHoldfast", () => createHoldfast(untyped({ endpoint: "http://127.0.0.1:1" }))],
    ["createHoldfast, without a value", () => createHoldfast(untyped({ endpoint: undefined }))],
    ["semaphore", (holdfast) => holdfast.semaphore("x", untyped({ size: 5 }))],
    ["observe", (holdfast) => holdfast.observe("x", untyped({ every: 5 }))],
    ["changes", (holdfast) => holdfast.changes("x", untyped({ after: 5 }))],
    ["connect", () => new VirtualCluster({}).connect(untyped({ ttl: 5 }))],
  ])("for an unknown option of %s", (_, use) => {
    const holdfast = createHoldfast({ endpoints: "http://127.0.0.1:1", timeoutMs: 1 });

    expect(() => use(holdfast)).toThrow(TypeError);
  });

  it.each<[string, (holdfast: Holdfast) => Promise<unknown>]>([
    ["lock", (holdfast) => holdfast.lock("x", untyped({ wait: 5 }))],
    ["tryLock", (holdfast) => holdfast.tryLock("x", untyped({ waitMs: 5 }))],
    ["withLock", (holdfast) => holdfast.withLock("x", untyped({ wait: 5 }), work)],
    ["a lock in a list", (holdfast) => holdfast.lock([untyped({ lock: "x", shared: true })])],
    ["a semaphore in a list", (holdfast) => holdfast.lock([untyped({ semaphore: "x", count: 4 })])],
    ["acquire", (holdfast) => holdfast.semaphore("x").acquire(untyped({ count: 5 }))],
    ["tryAcquire", (holdfast) => holdfast.semaphore("x").tryAcquire(untyped({ waitMs: 5 }))],
    ["withPermits", (holdfast) => holdfast.semaphore("x").withPermits(untyped({ count: 5 }), work)],
    ["once", (holdfast) => holdfast.once("x", "key", untyped({ mode: "shared" }), work)],
    ["a schedule", (holdfast) => holdfast.once("x", untyped({ ...daily, dueWithin: 5 }), work)],
    ["a job's number", (holdfast) => holdfast.once("x", untyped({ newer: 1, rerun: true }), work)],
    ["elect", (holdfast) => holdfast.elect("x", untyped({ ttlMs: 5 }), work)],
    ["shutdown", (holdfast) => holdfast.shutdown(untyped({ timeout: 5 }))],
    ["request", (holdfast) => holdfast.locks.request("x", untyped({ available: true }), work)],
    ["query", (holdfast) => holdfast.locks.query(untyped({ name: "x" }))],
    ["createTestCluster", () => createTestCluster(untyped({ nodes: 5 }))],
    ["a test cluster's settings", () => createTestCluster({ settings: untyped({ ttlMs: 5 }) })],
  ])("as a rejection, for an unknown option of %s", async (_, use) => {
    const holdfast = createHoldfast({ endpoints: "http://127.0.0.1:1", timeoutMs: 1 });

    await expect(use(holdfast)).rejects.toThrow(TypeError);
  });

  it("that lists the valid options, or the expected type, but no secret", () => {
    const holdfast = createHoldfast();
    const messages = [
      () => holdfast.observe("x", untyped({ every: 5 })),
      () => holdfast.observe("x", 5_000 as never),
      () => holdfast.observe("x", untyped(AbortSignal.abort())),
      () => createHoldfast(untyped({ timeoutMs: "5000" })),
      () => createHoldfast({ timeoutMs: Number("5s") }),
      () => createHoldfast(untyped({ onState: false })),
      () => createHoldfast(untyped({ token: Buffer.from("hft_secret") })),
    ].map((call) => {
      try {
        return call();
      } catch (error) {
        return String(error);
      }
    });

    expect(messages).toMatchInlineSnapshot(`
      [
        "TypeError: observe: unknown option every; valid options: signal, everyMs",
        "TypeError: observe: expected an options object (signal, everyMs), but got 5000",
        "TypeError: observe: expected an options object (signal, everyMs), but got AbortSignal",
        "TypeError: createHoldfast: timeoutMs must be of type number, but got string",
        "TypeError: createHoldfast: timeoutMs must be of type number, but got NaN",
        "TypeError: createHoldfast: onState must be of type function, but got false",
        "TypeError: createHoldfast: token must be of type string or function, but got Uint8Array",
      ]
    `);
  });
});

it("an option set to undefined counts as omitted, and type-checks under strict compiler settings", async () => {
  const unset = <Options>(known: Readonly<Record<keyof Options, unknown>>) =>
    Object.fromEntries(Object.keys(known).map((name) => [name, undefined])) as {
      readonly [Name in keyof Options]-?: undefined;
    };
  const given: HoldfastOptions = unset<HoldfastOptions>(clientOptions);
  const cluster = await createTestCluster(
    unset<TestClusterOptions>({ members: 0, seed: 0, settings: 0, realWaitMs: 0 }),
  );
  const holdfast = cluster.connect(given);
  const permits = unset<PermitOptions>(permitOptions);

  const held = await cluster.until(
    Promise.all([
      holdfast.lock("a", unset<LockOptions>(lockOptions)),
      holdfast.semaphore("b", { capacity: 2, permits: 2 }).acquire(permits),
      holdfast.elect("c", unset<ElectOptions>(electOptions), ({ name }) => ({ name, state: "healthy" })),
      holdfast
        .semaphore("d", { capacity: 2 })
        .withPermits({ ...permits, attempts: undefined }, (lock) => lock),
    ]),
  );

  expect(held.map((lock) => `${lock?.name} ${lock?.state}`)).toEqual([
    "a healthy",
    "b healthy",
    "c healthy",
    "d released",
  ]);
});

it.each([{}, new AbortController()])(
  "a `signal` option that is not an AbortSignal is rejected: %s",
  async (signal) => {
    const holdfast = createHoldfast({ endpoints: "http://127.0.0.1:1", timeoutMs: 1 });

    // If an attempt had already started, its unhandled rejection would crash the process.
    for (const call of ["lock", "tryLock"] as const)
      await expect(holdfast[call]("x", untyped({ signal }))).rejects.toThrow(/signal must be an AbortSignal/);
    await expect(holdfast.elect("x", untyped({ signal }), work)).rejects.toThrow(
      /signal must be an AbortSignal/,
    );
    await expect(holdfast.lock("x", untyped({ signal: null }))).rejects.toThrow(/no node is responding/);
    await holdfast.close();
  },
);

it("withLock() rejects a missing callback, and lock() rejects an empty list", async () => {
  const holdfast = createHoldfast();
  const swapped: unknown[] = [work, { waitMs: 5 }];

  await expect(holdfast.withLock("x", ...(swapped as [never, never]))).rejects.toThrow("must be a function");
  await expect(holdfast.lock(untyped([]))).rejects.toMatchObject({ code: "invalid" });

  await holdfast.close();
});

it.each<Required<HoldfastOptions>["endpoints"]>([
  "http://127.0.0.1:7400",
  "127.0.0.1:7400, http://127.0.0.1:7401",
  ["http://127.0.0.1:7400"],
])("createHoldfast accepts the endpoints %j", async (endpoints) => {
  await createHoldfast({ endpoints }).close();
});

it("createHoldfast rejects invalid endpoints and lists them in the error", () => {
  expect(() => createHoldfast({ endpoints: "http://" })).toThrow("http:// is not a valid node address");
  expect(() => createHoldfast({ endpoints: "" })).toThrow("at least one node address is required");
  // The URL parser treats a bare number as an IPv4 address.
  for (const endpoints of ["redis://127.0.0.1:7400", "7400", "http://7400", "7400:7401"])
    expect(() => createHoldfast({ endpoints }), endpoints).toThrow("not a valid node address");
});
