/** What a restore reports about a large backup. `test/e2e/after-restore.test.ts` runs its commands. */
import { expect, it } from "vitest";
import { formatRestoreEffects, previewRestore } from "../../../src/cli/backup/restore-effects.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { prepareRestore } from "../../../src/core/locks/snapshot/restored.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";

it("a restore lists the locks that stay blocked longest, and counts the rest", () => {
  const machine = new TestMachine();
  machine.open("worker", { ttlMs: 60_000 });
  machine.open("freeze", { ttlMs: 3_600_000 });
  for (let i = 0; i < 30; i++) machine.acquire("worker", `c${i}`, { lock: `item/${i}` });
  machine.acquire("freeze", "last", { lock: "prod" });

  const lines = formatRestoreEffects(previewRestore(machine.state, 0));

  expect([lines[1], lines.at(-1)]).toEqual([expect.stringContaining("# prod: 1h"), "  # and 11 more"]);
});

it("the preview predicts a restore's hand-backs without performing it", () => {
  const machine = new TestMachine();
  const { state } = machine;
  machine.checksEach = false;
  machine.raiseVersion();
  machine.open("worker", { ttlMs: 30_000 });
  machine.open("freeze", { ttlMs: 50_000 });
  for (let i = 0; i < 2_100; i++) machine.acquire("worker", `c${i}`, { lock: `item/${i}` });
  machine.acquire("freeze", "ended", { lock: "ended", maxHoldMs: 1_000 });
  machine.acquire("freeze", "delayed", { lock: "delayed", lockDelayMs: 60_000 });
  machine.acquire("freeze", "kept", { lock: "kept", minHoldMs: 60_000 });
  machine.acquire("freeze", "waiting", { lock: "item/0", waitMs: 60_000 });
  machine.advance(2_000);
  const before = stateHash(state);

  const { count, items } = previewRestore(state, 0).blocked;

  expect(stateHash(state)).toBe(before);
  prepareRestore(state);
  const actual = [...state.barriers.values()]
    .filter(({ handBackUntil, delayUntil }) => handBackUntil > delayUntil)
    .map(({ fence, handBackUntil }) => ({ fence, blockedMs: handBackUntil - state.now }))
    .sort((a, b) => b.blockedMs - a.blockedMs || a.fence - b.fence);
  expect([count, actual.length]).toEqual([2_102, 2_102]);
  expect(items).toMatchObject(actual.slice(0, 1_000));
});

it.each([true, false])(
  "a restore does not suggest recording a job's success (scheduled: %s)",
  (isScheduled) => {
    const machine = new TestMachine();
    machine.raiseVersion();
    machine.open("s");
    machine.acquire("s", "c", { lock: "report" });
    const daily = { expression: "@daily", timeZone: "UTC", isZoneDefaulted: false, isRerun: false };
    machine.do({
      kind: "start-attempt",
      sessionId: "s",
      claimId: "c",
      attemptId: "x",
      key: "monday",
      name: undefined,
      leaseRef: undefined,
      isStep: false,
      overdueAfterMs: 1_000,
      jobsMax: 9,
      schedule: isScheduled ? { ...daily, noteBytesMax: 1e6, wallMs: 1, nextWallMs: 2 } : undefined,
    });

    expect(previewRestore(machine.state, 0).jobs.items).toEqual([
      { name: "report", reason: "was running", command: "holdfast why 'report'" },
    ]);
  },
);
