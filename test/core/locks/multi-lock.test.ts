/**
 * Tests claims on multiple resources (Guarantees §7), with one test per rule. `model.test.ts` checks random
 * cases against the naive model.
 */
import { expect, it } from "vitest";
import type { ResourceRequest } from "../../../src/core/locks/commands.ts";
import { imageOf } from "../../../src/core/locks/snapshot/image.ts";
import { ImageReader } from "../../../src/core/locks/snapshot/image-reader.ts";
import { type AcquireOptions, TestMachine } from "./test-machine.ts";

const waits = { waitMs: 60_000 } as const;

function lock(name: string, mode: "exclusive" | "shared" = "exclusive"): ResourceRequest {
  return { kind: "lock", name, mode };
}

function permits(name: string, count: number, capacity = 3): ResourceRequest {
  return { kind: "semaphore", name, permits: count, capacity };
}

function all(...resources: readonly ResourceRequest[]): AcquireOptions {
  return { ...waits, resources };
}

function machine(settings = {}): TestMachine {
  const b = new TestMachine(settings);
  b.raiseVersion();
  for (const id of ["s", "t", "u"]) b.open(id, { ttlMs: 60_000 });
  return b;
}

it("a multi-lock claim is granted and released atomically, with one fencing token", () => {
  const b = machine();
  b.acquire("s", "c", all(lock("a"), lock("b", "shared"), permits("p", 2)));

  expect(b.stateOf("c")).toBe("held");
  const marks = ["a", "b"].map((name) => b.state.resources.get(name));
  expect(marks).toMatchObject([{ exclusiveMark: b.state.fence }, { sharedMark: b.state.fence }]);
  b.acquire("t", "d", { ...waits, lock: "b" });
  b.acquire("u", "e", { ...waits, semaphore: "p", permits: 2 });
  b.release("s", "c");
  expect([b.stateOf("d"), b.stateOf("e")]).toEqual(["held", "held"]);
});

it("a multi-lock claim holds nothing while it waits, so opposite lock orders cannot deadlock", () => {
  const b = machine();
  b.acquire("s", "first", { lock: "b" });
  b.acquire("t", "ab", all(lock("a"), lock("b")));
  b.acquire("u", "ba", all(lock("b"), lock("a")));

  expect(b.state.resources.get("a")?.holders.size).toBe(0);
  b.release("s", "first");
  expect([b.stateOf("ab"), b.stateOf("ba")]).toEqual(["held", "waiting"]);
  b.release("t", "ab");
  expect(b.stateOf("ba")).toBe("held");
});

it("a waiting multi-lock claim reserves its free locks, so try-locks fail with queue-ahead", () => {
  const b = machine();
  b.acquire("s", "first", { lock: "b" });
  b.acquire("t", "ab", all(lock("a"), lock("b")));
  b.acquire("u", "try", { lock: "a" });
  b.acquire("u", "tries", { resources: [lock("c"), lock("b")] });

  const blocked = { reason: "queue-ahead", blockedBy: [{ claimId: "ab" }] };
  expect(b.claim("try").end?.rejection).toMatchObject(blocked);
  expect(b.claim("tries").end?.rejection).toMatchObject({ reason: "held", name: "b" });
  expect(b.state.resources.get("c")).toBeUndefined();
});

it("a multi-lock claim waiting for a shared lock admits readers to that lock, but not writers", () => {
  const b = machine();
  b.acquire("s", "first", { lock: "b" });
  b.acquire("t", "reader", all(lock("a", "shared"), lock("b")));
  b.acquire("u", "r2", { ...waits, lock: "a", mode: "shared" });
  b.acquire("u", "writer", { ...waits, lock: "a" });
  b.acquire("u", "r3", { ...waits, lock: "a", mode: "shared" });

  expect([b.stateOf("r2"), b.stateOf("writer"), b.stateOf("r3")]).toEqual(["held", "waiting", "waiting"]);
});

it("a lost multi-lock hold leaves one barrier that blocks all of its resources", () => {
  const b = machine();
  b.acquire("s", "c", { ...all(lock("a"), permits("p", 3)), maxHoldMs: 1_000, lockDelayMs: 5_000 });
  b.acquire("t", "d", { ...waits, lock: "a" });
  b.acquire("u", "e", { ...waits, semaphore: "p" });
  b.advance(1_000);
  b.keepAlive("s", b.session("s").lastRenewal);
  b.keepAlive("s", b.session("s").lastRenewal);

  expect([b.state.barriers.size, b.stateOf("d"), b.stateOf("e")]).toEqual([1, "waiting", "waiting"]);
  b.advance(5_000);
  expect([b.state.barriers.size, b.stateOf("d"), b.stateOf("e")]).toEqual([0, "held", "held"]);
});

it("a shared claim bypasses a multi-lock shared claim that is blocked only on another lock", () => {
  const b = machine();
  b.acquire("s", "x", { resources: [lock("a"), lock("b", "exclusive")] });
  b.acquire("t", "old", { ...waits, lock: "b" });
  b.acquire("t", "both", all(lock("a", "shared"), lock("b")));
  b.acquire("u", "reader", { ...waits, lock: "a", mode: "shared" });
  b.release("s", "x");

  expect([b.stateOf("old"), b.stateOf("both"), b.stateOf("reader")]).toEqual(["held", "waiting", "held"]);
});

