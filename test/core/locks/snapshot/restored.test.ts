/** The initial state of a cluster that is restored from a backup. */
import { expect, it } from "vitest";
import { checkLockState } from "../../../../src/core/locks/invariants.ts";
import { apply, hasBootstrapped } from "../../../../src/core/locks/machine.ts";
import { defaultSettings } from "../../../../src/core/locks/settings.ts";
import { stateHash } from "../../../../src/core/locks/snapshot/hash.ts";
import { fenceLeap, prepareRestore } from "../../../../src/core/locks/snapshot/restored.ts";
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
  expect(machine.state.claims.get("c-2")?.grant?.fence).toBeGreaterThan(before + fenceLeap);
});

it("all members that restore one backup reach the same state", () => {
  const [one, two] = [backedUp().state, backedUp().state];
  prepareRestore(one);
  prepareRestore(two);

  expect(stateHash(two)).toBe(stateHash(one));
  expect(one.revision).toBe(backedUp().state.revision + 2);
});

it("two restores of one backup never issue the same fencing token (Guarantees §6)", () => {
  const restoredAt = (seconds: number): TestMachine["state"] => {
    const { state } = backedUp();
    prepareRestore(state);
    expect(hasBootstrapped(state, `of ${seconds}`)).toBe(false);
    const { revision, now: time, wallMs } = state;
    const firstFence = seconds * 2 ** 20;
    const settings = { ...defaultSettings, lockDelayMs: 1 };
    const command = { kind: "found", clusterId: `of ${seconds}`, firstFence, settings, wallMs } as const;
    apply(state, { index: revision + 1, time, command });
    expect(hasBootstrapped(state, `of ${seconds}`)).toBe(true);
    return state;
  };

  const [early, first, second] = [restoredAt(1), restoredAt(1_800_000_000), restoredAt(1_800_000_001)];

  expect(early.fence).toBe(backedUp().state.fence + fenceLeap);
  expect(first.fence).toBe(1_800_000_000 * 2 ** 20);
  expect(second.fence).toBe(first.fence + 2 ** 20);
  expect(second.settings).toEqual(firstSettings);
});

it("a restore rejects the state of a cluster that was never bootstrapped", () => {
  expect(() => prepareRestore(new TestMachine({}, false).state)).toThrow("bootstrapped");
});
