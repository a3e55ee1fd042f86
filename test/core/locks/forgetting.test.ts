/**
 * Tests which ended holds are remembered, for how long, and which limits they count toward. See Guarantees §2
 * (`ended`), §3 and §10.
 */
import { describe, expect, it } from "vitest";
import { TestMachine } from "./test-machine.ts";

/**
 * Session `s` held `c` until its max-hold elapsed, and has not acknowledged the loss. Many newer claims have
 * ended since.
 */
function lostAndOld(): TestMachine {
  const b = new TestMachine({ rememberedClaimsPerSession: 4, rememberedClaims: 10 });
  for (const id of ["s", "t"]) b.open(id, { ttlMs: 60_000 });
  b.acquire("s", "c", { maxHoldMs: 100, lockDelayMs: 0 });
  b.advance(200);
  b.acquire("t", "busy", { lock: "b" });
  for (let i = 0; i < 20; i++) b.acquire("s", `refused${i}`, { lock: "b" });
  return b;
}

describe("a lost hold that its session has not acknowledged", () => {
  it("is reported as lost on release, no matter how many claims have ended since", () => {
    const b = lostAndOld();

    expect(b.release("s", "c")).toMatchObject({ kind: "claim-lost", reason: "max-hold" });
  });

  it("prevents its ID from being granted again", () => {
    const b = lostAndOld();

    expect(b.acquire("s", "c", { lock: "z" })).toEqual({ kind: "claim-conflict", forgotten: false });
    expect(b.acquire("s", "c", { maxHoldMs: 100 })).toMatchObject({ kind: "claim-lost" });
  });

  it("is added to the session's ended claims once acknowledged, and is eventually evicted", () => {
    const b = lostAndOld();
    b.keepAlive("s");
    b.keepAlive("s", b.state.revision);
    expect(Array.from(b.session("s").claims.ended(), ({ id }) => id)).toEqual([
      "refused17",
      "refused18",
      "refused19",
      "c",
    ]);
    for (let i = 20; i < 24; i++) b.acquire("s", `refused${i}`, { lock: "b" });

    expect(b.state.claims.get("c")).toBeUndefined();
    expect(b.session("s").forgottenRevision).toBeGreaterThan(0);
  });

  it("is still recorded in the session's tombstone after the session ends", () => {
    const b = lostAndOld();
    b.close("s");

    expect(b.release("s", "c")).toMatchObject({ kind: "claim-lost", reason: "max-hold" });
  });
});

it("barriers left by ended holds count toward the claim limit, so they cannot grow without bound", () => {
  const b = new TestMachine({ claims: 20, claimsPerSession: 20, tombstones: 1, rememberedClaims: 20 });
  let rejected = 0;
  for (let round = 0; round < 10; round++) {
    const id = `session-${round}`;
    b.open(id, { ttlMs: 86_400_000 });
    for (let i = 0; i < 20; i++) {
      const lock = `l${round}.${i}`;
      const outcome = b.acquire(id, `c${round}.${i}`, { lock, maxHoldMs: 1, lockDelayMs: 0 });
      if (outcome.kind === "quota") rejected++;
    }
    b.advance(2);
    b.close(id);
  }

  expect(b.state.barriers.size).toBe(20);
  expect(rejected).toBe(180);
  // Once the barriers expire, there is capacity again.
  b.advance(86_400_000);
  b.open("later");
  expect(b.acquire("later", "c", { lock: "l" })).toMatchObject({ claim: { state: "held" } });
});

describe("availableAt in a rejected semaphore acquire", () => {
  it("is the time when enough permits leave lock-delay, regardless of the order in which the holds ended", () => {
    const b = new TestMachine();
    b.semaphore("p", 3);
    b.open("s", { ttlMs: 60_000 });
    b.open("t", { ttlMs: 600_000 });
    const hold = { semaphore: "p", maxHoldMs: 100 } as const;
    b.acquire("s", "c1", { ...hold, lockDelayMs: 9_000 });
    b.acquire("s", "c2", { ...hold, lockDelayMs: 3_000 });
    b.acquire("s", "c3", { ...hold, lockDelayMs: 6_000 });
    b.advance(100);
    const whenFree = (permits: number): unknown => {
      const id = `try${b.state.revision}`;
      b.acquire("t", id, { semaphore: "p", permits });
      const { reason, availableAt } = b.claim(id).end?.rejection ?? {};
      return [reason, availableAt];
    };
    // All three hand-backs last until the end of the lease that was current when the holds ended.
    expect(whenFree(1)).toEqual(["hand-back", 60_000]);
    b.keepAlive("s");
    b.keepAlive("s", b.state.revision);

    expect([1, 2, 3].map(whenFree)).toEqual([
      ["lock-delay", 3_100],
      ["lock-delay", 6_100],
      ["lock-delay", 9_100],
    ]);
    b.advance(3_000);
    b.acquire("t", "one", { semaphore: "p" });
    expect(b.stateOf("one")).toBe("held");
    expect(whenFree(1)).toEqual(["lock-delay", 6_100]);
  });
});

describe("a permanently rejected acquire", () => {
  it("returns already-waiting on retry while the owner's other claim is waiting, and claim-ended afterwards", () => {
    const b = new TestMachine();
    for (const id of ["s", "t"]) b.open(id);
    b.acquire("t", "theirs");
    b.acquire("s", "waits", { owner: "me", waitMs: 5_000 });
    const options = { owner: "me", lock: "free" } as const;
    expect(b.acquire("s", "late", options)).toMatchObject({
      kind: "already-waiting",
      claim: { id: "waits" },
    });
    expect(b.acquire("s", "late", options)).toMatchObject({
      kind: "already-waiting",
      claim: { id: "waits" },
    });

    b.release("s", "waits");

    expect(b.acquire("s", "late", options)).toMatchObject({ kind: "claim-ended", claim: { id: "late" } });
    expect(b.release("s", "late")).toMatchObject({ kind: "released" });
    expect(b.state.heldCount).toBe(1);
  });

  it("is not granted on retry after kind-mismatch, even if the name has become free", () => {
    const b = new TestMachine();
    for (const id of ["s", "t"]) b.open(id);
    b.acquire("t", "theirs", { lock: "x" });
    const options = { semaphore: "x", permits: 1, capacity: 3 } as const;
    expect(b.acquire("s", "late", options)).toMatchObject({ kind: "kind-mismatch" });

    b.release("t", "theirs");

    expect(b.acquire("s", "late", options)).toMatchObject({ kind: "kind-mismatch" });
    expect(b.acquire("s", "new", options)).toMatchObject({ claim: { state: "held" } });
  });

  it("is not granted on retry after exceeds-capacity, capacity-conflict or semaphore-unknown", () => {
    const b = new TestMachine();
    b.open("s");
    b.acquire("s", "first", { semaphore: "x", permits: 1, capacity: 2 });
    const requests = {
      unknown: { semaphore: "y" },
      other: { semaphore: "x", capacity: 9 },
      more: { semaphore: "x", permits: 5 },
    };
    for (const [id, what] of Object.entries(requests)) b.acquire("s", id, what);
    b.release("s", "first");
    b.acquire("s", "second", { semaphore: "y", permits: 1, capacity: 9 });

    expect(b.acquire("s", "unknown", requests.unknown)).toEqual({ kind: "semaphore-unknown", name: "y" });
    expect(b.acquire("s", "other", requests.other)).toMatchObject({ kind: "capacity-conflict" });
    expect(b.acquire("s", "more", requests.more)).toMatchObject({ kind: "exceeds-capacity" });
  });
});
