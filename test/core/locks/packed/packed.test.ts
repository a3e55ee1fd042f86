/** Packing a hold must not be observable, regardless of what happens to the hold. */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { apply } from "../../../../src/core/locks/machine.ts";
import { createLockState, tableOf } from "../../../../src/core/locks/packed/state.ts";
import type { MachineState } from "../../../../src/core/locks/records.ts";
import { stateHash } from "../../../../src/core/locks/snapshot/hash.ts";
import { imageOf } from "../../../../src/core/locks/snapshot/image.ts";
import { heapUsed } from "../../../support/garbage.ts";
import { check } from "../../../support/prop.ts";
import { checkIndexes } from "../../../tools/sim/index-check.ts";
import { history, play } from "../histories.ts";
import { TestMachine } from "../test-machine.ts";

const packImmediately = { idleEntries: 0 };

function packedIn(state: MachineState): number {
  return tableOf(state).held.size;
}

/**
 * Creates locks `l0`, `l1`, … held by claims `c0`, `c1`, … that alternate between sessions `s0` and `s1`. All
 * holds are packed.
 */
function packed(locks: number): TestMachine {
  const b = new TestMachine({ claimsPerSession: 100_000 }, true, packImmediately);
  for (const id of ["s0", "s1"]) b.open(id, { ttlMs: 60_000 });
  for (let i = 0; i < locks; i++) b.acquire(`s${i % 2}`, `c${i}`, { lock: `l${i}` });
  for (let i = 0; i < 3; i++) b.advance(1);
  expect(packedIn(b.state)).toBe(locks);
  return b;
}

describe("a packed hold", () => {
  it("gives the same outcomes, hashes and images as an unpacked one", () => {
    let maxPacked = 0;
    check(
      fc.property(history, (steps) => {
        const { machine } = play(steps, { rememberedClaimsPerSession: 3 });
        const eager = createLockState(packImmediately);
        const never = createLockState({ idleEntries: Infinity });
        for (const entry of machine.log) {
          const actual = apply(eager, entry);
          const expected = apply(never, entry);
          expect(actual.outcome.kind).toBe(expected.outcome.kind);
          expect(actual.changes.map(({ claim, state }) => [claim.id, state])).toEqual(
            expected.changes.map(({ claim, state }) => [claim.id, state]),
          );
          expect(stateHash(eager)).toBe(stateHash(never));
          checkIndexes(eager);
          maxPacked = Math.max(maxPacked, packedIn(eager));
        }
        expect(packedIn(never)).toBe(0);
        expect([...imageOf(eager)]).toEqual([...imageOf(never)]);
      }),
      100,
      100,
    );
    // The histories use two locks, and both were packed at some point.
    expect(maxPacked).toBe(2);
  });

  it("can still be released, waited on and looked up", () => {
    const b = packed(5);

    expect(b.release("s1", "c1").kind).toBe("released");
    expect(b.acquire("s0", "w", { lock: "l2", waitMs: 1_000 }).kind).toBe("claim");
    expect(b.stateOf("w")).toBe("waiting");
    expect(b.state.resources.get("l4")?.holders.first()?.id).toBe("c4");
    expect(b.release("s0", "c2").kind).toBe("released");
    expect(b.stateOf("w")).toBe("held");
    expect(b.acquire("s1", "c3", { lock: "other" }).kind).toBe("claim-conflict");
  });

  it("keeps its owner, so requesting the same lock again returns already-held", () => {
    const b = new TestMachine({}, true, packImmediately);
    b.open("s");
    b.acquire("s", "c", { lock: "l", owner: "thread" });
    b.advance(1);
    b.advance(1);
    expect(packedIn(b.state)).toBe(1);
    expect(b.session("s").owners.size).toBe(0);

    expect(b.acquire("s", "again", { lock: "l", owner: "thread" }).kind).toBe("already-held");
    expect(b.acquire("s", "next", { lock: "l", owner: "another" }).kind).toBe("claim");
    expect(b.stateOf("next")).toBe("ended: refused");
  });

  it("ends with its session, and holds end oldest first even if some were unpacked", () => {
    const b = packed(8);
    for (const id of ["c6", "c2"]) b.state.table.claim(id);

    b.close("s0");

    expect(b.changes.map(({ claim }) => claim.id)).toEqual(["c0", "c2", "c4", "c6"]);
    expect(b.state.resources.size).toBe(4);
  });

  it("can be looked up by ID among 1,000 holds, some of which have been unpacked", () => {
    const b = packed(1_000);
    for (let i = 0; i < 1_000; i += 3) b.state.table.claim(`c${(i * 7) % 1_000}`);
    checkIndexes(b.state);
    for (let i = 0; i < 1_000; i++) {
      const { id, requested, resources } = b.claim(`c${i}`);
      expect([id, requested[0]?.name, resources[0]?.resource.name]).toEqual([`c${i}`, `l${i}`, `l${i}`]);
    }
    expect(packedIn(b.state)).toBe(666);
    for (let i = 0; i < 300; i++) b.advance(1);
    expect(packedIn(b.state)).toBe(1_000);
  });

  it("does not retain its neighbors' strings in memory once unpacked", () => {
    const b = new TestMachine({ claimsPerSession: 100_000 }, true, packImmediately);
    b.checksEach = false;
    for (const id of ["s", "waits"]) b.open(id, { ttlMs: 60_000 });
    const nameOf = (i: number): string => `${i}/`.padEnd(500, "x");
    const before = heapUsed();
    for (let from = 0; from < 24_000; from += 300) {
      for (let i = from; i < from + 300; i++) b.acquire("s", `c${i}`, { lock: nameOf(i) });
      for (let i = 0; i < 3; i++) b.advance(0);
      b.acquire("waits", `w${from}`, { lock: nameOf(from), waitMs: 1_000_000 });
      for (let i = from + 1; i < from + 300; i++) b.release("s", `c${i}`);
      b.log.length = 0;
    }

    expect(b.state.heldCount).toBe(80);
    // If each hold kept a hundred other holds' names in memory, heap usage would grow by 5 MB.
    expect(heapUsed() - before).toBeLessThan(3_000_000);
  });

  it("is never used for permits, for a hold with a max-hold, or for a lock with waiters or other holders", () => {
    const b = new TestMachine({}, true, packImmediately);
    b.open("s");
    b.open("t");
    b.acquire("s", "limited", { lock: "a", maxHoldMs: 5_000 });
    b.acquire("s", "waited for", { lock: "b" });
    b.acquire("t", "waits", { lock: "b", waitMs: 5_000 });
    b.acquire("s", "shared", { lock: "c", mode: "shared" });
    b.acquire("t", "shared too", { lock: "c", mode: "shared" });
    b.acquire("s", "permits", { semaphore: "d", capacity: 2 });
    for (let i = 0; i < 5; i++) b.advance(1);

    expect(packedIn(b.state)).toBe(0);
  });
});
