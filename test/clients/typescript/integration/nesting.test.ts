/** Concurrent calls inside one callback behave as they do outside it. */
import { describe, expect, it, vi } from "vitest";
import type { Holdfast } from "../../../../src/index.ts";
import { until } from "../../../support/wait.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();
const untilWaiting = (count: number) =>
  until(() => setup.server.node.staleView().state.waitingCount === count);

/** Five jobs share three permits, and none finishes until two are queued. */
function runPool(holdfast: Holdfast): Promise<number[]> {
  const [pool, isFull] = [holdfast.semaphore("render", { capacity: 3 }), untilWaiting(2)];
  return Promise.all([1, 2, 3, 4, 5].map((job) => pool.withPermits(() => isFull.then(() => job))));
}

describe("concurrent calls inside a callback", () => {
  it("share a semaphore without a false deadlock", async () => {
    const holdfast = setup.client();

    expect(await holdfast.elect("leader", () => runPool(holdfast))).toEqual([1, 2, 3, 4, 5]);
  });

  it("share a semaphore without a false deadlock under a named holder", async () => {
    const holdfast = setup.client({ as: "pipeline" });

    expect(await holdfast.withLock("stage", () => runPool(holdfast))).toEqual([1, 2, 3, 4, 5]);
  });

  it("take turns on one lock", async () => {
    const holdfast = setup.client();

    const results = await holdfast.elect("leader", () =>
      Promise.all([
        holdfast.withLock("order", () => untilWaiting(1).then(() => "first")),
        holdfast.withLock("order", () => "second"),
      ]),
    );

    expect(results).toEqual(["first", "second"]);
  });

  it("acquire a free lock while a sibling waits", async () => {
    const [holdfast, busy] = [setup.client(), await setup.client().lock("busy")];

    await holdfast.elect("leader", async () => {
      const sibling = holdfast.withLock("busy", () => undefined);
      await untilWaiting(1);

      expect(await holdfast.withLock("free", ({ name }) => name)).toBe("free");
      await busy.release();
      await sibling;
    });
  });
});

it("a callback that still holds a lock from lock() gets an error for it, instead of waiting forever", async () => {
  const holdfast = setup.client();

  await holdfast.withLock("outer", async () => {
    const first = await holdfast.lock("a");
    await expect(holdfast.lock("a", { waitMs: 100 })).rejects.toMatchObject({ code: "already-held" });
    await first.release();
    expect((await holdfast.lock("a")).state).toBe("healthy");
  });
});

describe("shutdown", () => {
  it("ends a nested wait when the enclosing callback returns without it", async () => {
    const holdfast = setup.client();
    await setup.client().lock("busy");
    let abandoned: Promise<unknown> | undefined;
    const campaign = holdfast.elect("leader", async ({ signal }) => {
      abandoned = holdfast.lock("busy").catch((error: unknown) => error);
      await until(() => signal.aborted);
      return "stopped";
    });
    await untilWaiting(1);

    expect(await holdfast.shutdown()).toBe(true);

    expect([await campaign, await abandoned]).toMatchObject(["stopped", { code: "closed" }]);
  });

  it("returns in two callbacks that both call it, and then closes the session", async () => {
    const holdfast = setup.client();
    let running = 0;
    const work = async (): Promise<boolean> => {
      running++;
      await until(() => running === 2);
      return holdfast.shutdown({ timeoutMs: Infinity });
    };

    expect(await Promise.all(["a", "b"].map((name) => holdfast.withLock(name, work)))).toEqual([true, true]);

    await until(() => setup.server.node.staleView().state.sessions.size === 0);
  });

  it("returns in a callback whose lock another callback needs, so that both can finish", async () => {
    const holdfast = setup.client();
    const first = holdfast.withLock("a", () => untilWaiting(1).then(() => holdfast.shutdown()));
    await until(async () => (await holdfast.holders("a")).length === 1);

    const second = holdfast.withLock("b", () => holdfast.withLock("a", () => "done"));

    expect(await Promise.all([first, second])).toEqual([false, "done"]);
  });

  it("ends an open watch normally, and rejects a new one", async () => {
    const holdfast = setup.client();
    const lock = await holdfast.lock("a");
    const watches = [holdfast.changes("", { since: lock.revision - 1 }), holdfast.observe("a")];
    const pending = Promise.allSettled(watches.map((watch) => watch[Symbol.asyncIterator]().next()));

    const shutdown = holdfast.shutdown();

    expect(await pending).toMatchObject(watches.map(() => ({ value: { done: true } })));
    await expect(holdfast.changes()[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: "closed" });
    await lock.release();
    expect(await shutdown).toBe(true);
  });

  it("serves releaseAll, and waits for it", async () => {
    const holdfast = setup.client({ as: "pipeline" });
    await holdfast.lock("a");
    const holders = holdfast.shutdown().then(() => setup.client().holders("a"));

    await holdfast.releaseAll();

    expect(await holders).toEqual([]);
  });

  it("keeps a later close from handing over a hold that outlasted the deadline", async () => {
    const holdfast = setup.client();
    const lock = await holdfast.lock("a");
    expect(await holdfast.shutdown({ timeoutMs: 0 })).toBe(false);

    await holdfast.close();

    expect([lock.signal.aborted, await setup.client().tryLock("a")]).toEqual([true, undefined]);
  });
});

it("a client uses real time although the application has faked its timers and clocks", async () => {
  const holdfast = setup.client();
  const lock = await holdfast.lock("a");
  const short = await holdfast.lock("b", { maxHoldMs: 600_000 });
  vi.useFakeTimers({ toFake: ["Date", "hrtime", "performance"] });
  try {
    vi.advanceTimersByTime(3_600_000);

    expect([lock.state, short.state]).toEqual(["healthy", "healthy"]);
  } finally {
    vi.useRealTimers();
  }
  vi.useFakeTimers();
  const shutdown = holdfast.shutdown({ timeoutMs: 1 });
  vi.useRealTimers();
  expect(await shutdown).toBe(false);
});
