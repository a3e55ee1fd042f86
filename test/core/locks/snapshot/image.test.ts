/** A lock machine restored from an image behaves exactly like the original. */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { createPrng } from "../../../../src/base/prng.ts";
import { Source } from "../../../../src/core/codec/fields.ts";
import { decodeImageRecord, encodeImageRecord } from "../../../../src/core/codec/image.ts";
import { SnapshotDecoder, SnapshotEncoder } from "../../../../src/core/codec/snapshot.ts";
import { checkLockState } from "../../../../src/core/locks/invariants.ts";
import { apply, newestVersion } from "../../../../src/core/locks/machine.ts";
import { createLockState, tableOf } from "../../../../src/core/locks/packed/state.ts";
import type { MachineState } from "../../../../src/core/locks/records.ts";
import { stateHash } from "../../../../src/core/locks/snapshot/hash.ts";
import { type ClaimImage, type ImageRecord, imageOf } from "../../../../src/core/locks/snapshot/image.ts";
import { ImageError, ImageReader } from "../../../../src/core/locks/snapshot/image-reader.ts";
import { createConfiguration } from "../../../../src/core/raft/configuration.ts";
import { check } from "../../../support/prop.ts";
import { testSeeds } from "../../../support/seed.ts";
import { jobsVersion } from "../../../support/versions.ts";
import { busy, history, play } from "../histories.ts";
import { RandomLog } from "../random-logs.ts";
import { TestMachine } from "../test-machine.ts";

/**
 * Copies records by encoding and decoding them, so that the copy shares no objects with the original state.
 */
function copyOf(records: Iterable<ImageRecord>): readonly ImageRecord[] {
  return [...records].map((record) =>
    decodeImageRecord(new Source(Uint8Array.from(encodeImageRecord(record)))),
  );
}

/** Restores a state from records through the snapshot encoder and decoder. */
function restore(records: Iterable<ImageRecord>, version = 1): MachineState {
  const reader = new ImageReader();
  // The version is stored in the snapshot header, not in the image.
  reader.begin(version);
  const decoder = new SnapshotDecoder({
    header: () => {},
    record: (record) => reader.add(record),
  });
  const encoder = new SnapshotEncoder();
  const last = { index: 1, term: 1, time: 0, chain: 0 };
  const configuration = { index: 0, configuration: createConfiguration(["n1@a"]) };
  decoder.add(encoder.begin({ clusterId: "c", last, configuration }));
  for (const record of records) decoder.add(encoder.add(record) ?? new Uint8Array(0));
  for (const chunk of encoder.end("0".repeat(14))) decoder.add(chunk);
  return reader.end();
}

