/**
 * The sweep budget affects when an expiry is noticed, but never affects an outcome (Guarantees §1 rule 4).
 * Before deciding on a claim, the machine must process the expiries that affect that claim.
 */
import { describe, expect, it } from "vitest";
import type { Settings } from "../../../src/core/locks/settings.ts";
import { Bench } from "./bench.ts";

/**
 * `s0` holds `a` and has expired. Other expired sessions are swept before `s0`. `w` waits for `a` as owner x.
 */
function arrange(sweepBudget: number): Bench {
  const bench = new Bench({ sweepBudget, electionTimeoutMaxMs: 500 });
  for (const id of ["e1", "e2", "s0"]) bench.open(id, { ttlMs: 6_000, lockDelayMs: 0 });
  bench.open("w", { ttlMs: 20_000, lockDelayMs: 0 });
  bench.acquire("s0", "h");
  bench.acquire("w", "c", { waitMs: 19_000, owner: "x" });
  bench.time += 7_000;
  return bench;
}

const both = (act: (bench: Bench) => string): readonly string[] =>
  [1, 1_000_000].map((sweepBudget) => act(arrange(sweepBudget)));

describe("with a small or a large expiry sweep budget", () => {
  it("a waiting owner's request for another lock has the same outcome", () => {
    const [slow, fast] = both((bench) => bench.acquire("w", "d", { lock: "b", owner: "x" }).kind);
    expect(slow).toBe(fast);
  });

  it("a waiting owner's second request for the same lock has the same outcome", () => {
    const [slow, fast] = both((bench) => bench.acquire("w", "d", { lock: "a", owner: "x" }).kind);
    expect(slow).toBe(fast);
  });

  it("a waiter's release has the same outcome", () => {
    const [slow, fast] = both((bench) => {
      const outcome = bench.release("w", "c");
      return `${outcome.kind} ${bench.stateOf("c")} ${bench.claim("c").grant !== undefined}`;
    });
    expect(slow).toBe(fast);
  });

  it("a waiter's retried acquire has the same outcome", () => {
    const [slow, fast] = both((bench) => {
      bench.acquire("w", "c", { waitMs: 19_000, owner: "x" });
      return bench.stateOf("c");
    });
    expect(slow).toBe(fast);
  });

  it("a waiter's disconnect has the same outcome", () => {
    const [slow, fast] = both((bench) => {
      bench.cancel("c");
      for (let i = 0; i < 5; i++) bench.do({ kind: "advance-time" });
      return bench.stateOf("c");
    });
    expect(slow).toBe(fast);
  });

  it("killing a waiting session has the same outcome, with or without a hand-back", () => {
    const [slow, fast] = both((bench) => {
      bench.kill("w");
      for (let i = 0; i < 5; i++) bench.do({ kind: "advance-time" });
      return `${bench.stateOf("c")} ${JSON.stringify(bench.barriers("a"))} ${bench.claim("c").grant !== undefined}`;
    });
    expect(slow).toBe(fast);
  });

  it("shrinking a waiting claim behind an expired semaphore holder has the same outcome", () => {
    const [slow, fast] = [1, 1_000_000].map((sweepBudget) => {
      const bench = new Bench({ sweepBudget, electionTimeoutMaxMs: 500 });
      bench.semaphore("p", 2);
      for (const id of ["e1", "e2", "s0"]) bench.open(id, { ttlMs: 6_000, lockDelayMs: 0 });
      bench.open("w", { ttlMs: 20_000, lockDelayMs: 0 });
      bench.acquire("s0", "h", { semaphore: "p", permits: 2 });
      bench.acquire("w", "c", { semaphore: "p", permits: 2, waitMs: 19_000 });
      bench.time += 7_000;
      const kind = bench.shrink("w", "c", 1).kind;
      return kind;
    });
    expect(slow).toBe(fast);
  });

  it("reacquiring a lock lost just before an election has the same outcome", () => {
    const [slow, fast] = [1, 1_000_000].map((sweepBudget) => {
      const bench = new Bench({ sweepBudget, electionTimeoutMaxMs: 1_000 });
      bench.open("s", { ttlMs: 6_000, lockDelayMs: 0 });
      bench.time = 4_500;
      bench.acquire("s", "first", { lock: "a", maxHoldMs: 500 });
      bench.acquire("s", "second", { lock: "b", maxHoldMs: 500 });
      bench.startTerm();
      // By now the hand-back for b has expired. It lasts only as long as the lease that was current when the
      // hold ended.
      bench.time = 6_000;
      bench.acquire("s", "again", { lock: "b" });
      return bench.stateOf("again");
    });
    expect(slow).toBe(fast);
  });
});

