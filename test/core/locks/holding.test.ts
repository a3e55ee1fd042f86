/**
 * Tests lost holds, hand-back, max-hold, session kills and owners (Guarantees §2–§4), with one test per rule.
 */
import { describe, expect, it } from "vitest";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { TestMachine } from "./test-machine.ts";

const wait = { waitMs: 60_000 } as const;

function machine(settings: ConstructorParameters<typeof TestMachine>[0] = {}): TestMachine {
  const b = new TestMachine(settings);
  for (const id of ["s", "t", "u"]) b.open(id, { ttlMs: 20_000, lockDelayMs: 1_000 });
  return b;
}

/** Renews the session and returns the ended holds that the response reports. */
function reportedEnds(b: TestMachine, session: string, seen = 0): unknown {
  const outcome = b.keepAlive(session, seen);
  return outcome.kind === "keep-alive" && outcome.items[0]?.kind === "renewed"
    ? outcome.items[0].unseenEnds.map(({ id, end }) => [id, end?.reason])
    : outcome;
}

describe("min-hold", () => {
  it("keeps the lock unavailable to all sessions for minHoldMs after the grant, even after an early release", () => {
    const b = machine();
    b.acquire("s", "c", { minHoldMs: 60_000 });
    b.release("s", "c");

    for (const session of ["s", "t"])
      expect(b.acquire(session, `${session}-early`)).toMatchObject({
        claim: { state: "ended", end: { rejection: { reason: "lock-delay" } } },
      });
    b.acquire("t", "d", { waitMs: 120_000 });
    b.keepAlive("t");
    b.advance(15_000);
    b.keepAlive("t");
    b.advance(15_000);
    b.keepAlive("t");
    b.advance(15_000);
    b.keepAlive("t");
    b.advance(14_999);
    expect(b.stateOf("d")).toBe("waiting");
    b.advance(1);
    expect(b.stateOf("d")).toBe("held");
  });

  it("has no effect if the lock was held for longer, and does not shorten a longer lock-delay", () => {
    const b = machine();
    b.acquire("s", "c", { minHoldMs: 3_000 });
    b.advance(3_000);
    b.release("s", "c");
    expect(b.acquire("t", "d", { minHoldMs: 500, maxHoldMs: 1_000 })).toMatchObject({
      claim: { state: "held" },
    });
    b.advance(1_000);
    expect(reportedEnds(b, "t")).toEqual([["d", "max-hold"]]);
    b.keepAlive("t", b.state.revision);
    b.acquire("s", "e", wait);
    b.advance(999);

    expect(b.stateOf("e")).toBe("waiting");
    b.advance(1);
    expect(b.stateOf("e")).toBe("held");
  });

  it("applies even if the session closes immediately, so a very short job runs only once", () => {
    const b = machine();
    b.acquire("s", "c", { minHoldMs: 10_000 });
    b.do({ kind: "close-session", sessionId: "s" });
    b.advance(9_999);

    expect(b.acquire("t", "d")).toMatchObject({ claim: { state: "ended" } });
    b.advance(1);
    expect(b.acquire("t", "e")).toMatchObject({ claim: { state: "held" } });
  });
});

