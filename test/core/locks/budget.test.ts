/**
 * The sweep budget affects when an expiry is noticed, but never affects an outcome (Guarantees §1 rule 4).
 * Before deciding on a claim, the machine must process the expiries that affect that claim.
 */
import { describe, expect, it } from "vitest";
import type { Settings } from "../../../src/core/locks/settings.ts";
import { TestMachine } from "./test-machine.ts";

/**
 * `s0` holds `a` and has expired. Other expired sessions are swept before `s0`. `w` waits for `a` as owner x.
 */
function arrange(sweepBudget: number): TestMachine {
  const machine = new TestMachine({ sweepBudget, electionTimeoutMaxMs: 500 });
  for (const id of ["e1", "e2", "s0"]) machine.open(id, { ttlMs: 6_000, lockDelayMs: 0 });
  machine.open("w", { ttlMs: 20_000, lockDelayMs: 0 });
  machine.acquire("s0", "h");
  machine.acquire("w", "c", { waitMs: 19_000, owner: "x" });
  machine.time += 7_000;
  return machine;
}

const both = (act: (machine: TestMachine) => string): readonly string[] =>
  [1, 1_000_000].map((sweepBudget) => act(arrange(sweepBudget)));

describe("with a small or a large expiry sweep budget", () => {
  it("a waiting owner's request for another lock has the same outcome", () => {
    const [slow, fast] = both((machine) => machine.acquire("w", "d", { lock: "b", owner: "x" }).kind);
    expect(slow).toBe(fast);
  });

  it("a waiting owner's second request for the same lock has the same outcome", () => {
    const [slow, fast] = both((machine) => machine.acquire("w", "d", { lock: "a", owner: "x" }).kind);
    expect(slow).toBe(fast);
  });

  it("a waiter's release has the same outcome", () => {
    const [slow, fast] = both((machine) => {
      const outcome = machine.release("w", "c");
      return `${outcome.kind} ${machine.stateOf("c")} ${machine.claim("c").grant !== undefined}`;
    });
    expect(slow).toBe(fast);
  });

  it("a waiter's retried acquire has the same outcome", () => {
    const [slow, fast] = both((machine) => {
      machine.acquire("w", "c", { waitMs: 19_000, owner: "x" });
      return machine.stateOf("c");
    });
    expect(slow).toBe(fast);
  });

  it("a waiter's disconnect has the same outcome", () => {
    const [slow, fast] = both((machine) => {
      machine.cancel("c");
      for (let i = 0; i < 5; i++) machine.do({ kind: "advance-time" });
      return machine.stateOf("c");
    });
    expect(slow).toBe(fast);
  });

  it("killing a waiting session has the same outcome, with or without a hand-back", () => {
    const [slow, fast] = both((machine) => {
      machine.kill("w");
      for (let i = 0; i < 5; i++) machine.do({ kind: "advance-time" });
      return `${machine.stateOf("c")} ${JSON.stringify(machine.barriers("a"))} ${machine.claim("c").grant !== undefined}`;
    });
    expect(slow).toBe(fast);
  });

  it("shrinking a waiting claim behind an expired semaphore holder has the same outcome", () => {
    const [slow, fast] = [1, 1_000_000].map((sweepBudget) => {
      const machine = new TestMachine({ sweepBudget, electionTimeoutMaxMs: 500 });
      machine.semaphore("p", 2);
      for (const id of ["e1", "e2", "s0"]) machine.open(id, { ttlMs: 6_000, lockDelayMs: 0 });
      machine.open("w", { ttlMs: 20_000, lockDelayMs: 0 });
      machine.acquire("s0", "h", { semaphore: "p", permits: 2 });
      machine.acquire("w", "c", { semaphore: "p", permits: 2, waitMs: 19_000 });
      machine.time += 7_000;
      const kind = machine.shrink("w", "c", 1).kind;
      return kind;
    });
    expect(slow).toBe(fast);
  });

  it("reacquiring a lock lost just before an election has the same outcome", () => {
    const [slow, fast] = [1, 1_000_000].map((sweepBudget) => {
      const machine = new TestMachine({ sweepBudget, electionTimeoutMaxMs: 1_000 });
      machine.open("s", { ttlMs: 6_000, lockDelayMs: 0 });
      machine.time = 4_500;
      machine.acquire("s", "first", { lock: "a", maxHoldMs: 500 });
      machine.acquire("s", "second", { lock: "b", maxHoldMs: 500 });
      machine.startTerm();
      // By now the hand-back for b has expired. It lasts only as long as the lease that was current when the
      // hold ended.
      machine.time = 6_000;
      machine.acquire("s", "again", { lock: "b" });
      return machine.stateOf("again");
    });
    expect(slow).toBe(fast);
  });
});