it("a waiter times out if its deadline passes while the sweep is lagging", () => {
  const [slow, fast] = [1, 1_000_000].map((sweepBudget) => {
    const bench = new Bench({ sweepBudget, electionTimeoutMaxMs: 500 });
    for (const id of ["e1", "s0"]) bench.open(id, { ttlMs: 6_000, lockDelayMs: 0 });
    bench.open("w", { ttlMs: 20_000, lockDelayMs: 0 });
    bench.acquire("s0", "h");
    bench.acquire("w", "c", { waitMs: 7_000 });
    bench.advance(6_500);
    bench.advance(1_000);
    return bench.stateOf("c");
  });
  expect([slow, fast]).toEqual(["ended: wait-timeout", "held"]);
});

describe("after an earlier expiry has used up the sweep budget", () => {
  /**
   * A session without claims expires at 6,000 ms and uses up the budget. Anything that expires later is left
   * unswept.
   */
  function usedUp(settings: Partial<Settings> = {}): Bench {
    const bench = new Bench({ sweepBudget: 1, electionTimeoutMaxMs: 500, ...settings });
    bench.raiseVersion();
    bench.open("first", { ttlMs: 6_000 });
    bench.open("h", { ttlMs: 60_000, lockDelayMs: 0 });
    return bench;
  }

  it("an expired waiter does not count toward the claim limit", () => {
    const bench = usedUp({ claims: 2, claimsPerSession: 2 });
    bench.open("n", { ttlMs: 60_000 });
    bench.acquire("h", "hold");
    bench.acquire("h", "wait", { waitMs: 6_500 });
    bench.time = 6_500;

    expect(bench.acquire("n", "new", { lock: "b" })).toMatchObject({ claim: { state: "held" } });
  });

  it("an expired waiter does not count toward the claim limit when a Redis key is created", () => {
    const bench = usedUp({ claims: 2, claimsPerSession: 2 });
    bench.acquire("h", "hold");
    bench.acquire("h", "wait", { waitMs: 6_500 });
    bench.time = 6_500;

    const key = { name: "k", seen: 0, effect: "new", value: [], leaseMs: undefined } as const;
    expect(bench.do({ kind: "change-keys", keys: [key] }).kind).toBe("keys-changed");
  });

  it("an expired session does not count toward the session limits", () => {
    const outcomes = [{ sessions: 4 }, { sessions: 100 }].map((settings) => {
      const bench = usedUp(settings);
      const realm = bench.token("t", { sessionsMax: 2 });
      for (const id of ["x", "y"]) bench.open(id, { ttlMs: 6_001, realm });
      bench.acquire("h", "hold");
      // This waiter expires before the sessions do.
      bench.acquire("h", "wait", { waitMs: 5_000 });
      bench.time = 6_001;
      return bench.open("new", { realm }).kind;
    });

    expect(outcomes).toEqual(["session", "session"]);
  });

  it("an elapsed lock-delay does not block an acquire", () => {
    const bench = usedUp();
    bench.open("gone", { ttlMs: 60_000, lockDelayMs: 5_000 });
    bench.acquire("gone", "hold");
    bench.time = 1_500;
    bench.kill("gone", true);
    bench.time = 6_500;

    expect(bench.acquire("h", "new")).toMatchObject({ claim: { state: "held" } });
  });

  it("revoking an expired hold reports that it was already lost", () => {
    const bench = usedUp();
    bench.open("late", { ttlMs: 6_500 });
    bench.acquire("late", "hold");
    bench.time = 6_500;

    expect(bench.revoke("hold", 1_000)).toMatchObject({ kind: "claim-lost", reason: "session-expired" });
  });

  it("an expired lock's name can be reused for a semaphore", () => {
    const bench = usedUp();
    bench.open("late", { ttlMs: 6_500, lockDelayMs: 0 });
    bench.acquire("late", "hold");
    bench.time = 6_500;

    expect(bench.semaphore("a", 1).kind).toBe("semaphore");
  });

  it("an expired waiter times out before another claim of the same named holder is granted", () => {
    const bench = usedUp();
    const name = `as.${"0".repeat(40)}`;
    bench.open(name, { ttlMs: 60_000 });
    // This session expires before "first", so it is the only session swept within the budget.
    bench.open("early", { ttlMs: 6_000, lockDelayMs: 0 });
    bench.acquire("early", "hold");
    bench.acquire(name, "long", { waitMs: 60_000 });
    bench.acquire(name, "short", { waitMs: 6_500 });
    bench.advance(6_500);

    expect([bench.stateOf("long"), bench.stateOf("short")]).toEqual(["held", "ended: wait-timeout"]);
  });

  it("a session whose grace period ends exactly now is treated as expired", () => {
    const bench = usedUp();
    bench.open("s", { ttlMs: 6_000 });
    bench.acquire("h", "hold");
    bench.acquire("h", "wait", { waitMs: 5_500 });
    bench.advance(5_000);
    bench.startTerm();
    // The grace period lasts three election timeouts from the start of the term.
    bench.time = 6_500;

    expect(bench.keepAlive("s")).toMatchObject({ items: [{ kind: "session-ended" }] });
  });
});
