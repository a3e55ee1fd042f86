/** Tests the client library against a real node over HTTP: acquiring locks and reporting lost locks. */
import { channel } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { hostname } from "node:os";
import { describe, expect, it } from "vitest";
import {
  AlreadyHeldError,
  ClosedError,
  IndeterminateError,
  LockLostError,
  NotAcquiredError,
  RefusedError,
  UnavailableError,
} from "../../../../src/index.ts";
import { unreachableOrigin } from "../../../cli/stub.ts";
import { scaled } from "../../../support/scale.ts";
import { until } from "../../../support/wait.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();
const { client } = setup;

const state = () => setup.server.node.staleView().state;

async function failureOf(work: Promise<unknown>): Promise<unknown> {
  return work.then(
    (value) => `resolved with ${String(value)}`,
    (error: unknown) => error,
  );
}

describe("a lock", () => {
  it("is granted to the next waiter on release, and released when the withLock callback returns", async () => {
    const first = await client().lock("turns/a:b");
    const next = client().withLock("turns/a:b", ({ fence }) => fence);
    await until(() => state().waitingCount === 1);

    await first.release();

    expect(await next).toBeGreaterThan(first.fence);
    expect([first.state, first.signal.aborted]).toEqual(["released", false]);
    await until(() => state().heldCount === 0);
  });

  it("is unavailable to a second call on the same client, and the error explains the conflict", async () => {
    const one = client();
    await one.lock("twice");

    const [waited, tried] = [
      await failureOf(one.lock("twice", { waitMs: 50 })),
      await failureOf(one.withLock("twice", { waitMs: 0 }, () => undefined)),
    ];

    expect([waited, tried].map(String)).toEqual([
      "NotAcquiredError: twice was not acquired in time: blocked by another call on this client",
      "NotAcquiredError: twice was not acquired: blocked by another call on this client",
    ]);
  });

  it("held by another client makes tryLock return undefined, and lock() time out with the holder's label", async () => {
    const holder = await client({ label: "billing@host7" }).lock("taken");

    const tried = await client().tryLock("taken");
    const waited = await failureOf(client().lock("taken", { waitMs: 50 }));

    expect(tried).toBeUndefined();
    expect(waited).toBeInstanceOf(NotAcquiredError);
    const blockedBy = [{ label: "billing@host7" }];
    expect(waited).toMatchObject({ code: "wait-timeout", retryable: true, reason: "held", blockedBy });
    expect(String(waited)).toMatch(/blocked by billing@host7$/);
    await holder.release();
    expect((await client().tryLock("taken"))?.state).toBe("healthy");
  });

  it("identifies its holder by user and hostname if the client has no label", async () => {
    await client().lock("unlabelled");

    const failure = await failureOf(client().lock("unlabelled", { waitMs: 0 }));

    expect(failure).toMatchObject({ blockedBy: [{ label: expect.stringContaining(hostname()) }] });
  });

  it("request fails with wait-timeout even if waitMs elapses before the request is sent", async () => {
    await client().lock("slow-start");

    const failure = await failureOf(client().lock("slow-start", { waitMs: 0.001 }));

    expect(failure).toMatchObject({ code: "wait-timeout" });
  });

  it("is mutually exclusive between two tasks of one client", async () => {
    const shared = client();
    const lock = await shared.lock("task");

    expect(await shared.tryLock("task")).toBeUndefined();

    await lock.release();
    const readers = await Promise.all([1, 2, 3].map(() => shared.lock("task", { mode: "shared" })));
    expect(readers.map(({ state: lockState }) => lockState)).toEqual(["healthy", "healthy", "healthy"]);
  });

  it("request is removed from the cluster's queue when it is aborted", async () => {
    const holder = await client().lock("given-up");
    const controller = new AbortController();
    const waiting = failureOf(client().lock("given-up", { signal: controller.signal }));
    await until(() => state().waitingCount === 1);

    controller.abort("enough");

    expect(await waiting).toBe("enough");
    await until(() => state().waitingCount === 0);
    await holder.release();
    expect(state().heldCount).toBe(0);
  });

  it("request stops waiting as soon as it is aborted, even if no node is reachable", async () => {
    const lost = client({ endpoints: [await unreachableOrigin()] });

    expect(await failureOf(lost.lock("x", { signal: AbortSignal.timeout(20) }))).toMatchObject({
      name: "TimeoutError",
    });
  });

  it("with an invalid name is rejected before any request is sent", async () => {
    expect(await failureOf(client({ endpoints: [await unreachableOrigin()] }).lock("a//b"))).toMatchObject({
      code: "invalid",
    });
  });
});

