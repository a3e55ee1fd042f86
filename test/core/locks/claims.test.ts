/** Tests claims, queues, lock-delay and idempotent IDs (Guarantees §3 and §4), with one test per rule. */
import { describe, expect, it } from "vitest";
import { firstFence, TestMachine } from "./test-machine.ts";

function machine(settings: ConstructorParameters<typeof TestMachine>[0] = {}): TestMachine {
  const b = new TestMachine(settings);
  for (const id of ["s", "t", "u"]) b.open(id, { ttlMs: 60_000 });
  return b;
}

describe("acquire", () => {
  it("grants a free lock immediately, with the next fencing token", () => {
    const b = machine();

    expect(b.acquire("s", "c")).toMatchObject({ kind: "claim", claim: { state: "held" } });
    expect(b.claim("c").grant?.fence).toBe(firstFence + 1);
  });

  it("rejects a try-lock of a held lock and reports the holder", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d");

    expect(b.stateOf("d")).toBe("ended: refused");
    expect(b.claim("d").end?.rejection).toMatchObject({
      reason: "held",
      blockedBy: [{ claimId: "c", label: "s" }],
      queueLength: 0,
    });
  });

  it("queues waiters and grants them the lock in arrival order", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d", { waitMs: 1_000 });
    b.acquire("u", "e", { waitMs: 1_000 });

    b.release("s", "c");
    expect([b.stateOf("d"), b.stateOf("e")]).toEqual(["held", "waiting"]);
    b.release("t", "d");
    expect(b.stateOf("e")).toBe("held");
  });

  it("grants the lock to exactly one waiter in the same entry as the release", () => {
    const b = machine();
    b.acquire("s", "c");
    for (let i = 0; i < 1_000; i++) b.acquire("t", `w${i}`, { waitMs: 1_000 });

    b.release("s", "c");

    expect(b.changes.filter(({ state }) => state === "held").map(({ claim }) => claim.id)).toEqual(["w0"]);
  });

  it("never lets a new claim bypass the queue, even while the lock has no holder (no barging)", () => {
    const b = machine();
    b.open("dead", { ttlMs: 6_000, lockDelayMs: 1_000 });
    b.acquire("dead", "c");
    b.acquire("t", "d", { waitMs: 60_000 });
    b.advance(6_500);
    // The lock has no holder but is in lock-delay; d keeps its queue position.
    b.acquire("u", "e");
    expect(b.claim("e").end?.rejection).toMatchObject({ reason: "lock-delay" });
    b.advance(500);

    expect(b.stateOf("d")).toBe("held");
  });

  it("times out a waiter at its deadline, and that outcome is final", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d", { waitMs: 1_000 });
    b.advance(1_000);

    expect(b.stateOf("d")).toBe("ended: wait-timeout");
    expect(b.claim("d").end).toMatchObject({ at: 1_000, rejection: { reason: "held" } });
    b.release("s", "c");
    expect(b.stateOf("d")).toBe("ended: wait-timeout");
  });

  it("does not grant the lock to a waiter that expires in the same entry as the release", () => {
    const b = machine({ sweepBudget: 1 });
    b.acquire("s", "c");
    b.acquire("t", "d", { waitMs: 1_000 });
    b.acquire("u", "e", { waitMs: 5_000 });
    b.time += 1_000;

    b.release("s", "c");

    expect([b.stateOf("d"), b.stateOf("e")]).toEqual(["ended: wait-timeout", "held"]);
  });

  it("does not grant a held lock to the next waiter when an earlier waiter expires", () => {
    const b = machine();
    b.open("dead", { ttlMs: 6_000 });
    b.acquire("s", "c");
    b.acquire("dead", "d", { waitMs: 60_000 });
    b.acquire("t", "e", { waitMs: 60_000 });
    b.advance(6_000);

    expect([b.stateOf("c"), b.stateOf("d"), b.stateOf("e")]).toEqual([
      "held",
      "ended: session-expired",
      "waiting",
    ]);
    b.release("s", "c");
    expect(b.stateOf("e")).toBe("held");
  });

  it("grants nothing to an ended, expired or unknown session (I5, etcd #11456)", () => {
    const b = machine();
    b.open("dead", { ttlMs: 6_000 });
    b.time += 6_000;

    expect(b.acquire("dead", "c")).toMatchObject({ kind: "session-ended" });
    expect(b.acquire("never", "d")).toEqual({ kind: "session-unknown" });
    expect(b.state.resources.size).toBe(0);
  });

  it("serves the oldest waiter first, with the lower fencing token, when one entry frees several locks", () => {
    const b = machine();
    b.open("dead", { ttlMs: 6_000, lockDelayMs: 0 });
    b.acquire("dead", "x", { lock: "x" });
    b.acquire("dead", "y", { lock: "y" });
    b.acquire("t", "second", { lock: "y", waitMs: 60_000 });
    b.acquire("u", "third", { lock: "x", waitMs: 60_000 });
    b.advance(6_000);

    expect(b.claim("second").grant?.fence).toBeLessThan(b.claim("third").grant?.fence ?? 0);
  });
});

