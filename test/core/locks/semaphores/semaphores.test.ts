/** Tests semaphores (Guarantees §5), with one test per rule. */
import { describe, expect, it } from "vitest";
import type { LiveSemaphore } from "../../../../src/core/locks/records.ts";
import { TestMachine } from "../test-machine.ts";

function machine(settings: ConstructorParameters<typeof TestMachine>[0] = {}): TestMachine {
  const b = new TestMachine(settings);
  for (const id of ["s", "t", "u"]) b.open(id, { ttlMs: 60_000 });
  return b;
}

const pool = { semaphore: "p", waitMs: 60_000 } as const;

function used({ state }: TestMachine): {
  readonly capacity: number;
  readonly held: number;
  readonly cooling: number;
} {
  const { capacity, held, cooling } = state.resources.get("p") as LiveSemaphore;
  return { capacity, held, cooling };
}

describe("a semaphore", () => {
  it("stores its capacity in the cluster, so an acquire need not specify it", () => {
    const b = machine();

    expect(b.semaphore("p", 3)).toMatchObject({ kind: "semaphore", created: true });
    expect(b.acquire("s", "c", pool)).toMatchObject({ claim: { state: "held" } });
    expect(used(b)).toEqual({ capacity: 3, held: 1, cooling: 0 });
  });

  it("created by an acquire with a capacity exists only while it is in use", () => {
    const b = machine();
    b.acquire("s", "c", { ...pool, capacity: 2 });
    expect(used(b)).toEqual({ capacity: 2, held: 1, cooling: 0 });
    b.release("s", "c");

    expect(b.state.resources.size).toBe(0);
    expect(b.acquire("s", "d", pool)).toEqual({ kind: "semaphore-unknown", name: "p" });
  });

  it.each([1, 4])("lets an operator's capacity override an acquire's of %i, from version 15", (capacity) => {
    const b = machine();
    b.semaphore("p", 3);
    expect(b.acquire("s", "old", { ...pool, capacity })).toMatchObject({ kind: "capacity-conflict" });
    b.raiseVersion();

    expect(b.acquire("s", "c", { ...pool, permits: 2, capacity })).toMatchObject({
      claim: { state: "held" },
    });
    expect(used(b)).toEqual({ capacity: 3, held: 2, cooling: 0 });
  });

  it("rejects a claim for slots if an operator's capacity could give it one beyond its own", () => {
    const b = machine();
    b.raiseVersion();
    b.semaphore("p", 3);
    const slots = (capacity: number) => ({
      resources: [{ kind: "semaphore", name: "p", permits: 1, capacity, isNumbered: true }] as const,
    });

    expect(b.acquire("s", "c", slots(2))).toMatchObject({ kind: "capacity-conflict", capacity: 3 });
    expect(b.acquire("s", "d", slots(4))).toMatchObject({ claim: { state: "held" } });
  });

  it("cancels a waiting claim for slots if a raised capacity could give it one beyond its own", () => {
    const b = machine();
    b.raiseVersion();
    const resources = [{ kind: "semaphore", name: "p", permits: 1, capacity: 1, isNumbered: true }] as const;
    b.acquire("s", "first", { resources });
    b.acquire("t", "second", { resources, waitMs: 60_000 });
    b.acquire("u", "plain", { ...pool, capacity: 1 });

    b.semaphore("p", 3);

    expect(b.state.claims.get("second")).toMatchObject({ state: "ended", end: { reason: "cancelled" } });
    expect(b.state.claims.get("plain")).toMatchObject({ state: "held" });
    expect(b.acquire("t", "again", { resources })).toMatchObject({ kind: "capacity-conflict" });
  });

  it("otherwise accepts an acquire's capacity only if it matches the existing capacity", () => {
    const b = machine();
    b.raiseVersion();
    b.acquire("s", "first", { ...pool, capacity: 3 });

    expect(b.acquire("s", "c", { ...pool, capacity: 4 })).toMatchObject({
      kind: "capacity-conflict",
      capacity: 3,
    });
    expect(b.acquire("s", "d", { ...pool, capacity: 3 })).toMatchObject({ claim: { state: "held" } });
  });

  it("created explicitly persists until deleted, even while unused", () => {
    const b = machine();
    b.semaphore("p", 1);
    b.advance(86_400_000);
    expect(b.state.resources.get("p")).toBeDefined();

    expect(b.semaphore("p", undefined)).toEqual({ kind: "semaphore-deleted", name: "p" });
    expect(b.semaphore("p", undefined)).toEqual({ kind: "semaphore-unknown", name: "p" });
  });

  it("cannot be deleted while it has holders or waiters", () => {
    const b = machine();
    b.semaphore("p", 1);
    b.acquire("s", "c", pool);
    b.acquire("t", "d", pool);
    expect(b.semaphore("p", undefined)).toMatchObject({ kind: "in-use" });
    b.release("s", "c");
    b.release("t", "d");

    expect(b.semaphore("p", undefined)).toMatchObject({ kind: "semaphore-deleted" });
  });

  it("created by an acquire becomes persistent once its capacity is set explicitly", () => {
    const b = machine();
    b.acquire("s", "c", { ...pool, capacity: 2 });
    expect(b.semaphore("p", 2)).toMatchObject({ created: false });
    b.release("s", "c");

    expect(b.state.resources.get("p")).toBeDefined();
  });

  it("cannot be created explicitly beyond the `semaphores` limit", () => {
    const b = machine({ semaphores: 2 });
    b.semaphore("p", 1);
    b.semaphore("q", 1);

    expect(b.semaphore("r", 1)).toEqual({ kind: "quota", limit: "semaphores", max: 2 });
    expect(b.semaphore("q", 5)).toMatchObject({ kind: "semaphore" });
    b.semaphore("p", undefined);
    expect(b.semaphore("r", 1)).toMatchObject({ kind: "semaphore" });
  });
});

