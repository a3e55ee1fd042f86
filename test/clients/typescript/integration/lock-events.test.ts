/** Tests the hooks and the diagnostics channel, on a cluster in virtual time. */
import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import type { HoldfastOptions, LockEvent, ReleaseEvent } from "../../../../src/index.ts";
import { createTestCluster, type TestCluster } from "../../../../src/testing.ts";

const request = new AsyncLocalStorage<string>();
let cluster: TestCluster;
let seen: string[];

beforeEach(async () => {
  cluster = await createTestCluster();
  seen = [];
});

const record = ({ kind, name }: LockEvent | ReleaseEvent): void =>
  void seen.push(`${request.getStore()}: ${kind} ${name}`);

const connect = (options: HoldfastOptions = { onLock: record, onRelease: record }) =>
  cluster.connect({ ttlMs: 10_000, lockDelayMs: 0, ...options });

it("every event is delivered in the async context of the call that acquired the lock", async () => {
  const holdfast = connect();
  const first = await request.run("A", () => holdfast.lock("a"));
  const second = request.run("B", () => holdfast.lock("a"));
  await cluster.advance(1_000);
  await request.run("C", () => first.release());
  await second;

  cluster.partition(holdfast);
  await cluster.advance(20_000);

  expect(seen.toSorted()).toEqual([
    "A: granted a",
    "A: released a",
    "B: granted a",
    "B: lost a",
    "B: waiting a",
  ]);
});

it("a release reports the fencing token and the hold time once, however often it is called", async () => {
  const events: ReleaseEvent[] = [];
  const lock = await connect({ onRelease: (event) => void events.push(event) }).lock("a");
  await cluster.advance(3_000);

  await Promise.all([lock.release(), lock.release()]);

  expect(events).toEqual([
    { kind: "released", name: "a", fence: lock.fence, heldMs: expect.closeTo(3_000, -2) },
  ]);
});

it("a hold emits exactly one final event when it is lost or its client is closed", async () => {
  const [one, other] = [connect(), connect()];
  const [lost, expired, closed] = await request.run("A", () =>
    Promise.all([one.lock("lost", { maxHoldMs: 1_000 }), other.lock("expired"), one.lock("closed")]),
  );
  await cluster.advance(1_500);
  await cluster.until(cluster.expire(other));

  await cluster.until(Promise.allSettled([lost.release(), expired.release()]));
  await cluster.until(one.close());
  await Promise.allSettled([closed.release()]);

  expect(seen.slice(3)).toEqual(["A: lost lost", "A: lost expired", "A: released closed"]);
});

it("lock events are published on the diagnostics channel even if the client has no event hooks", async () => {
  const listener = (event: unknown): void => record(event as LockEvent);
  subscribe("holdfast:lock", listener);
  onTestFinished(() => void unsubscribe("holdfast:lock", listener));

  await request.run("A", () => connect({}).withLock("a", () => undefined));

  expect(seen).toEqual(["A: granted a", "A: released a"]);
});

it.each(["onCall", "onLock", "onRelease", "onWaitFailed", "onState"])(
  "a rejection of an async %s hook becomes a warning",
  async (hook) => {
    const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    onTestFinished(() => warned.mockRestore());
    const error = new Error("the metrics server is down");
    const holdfast = connect({ [hook]: () => Promise.reject(error) });
    await connect({}).lock("taken");

    await holdfast.withLock("a", () => undefined);
    await cluster.until(Promise.allSettled([holdfast.lock("taken", { waitMs: 2_000 })]));
    await holdfast.lock("lost");
    await cluster.until(cluster.expire(holdfast));
    await cluster.advance(10_000);

    expect(warned).toHaveBeenCalledWith(error);
  },
);