/** Serializes an outcome, without the records that it references. */
function formatOutcome(outcome: unknown): string {
  const seen = new Set<unknown>();
  return JSON.stringify(outcome, (key, value: unknown) => {
    if (key === "session" || key === "resources" || key === "holders" || key === "queue") return undefined;
    // Caches that are derived lazily from the barriers, holders and waiters.
    if (["byEnd", "freeSlots", "holdersOf", "linkedWaiters", "nestedHolds"].includes(key)) return undefined;
    if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
    if (seen.size === seen.add(value).size) return "again";
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}

describe("a state image", () => {
  it("restores an identical state that gives the same outcomes for all later entries (I12)", () => {
    check(
      fc.property(history, fc.nat(), (steps, at) => {
        const { machine } = play(steps, { sweepBudget: 1 + (at % 7), rememberedClaimsPerSession: 3 });
        const first = createLockState();
        const cut = at % (machine.log.length + 1);
        for (const entry of machine.log.slice(0, cut)) apply(first, entry);

        const second = restore(imageOf(first), first.version);

        expect(stateHash(second)).toBe(stateHash(first));
        for (const entry of machine.log.slice(cut)) {
          const before = apply(first, entry);
          const after = apply(second, entry);
          expect(formatOutcome(after.outcome)).toBe(formatOutcome(before.outcome));
          expect(after.changes.map(({ claim, state }) => [claim.id, state])).toEqual(
            before.changes.map(({ claim, state }) => [claim.id, state]),
          );
        }
        expect(stateHash(second)).toBe(stateHash(first));
        // The records must be identical, because a transfer may start from one member and resume from
        // another.
        expect(copyOf(imageOf(second))).toEqual(copyOf(imageOf(first)));
      }),
      400,
    );
  });

  it("has the same records whether it is taken from the original state or from a restored one", () => {
    const { machine } = play([], {});
    const names = Array.from({ length: 150 }, (_, i) => `name ${i}`);
    names.forEach((name, i) => machine.acquire(`s${i % 2}`, `first in ${name}`, { lock: name }));
    const second = restore(copyOf(imageOf(machine.state)));
    const { length } = machine.log;
    // Until now, each lock has been stored inline in its holder's record. Adding a waiter to most of the
    // locks moves those locks into separate records.
    for (const name of names.slice(0, 100))
      machine.acquire("s2", `second in ${name}`, { lock: name, waitMs: 60_000 });

    for (const entry of machine.log.slice(length)) apply(second, entry);

    expect(copyOf(imageOf(second))).toEqual(copyOf(imageOf(machine.state)));
  });

  it("is identical for two states that differ only in a stale deadline", () => {
    const b = new TestMachine({ sweepBudget: 1 });
    for (const id of ["s0", "s1"]) b.open(id, { ttlMs: 100_000 });
    b.open("s2", { ttlMs: 4_000 });
    b.acquire("s0", "first");
    b.acquire("s1", "second", { waitMs: 7_000 });
    b.release("s0", "first");
    const second = restore(copyOf(imageOf(b.state)));
    const { length } = b.log;
    // Expiring s2 uses up the budget. Only the original state still has a deadline for the waiter that was
    // already granted.
    b.advance(8_000);

    b.startTerm();

    for (const entry of b.log.slice(length)) apply(second, entry);
    expect(copyOf(imageOf(second))).toEqual(copyOf(imageOf(b.state)));
  });

  it("restores sessions and claims with the same property order that the lock machine uses", () => {
    const shapes = (state: MachineState): readonly string[] => {
      const sessions = [...state.sessions.values(), ...state.tombstones.values()];
      const records = [...sessions, ...state.claims.values()];
      return [...new Set(records.map((record) => Object.keys(record).join(" ")))];
    };
    check(
      fc.property(history, (steps) => {
        const { machine } = play(steps, { rememberedClaimsPerSession: 3 });
        const originalShapes = shapes(machine.state);

        expect(originalShapes.length).toBeLessThanOrEqual(2);
        expect([...shapes(restore(copyOf(imageOf(machine.state))))].sort()).toEqual(
          [...originalShapes].sort(),
        );
      }),
    );
  });

  it("splits a long queue across several records and preserves its order", () => {
    const { machine } = play([], { claimsPerSession: 10_000, waitersPerName: 10_000 });
    for (let i = 0; i < 1_100; i++) machine.acquire("s0", `w${i}`, { lock: "long", waitMs: 60_000 });

    const records = copyOf(imageOf(machine.state));

    const batchSizes = records.flatMap((record) => (record.kind === "queue" ? [record.claimIds.length] : []));
    expect(batchSizes).toEqual([1_000, 99]);
    const ids = Array.from(restore(records).resources.get("long")?.queue ?? [], ({ id }) => id);
    expect(ids).toEqual(Array.from({ length: 1_099 }, (_, i) => `w${i + 1}`));
  });

  it("is rejected if two uncontended holds have the same ID or the same lock", () => {
    const b = new TestMachine();
    b.open("s0", {});
    for (const i of [0, 1, 2]) b.acquire("s0", `c${i}`, { lock: `l${i}` });
    const records = copyOf(imageOf(b.state));
    const withClaim = (change: (claim: ClaimImage) => Partial<ClaimImage>): readonly ImageRecord[] =>
      records.map((record) =>
        record.kind === "claim" && record.id === "c2" ? { ...record, ...change(record) } : record,
      );

    const sameLock = [{ kind: "lock", name: "l0", mode: "exclusive" }] as const;
    expect(tableOf(restore(withClaim(() => ({})))).held.size).toBe(3);
    // A hold with a max-hold is not packed, so this covers one packed and one unpacked hold.
    for (const maxHoldMs of [undefined, 60_000]) {
      const limited = ({ terms }: ClaimImage) => ({ terms: { ...terms, maxHoldMs } });
      expect(restore(withClaim(limited)).heldCount).toBe(3);
      expect(() => restore(withClaim((claim) => ({ ...limited(claim), id: "c0" })))).toThrow(ImageError);
      expect(() => restore(withClaim((claim) => ({ ...limited(claim), requested: sameLock })))).toThrow(
        ImageError,
      );
    }
  });

  it("is rejected if two live claims of a session have the same enqueue revision", () => {
    const b = new TestMachine();
    b.open("s0", {});
    for (const i of [0, 1]) b.acquire("s0", `c${i}`, { lock: `l${i}` });
    const records = copyOf(imageOf(b.state)).map((record) =>
      record.kind === "claim" ? { ...record, enqueuedRevision: 3 } : record,
    );

    expect(() => restore(records)).toThrow(/claim c1 is not newer/);
  });

  it("is rejected if a fencing token appears twice, however far apart the tokens are", () => {
    const b = new TestMachine();
    b.open("s0", {});
    for (const i of [0, 1, 2]) b.acquire("s0", `c${i}`, { lock: `l${i}` });
    const withFences = (fences: readonly number[]): readonly ImageRecord[] => {
      const left = [...fences];
      return copyOf(imageOf(b.state)).map((record) => {
        if (record.kind === "head") return { ...record, fence: 1_000_000 };
        if (record.kind !== "claim" || record.grant === undefined) return record;
        const fence = left.shift() as number;
        const locks = record.locks?.map((marks) => ({ ...marks, exclusiveMark: fence }));
        return { ...record, grant: { ...record.grant, fence }, locks };
      });
    };

    expect(restore(withFences([7, 900_000, 8])).heldCount).toBe(3);
    for (const fences of [
      [7, 8, 7],
      [7, 900_000, 7],
    ])
      expect(() => restore(withFences(fences))).toThrow(/duplicate fencing token/);
  });

  it("may contain unusual ended claims, but not ones marked as live or with a duplicate fencing token", () => {
    const b = new TestMachine();
    b.open("s0", {});
    b.acquire("s0", "held");
    b.acquire("s0", "c", { lock: "l" });
    b.release("s0", "c");
    const records = copyOf(imageOf(b.state));
    const withEnded = (change: (claim: ClaimImage) => Partial<ClaimImage>): readonly ImageRecord[] =>
      records.map((record) =>
        record.kind === "claim" && record.id === "c" ? { ...record, ...change(record) } : record,
      );
    const withFence = (fence: number): readonly ImageRecord[] =>
      withEnded(({ grant }) => ({ grant: grant && { ...grant, fence } }));

    for (const odd of [
      withEnded(() => ({})),
      withEnded(() => ({ revision: 0 })),
      withEnded(({ end }) => ({ end: end && { ...end, revision: 1 } })),
      withEnded(() => ({ waitDeadline: 0 })),
      withEnded(() => ({ grant: undefined })),
      withFence(0),
    ])
      expect(copyOf(imageOf(restore(odd)))).toEqual(odd);
    for (const state of ["held", "waiting"] as const)
      expect(() => restore(withEnded(() => ({ state })))).toThrow(
        /claim c has an inconsistent state, end and place/,
      );
    expect(() => restore(withFence(b.claim("held").grant?.fence ?? 0))).toThrow(/duplicate fencing token/);
  });

  it("is rejected if a claim's revision is below its enqueue revision or above the latest entry", () => {
    const b = new TestMachine();
    b.open("s0", {});
    b.acquire("s0", "is packed", { lock: "a" });
    b.acquire("s0", "is not packed", { lock: "b", maxHoldMs: 1_000 });
    const records = copyOf(imageOf(b.state));
    const state = restore(records);
    const { revision } = b.state;
    const withGrant = (id: string, of: Partial<ClaimImage>, at: number): readonly ImageRecord[] =>
      records.map((record) =>
        record.kind === "claim" && record.id === id && record.grant !== undefined
          ? { ...record, ...of, grant: { ...record.grant, revision: at }, revision: at }
          : record,
      );

    expect(stateHash(state)).toBe(stateHash(b.state));
    for (const id of ["is packed", "is not packed"]) {
      expect(() => restore(withGrant(id, { enqueuedRevision: 0 }, 0)), id).toThrow(ImageError);
      expect(() => restore(withGrant(id, {}, 1)), id).toThrow(ImageError);
      expect(() => restore(withGrant(id, {}, revision + 1)), id).toThrow(ImageError);
    }
  });

  it("with a missing, duplicated or reordered record is either restored or rejected with ImageError", () => {
    const state = busy();
    const records = copyOf(imageOf(state));
    expect(new Set(records.map(({ kind }) => kind))).toEqual(
      new Set(["head", "lock", "semaphore", "session", "claim", "remembered", "holders", "queue", "barrier"]),
    );
    let rejected = 0;
    const tryRestore = (changed: readonly ImageRecord[], what: string): void => {
      try {
        expect(stateHash(restore(changed)), what).not.toBe("");
      } catch (error) {
        expect(error, what).toBeInstanceOf(ImageError);
        rejected++;
      }
    };
    records.forEach((record, i) => {
      tryRestore(records.toSpliced(i, 1), `without ${i} ${record.kind}`);
      tryRestore(records.toSpliced(i, 0, record), `twice ${i} ${record.kind}`);
      tryRestore([...records.toSpliced(i, 1), record], `late ${i} ${record.kind}`);
    });
    expect(rejected).toBeGreaterThan(records.length);
  });
});

it("a restored state has the jobs, reports, standbys and acknowledged claims, and applies later entries alike", () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 60; seed++) {
    const log = new RandomLog(createPrng(seed, "jobs"), jobsVersion);
    const { state, log: entries } = log.machine;
    for (let round = 0; round < 12; round++) {
      for (const part of ["jobs", "reports", "standbys", "acknowledged"] as const)
        if (state[part].size > 0) seen.add(part);
      const restored = restore(imageOf(state), jobsVersion);
      for (let step = 0; step < 10; step++) log.step();
      for (const entry of entries.slice(-10)) apply(restored, entry);

      checkLockState(restored);
      expect(stateHash(restored), `seed ${seed}`).toBe(stateHash(state));
    }
  }
  expect([...seen].sort()).toEqual(["acknowledged", "jobs", "reports", "standbys"]);
});