describe("max-hold", () => {
  it("ends the hold on time, regardless of renewals", () => {
    const b = machine();
    b.acquire("s", "c", { maxHoldMs: 3_000 });
    b.advance(2_999);
    b.keepAlive("s");
    expect(b.stateOf("c")).toBe("held");
    b.advance(1);

    expect(b.stateOf("c")).toBe("ended: max-hold");
    expect(b.claim("c").end?.at).toBe(3_000);
  });

  it("is measured from the grant, not from when the claim started waiting", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d", { ...wait, maxHoldMs: 3_000 });
    b.advance(5_000);
    b.release("s", "c");
    b.advance(2_999);
    expect(b.stateOf("d")).toBe("held");
    b.advance(1);

    expect(b.stateOf("d")).toBe("ended: max-hold");
  });

  it("leaves no barrier if the hold is released in time", () => {
    const b = machine();
    b.acquire("s", "c", { maxHoldMs: 3_000 });
    b.release("s", "c");

    expect(b.acquire("t", "d")).toMatchObject({ claim: { state: "held" } });
    b.advance(3_000);
    expect(b.stateOf("d")).toBe("held");
  });

  it("is reported as the reason for the loss when the hold is released too late", () => {
    const b = machine();
    b.acquire("s", "c", { maxHoldMs: 3_000 });
    b.time += 3_000;

    expect(b.release("s", "c")).toMatchObject({ kind: "claim-lost", reason: "max-hold" });
    expect(b.acquire("s", "c", { maxHoldMs: 3_000 })).toMatchObject({ kind: "claim-lost" });
  });

  it("expiries are reported in every keepalive until acknowledged, even if the expiry sweep is behind", () => {
    const b = machine({ sweepBudget: 1 });
    for (let i = 0; i < 5; i++) b.acquire("s", `c${i}`, { lock: `l${i}`, maxHoldMs: 3_000 });
    b.time += 3_000;

    const all = Array.from({ length: 5 }, (_, i) => [`c${i}`, "max-hold"]);
    expect(reportedEnds(b, "s")).toEqual(all);
    const seen = b.state.revision;
    expect(reportedEnds(b, "s")).toEqual(all);
    expect(reportedEnds(b, "s", seen)).toEqual([]);
  });

  it("expiries count toward the session's claim limit until acknowledged", () => {
    const b = machine({ claimsPerSession: 2 });
    b.acquire("s", "c1", { lock: "l1", maxHoldMs: 1_000 });
    b.acquire("s", "c2", { lock: "l2", maxHoldMs: 1_000 });
    b.advance(1_000);
    expect(b.acquire("s", "c3", { lock: "l3" })).toMatchObject({ kind: "quota", limit: "claimsPerSession" });
    b.keepAlive("s");
    b.keepAlive("s", b.state.revision);

    expect(b.acquire("s", "c3", { lock: "l3" })).toMatchObject({ claim: { state: "held" } });
  });

  it("is the end reason only if it elapses before the session expires, even within one entry", () => {
    const b = machine();
    b.open("dead", { ttlMs: 6_000, lockDelayMs: 0 });
    b.acquire("dead", "first", { lock: "l1", maxHoldMs: 5_000 });
    b.acquire("dead", "later", { lock: "l2", maxHoldMs: 7_000 });
    b.acquire("dead", "same", { lock: "l3", maxHoldMs: 6_000 });
    b.advance(60_000);

    expect(b.stateOf("first")).toBe("ended: max-hold");
    expect(b.stateOf("later")).toBe("ended: session-expired");
    // If the deadlines are equal, the session's deadline is handled first.
    expect(b.stateOf("same")).toBe("ended: session-expired");
  });
});

