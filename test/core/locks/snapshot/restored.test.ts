/** The initial state of a cluster that is restored from a backup. */
import { describe, expect, it } from "vitest";
import { checkLockState } from "../../../../src/core/locks/invariants.ts";
import { apply, fenceLeap, hasBootstrapped, newestVersion } from "../../../../src/core/locks/machine.ts";
import { defaultSettings } from "../../../../src/core/locks/settings.ts";
import { stateHash } from "../../../../src/core/locks/snapshot/hash.ts";
import { prepareRestore } from "../../../../src/core/locks/snapshot/restored.ts";
import { firstSettings, TestMachine } from "../test-machine.ts";

/** Creates a state with a holder, a waiter behind it, held permits and a closed session. */
function backedUp(): TestMachine {
  const machine = new TestMachine();
  for (const id of ["b", "a", "gone"]) machine.open(id);
  machine.acquire("b", "b-1", { lock: "orders" });
  machine.acquire("a", "a-1", { lock: "orders", waitMs: 60_000 });
  machine.acquire("a", "a-2", { semaphore: "gpu", permits: 2, capacity: 3 });
  machine.close("gone");
  return machine;
}

it("a restore ends all sessions, holds and waiting claims, but keeps settings and semaphores", () => {
  const { state } = backedUp();
  prepareRestore(state);

  checkLockState(state);
  expect([state.sessions.size, state.heldCount, state.waitingCount]).toEqual([0, 0, 0]);
  expect(state.tombstones.get("b")?.end).toMatchObject({ reason: "killed", note: "restored from a backup" });
  expect(state.tombstones.get("gone")?.end).toMatchObject({ reason: "closed" });
  expect(state.settings).toEqual(firstSettings);
  expect(state.resources.get("gpu")).toMatchObject({ capacity: 3 });
});

it("after a restore, a previously held lock is granted only once the old lease has expired, with a higher fencing token", () => {
  const machine = backedUp();
  const before = machine.state.fence;
  prepareRestore(machine.state);
  machine.startTerm();
  machine.open("c");
  const early = machine.acquire("c", "c-1", { lock: "orders" });
  machine.acquire("c", "c-2", { lock: "orders", waitMs: 60_000 });
  for (let i = 0; i < 6; i++) {
    machine.advance(4_000);
    machine.keepAlive("c");
  }

  expect(early).toMatchObject({ kind: "claim", claim: { state: "ended" } });
  expect(machine.state.claims.get("c-2")?.state).toBe("held");
  expect(machine.state.claims.get("c-2")?.grant?.fence).toBeGreaterThan(before);
});

it("all members that restore one backup reach the same state", () => {
  const [one, two] = [backedUp().state, backedUp().state];
  prepareRestore(one);
  prepareRestore(two);

  expect(stateHash(two)).toBe(stateHash(one));
  expect(one.revision).toBe(backedUp().state.revision + 2);
});

describe("the first fencing token after a restore (Guarantees §6)", () => {
  const electedAt = 1_800_000_000;

  /** The backup's last leader had raised the counter to its clock. */
  function fenceAfterRestoreAt(seconds: number, version = newestVersion): number {
    const { state } = backedUp();
    Object.assign(state, { version, fence: electedAt * 2 ** 20 + 7, wallMs: (electedAt + 60) * 1_000 });
    prepareRestore(state);
    expect(hasBootstrapped(state, "new")).toBe(false);
    const settings = { ...defaultSettings, lockDelayMs: 1 };
    const firstFence = seconds * 2 ** 20;
    const command = {
      kind: "found",
      clusterId: "new",
      firstFence,
      settings,
      wallMs: seconds * 1_000,
    } as const;
    apply(state, { index: state.revision + 1, time: state.now, command });
    expect([hasBootstrapped(state, "new"), state.settings]).toEqual([true, firstSettings]);
    return state.fence;
  }

  it("follows the clock, so two restores of one backup differ even soon after an election", () => {
    const times = [electedAt + 600, electedAt + 601];

    expect(times.map((seconds) => fenceAfterRestoreAt(seconds))).toEqual(times.map((each) => each * 2 ** 20));
  });

  it.each([
    ["the clock is behind the counter", 1, newestVersion],
    ["the clock is behind the backup", electedAt + 30, newestVersion],
    ["0.8.0 could restore the backup too", electedAt + 600, 14],
  ])("leaps if %s", (_, seconds, version) => {
    expect(fenceAfterRestoreAt(seconds, version)).toBe(electedAt * 2 ** 20 + 7 + fenceLeap);
  });
});

it("a restore rejects the state of a cluster that was never bootstrapped", () => {
  expect(() => prepareRestore(new TestMachine({}, false).state)).toThrow("bootstrapped");
});