it("a restored state has the step leases and lost named holders, and applies later entries alike", () => {
  const seen = new Set<string>();
  for (const seed of testSeeds(60)) {
    const log = new RandomLog(createPrng(seed, "steps"), newestVersion);
    const { state, log: entries } = log.machine;
    for (let round = 0; round < 12; round++) {
      for (const part of ["stepLeases", "lostHolders"] as const) if (state[part].size > 0) seen.add(part);
      for (const barrier of state.barriers.values()) if (barrier.awaitsOnlySteps) seen.add("barrier");
      const restored = restore(imageOf(state), newestVersion);
      for (let step = 0; step < 10; step++) log.step();
      for (const entry of entries.slice(-10)) apply(restored, entry);

      checkLockState(restored);
      expect(stateHash(restored), `seed ${seed}`).toBe(stateHash(state));
    }
  }
  expect([...seen].sort()).toEqual(["barrier", "lostHolders", "stepLeases"]);
});

it("later entries do not modify an image's records, so they can be encoded afterward", () => {
  for (let seed = 1; seed <= 40; seed++) {
    const log = new RandomLog(createPrng(seed, "unmodified"), newestVersion - (seed % 2));
    const images = Array.from({ length: 15 }, () => {
      for (let step = 0; step < 10; step++) log.step();
      const records = [...imageOf(log.machine.state)];
      return { records, json: JSON.stringify(records) };
    });

    for (const { records, json } of images) expect(JSON.stringify(records), `seed ${seed}`).toBe(json);
  }
});

it("a restored state knows that a job's attempt is a step", () => {
  const machine = new TestMachine();
  machine.raiseVersion();
  machine.open("s");
  machine.acquire("s", "c");
  machine.do({
    kind: "start-job",
    sessionId: "s",
    claimId: "c",
    overdueAfterMs: 1_000,
    jobsMax: 1,
    isStep: true,
  });

  const restored = restore(imageOf(machine.state), machine.state.version);

  expect(restored.jobs.get("a")?.running?.isStep).toBe(true);
  expect(stateHash(restored)).toBe(stateHash(machine.state));
});