describe("cascading expiry", () => {
  it("ends all sessions that expire together, even if they wait for each other's locks", () => {
    const b = new TestMachine();
    for (const id of ["a", "s", "w"]) b.open(id, { lockDelayMs: 0 });
    b.acquire("s", "s1", { lock: "1" });
    b.acquire("a", "x1", { lock: "1", waitMs: 60_000 });
    b.acquire("a", "x2", { lock: "2" });
    b.acquire("s", "s2", { lock: "2", waitMs: 60_000 });
    b.acquire("w", "w1", { lock: "1", waitMs: 60_000 });

    b.advance(10_000);

    expect(b.state).toMatchObject({ heldCount: 0, waitingCount: 0 });
    expect(b.state.sessions.size).toBe(0);
  });
});

describe("regardless of sweep progress", () => {
  for (const sweepBudget of [1, 1_000]) {
    const settings = { sweepBudget };

    it(`cancelling a grant after its session has expired ends the claim as expired, with lock-delay (budget ${sweepBudget})`, () => {
      const b = new TestMachine(settings);
      b.open("a", { ttlMs: 6_000 });
      b.open("z", { ttlMs: 6_000, lockDelayMs: 5_000 });
      b.acquire("z", "c");
      b.time += 6_000;
      b.cancel("c", b.claim("c").grant?.fence);

      expect(b.stateOf("c")).toBe("ended: session-expired");
      expect(b.barriers("a")).toEqual([{ until: 11_000, reason: "lock-delay" }]);
    });

    it(`releasing an expired waiting claim ends it as timed out (budget ${sweepBudget})`, () => {
      const b = new TestMachine(settings);
      b.open("a", { ttlMs: 6_000 });
      for (const id of ["h", "w"]) b.open(id, { ttlMs: 60_000 });
      b.acquire("h", "hold");
      b.acquire("w", "w1", { waitMs: 6_000 });
      b.time += 6_000;
      b.release("w", "w1");

      expect(b.stateOf("w1")).toBe("ended: wait-timeout");
      expect(b.acquire("w", "w1", { waitMs: 6_000 })).toMatchObject({ kind: "claim" });
    });

    it(`expired waiters and sessions do not count toward any limit or queue length (budget ${sweepBudget})`, () => {
      const b = new TestMachine({ ...settings, waitersPerName: 3, sessions: 6 });
      for (const id of ["h", "n", "s0", "s1", "s2"]) b.open(id, { ttlMs: 60_000 });
      b.open("x", { ttlMs: 6_000 });
      b.acquire("h", "hold");
      for (const i of [0, 1, 2]) b.acquire(`s${i}`, `w${i}`, { waitMs: 6_000 });
      b.time += 6_000;

      expect(b.acquire("n", "tried")).toMatchObject({ claim: { end: { rejection: { queueLength: 0 } } } });
      expect(b.acquire("n", "new", { waitMs: 5_000 })).toMatchObject({
        kind: "claim",
        claim: { state: "waiting" },
      });
      expect(b.open("another")).toMatchObject({ kind: "session" });
    });

    it(`a session that expired in one term is not revived by the next term's grace period (budget ${sweepBudget})`, () => {
      const b = new TestMachine(settings);
      for (const id of ["a", "b", "z"]) b.open(id, { ttlMs: 6_000 });
      b.advance(6_000);
      b.startTerm();
      b.advance(0);

      expect(b.state.sessions.size).toBe(0);
    });
  }
});