describe("permits", () => {
  it("are granted all or nothing", () => {
    const b = machine();
    b.semaphore("p", 3);
    b.acquire("s", "c", { ...pool, permits: 2 });
    b.acquire("t", "d", { semaphore: "p", permits: 2 });

    expect(b.claim("d").end?.rejection).toMatchObject({ reason: "capacity", blockedBy: [{ claimId: "c" }] });
    expect(used(b).held).toBe(2);
  });

  it("in excess of the capacity are rejected immediately", () => {
    const b = machine();
    b.semaphore("p", 3);

    expect(b.acquire("s", "c", { ...pool, permits: 4 })).toEqual({
      kind: "exceeds-capacity",
      permits: 4,
      capacity: 3,
    });
    expect(b.acquire("s", "d", { semaphore: "new", capacity: 1, permits: 2 })).toMatchObject({
      kind: "exceeds-capacity",
    });
    expect(b.state.resources.get("new")).toBeUndefined();
  });

  it("are granted in FIFO order, so a small request never bypasses a large one", () => {
    const b = machine();
    b.semaphore("p", 3);
    b.acquire("s", "c", { ...pool, permits: 2 });
    b.acquire("t", "big", { ...pool, permits: 3 });
    b.acquire("u", "small", pool);
    b.acquire("u", "try", { semaphore: "p" });

    expect([b.stateOf("big"), b.stateOf("small")]).toEqual(["waiting", "waiting"]);
    expect(b.claim("try").end?.rejection).toMatchObject({ reason: "queue-ahead" });
    b.release("s", "c");
    expect([b.stateOf("big"), b.stateOf("small")]).toEqual(["held", "waiting"]);
  });

  it("are regranted in the releasing entry to as many waiters as possible", () => {
    const b = machine();
    b.semaphore("p", 4);
    b.acquire("s", "c", { ...pool, permits: 4 });
    for (const [i, permits] of [2, 1, 2, 1].entries()) b.acquire("t", `w${i}`, { ...pool, permits });
    b.release("s", "c");

    expect(["w0", "w1", "w2", "w3"].map((id) => b.stateOf(id))).toEqual([
      "held",
      "held",
      "waiting",
      "waiting",
    ]);
  });

  it("are freed when their session expires", () => {
    const b = machine();
    b.semaphore("p", 2);
    b.open("dead", { ttlMs: 6_000, lockDelayMs: 0 });
    b.acquire("dead", "c", { ...pool, permits: 2 });
    b.acquire("s", "d", { ...pool, permits: 2 });
    b.advance(6_000);

    expect(b.stateOf("d")).toBe("held");
    expect(used(b)).toEqual({ capacity: 2, held: 2, cooling: 0 });
  });

  it("cannot be released twice or by another session", () => {
    const b = machine();
    b.semaphore("p", 2);
    b.acquire("s", "c", pool);
    b.acquire("t", "d", pool);
    expect(b.release("t", "c")).toEqual({ kind: "not-holder" });
    b.release("s", "c");
    b.release("s", "c");

    expect(used(b)).toEqual({ capacity: 2, held: 1, cooling: 0 });
  });

  it("granted to one claim share a single fencing token, and the next claim gets a new token", () => {
    const b = machine();
    b.semaphore("p", 5);
    b.acquire("s", "c", { ...pool, permits: 3 });
    b.acquire("s", "d", pool);

    expect(b.claim("d").grant?.fence).toBe((b.claim("c").grant?.fence ?? 0) + 1);
  });

  it("cannot be requested again under the same claim ID with a different count", () => {
    const b = machine();
    b.semaphore("p", 5);
    b.acquire("s", "c", { ...pool, permits: 3 });

    expect(b.acquire("s", "c", { ...pool, permits: 2 })).toEqual({
      kind: "claim-conflict",
      forgotten: false,
    });
  });
});