describe("hand-back", () => {
  function afterMaxHold(): TestMachine {
    const b = machine();
    b.acquire("s", "c", { maxHoldMs: 3_000 });
    b.acquire("t", "d", wait);
    b.advance(3_000);
    return b;
  }

  it("blocks other claims beyond the lock-delay, and is reported as the rejection reason", () => {
    const b = afterMaxHold();
    b.advance(5_000);
    expect(b.stateOf("d")).toBe("waiting");
    expect(b.barriers("a")).toEqual([{ until: 20_000, reason: "hand-back" }]);
    b.acquire("u", "e");

    expect(b.claim("e").end?.rejection).toMatchObject({ reason: "hand-back", availableAt: 20_000 });
  });

  it("ends as soon as the session acknowledges the loss", () => {
    const b = afterMaxHold();
    b.advance(2_000);
    b.keepAlive("s");
    const seen = b.state.revision;
    expect(b.stateOf("d")).toBe("waiting");
    b.keepAlive("s", seen);

    expect(b.stateOf("d")).toBe("held");
  });

  it("ends with the lease that was current when the hold was lost, despite later renewals", () => {
    const b = afterMaxHold();
    b.advance(10_000);
    b.keepAlive("s");
    b.keepAlive("t");
    b.advance(6_999);
    expect(b.stateOf("d")).toBe("waiting");
    b.advance(1);

    expect(b.stateOf("d")).toBe("held");
  });

  it("leaves the remaining lock-delay in place when acknowledged early", () => {
    const b = afterMaxHold();
    b.keepAlive("s");
    b.keepAlive("s", b.state.revision);
    expect(b.barriers("a")).toEqual([{ until: 4_000, reason: "lock-delay" }]);
    expect(b.stateOf("d")).toBe("waiting");
    b.advance(1_000);

    expect(b.stateOf("d")).toBe("held");
  });

  it("is not ended by a keepalive whose `seen` revision predates the loss", () => {
    const b = machine();
    b.keepAlive("s");
    const before = b.state.revision;
    b.acquire("s", "c", { maxHoldMs: 3_000 });
    b.acquire("t", "d", wait);
    b.advance(3_000);
    b.keepAlive("s", before);

    expect(b.stateOf("d")).toBe("waiting");
  });

  it("on a semaphore blocks only the lost permits", () => {
    const b = machine();
    b.semaphore("p", 3);
    b.acquire("s", "c", { semaphore: "p", permits: 2, maxHoldMs: 3_000 });
    b.advance(3_000);

    expect(b.acquire("t", "d", { semaphore: "p" })).toMatchObject({ claim: { state: "held" } });
    b.acquire("t", "e", { semaphore: "p" });
    expect(b.claim("e").end?.rejection).toMatchObject({ reason: "hand-back", availableAt: 20_000 });
  });

  it("on a shared lock admits shared claims but blocks exclusive ones", () => {
    const b = machine();
    b.acquire("s", "c", { mode: "shared", maxHoldMs: 3_000 });
    b.advance(3_000);

    expect(b.acquire("t", "r", { mode: "shared" })).toMatchObject({ claim: { state: "held" } });
    b.release("t", "r");
    b.acquire("t", "w");
    expect(b.claim("w").end?.rejection).toMatchObject({ reason: "hand-back" });
  });

  it("continues after the holder's session is closed", () => {
    const b = afterMaxHold();
    b.close("s");
    b.advance(15_000);
    expect(b.stateOf("d")).toBe("waiting");
    b.keepAlive("t");
    b.advance(2_000);

    expect(b.stateOf("d")).toBe("held");
  });
});