describe("a session-scoped claim ID (<ref>_<n>)", () => {
  it("that has been evicted from the history gets a `forgotten` conflict on release, and no record is created", () => {
    const b = machine({ rememberedClaimsPerSession: 2 });
    const { ref } = b.session("s");
    for (let n = 1; n <= 5; n++) {
      b.acquire("s", `${ref}_${n}`);
      b.release("s", `${ref}_${n}`);
    }

    expect(b.release("s", `${ref}_1`)).toEqual({ kind: "claim-conflict", forgotten: true });
    expect(b.state.claims.get(`${ref}_1`)).toBeUndefined();
  });

  it("cannot be used by another session", () => {
    const b = machine();
    const { ref } = b.session("s");

    expect(b.release("t", `${ref}_1`)).toEqual({ kind: "claim-conflict", forgotten: false });
    expect(b.acquire("t", `${ref}_1`)).toEqual({ kind: "claim-conflict", forgotten: false });
    expect(b.acquire("s", `${ref}_1`)).toMatchObject({ kind: "claim", claim: { state: "held" } });
  });
});

describe("idempotent claim IDs", () => {
  it("a retried acquire returns the same claim and does not queue twice (zk-ruby#54)", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d", { waitMs: 5_000 });
    for (let i = 0; i < 50; i++)
      expect(b.acquire("t", "d", { waitMs: 5_000 })).toMatchObject({ claim: { id: "d" } });

    expect(b.state.resources.get("a")?.queue.size).toBe(1);
    expect(b.acquire("s", "c")).toMatchObject({ claim: { id: "c", state: "held" } });
  });

  it("reusing an ID for another session or another lock is a conflict", () => {
    const b = machine();
    b.acquire("s", "c");

    expect(b.acquire("t", "c")).toEqual({ kind: "claim-conflict", forgotten: false });
    expect(b.acquire("s", "c", { lock: "b" })).toEqual({ kind: "claim-conflict", forgotten: false });
  });

  it("retrying a rejected or timed-out claim returns the same result, even if the lock is now free", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d");
    b.acquire("u", "e", { waitMs: 100 });
    b.advance(100);
    b.release("s", "c");

    expect(b.acquire("t", "d")).toMatchObject({
      claim: { end: { reason: "refused", rejection: { reason: "held" } } },
    });
    expect(b.acquire("u", "e", { waitMs: 100 })).toMatchObject({
      claim: { end: { reason: "wait-timeout" } },
    });
  });

  it("retrying a released or cancelled claim returns claim-ended", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d", { waitMs: 100 });
    b.release("t", "d");
    b.release("s", "c");

    expect(b.acquire("s", "c")).toMatchObject({ kind: "claim-ended" });
    expect(b.acquire("t", "d", { waitMs: 100 })).toMatchObject({ kind: "claim-ended" });
  });

  it("releasing an unknown ID prevents a delayed acquire with that ID from being granted", () => {
    const b = machine();

    expect(b.release("s", "c")).toMatchObject({ kind: "released", claim: { end: { reason: "cancelled" } } });
    expect(b.acquire("s", "c")).toMatchObject({ kind: "claim-ended" });
    expect(b.state.heldCount).toBe(0);
  });

  it("an acquire that reuses a sequential ID (<ref>_<n>) is rejected even after the original claim is forgotten", () => {
    const b = machine({ rememberedClaimsPerSession: 2 });
    const { ref } = b.session("s");
    for (let n = 1; n <= 5; n++) {
      b.acquire("s", `${ref}_${n}`);
      b.release("s", `${ref}_${n}`);
    }

    expect(b.acquire("s", `${ref}_1`)).toEqual({ kind: "claim-conflict", forgotten: true });
    expect(b.acquire("s", `${ref}_3`)).toEqual({ kind: "claim-conflict", forgotten: true });
    expect(b.acquire("s", `${ref}_5`)).toMatchObject({ kind: "claim-ended" });
    expect(b.acquire("s", `${ref}_6`)).toMatchObject({ kind: "claim", claim: { state: "held" } });
  });

  it("the number of remembered claims is bounded across all sessions", () => {
    const b = machine({ rememberedClaims: 10, rememberedClaimsPerSession: 100 });
    for (let i = 0; i < 50; i++) {
      b.acquire("s", `c${i}`);
      b.release("s", `c${i}`);
    }

    expect(b.state.remembered.size).toBe(10);
    expect(b.state.claims.size).toBe(10);
  });
});