describe("shrinking a claim", () => {
  function held(): TestMachine {
    const b = machine();
    b.semaphore("p", 3);
    b.acquire("s", "c", { ...pool, permits: 3 });
    b.acquire("t", "d", { ...pool, permits: 2 });
    return b;
  }

  it("sets the number of permits that the claim keeps, and grants the freed permits to waiters in the same entry", () => {
    const b = held();

    expect(b.shrink("s", "c", 1)).toMatchObject({ kind: "shrunk" });
    expect(b.stateOf("d")).toBe("held");
    expect(used(b)).toEqual({ capacity: 3, held: 3, cooling: 0 });
  });

  it("is idempotent and cannot increase the claim's permit count", () => {
    const b = held();
    b.shrink("s", "c", 2);

    expect(b.shrink("s", "c", 2)).toMatchObject({ kind: "shrunk" });
    expect(b.shrink("s", "c", 3)).toMatchObject({ kind: "not-shrinkable" });
    expect(used(b).held).toBe(2);
  });

  it("does not affect a retry of the original acquire", () => {
    const b = held();
    b.shrink("s", "c", 1);

    expect(b.acquire("s", "c", { ...pool, permits: 3 })).toMatchObject({
      kind: "claim",
      claim: { state: "held" },
    });
  });

  it("fails for anything but the session's own held permits", () => {
    const b = held();
    b.acquire("s", "lock");

    expect(b.shrink("s", "lock", 1)).toMatchObject({ kind: "not-shrinkable" });
    expect(b.shrink("t", "d", 1)).toMatchObject({ kind: "not-shrinkable" });
    expect(b.shrink("t", "c", 1)).toEqual({ kind: "not-holder" });
    expect(b.shrink("s", "nobody", 1)).toEqual({ kind: "claim-unknown" });
    b.release("s", "c");
    expect(b.shrink("s", "c", 1)).toMatchObject({ kind: "claim-ended" });
  });
});

describe("resizing a semaphore", () => {
  it("to a higher capacity grants permits in the same entry to the waiters that now fit", () => {
    const b = machine();
    b.semaphore("p", 1);
    b.acquire("s", "c", pool);
    for (let i = 0; i < 3; i++) b.acquire("t", `w${i}`, pool);
    b.semaphore("p", 3);

    expect(["w0", "w1", "w2"].map((id) => b.stateOf(id))).toEqual(["held", "held", "waiting"]);
  });

  it("below its usage revokes nothing, and blocks waiters until enough permits are released", () => {
    const b = machine();
    b.semaphore("p", 3);
    for (let i = 0; i < 3; i++) b.acquire("s", `c${i}`, pool);
    b.acquire("t", "d", pool);
    b.semaphore("p", 1);
    expect(used(b)).toEqual({ capacity: 1, held: 3, cooling: 0 });

    b.release("s", "c0");
    b.release("s", "c1");
    expect(b.stateOf("d")).toBe("waiting");
    b.release("s", "c2");
    expect(b.stateOf("d")).toBe("held");
  });

  it("to a lower capacity ends oversized waiting claims, and grants permits to the waiters behind them", () => {
    const b = machine();
    b.semaphore("p", 4);
    b.acquire("s", "c", pool);
    b.acquire("t", "big", { ...pool, permits: 4 });
    b.acquire("u", "small", pool);
    b.semaphore("p", 2);

    expect([b.stateOf("big"), b.stateOf("small")]).toEqual(["ended: exceeds-capacity", "held"]);
    // A retry of the acquire always gets the same outcome.
    expect(b.acquire("t", "big", { ...pool, permits: 4 })).toMatchObject({
      kind: "claim",
      claim: { end: { reason: "exceeds-capacity" } },
    });
  });

  it("to zero blocks all acquires but keeps the semaphore", () => {
    const b = machine();
    b.semaphore("p", 0);

    expect(b.acquire("s", "c", pool)).toMatchObject({ kind: "exceeds-capacity", capacity: 0 });
    expect(b.state.resources.get("p")).toBeDefined();
  });
});

