/** Tests `lock`, `tryLock` and `withLock` with several resources, against a real node. */
import { expect, it } from "vitest";
import { AlreadyHeldError, type Lock, type LockEvent, NotAcquiredError } from "../../../../src/index.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();
const { client } = setup;

it("a hold reports its slot numbers if the permits were requested with `slots`", async () => {
  const phones = client().semaphore("phones", { capacity: 3, slots: true });
  const [one, two, plain] = [
    await phones.acquire({ permits: 2 }),
    await client().lock([{ semaphore: "phones", slots: true }, "x"]),
    await client().lock("y"),
  ];

  expect([one.slots, two.slots, plain.slots]).toEqual([[0, 1], [2], []]);
});

it("a newer acquire supersedes a waiting one with the same `latest` key", async () => {
  const [holder, older, newer] = [client(), client({ label: "v2" }), client({ label: "v3" })];
  const held = await holder.lock("deploy");
  const replaced = older.lock("deploy", { latest: "web" }).catch((error: unknown) => error);
  await expect
    .poll(async () => (await setup.server.request("GET", "/v1/locks/deploy")).body["queueLength"])
    .toBe(1);
  const waiting = newer.lock("deploy", { latest: "web" });
  const error = await replaced;
  await held.release();

  expect(error).toBeInstanceOf(NotAcquiredError);
  expect(error).toMatchObject({ reason: "superseded", blockedBy: [{ label: "v3" }] });
  expect((error as Error).message).toBe("deploy was not acquired: superseded by a newer request from v3");
  await (await waiting).release();
});

it("an acquire that would cause a deadlock is rejected with a message describing the cycle", async () => {
  const [ann, bob] = [client({ label: "ann" }), client({ label: "bob" })];
  let capture = (_error: unknown): void => undefined;
  const rejection = new Promise<unknown>((resolve) => (capture = resolve));
  const done = ann.withLock("x", async () => {
    await bob.withLock("y", async () => {
      const waiting = ann.withLock("y", () => "went on");
      await expect
        .poll(async () => (await setup.server.request("GET", "/v1/locks/y")).body["queueLength"])
        .toBe(1);
      await bob.withLock("x", () => undefined).catch(capture);
      void waiting.catch(capture);
    });
  });
  const error = await rejection;
  await done;

  expect(error).toMatchObject({ reason: "deadlock", blockedBy: [{ label: "ann" }, { label: "bob" }] });
  expect((error as Error).message).toBe(
    "x was not acquired: Deadlock: ann holds x and waits for y, which you hold. " +
      "Acquire locks in the same order everywhere, or together in one claim.",
  );
});

it("a revoked hold reports the operator's deadline and reason", async () => {
  const holder = client({ ttlMs: 6_000, lockDelayMs: 0 });
  const lock = await holder.lock("taken");
  const { server } = setup;
  const revoked = await server.request("POST", `/v1/claims/${lock.claimId}:revoke`, {
    reason: "hotfix first",
    inMs: 3_000,
  });
  const lost = new Promise((resolve) =>
    lock.signal.addEventListener("abort", () => resolve(lock.signal.reason)),
  );
  await expect.poll(() => lock.remainingMs(), { timeout: 3_000 }).toBeLessThan(3_000);
  const before = lock.state;

  expect(revoked.status).toBe(200);
  expect(before).toBe("healthy");
  expect(await lost).toMatchObject({ reason: "revoked", note: "hotfix first" });
  await expect(lock.release()).rejects.toMatchObject({ reason: "revoked" });
  await expect(client().lock("taken", { waitMs: 2_000 })).resolves.toBeDefined();
});

it("a multi-resource hold has a single fencing token, plus separate details for each resource", async () => {
  const lock = await client().lock([
    "a",
    { lock: "b", mode: "shared" },
    { semaphore: "p", capacity: 3, permits: 2 },
  ]);

  const { name, fence, sequencers, sequencer } = lock;
  const others = await Promise.all([
    client().tryLock("a"),
    client().tryLock("b", { mode: "shared" }),
    client().semaphore("p").tryAcquire({ permits: 2 }),
  ]);

  expect([name, Object.keys(sequencers), sequencers["a"] === sequencer]).toEqual([
    "a, b, p",
    ["a", "b", "p"],
    true,
  ]);
  expect(fence).toBeGreaterThan(0);
  expect(others.map((other) => other !== undefined)).toEqual([false, true, false]);
  await lock.release();
  expect(await client().tryLock("a")).toBeDefined();
});

it("a blocked multi-lock acquire reports the unavailable lock in both its error and its `waiting` event", async () => {
  const events: LockEvent[] = [];
  const holder = await client({ label: "billing@host7" }).lock("b");
  const waiting = client({ onLock: (event) => void events.push(event) });

  await expect(waiting.lock(["a", "b"], { waitMs: 1_000 })).rejects.toThrow(
    "a, b was not acquired in time: blocked by billing@host7 on b",
  );

  expect(events).toMatchObject([{ kind: "waiting", name: "a, b", blockedBy: [{ name: "b" }] }]);
  await holder.release();
});

it("a multi-lock acquire is rejected if the enclosing withLock holds one of the locks", async () => {
  const holdfast = client();

  const inner = holdfast.withLock("a", () => holdfast.withLock(["b", "a"], { waitMs: 50 }, () => "never"));

  await expect(inner).rejects.toThrow(AlreadyHeldError);
  await expect(inner).rejects.toThrow("already holds or is waiting for a:");
});

it("an acquire with `beside` bypasses waiters that are blocked by the client's existing hold", async () => {
  const holdfast = client();
  const folder = { lock: "dir", mode: "shared" } as const;
  const one = await holdfast.lock([folder, "dir/1"]);
  const whole = client().lock("dir");
  await expect.poll(() => setup.server.node.staleView().state.waitingCount).toBe(1);

  const alone = await holdfast.tryLock([folder, "dir/2"]);
  const beside: Lock = await holdfast.lock([folder, "dir/2"], { beside: one });

  expect(alone).toBeUndefined();
  await Promise.all([one.release(), beside.release()]);
  await (await whole).release();
});

it("a multi-lock acquire rejects an empty list, an empty name and a duplicate name", async () => {
  await expect(client().lock([])).rejects.toMatchObject({ code: "invalid" });
  await expect(client().lock(["a", ""])).rejects.toMatchObject({ code: "invalid" });
  await expect(client().lock(["a", { lock: "a", mode: "shared" }])).rejects.toThrow('duplicates "a"');
});