it("a waiter times out if its deadline passes while the sweep is lagging", () => {
  const [slow, fast] = [1, 1_000_000].map((sweepBudget) => {
    const machine = new TestMachine({ sweepBudget, electionTimeoutMaxMs: 500 });
    for (const id of ["e1", "s0"]) machine.open(id, { ttlMs: 6_000, lockDelayMs: 0 });
    machine.open("w", { ttlMs: 20_000, lockDelayMs: 0 });
    machine.acquire("s0", "h");
    machine.acquire("w", "c", { waitMs: 7_000 });
    machine.advance(6_500);
    machine.advance(1_000);
    return machine.stateOf("c");
  });
  expect([slow, fast]).toEqual(["ended: wait-timeout", "held"]);
});

describe("after an earlier expiry has used up the sweep budget", () => {
  /**
   * A session without claims expires at 6,000 ms and uses up the budget. Anything that expires later is left
   * unswept.
   */
  function usedUp(settings: Partial<Settings> = {}): TestMachine {
    const machine = new TestMachine({ sweepBudget: 1, electionTimeoutMaxMs: 500, ...settings });
    machine.raiseVersion();
    machine.open("first", { ttlMs: 6_000 });
    machine.open("h", { ttlMs: 60_000, lockDelayMs: 0 });
    return machine;
  }

  it("an expired waiter does not count toward the claim limit", () => {
    const machine = usedUp({ claims: 2, claimsPerSession: 2 });
    machine.open("n", { ttlMs: 60_000 });
    machine.acquire("h", "hold");
    machine.acquire("h", "wait", { waitMs: 6_500 });
    machine.time = 6_500;

    expect(machine.acquire("n", "new", { lock: "b" })).toMatchObject({ claim: { state: "held" } });
  });

  it("an expired waiter does not count toward the claim limit when a Redis key is created", () => {
    const machine = usedUp({ claims: 2, claimsPerSession: 2 });
    machine.acquire("h", "hold");
    machine.acquire("h", "wait", { waitMs: 6_500 });
    machine.time = 6_500;

    const key = { name: "k", seen: 0, effect: "new", value: [], leaseMs: undefined } as const;
    expect(machine.do({ kind: "change-keys", keys: [key] }).kind).toBe("keys-changed");
  });

  it("an expired session does not count toward the session limits", () => {
    const outcomes = [{ sessions: 4 }, { sessions: 100 }].map((settings) => {
      const machine = usedUp(settings);
      const realm = machine.token("t", { sessionsMax: 2 });
      for (const id of ["x", "y"]) machine.open(id, { ttlMs: 6_001, realm });
      machine.acquire("h", "hold");
      // This waiter expires before the sessions do.
      machine.acquire("h", "wait", { waitMs: 5_000 });
      machine.time = 6_001;
      return machine.open("new", { realm }).kind;
    });

    expect(outcomes).toEqual(["session", "session"]);
  });

  it("an elapsed lock-delay does not block an acquire", () => {
    const machine = usedUp();
    machine.open("gone", { ttlMs: 60_000, lockDelayMs: 5_000 });
    machine.acquire("gone", "hold");
    machine.time = 1_500;
    machine.kill("gone", true);
    machine.time = 6_500;

    expect(machine.acquire("h", "new")).toMatchObject({ claim: { state: "held" } });
  });

  it("revoking an expired hold reports that it was already lost", () => {
    const machine = usedUp();
    machine.open("late", { ttlMs: 6_500 });
    machine.acquire("late", "hold");
    machine.time = 6_500;

    expect(machine.revoke("hold", 1_000)).toMatchObject({ kind: "claim-lost", reason: "session-expired" });
  });

  it("an expired lock's name can be reused for a semaphore", () => {
    const machine = usedUp();
    machine.open("late", { ttlMs: 6_500, lockDelayMs: 0 });
    machine.acquire("late", "hold");
    machine.time = 6_500;

    expect(machine.semaphore("a", 1).kind).toBe("semaphore");
  });

  it("an expired waiter times out before another claim of the same named holder is granted", () => {
    const machine = usedUp();
    const name = `as.${"0".repeat(40)}`;
    machine.open(name, { ttlMs: 60_000 });
    // This session expires before "first", so it is the only session swept within the budget.
    machine.open("early", { ttlMs: 6_000, lockDelayMs: 0 });
    machine.acquire("early", "hold");
    machine.acquire(name, "long", { waitMs: 60_000 });
    machine.acquire(name, "short", { waitMs: 6_500 });
    machine.advance(6_500);

    expect([machine.stateOf("long"), machine.stateOf("short")]).toEqual(["held", "ended: wait-timeout"]);
  });

  it("a session whose grace period ends exactly now is treated as expired", () => {
    const machine = usedUp();
    machine.open("s", { ttlMs: 6_000 });
    machine.acquire("h", "hold");
    machine.acquire("h", "wait", { waitMs: 5_500 });
    machine.advance(5_000);
    machine.startTerm();
    // The grace period lasts three election timeouts from the start of the term.
    machine.time = 6_500;

    expect(machine.keepAlive("s")).toMatchObject({ items: [{ kind: "session-ended" }] });
  });
});