it("a waiter past its deadline times out instead of being granted when the multi-lock claim ahead of it is granted", () => {
  const b = machine();
  b.acquire("u", "x", { lock: "a", lockDelayMs: 100 });
  b.kill("u", true);
  b.acquire("s", "both", all(lock("a"), permits("p", 1)));
  b.acquire("t", "due", { semaphore: "p", waitMs: 150 });
  // The lock-delay ends before the waiter's deadline and unblocks the claim `both`.
  b.advance(200);

  expect([b.stateOf("both"), b.stateOf("due")]).toEqual(["held", "ended: wait-timeout"]);
});

/** Sets up a grant that unblocks two queues. The next claim in one of them has expired. */
function dueBeside(b: TestMachine): void {
  b.acquire("u", "x", { lock: "a", lockDelayMs: 100 });
  b.kill("u", true);
  b.acquire("s", "both", all(lock("a"), permits("p", 1), permits("q", 1)));
  b.acquire("t", "next", { ...waits, semaphore: "p" });
  b.acquire("t", "due", { semaphore: "q", waitMs: 150 });
  b.advance(200);
}

it("granting a multi-lock claim advances each of its queues, even if the next waiter in one of them has expired", () => {
  const b = machine();
  dueBeside(b);

  expect([b.stateOf("both"), b.stateOf("next"), b.stateOf("due")]).toEqual([
    "held",
    "held",
    "ended: wait-timeout",
  ]);
});

it("an unblocked waiter that version 5 failed to grant survives a snapshot and is granted on upgrade", () => {
  const b = new TestMachine();
  b.do({ kind: "raise-version", version: 5 });
  for (const id of ["s", "t", "u"]) b.open(id, { ttlMs: 60_000 });
  dueBeside(b);
  expect(b.stateOf("next")).toBe("waiting");

  const reader = new ImageReader();
  for (const record of imageOf(b.state)) reader.add(record);
  const restored = reader.end();
  b.raiseVersion();

  expect(restored.claims.get("next")?.state).toBe("waiting");
  expect(b.stateOf("next")).toBe("held");
});

it("a claim with `beside` joins its session's shared lock ahead of waiters blocked by that session", () => {
  const b = machine();
  b.acquire("s", "one", { resources: [lock("dir", "shared"), lock("dir/1")] });
  b.acquire("t", "whole", { ...waits, lock: "dir" });
  const next = [lock("dir", "shared"), lock("dir/2")];
  b.acquire("s", "alone", { resources: next });
  b.acquire("u", "stranger", { resources: next, beside: "one" });
  b.acquire("s", "two", { resources: next, beside: "one" });

  expect([b.stateOf("alone"), b.stateOf("stranger"), b.stateOf("two")]).toEqual([
    "ended: refused",
    "ended: refused",
    "held",
  ]);
  b.release("s", "one");
  expect(b.stateOf("whole")).toBe("waiting");
  b.release("s", "two");
  expect(b.stateOf("whole")).toBe("held");
});

it("a claim with `beside` still bypasses the queue after the referenced hold ends, if its session has another shared hold on the lock", () => {
  const b = machine();
  b.acquire("s", "one", { resources: [lock("dir", "shared"), lock("dir/1")] });
  b.acquire("s", "two", { resources: [lock("dir", "shared"), lock("dir/2")] });
  b.acquire("u", "other", { resources: [lock("dir", "shared"), lock("dir/3")] });
  b.acquire("t", "whole", { ...waits, lock: "dir" });
  b.acquire("s", "three", { ...all(lock("dir", "shared"), lock("dir/3")), beside: "one" });
  b.release("s", "one");
  b.release("u", "other");

  expect([b.stateOf("three"), b.stateOf("whole")]).toEqual(["held", "waiting"]);
});

it("an ended multi-lock claim counts once per resource toward the remembered-claims limit", () => {
  const b = machine({ rememberedClaimsPerSession: 10 });
  const resources = Array.from({ length: 4 }, (_, i) => lock(`l${i}`));
  for (const id of ["c1", "c2", "c3"]) {
    b.acquire("s", id, { resources });
    b.release("s", id);
  }

  expect([b.state.claims.get("c1"), b.stateOf("c2"), b.stateOf("c3")]).toEqual([
    undefined,
    "ended: released",
    "ended: released",
  ]);
});

it("the additional names in a multi-lock claim and in its barrier count toward string memory", () => {
  const b = machine();
  const before = b.state.textLength;
  b.acquire("s", "c", { resources: [lock("a"), lock("bcd")], maxHoldMs: 1_000 });
  const held = b.state.textLength;
  b.advance(1_000);
  const withBarrier = b.state.textLength;
  b.advance(120_000);

  expect([held - before, withBarrier - before]).toEqual([259, 259]);
  expect(b.state.barriers.size).toBe(0);
});
