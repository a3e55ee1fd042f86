/** Tests shared mode and its lock-delay (Guarantees §4), with one test per rule. */
import { describe, expect, it } from "vitest";
import { TestMachine } from "./test-machine.ts";

const reader = { mode: "shared", waitMs: 60_000 } as const;
const writer = { mode: "exclusive", waitMs: 60_000 } as const;

function machine(): TestMachine {
  const b = new TestMachine();
  for (const id of ["s", "t", "u"]) b.open(id, { ttlMs: 60_000 });
  return b;
}

describe("shared mode", () => {
  it("allows several concurrent holders, each with its own fencing token", () => {
    const b = machine();
    for (const [i, session] of ["s", "t", "u"].entries()) b.acquire(session, `r${i}`, reader);

    expect([b.stateOf("r0"), b.stateOf("r1"), b.stateOf("r2")]).toEqual(["held", "held", "held"]);
    expect(new Set(["r0", "r1", "r2"].map((id) => b.claim(id).grant?.fence)).size).toBe(3);
  });

  it("conflicts with exclusive mode in both directions, and the rejection identifies the holder", () => {
    const b = machine();
    b.acquire("s", "r", reader);
    b.acquire("t", "w");
    expect(b.claim("w").end?.rejection).toMatchObject({ reason: "held", blockedBy: [{ claimId: "r" }] });

    b.release("s", "r");
    b.acquire("t", "w2");
    b.acquire("u", "r2", { mode: "shared" });
    expect(b.claim("r2").end?.rejection).toMatchObject({ reason: "held", blockedBy: [{ claimId: "w2" }] });
  });

  it("does not starve writers, because a new reader queues behind a waiting writer", () => {
    const b = machine();
    b.acquire("s", "r1", reader);
    b.acquire("t", "w", writer);
    b.acquire("u", "r2", reader);
    b.acquire("u", "try", { mode: "shared" });

    expect([b.stateOf("w"), b.stateOf("r2")]).toEqual(["waiting", "waiting"]);
    expect(b.claim("try").end?.rejection).toMatchObject({
      reason: "queue-ahead",
      blockedBy: [{ claimId: "w" }],
    });
    b.release("s", "r1");
    expect([b.stateOf("w"), b.stateOf("r2")]).toEqual(["held", "waiting"]);
  });

  it("does not starve readers, because all readers ahead of the next writer are granted together", () => {
    const b = machine();
    b.acquire("s", "w1", writer);
    for (let i = 0; i < 50; i++) b.acquire("t", `r${i}`, reader);
    b.acquire("u", "w2", writer);
    for (let i = 50; i < 60; i++) b.acquire("t", `r${i}`, reader);

    b.release("s", "w1");

    const granted = b.changes.filter(({ state }) => state === "held").map(({ claim }) => claim.id);
    expect(granted).toEqual(Array.from({ length: 50 }, (_, i) => `r${i}`));
    expect([b.stateOf("w2"), b.stateOf("r50")]).toEqual(["waiting", "waiting"]);
  });

  it("grants the lock to queued readers as soon as the writer ahead times out", () => {
    const b = machine();
    b.acquire("s", "r1", reader);
    b.acquire("t", "w", { mode: "exclusive", waitMs: 1_000 });
    b.acquire("u", "r2", reader);
    b.advance(1_000);

    expect([b.stateOf("w"), b.stateOf("r2")]).toEqual(["ended: wait-timeout", "held"]);
  });

  it("grants the lock to a waiting writer only after the last reader releases it", () => {
    const b = machine();
    b.acquire("s", "r1", reader);
    b.acquire("u", "r2", reader);
    b.acquire("t", "w", writer);

    b.release("s", "r1");
    expect(b.stateOf("w")).toBe("waiting");
    b.release("u", "r2");
    expect(b.stateOf("w")).toBe("held");
  });

  it("is part of the request, so reusing a claim ID with another mode is a conflict", () => {
    const b = machine();
    b.acquire("s", "c", { mode: "shared" });

    expect(b.acquire("s", "c", { mode: "exclusive" })).toEqual({ kind: "claim-conflict", forgotten: false });
    expect(b.acquire("s", "c", { mode: "shared" })).toMatchObject({
      kind: "claim",
      claim: { state: "held" },
    });
  });

  it("counts its waiters toward waitersPerName", () => {
    const b = new TestMachine({ waitersPerName: 1 });
    b.open("s", { ttlMs: 60_000 });
    b.acquire("s", "w", writer);
    b.acquire("s", "r1", reader);

    expect(b.acquire("s", "r2", reader)).toMatchObject({ kind: "quota", limit: "waitersPerName" });
  });
});

describe("lock-delay after a lost shared hold", () => {
  function lostReader(): TestMachine {
    const b = machine();
    b.open("dead", { ttlMs: 6_000, lockDelayMs: 2_000 });
    b.acquire("dead", "r", reader);
    b.advance(6_000);
    expect(b.stateOf("r")).toBe("ended: session-expired");
    return b;
  }

  it("blocks exclusive claims, and the rejection reports when the delay ends", () => {
    const b = lostReader();
    b.acquire("s", "w");

    expect(b.claim("w").end?.rejection).toMatchObject({ reason: "lock-delay", availableAt: 8_000 });
  });

  it("admits shared claims", () => {
    const b = lostReader();

    expect(b.acquire("s", "r2", reader)).toMatchObject({ claim: { state: "held" } });
  });

  it("keeps a waiting writer ahead of later readers", () => {
    const b = lostReader();
    b.acquire("s", "w", writer);
    b.acquire("t", "r2", reader);
    expect([b.stateOf("w"), b.stateOf("r2")]).toEqual(["waiting", "waiting"]);
    b.advance(2_000);

    expect([b.stateOf("w"), b.stateOf("r2")]).toEqual(["held", "waiting"]);
  });

  it("lasts until the longest delay ends if several shared holds were lost", () => {
    const b = machine();
    for (const [id, lockDelayMs] of [
      ["d1", 3_000],
      ["d2", 1_000],
    ] as const) {
      b.open(id, { ttlMs: 6_000, lockDelayMs });
      b.acquire(id, `r-${id}`, reader);
    }
    b.acquire("s", "w", writer);
    b.advance(6_000);
    expect(b.barriers("a")).toEqual([
      { until: 9_000, reason: "lock-delay" },
      { until: 7_000, reason: "lock-delay" },
    ]);
    b.advance(2_900);
    expect(b.stateOf("w")).toBe("waiting");
    b.advance(100);
    expect(b.stateOf("w")).toBe("held");
  });
});