describe("lock-delay on a semaphore", () => {
  function lost(lockDelayMs: number): TestMachine {
    const b = machine();
    b.semaphore("p", 3);
    b.open("dead", { ttlMs: 6_000, lockDelayMs });
    b.acquire("dead", "c", { ...pool, permits: 2 });
    b.advance(6_000);
    return b;
  }

  it("blocks only the permits of the lost hold", () => {
    const b = lost(2_000);
    expect(used(b)).toEqual({ capacity: 3, held: 0, cooling: 2 });

    expect(b.acquire("s", "d", { semaphore: "p" })).toMatchObject({ claim: { state: "held" } });
    b.acquire("s", "e", { semaphore: "p" });
    expect(b.claim("e").end?.rejection).toMatchObject({ reason: "lock-delay", availableAt: 8_000 });
  });

  it("expires automatically, after which waiters receive the permits", () => {
    const b = lost(2_000);
    b.acquire("s", "d", { ...pool, permits: 3 });
    b.advance(1_999);
    expect(b.stateOf("d")).toBe("waiting");
    b.advance(1);

    expect(b.stateOf("d")).toBe("held");
  });

  it("covers only the permits that a shrunk claim kept", () => {
    const b = machine();
    b.semaphore("p", 3);
    b.open("dead", { ttlMs: 6_000, lockDelayMs: 2_000 });
    b.acquire("dead", "c", { ...pool, permits: 3 });
    b.shrink("dead", "c", 1);
    b.advance(6_000);

    expect(used(b)).toEqual({ capacity: 3, held: 0, cooling: 1 });
  });

  it("survives deleting and recreating the semaphore", () => {
    const b = lost(2_000);
    expect(b.semaphore("p", undefined)).toMatchObject({ kind: "semaphore-deleted" });
    b.semaphore("p", 3);

    expect(used(b)).toEqual({ capacity: 3, held: 0, cooling: 2 });
    b.semaphore("p", undefined);
    b.advance(2_000);
    expect(b.state.resources.get("p")).toBeUndefined();
  });

  it("does not apply after a clean close", () => {
    const b = machine();
    b.acquire("s", "c", { ...pool, capacity: 1 });
    b.close("s");

    expect(b.acquire("t", "d", { ...pool, capacity: 1 })).toMatchObject({ claim: { state: "held" } });
  });
});

describe("a resource name", () => {
  it("belongs to either a lock or a semaphore while it has state, and can be reused afterward", () => {
    const b = machine();
    b.acquire("s", "lock", { lock: "p" });
    expect(b.acquire("s", "c", { ...pool, capacity: 1 })).toEqual({
      kind: "kind-mismatch",
      name: "p",
      is: "lock",
    });
    expect(b.semaphore("p", 1)).toEqual({ kind: "kind-mismatch", name: "p", is: "lock" });
    expect(b.semaphore("p", undefined)).toEqual({ kind: "kind-mismatch", name: "p", is: "lock" });
    b.release("s", "lock");
    b.semaphore("p", 1);

    expect(b.acquire("s", "lock2", { lock: "p" })).toEqual({
      kind: "kind-mismatch",
      name: "p",
      is: "semaphore",
    });
  });

  it("can be reused once its holder has expired, even before the sweep", () => {
    const b = machine({ sweepBudget: 1 });
    b.open("dead", { ttlMs: 6_000, lockDelayMs: 0 });
    for (let i = 0; i < 5; i++) b.acquire("dead", `other${i}`, { lock: `other${i}` });
    b.acquire("dead", "lock", { lock: "p" });
    b.time += 6_000;

    expect(b.acquire("s", "c", { ...pool, capacity: 1 })).toMatchObject({ claim: { state: "held" } });
  });

  it("is not kept in use by an expired holder, even before the sweep", () => {
    const b = machine({ sweepBudget: 1 });
    b.semaphore("p", 1);
    // The first two sessions' deadlines use up the sweep budget.
    for (const id of ["a", "b", "z"]) b.open(id, { ttlMs: 6_000, lockDelayMs: 0 });
    for (const id of ["a", "b"]) b.acquire(id, `c-${id}`, { lock: id });
    b.acquire("z", "c-z", pool);
    b.time += 6_000;

    expect(b.semaphore("p", undefined)).toMatchObject({ kind: "semaphore-deleted" });
  });
});