describe("release", () => {
  it("targets one claim, so a late retry cannot free a newer hold of the same lock (etcd #22082)", () => {
    const b = machine();
    b.acquire("s", "c");
    b.release("s", "c");
    b.acquire("s", "d");

    expect(b.release("s", "c")).toMatchObject({ kind: "released", claim: { id: "c" } });
    expect(b.stateOf("d")).toBe("held");
  });

  it("by another session is rejected and changes nothing", () => {
    const b = machine();
    b.acquire("s", "c");

    expect(b.release("t", "c")).toEqual({ kind: "not-holder" });
    expect(b.stateOf("c")).toBe("held");
  });

  it("of a lost hold reports the loss and its reason, even after the session has ended", () => {
    const b = machine();
    b.open("dead", { ttlMs: 6_000 });
    b.acquire("dead", "c");
    b.advance(6_000);

    expect(b.release("dead", "c")).toMatchObject({ kind: "claim-lost", reason: "session-expired" });
    expect(b.release("dead", "unheard")).toMatchObject({ kind: "session-ended" });
  });

  it("after the session was closed succeeds instead of reporting a loss", () => {
    const b = machine();
    b.acquire("s", "c");
    b.close("s");

    expect(b.release("s", "c")).toMatchObject({
      kind: "released",
      claim: { end: { reason: "session-closed" } },
    });
  });

  it("removes the lock from the state if it is left idle", () => {
    const b = machine();
    for (let i = 0; i < 100; i++) {
      b.acquire("s", `c${i}`, { lock: `lock-${i}` });
      b.release("s", `c${i}`);
    }

    expect(b.state.resources.size).toBe(0);
  });

  it("does not reset a lock's fencing token, which keeps increasing when the lock is reacquired", () => {
    const b = machine();
    const fences: number[] = [];
    for (let i = 0; i < 5; i++) {
      b.acquire("s", `c${i}`);
      fences.push(b.claim(`c${i}`).grant?.fence ?? 0);
      b.release("s", `c${i}`);
    }

    expect(fences).toEqual([...fences].sort((x, y) => x - y));
    expect(new Set(fences).size).toBe(5);
  });
});

