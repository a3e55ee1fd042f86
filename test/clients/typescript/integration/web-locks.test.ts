/**
 * Tests `holdfast.locks`. The rules of the specification also run against `navigator.locks`, which Node.js has
 * since version 24.
 */
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { WebLocks } from "../../../../src/clients/typescript/web-locks.ts";
import type { Holdfast } from "../../../../src/index.ts";
import { createTestCluster, type TestCluster } from "../../../../src/testing.ts";

const native = (globalThis as { navigator?: { locks?: WebLocks } }).navigator?.locks;
const shared = { mode: "shared" } as const;
let cluster: TestCluster;
let one: Holdfast;
let two: Holdfast;

beforeEach(async () => {
  cluster = await createTestCluster();
  [one, two] = [cluster.connect({ lockDelayMs: 0 }), cluster.connect({ lockDelayMs: 0 })];
});

afterEach(() => cluster.until(Promise.all([one.close(), two.close()])));

for (const name of ["holdfast.locks", "navigator.locks"])
  describe.skipIf(name === "navigator.locks" && native === undefined)(name, () => {
    let locks: WebLocks;
    let settled: <T>(promise: Promise<T>) => Promise<T>;

    beforeEach(() => {
      const isNative = name === "navigator.locks";
      locks = isNative ? (native as WebLocks) : one.locks;
      settled = (promise) => (isNative ? promise : cluster.until(promise));
    });

    it("passes the lock to the callback and resolves with its result", async () => {
      expect(await locks.request("a", (lock) => [lock?.name, lock?.mode])).toEqual(["a", "exclusive"]);
      expect(await locks.request("a", shared, (lock) => lock?.mode)).toBe("shared");
    });

    it("grants requests for one name in the order of the calls", async () => {
      const order: number[] = [];

      await settled(Promise.all([1, 2, 3, 4].map((n) => locks.request("a", () => order.push(n)))));

      expect(order).toEqual([1, 2, 3, 4]);
    });

    it.each([
      ["exclusive", "exclusive", undefined],
      ["exclusive", "shared", undefined],
      ["shared", "exclusive", undefined],
      ["shared", "shared", "shared"],
    ] as const)(
      "with the lock held in %s mode, an ifAvailable request in %s mode gets %s",
      async (outer, inner, expected) => {
        const nested = () => locks.request("a", { mode: inner, ifAvailable: true }, (lock) => lock?.mode);

        expect(await locks.request("a", { mode: outer }, nested)).toBe(expected);
      },
    );

    it("grants a shared request inside a shared hold", async () => {
      expect(await locks.request("a", shared, () => locks.request("a", shared, () => "held"))).toBe("held");
    });

    it("queues a request for the callback's own lock, without delaying the callback's other requests", async () => {
      const order: string[] = [];
      let again: Promise<unknown> = Promise.resolve();

      await locks.request("a", async () => {
        again = locks.request("a", () => order.push("again"));
        await locks.request("b", () => order.push("other"));
        order.push("outer");
      });
      await settled(again);

      expect(order).toEqual(["other", "outer", "again"]);
    });

    it("rejects with the callback's error and releases the lock", async () => {
      const error = new RangeError("from the callback");

      await expect(locks.request("a", () => Promise.reject(error))).rejects.toBe(error);

      expect(await locks.request("a", { ifAvailable: true }, (lock) => lock?.name)).toBe("a");
    });

    it.each<[object, string]>([
      [{ mode: "read" }, "TypeError"],
      [{ mode: null }, "TypeError"],
      [{ signal: "stop" }, "TypeError"],
      [{ signal: new AbortController().signal, ifAvailable: true }, "NotSupportedError"],
      [{ signal: new AbortController().signal, steal: true }, "NotSupportedError"],
      [{ steal: true, ifAvailable: true }, "NotSupportedError"],
      [{ steal: true, mode: "shared" }, "NotSupportedError"],
      [{ signal: AbortSignal.abort() }, "AbortError"],
    ])("rejects the options %j with %s", async (options, errorName) => {
      await expect(locks.request("a", options, () => "held")).rejects.toMatchObject({ name: errorName });
    });

    it("rejects an aborted request with the signal's reason, and never runs its callback", async () => {
      const controller = new AbortController();
      const calls: string[] = [];

      await locks.request("a", async () => {
        const waiting = locks.request("a", { signal: controller.signal }, () => calls.push("aborted"));
        const aborting = locks.request("b", () => controller.abort("no time"));
        await Promise.all([aborting, expect(waiting).rejects.toBe("no time")]);
      });
      await settled(locks.request("a", () => calls.push("next")));

      expect(calls).toEqual(["next"]);
    });

    it("ignores the signal once the lock is granted", async () => {
      const controller = new AbortController();

      const result = await locks.request("a", { signal: controller.signal }, () => {
        controller.abort();
        return locks.request("a", { ifAvailable: true }, (lock) => (lock === null ? "still held" : "free"));
      });

      expect(result).toBe("still held");
    });
  });

describe("holdfast.locks in a cluster", () => {
  it("excludes other clients", async () => {
    const tryOther = () => two.locks.request("a", { ifAvailable: true }, (lock) => lock?.name);

    expect(await one.locks.request("a", tryOther)).toBeUndefined();
    expect(await tryOther()).toBe("a");
  });

  it("propagates the callback's error, even if it is a NotAcquiredError", async () => {
    await one.lock("inner");

    const outer = two.locks.request("outer", { ifAvailable: true }, () =>
      two.withLock("inner", { waitMs: 0 }, () => 1),
    );

    await expect(outer).rejects.toMatchObject({ name: "NotAcquiredError" });
  });

  it("rejects `steal`", async () => {
    await expect(one.locks.request("a", { steal: true } as object, () => "never")).rejects.toMatchObject({
      name: "NotSupportedError",
      message: expect.stringContaining("holdfast revoke"),
    });
  });

  it("lists holders and waiters across the whole cluster in query()", async () => {
    const held = await one.lock("tab/1");
    await one.lock("other");
    const waiting = two.lock("tab/1", shared);
    await cluster.advance(100);

    const { held: holders, pending } = await one.locks.query({ prefix: "tab/" });

    expect(holders).toMatchObject([{ name: "tab/1", mode: "exclusive" }]);
    expect(pending).toMatchObject([{ name: "tab/1", mode: "shared" }]);
    expect(pending[0]?.clientId).not.toBe(holders[0]?.clientId);
    await held.release();
    await cluster.until(waiting);
  });
});