describe("killing a session", () => {
  it("ends it permanently, and later requests report the kill and its reason", () => {
    const b = machine();
    b.acquire("s", "c");

    expect(b.kill("s")).toMatchObject({ kind: "session-killed" });
    expect(b.keepAlive("s")).toMatchObject({
      items: [{ kind: "session-ended", session: { end: { reason: "killed", note: "a test" } } }],
    });
    expect(b.stateOf("c")).toBe("ended: session-killed");
    expect(b.release("s", "c")).toMatchObject({ kind: "claim-lost", reason: "session-killed" });
  });

  it("blocks the session's locks until the lease expires, because the holder may be unaware of the kill", () => {
    const b = machine();
    b.acquire("s", "c");
    b.acquire("t", "d", wait);
    b.kill("s");
    b.advance(19_000);
    b.keepAlive("t");
    expect(b.stateOf("d")).toBe("waiting");
    b.advance(1_000);

    expect(b.stateOf("d")).toBe("held");
  });

  it("removes its waiters from their queues immediately", () => {
    const b = machine();
    b.acquire("s", "c", { mode: "shared" });
    b.acquire("t", "w", wait);
    b.acquire("u", "r", { mode: "shared", ...wait });
    b.kill("t");

    expect([b.stateOf("w"), b.stateOf("r")]).toEqual(["ended: session-killed", "held"]);
  });

  it("is idempotent, and reports an unknown session or one that ended for another reason", () => {
    const b = machine();
    b.kill("s");
    b.close("t");

    expect(b.kill("s")).toMatchObject({ kind: "session-killed" });
    expect(b.kill("t")).toMatchObject({ kind: "session-ended", session: { end: { reason: "closed" } } });
    expect(b.do({ kind: "kill-session", sessionRef: "nobody", note: "" })).toEqual({
      kind: "session-unknown",
    });
  });

  it("with holderIsGone skips the hand-back but keeps the lock-delay, even after an earlier kill", () => {
    const b = machine();
    b.acquire("s", "c", { lockDelayMs: 2_000 });
    b.acquire("s", "other", { lock: "b", lockDelayMs: 0 });
    b.acquire("t", "d", wait);
    b.acquire("t", "e", { lock: "b", ...wait });
    b.kill("s");
    expect([b.barriers("a")[0]?.reason, b.stateOf("e")]).toEqual(["hand-back", "waiting"]);

    expect(b.kill("s", true)).toMatchObject({ kind: "session-killed", session: { end: { note: "a test" } } });

    expect([b.barriers("a"), b.stateOf("e")]).toEqual([[{ until: 2_000, reason: "lock-delay" }], "held"]);
    b.advance(2_000);
    expect(b.stateOf("d")).toBe("held");
  });

  it("with holderIsGone frees its locks immediately, but fails with session-unknown once the session's record is evicted", () => {
    const b = machine({ rememberedClaims: 1 });
    for (const lock of ["a", "b", "c"]) b.acquire("s", `of-${lock}`, { lock, lockDelayMs: 0 });
    b.kill("s", true);
    expect(["a", "b", "c"].flatMap((lock) => b.barriers(lock))).toEqual([]);

    for (const lock of ["a", "b", "c"]) b.acquire("t", `next-${lock}`, { lock, lockDelayMs: 0 });
    b.kill("t");

    expect(b.kill("t", true)).toEqual({ kind: "session-unknown" });
    expect(b.barriers("a")[0]?.reason).toBe("hand-back");
  });

  it("with holderIsGone does not add more deadlines when the kill is repeated", () => {
    const b = machine();
    b.acquire("s", "c", { lockDelayMs: 60_000 });
    b.kill("s", true);
    const marks = b.state.deadlines.size;

    for (let i = 0; i < 10; i++) b.kill("s", true);

    expect(b.state.deadlines.size).toBe(marks);
  });

  it("with holderIsGone ends a hand-back caused by an earlier max-hold expiry", () => {
    const b = machine();
    b.acquire("s", "c", { maxHoldMs: 100, lockDelayMs: 0 });
    b.acquire("t", "d", wait);
    b.advance(100);
    expect(b.stateOf("d")).toBe("waiting");

    b.kill("s", true);

    expect(b.stateOf("d")).toBe("held");
  });

  it("past its deadline counts as an expiry, with lock-delay and no hand-back", () => {
    const b = machine({ sweepBudget: 1 });
    b.acquire("s", "c");
    b.time += 20_000;

    expect(b.kill("s")).toMatchObject({ kind: "session-ended", session: { end: { reason: "expired" } } });
    expect(b.barriers("a")).toEqual([{ until: 21_000, reason: "lock-delay" }]);
  });
});