describe("a withLock callback", () => {
  it("gets AlreadyHeldError when it reacquires its own lock, and acquires other locks", async () => {
    const one = client();

    const result = await one.withLock("outer", async () => {
      const again = await failureOf(one.lock("outer", { waitMs: 50 }));
      const tried = await failureOf(one.tryLock("outer"));
      const others = await Promise.all([one.withLock("b", (lock) => lock.name), one.lock("c")]);
      await others[1].release();
      return [again, tried, others[0]];
    });

    expect(result).toEqual([expect.any(AlreadyHeldError), expect.any(AlreadyHeldError), "b"]);
    expect(await one.withLock("outer", () => "free again")).toBe("free again");
  });
});

describe("a hold", () => {
  it("is reported as definitely lost when an operator kills the session, and later calls use a new session", async () => {
    const one = client({ ttlMs: 6_000 });
    const lock = await one.lock("killed");
    const [session] = [...state().sessions.values()];
    await fetch(`${setup.server.url}/v1/sessions/${session?.ref}:kill`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ reason: "maintenance, ask Ann" }),
    });

    await until(() => lock.signal.aborted);

    const loss = { code: "lock-lost", certain: true, reason: "session-killed", note: "maintenance, ask Ann" };
    expect(lock.signal.reason).toMatchObject({ ...loss, lock: "killed" });
    expect(String(lock.signal.reason)).toContain('session-killed: "maintenance, ask Ann"');
    expect(lock.state).toBe("lost");
    expect(() => lock.assertHeld()).toThrow(LockLostError);
    expect(lock.remainingMs()).toBe(0);
    expect(await failureOf(lock.release())).toBeInstanceOf(LockLostError);
    expect((await one.lock("another")).state).toBe("healthy");
  });

  it("expires on the client before the lock is granted again if renewals get no response", async () => {
    const states: string[] = [];
    const one = client({ ttlMs: 6_000, lockDelayMs: 0, onState: (phase) => states.push(phase) });
    const lock = await one.lock("silent");
    let lostAt = Number.NaN;
    lock.signal.addEventListener("abort", () => {
      lostAt = performance.now();
    });
    setup.renewals = { isDropped: true };

    const next = await client({ ttlMs: 60_000 }).lock("silent");

    expect(lostAt).toBeLessThan(performance.now());
    expect(next.fence).toBeGreaterThan(lock.fence);
    expect(lock.signal.reason).toMatchObject({ certain: false, reason: "lapsed" });
    expect(lock.state).toBe("unknown");
    expect(states).toEqual(["jeopardy", "unknown"]);
  });

  it("is detected as lost after an event loop stall, before any timer has run", async () => {
    const lock = await client({ ttlMs: 3_000 }).lock("busy");
    expect(lock.remainingMs()).toBeGreaterThan(0);

    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_600);

    expect(() => lock.assertHeld()).toThrow(LockLostError);
    expect(lock.signal.aborted).toBe(true);
  });

  it("is aborted on the client at maxHoldMs, and its release lets the next waiter in before the lease expires", async () => {
    const one = client({ ttlMs: 600_000 });
    const lock = await one.lock("limited", { maxHoldMs: 1_000 });
    const next = client().lock("limited");
    let hasNext = false;
    void next.then(() => {
      hasNext = true;
    });
    await until(() => lock.signal.aborted);
    expect(hasNext).toBe(false);

    expect(await failureOf(lock.release())).toMatchObject({ reason: "max-hold" });

    expect((await next).fence).toBeGreaterThan(lock.fence);
  });

  it("makes withLock reject if it is lost during the callback, regardless of the callback's result", async () => {
    const one = client();

    const outcome = await failureOf(
      one.withLock("unprotected", { maxHoldMs: 50 }, async (lock) => {
        await until(() => lock.signal.aborted);
        return "done";
      }),
    );

    expect(outcome).toBeInstanceOf(LockLostError);
    await expect(one.withLock("failing", () => Promise.reject(new Error("mine")))).rejects.toThrow("mine");
    await until(() => state().heldCount === 0);
  });
});

describe("a semaphore", () => {
  it("grants permits up to its capacity, and grants them again after they are released", async () => {
    const pool = client().semaphore("pool");
    const two = await pool.acquire({ permits: 2, capacity: 3 });

    const one = await pool.tryAcquire();
    const none = await pool.tryAcquire();
    await two.release();

    expect([one?.name, none]).toEqual(["pool", undefined]);
    expect(await pool.withPermits({ permits: 2 }, (lock) => lock.fence)).toBeGreaterThan(two.fence);
    expect(await pool.withPermits(({ mode }) => mode)).toBeUndefined();
    expect(await failureOf(pool.acquire({ permits: 4 }))).toMatchObject({ code: "exceeds-capacity" });
    expect(await failureOf(client().semaphore("nobody-made-it").acquire())).toBeInstanceOf(RefusedError);
  });
});