describe("lock-delay", () => {
  const cases = [
    { of: "the claim's setting", session: 9_000, claim: 2_000, expected: 2_000 },
    { of: "the session's setting", session: 3_000, claim: undefined, expected: 3_000 },
    { of: "the cluster default", session: undefined, claim: undefined, expected: 5_000 },
    { of: "a claim's explicit zero", session: 9_000, claim: 0, expected: 0 },
  ];
  for (const { of, session, claim, expected } of cases) {
    it(`after a session expiry uses ${of}, measured from the expiry`, () => {
      const b = machine();
      b.open("dead", { ttlMs: 6_000, ...(session === undefined ? {} : { lockDelayMs: session }) });
      b.acquire("dead", "c", claim === undefined ? {} : { lockDelayMs: claim });
      b.acquire("t", "d", { waitMs: 60_000 });
      b.advance(6_000 + expected - 1);
      if (expected > 0) expect(b.stateOf("d")).toBe("waiting");
      b.advance(1);

      expect(b.stateOf("d")).toBe("held");
    });
  }

  it("starts at the session's deadline, not at the time of the entry that detected the expiry", () => {
    const b = machine();
    b.open("dead", { ttlMs: 6_000, lockDelayMs: 1_000 });
    b.acquire("dead", "c");
    b.advance(6_900);
    b.acquire("t", "d");
    expect(b.claim("d").end?.rejection).toMatchObject({ reason: "lock-delay", availableAt: 7_000 });
    b.advance(100);

    expect(b.acquire("t", "e")).toMatchObject({ claim: { state: "held" } });
  });

  it("does not apply after a clean release or a waiter's expiry", () => {
    const b = machine();
    b.open("dead", { ttlMs: 6_000 });
    b.acquire("s", "c");
    b.acquire("dead", "w", { waitMs: 60_000 });
    b.advance(6_000);
    b.release("s", "c");

    expect(b.acquire("t", "d")).toMatchObject({ claim: { state: "held" } });
  });

  it("expires automatically, after which the idle lock is removed", () => {
    const b = machine();
    b.open("dead", { ttlMs: 6_000, lockDelayMs: 1_000 });
    b.acquire("dead", "c");
    b.advance(6_000);
    expect(b.state.resources.size).toBe(1);
    b.advance(1_000);

    expect(b.state.resources.size).toBe(0);
  });
});

describe("a cancel proposed by the leader", () => {
  it("ends a waiting claim but not a held one", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d", { waitMs: 1_000 });
    b.cancel("c");
    b.cancel("d");
    b.cancel("never");

    expect([b.stateOf("c"), b.stateOf("d")]).toEqual(["held", "ended: cancelled"]);
  });

  it("with a fencing token cleanly releases exactly that grant", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d", { waitMs: 1_000 });
    b.cancel("c", firstFence);
    expect(b.stateOf("c")).toBe("held");
    b.cancel("c", firstFence + 1);

    expect([b.stateOf("c"), b.stateOf("d")]).toEqual(["ended: cancelled", "held"]);
  });
});

describe("an acquire", () => {
  it("fails with a quota error when the lock's queue has reached the waitersPerName limit", () => {
    const b = machine({ waitersPerName: 1 });
    b.acquire("s", "c");
    b.acquire("t", "d", { waitMs: 1_000 });

    expect(b.acquire("u", "e", { waitMs: 1_000 })).toEqual({
      kind: "quota",
      limit: "waitersPerName",
      max: 1,
    });
    expect(b.acquire("u", "e", { waitMs: 0 })).toMatchObject({ kind: "claim" });
  });

  it("fails with a quota error at the cluster or session claim limit, and unacknowledged lost holds count toward the session's limit", () => {
    const b = machine({ claimsPerSession: 2, claims: 3 });
    b.acquire("s", "1", { lock: "1" });
    b.acquire("s", "2", { lock: "2" });
    expect(b.acquire("s", "3", { lock: "3" })).toMatchObject({ kind: "quota", limit: "claimsPerSession" });
    b.cancel("2", b.claim("2").grant?.fence);
    expect(b.acquire("s", "3", { lock: "3" })).toMatchObject({ kind: "quota", limit: "claimsPerSession" });
    b.keepAlive("s");
    b.keepAlive("s", b.session("s").lastRenewal);
    b.acquire("s", "3", { lock: "3" });
    b.acquire("t", "4", { lock: "4" });

    expect(b.acquire("t", "5", { lock: "5" })).toMatchObject({ kind: "quota", limit: "claims" });
  });
});
