/** Step leases keep a lock unavailable while a step may be working under an ended hold (Guarantees §9). */
import { beforeEach, describe, expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import type { ResourceRequest } from "../../../src/core/locks/commands.ts";
import { checkLockState } from "../../../src/core/locks/invariants.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { testSeeds } from "../../support/seed.ts";
import { RandomLog } from "./random-logs.ts";
import { TestMachine } from "./test-machine.ts";

const holder = `as.${"0".repeat(40)}`;
let machine: TestMachine;

function start(settings = {}, maxHold = {}): void {
  machine = new TestMachine({ lockDelayMs: 5_000, ...settings });
  machine.raiseVersion();
  machine.open(holder, { ttlMs: 600_000 });
  machine.acquire(holder, "hold", maxHold);
  machine.open("rival", { ttlMs: 3_600_000 });
  machine.acquire("rival", "next", { waitMs: 3_600_000 });
}

/** Expects that the rival is granted the lock after exactly this time. */
function expectGrantIn(ms: number): void {
  machine.advance(ms - 1);
  expect(machine.stateOf("next")).toBe("waiting");
  machine.advance(1);
  expect(machine.stateOf("next")).toBe("held");
}

describe("a hold with step leases", () => {
  beforeEach(() => {
    start();
    for (const step of ["one", "two"]) machine.open(step, { stepOf: "hold" });
  });

  it.each<[string, () => unknown]>([
    ["its session is closed", () => machine.close(holder)],
    ["it is released", () => machine.release(holder, "hold")],
  ])("passes on with the last confirmation if %s", (_, end) => {
    end();
    machine.close("one");
    expect(machine.stateOf("next")).toBe("waiting");

    machine.close("two");

    expect(machine.stateOf("next")).toBe("held");
  });

  it("passes on at once if the steps have already confirmed", () => {
    for (const id of ["one", "two", holder]) machine.close(id);

    expect(machine.stateOf("next")).toBe("held");
  });

  it("waits for the last renewal of a step that never confirms, and for its lock-delay", () => {
    machine.close(holder);
    machine.close("one");
    machine.advance(9_000);

    machine.keepAlive("two");

    expectGrantIn(15_000);
  });

  it("waits for the rest of the lease of a step that was killed before the close", () => {
    machine.close("one");
    machine.kill("two");
    machine.advance(1_000);

    machine.close(holder);

    expectGrantIn(14_000);
  });

  it("waits for its steps if the close acknowledges a revoke", () => {
    machine.revoke("hold", 0);

    machine.close(holder);

    expectGrantIn(15_000);
  });

  it("keeps a revoke's hand-back after its steps have confirmed, because other clients may share the hold", () => {
    machine.revoke("hold", 0);

    machine.close("one");
    machine.close("two");

    expectGrantIn(605_000);
  });

  it.each<[string, () => unknown]>([
    ["a revoke", () => machine.revoke("hold", 0, true)],
    ["a later revoke", () => [machine.revoke("hold", 0), machine.revoke("hold", 0, true)]],
    ["a kill", () => machine.kill(holder, true)],
    ["a later kill", () => [machine.kill(holder), machine.kill(holder, true)]],
    ["the fencing token", () => [machine.revoke("hold", 0), machine.endHandBack("hold")]],
  ])("waits only for the lock-delay if an operator asserts with %s that the holder is gone", (_, end) => {
    end();

    machine.keepAlive("one");

    expectGrantIn(5_000);
  });
});

it("an expired step keeps its lock-delay, even if no ended session is remembered", () => {
  start({ tombstones: 0 });
  machine.open("step", { stepOf: "hold" });
  machine.advance(11_000);
  machine.advance(1_000);

  machine.close(holder);

  expectGrantIn(3_000);
  machine.advance(1);
  expect([machine.isKnown("step"), machine.state.stepLeases.size]).toEqual([false, 0]);
});

describe("opening a step lease", () => {
  it("extends the hand-back after a max-hold, beyond the holder's acknowledgment", () => {
    start({}, { maxHoldMs: 1_000 });
    machine.advance(2_000);

    machine.open("step", { stepOf: "hold" });
    machine.keepAlive(holder);
    machine.keepAlive(holder, machine.session(holder).lastRenewal);

    expectGrantIn(15_000);
  });

  it("is rejected after any other end of the hold, and for a claim that is not the given session's hold", () => {
    start();
    const forged = { sessionId: "rival", claimId: "hold" };
    const open = { sessionId: "s", sessionRef: "s".repeat(16), ttlMs: 1, label: "", metadata: [] };

    const outcomes = [
      machine.open("s", { stepOf: "next" }),
      machine.do({ kind: "open-session", ...open, lockDelayMs: undefined, stepOf: forged }),
      [machine.revoke("hold", 0), machine.open("s", { stepOf: "hold" })][1],
    ];

    expect(outcomes.map((outcome) => outcome?.kind)).toEqual([
      "claim-unknown",
      "claim-unknown",
      "claim-lost",
    ]);
  });

  it("is idempotent, but does not match an ordinary session", () => {
    start();
    machine.open("plain");

    const kinds = ["step", "step", "plain"].map((id) => machine.open(id, { stepOf: "hold" }).kind);

    expect(kinds).toEqual(["session", "session", "session-conflict"]);
  });
});

it("no lock is granted while a step may be working under a conflicting hold", () => {
  let blocked = 0;
  for (const seed of testSeeds(150)) {
    const log = new RandomLog(createPrng(seed, "step leases"), newestVersion);
    const { machine: random } = log;
    /** What each step's client knows. */
    const steps = new Map<
      string,
      { fence: number; locks: ResourceRequest[]; ttlMs: number; until: number }
    >();
    for (let entry = 0; entry < 120; entry++) {
      log.step();
      const { state, changes } = random;
      const command = random.log.at(-1)?.command;
      // A step stops before it closes its lease, and an operator's assertion is taken to be true.
      if (command?.kind === "close-session") steps.delete(command.sessionId);
      const isAsserted =
        command?.kind === "kill-gone-session" ||
        command?.kind === "end-hand-back" ||
        (command?.kind === "revoke" && command.isGone);
      if (isAsserted) steps.clear();
      for (const { claim, state: change } of changes)
        for (const step of change === "held" ? steps.values() : []) {
          const conflicts = claim.requested.some((wanted) =>
            step.locks.some(
              (held) =>
                held.name === wanted.name &&
                [held, wanted].some((one) => "mode" in one && one.mode === "exclusive"),
            ),
          );
          const isLater = (claim.grant?.fence ?? 0) > step.fence;
          expect(conflicts && isLater && step.until > state.now, `seed ${seed}, entry ${entry}`).toBe(false);
        }
      if (command?.kind === "open-session" && command.stepOf !== undefined) {
        const [lease, hold] = [
          state.sessions.get(command.sessionId),
          state.claims.get(command.stepOf.claimId),
        ];
        const locks = hold?.requested.filter(({ kind }) => kind === "lock") ?? [];
        if (lease !== undefined && hold?.revocation?.isGone !== true)
          steps.set(lease.id, { fence: hold?.grant?.fence ?? 0, locks, ttlMs: lease.ttlMs, until: 0 });
      }
      for (const [id, step] of steps)
        if (state.sessions.get(id)?.lastRenewal === state.revision) step.until = state.now + step.ttlMs;
      if ([...state.barriers.values()].some(({ awaitsOnlySteps }) => awaitsOnlySteps)) blocked++;
    }
    checkLockState(random.state);
  }
  expect(blocked).toBeGreaterThan(100);
});

it("a hold has at most 10,000 step leases at a time", () => {
  start();
  machine.checksEach = false;
  for (let i = 0; i < 10_000; i++) machine.open(`step-${i}`, { stepOf: "hold" });

  expect(machine.open("more", { stepOf: "hold" })).toEqual({
    kind: "quota",
    limit: "stepsPerHold",
    max: 10_000,
  });
  machine.close("step-0");
  expect(machine.open("more", { stepOf: "hold" }).kind).toBe("session");
});
