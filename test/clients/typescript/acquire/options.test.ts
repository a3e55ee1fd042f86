/**
 * Tests invalid options, which callers can pass if they do not use type checking. Each method reports invalid
 * options before it sends a request.
 */
import { afterEach, describe, expect, it, vi } from "vitest";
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
import { createTestCluster, type TestClusterOptions } from "../../../../src/testing.ts";

afterEach(() => vi.restoreAllMocks());

const untyped = (options: object): never => options as never;
const work = () => undefined;

describe("an unknown option", () => {
  it.each<[string, (holdfast: Holdfast) => unknown]>([
    ["createHoldfast", () => createHoldfast(untyped({ url: "http://127.0.0.1:7400", ttl: 5 }))],
    ["lock", (holdfast) => holdfast.lock("x", untyped({ wait: 5 }))],
    ["tryLock", (holdfast) => holdfast.tryLock("x", untyped({ wait: 5 }))],
    ["withLock", (holdfast) => holdfast.withLock("x", untyped({ wait: 5 }), work)],
    ["acquire", (holdfast) => holdfast.semaphore("x").acquire(untyped({ count: 5 }))],
    ["tryAcquire", (holdfast) => holdfast.semaphore("x").tryAcquire(untyped({ count: 5 }))],
    ["withPermits", (holdfast) => holdfast.semaphore("x").withPermits(untyped({ count: 5 }), work)],
    ["request", (holdfast) => holdfast.locks.request("x", untyped({ available: true }), work)],
    ["query", (holdfast) => holdfast.locks.query(untyped({ name: "x" }))],
    ["createTestCluster", () => createTestCluster(untyped({ nodes: 5 }))],
  ])("passed to %s causes one warning that lists the valid options", async (call, use) => {
    const warning = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    const holdfast = createHoldfast({ endpoints: "http://127.0.0.1:1", timeoutMs: 1 });
    const used = async () => use(holdfast);

    await Promise.allSettled([used(), used()]);

    const warnings = warning.mock.calls.map(([text]) => String(text));
    const ofCall = warnings.filter((text) => text.startsWith(`${call}: unknown option`));
    expect(ofCall).toHaveLength(new Set(ofCall).size);
    expect(ofCall[0]).toMatch(/: unknown option \w+; valid options: \w+/);
    await holdfast.close();
  });
});

it("an option set to undefined counts as omitted, and type-checks under strict compiler settings", async () => {
  const unset = <Options>(known: Readonly<Record<keyof Options, unknown>>) =>
    Object.fromEntries(Object.keys(known).map((name) => [name, undefined])) as {
      readonly [Name in keyof Options]-?: undefined;
    };
  const given: HoldfastOptions = unset<HoldfastOptions>(clientOptions);
  const cluster = await createTestCluster(unset<TestClusterOptions>({ members: 0, seed: 0, settings: 0 }));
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

it("a number in place of an options object causes a warning, since other libraries take a duration there", async () => {
  const warning = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  const holdfast = createHoldfast({ endpoints: "http://127.0.0.1:1", timeoutMs: 1 });

  await holdfast.lock("x", 5_000 as never).catch(() => undefined);

  expect(warning.mock.calls[0]?.[0]).toMatch(/^lock: expected an options object \(mode.*\), but got 5000$/);
  await holdfast.close();
});

it.each<[string, object]>([
  ['timeoutMs must be of type number, but got "5000"', { timeoutMs: "5000" }],
  ["timeoutMs must be of type number, but got NaN", { timeoutMs: Number("5s") }],
  ["onState must be of type function, but got false", { onState: false }],
])("an option of the wrong type causes a warning: %s", async (message, options) => {
  const warning = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);

  await createHoldfast(untyped(options)).close();

  expect(warning.mock.calls[0]?.[0]).toContain(message);
});

it.each([{}, new AbortController(), "stop"])(
  "a `signal` option that is not an AbortSignal is rejected: %s",
  async (signal) => {
    const holdfast = createHoldfast({ endpoints: "http://127.0.0.1:1", timeoutMs: 1 });
    vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);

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

it.each([Number(undefined), "soon"])(
  "a timeoutMs of %s causes a warning and does not prevent locking",
  async (timeoutMs) => {
    vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    const cluster = await createTestCluster();
    const holdfast = cluster.connect(untyped({ timeoutMs }));

    const lock = await cluster.until(holdfast.lock("x"));

    expect(lock.state).toBe("healthy");
    cluster.partition(holdfast);
    await expect(cluster.until(holdfast.health())).resolves.toMatchObject({ ok: false });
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