describe("an acquire", () => {
  it("throws UnavailableError, not a contention error, if the cluster is unreachable", async () => {
    const lost = client({ endpoints: [await unreachableOrigin()], timeoutMs: 200 });

    expect(await failureOf(lost.lock("x"))).toBeInstanceOf(UnavailableError);
    expect(await failureOf(lost.tryLock("x"))).toBeInstanceOf(UnavailableError);
  });

  it("opens a new session if the first one ends before the client learns that it was opened", async () => {
    setup.doubts = 1;
    const locking = client().lock("after-a-while");
    await until(() => state().sessions.size === 1);
    const [session] = [...state().sessions.values()];
    await setup.server.request("POST", `/v1/sessions/${session?.ref}:kill`, {
      reason: "as if it had expired",
    });

    expect((await locking).state).toBe("healthy");
  });

  it("uses a new claim if the cluster has no record of the old, indeterminate claim", async () => {
    await setup.server.request("PUT", "/v1/cluster/settings", { rememberedClaimsPerSession: 0 });
    await client().lock("taken");
    const one = client();
    await one.withLock("free", () => undefined);
    setup.doubts = 1;

    expect(await failureOf(one.lock("taken", { waitMs: 0 }))).toMatchObject({ code: "locked" });
    expect(setup.doubts).toBe(0);
  });

  it("is retried after an indeterminate outcome and results in a single hold", async () => {
    const one = client();
    await one.withLock("warm", () => undefined);
    setup.doubts = 3;

    const lock = await one.lock("doubtful");

    expect(lock.state).toBe("healthy");
    expect([setup.doubts, state().heldCount]).toEqual([0, 1]);
    setup.doubts = 1_000;
    const impatient = client({ timeoutMs: 2_000 });
    setup.doubts = 0;
    await impatient.withLock("warm", () => undefined);
    setup.doubts = 1_000;
    expect(await failureOf(impatient.tryLock("in-doubt"))).toBeInstanceOf(IndeterminateError);
    setup.doubts = 0;
    // The client cleans up the indeterminate claim, so other clients need not wait for its session to end.
    await until(() => state().heldCount === 1);
  });
});

describe("closing a client", () => {
  it("aborts the signals, rejects later calls, and closes the session once the last lock is released", async () => {
    const one = client({ ttlMs: 600_000 });
    const lock = await one.lock("closed");

    await one.close();

    expect(lock.signal.reason).toMatchObject({ reason: "closed" });
    expect(state().heldCount).toBe(1);
    await failureOf(lock.release());
    await until(() => state().sessions.size === 0);
    expect((await client().tryLock("closed"))?.state).toBe("healthy");
    expect(await failureOf(one.lock("later"))).toBeInstanceOf(ClosedError);
    await one.close();
  });

  it("keeps a Web Lock until its callback returns, and then releases it although another lock stays", async () => {
    const one = client({ ttlMs: 600_000 });
    await one.lock("stays");

    const request = one.locks.request("web", async () => {
      await one.close();
      expect(state().heldCount).toBe(2);
    });

    expect(await failureOf(request)).toMatchObject({ reason: "closed" });
    expect(state().heldCount).toBe(1);
  });

  it("releases a named holder's permits when their callback returns", async () => {
    const one = client({ as: "deploy 7" });

    const work = one.semaphore("pool", { capacity: 1 }).withPermits(() => one.close());

    expect(await failureOf(work)).toMatchObject({ reason: "closed" });
    expect(state().heldCount).toBe(0);
  });
});

it("many waiters in one process share one connection, need two requests each and get the lock in order", async () => {
  const connected = channel("net.client.socket");
  let sockets = 0;
  // The channel covers the whole worker, in which clients of earlier tests may still be retrying.
  const count = (message: unknown): void => {
    const { socket } = message as { socket: Socket };
    socket.once("connect", () => socket.remotePort === Number(new URL(setup.server.url).port) && sockets++);
  };
  connected.subscribe(count);
  const one = client();
  const first = await one.lock("crowd");
  expect(sockets).toBeGreaterThan(0);
  sockets = 0;
  const waiters = scaled(1_000, 100);
  const order: number[] = [];
  const all = Promise.all(
    Array.from({ length: waiters }, (_, i) =>
      one.lock("crowd").then(async (lock) => {
        order.push(i);
        await lock.release();
      }),
    ),
  );
  await until(() => state().waitingCount === waiters);
  const before = setup.answered;

  await first.release();
  await all;

  connected.unsubscribe(count);
  expect(order).toEqual(order.toSorted((a, b) => a - b));
  expect(order.length).toBe(waiters);
  // The single connection was already open.
  expect(sockets).toBe(0);
  // The limit allows for a few renewals during the test.
  expect((setup.answered - before) / waiters).toBeLessThanOrEqual(2.2);
}, 120_000);