describe("an owner", () => {
  it("gets already-held instead of waiting for its own lock", () => {
    const b = machine();
    b.acquire("s", "c", { owner: "me" });

    for (const mode of ["exclusive", "shared"] as const) {
      expect(b.acquire("s", `again-${mode}`, { owner: "me", mode, ...wait })).toMatchObject({
        kind: "already-held",
        claim: { id: "c" },
      });
    }
    expect(b.state.heldCount + b.state.waitingCount).toBe(1);
  });

  it("with a shared hold gets already-held for a shared request, but not for an exclusive one", () => {
    const b = machine();
    b.acquire("s", "c", { owner: "me", mode: "shared" });

    expect(b.acquire("s", "w", { owner: "me" })).toMatchObject({ kind: "claim", claim: { state: "ended" } });
    expect(b.acquire("s", "r", { owner: "me", mode: "shared" })).toMatchObject({ kind: "already-held" });
  });

  it("can have only one waiting claim", () => {
    const b = machine();
    b.acquire("t", "c");
    b.acquire("s", "d", { owner: "me", ...wait });

    expect(b.acquire("s", "e", { owner: "me", lock: "b" })).toMatchObject({
      kind: "already-waiting",
      claim: { id: "d" },
    });
    b.release("s", "d");
    expect(b.acquire("s", "f", { owner: "me", lock: "b" })).toMatchObject({ claim: { state: "held" } });
  });

  it("is scoped to its session, and claims without an owner are independent", () => {
    const b = machine();
    b.acquire("s", "c", { owner: "me" });
    b.acquire("t", "d", { owner: "me", ...wait });
    b.acquire("s", "e", { owner: "other", ...wait });
    b.acquire("s", "f", wait);

    expect([b.stateOf("d"), b.stateOf("e"), b.stateOf("f")]).toEqual(["waiting", "waiting", "waiting"]);
  });

  it("can request a lock again once its hold has expired", () => {
    const b = machine({ sweepBudget: 1 });
    b.acquire("s", "c", { owner: "me", maxHoldMs: 3_000 });
    b.time += 3_000;

    expect(b.acquire("s", "d", { owner: "me", ...wait })).toMatchObject({
      kind: "claim",
      claim: { state: "waiting" },
    });
  });

  it("is part of the request, so reusing a claim ID with another owner is a conflict", () => {
    const b = machine();
    b.acquire("s", "c", { owner: "me" });

    expect(b.acquire("s", "c", { owner: "you" })).toEqual({ kind: "claim-conflict", forgotten: false });
    expect(b.acquire("s", "c", { owner: "me" })).toMatchObject({ kind: "claim" });
  });

  it("can hold several claims on one semaphore", () => {
    const b = machine();
    b.semaphore("p", 2);
    b.acquire("s", "c", { owner: "me", semaphore: "p" });

    expect(b.acquire("s", "d", { owner: "me", semaphore: "p" })).toMatchObject({ claim: { state: "held" } });
  });
});

describe("cluster settings", () => {
  it("change atomically in one entry and do not affect existing holds", () => {
    const b = machine();
    b.acquire("s", "c");
    const before = stateHash(b.state);

    expect(
      b.do({
        kind: "set-settings",
        changes: [
          ["lockDelayMs", 60_000],
          ["defaultTtlMs", 86_400_001],
        ],
      }),
    ).toMatchInlineSnapshot(`
      {
        "faults": [
          {
            "name": "defaultTtlMs",
            "what": "must be from 1 to 86400000, got 86400001",
          },
          {
            "name": "defaultTtlMs",
            "what": "must not exceed ttlMsMax (86400000), got 86400001",
          },
        ],
        "kind": "settings-refused",
      }
    `);
    expect(b.state.settings?.lockDelayMs).toBe(5_000);
    expect(b.do({ kind: "set-settings", changes: [["lockDelayMs", 60_000]] })).toMatchObject({
      kind: "settings",
      settings: { lockDelayMs: 60_000 },
    });
    expect(b.stateOf("c")).toBe("held");
    expect(stateHash(b.state)).not.toBe(before);
  });

  it("reject new requests when lowered below current usage, but end no sessions or claims", () => {
    const b = machine();
    for (let i = 0; i < 40; i++) {
      b.acquire("s", `c${i}`);
      b.release("s", `c${i}`);
    }
    b.do({
      kind: "set-settings",
      changes: [
        ["sessions", 1],
        ["rememberedClaims", 5],
      ],
    });
    expect(b.open("v")).toMatchObject({ kind: "quota", limit: "sessions" });
    expect(b.state.remembered.size).toBe(40);
    for (let i = 40; i < 46; i++) {
      b.acquire("s", `c${i}`);
      b.release("s", `c${i}`);
    }

    expect(b.state.sessions.size).toBe(3);
    expect(b.state.remembered.size).toBe(5);
  });
});
