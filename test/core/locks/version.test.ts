/**
 * Tests the lock machine version as part of the state, including how it is raised. Version 1 must not affect
 * the state hash.
 */
import { expect, it } from "vitest";
import { Source } from "../../../src/core/codec/fields.ts";
import { decodeImageRecord, encodeImageRecord } from "../../../src/core/codec/image.ts";
import { apply, NewerVersionError } from "../../../src/core/locks/machine.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { imageOf } from "../../../src/core/locks/snapshot/image.ts";
import { ImageReader } from "../../../src/core/locks/snapshot/image-reader.ts";
import { TestMachine } from "./test-machine.ts";

function raise(machine: TestMachine, version: number, known: number): void {
  const { revision, now } = machine.state;
  apply(
    machine.state,
    { index: revision + 1, time: now, command: { kind: "raise-version", wallMs: 0, version } },
    known,
  );
}

it("the lock machine version never decreases and is part of the state hash", () => {
  const machine = new TestMachine();
  const same = new TestMachine();
  raise(machine, 3, 3);
  same.do({ kind: "advance-time" });
  // An earlier leader proposed a lower version.
  raise(machine, 2, 3);
  same.do({ kind: "advance-time" });
  const { version } = machine.state;
  const hash = stateHash(machine.state);

  machine.state.version = 1;
  machine.state.wallMs = same.state.wallMs;

  expect(version).toBe(3);
  expect(stateHash(machine.state)).toBe(stateHash(same.state));
  expect(hash).not.toBe(stateHash(same.state));
});

it("raising to an unsupported version throws and leaves the state unchanged", () => {
  const machine = new TestMachine();
  const before = stateHash(machine.state);

  expect(() => raise(machine, 2, 1)).toThrow(NewerVersionError);

  expect(stateHash(machine.state)).toBe(before);
  expect(machine.state.version).toBe(1);
});

it("a membership change starts a grace period in version 2, but not in version 3 or later", () => {
  const termStartAfter = (version: number): number => {
    const machine = new TestMachine();
    machine.state.version = version;
    machine.advance(5_000);
    const { revision, now } = machine.state;
    apply(machine.state, { index: revision + 1, time: now, command: undefined, isConfiguration: true });
    return machine.state.termStart - now;
  };

  expect([termStartAfter(2), termStartAfter(3) < 0]).toEqual([0, true]);
});

it("tokens are stored in snapshots and are part of the state hash", () => {
  const machine = new TestMachine();
  machine.state.version = 3;
  const empty = stateHash(machine.state);
  const expiresWallMs = 1_800_000_000_000;
  const fields = { kind: "set-token", name: "ci", isNewSecret: false, expiresWallMs } as const;
  const set = { ...fields, grants: [["ci/", "acquire"]] } as const;
  const created = machine.do({ ...set, hash: "a".repeat(64) });
  const kept = machine.do({ ...set, hash: "b".repeat(64), grants: [["*", "read"]] });
  const conflict = machine.do({ ...set, name: "other", hash: "a".repeat(64) });
  const reader = new ImageReader();
  reader.begin(3);
  for (const record of imageOf(machine.state)) {
    const bytes = encodeImageRecord(record).slice();
    reader.add(decodeImageRecord(new Source(bytes)));
  }
  const copy = reader.end();

  expect([created, kept]).toMatchObject([
    { created: true },
    { created: false, token: { hash: "a".repeat(64) } },
  ]);
  expect(conflict).toEqual({ kind: "token-conflict", name: "ci" });
  expect(copy.tokens).toEqual(machine.state.tokens);
  expect(stateHash(copy)).toBe(stateHash(machine.state));
  expect(machine.do({ kind: "delete-token", name: "ci" })).toEqual({ kind: "token-deleted", name: "ci" });
  expect(stateHash(machine.state)).not.toBe(empty);
  expect(machine.state.tokens.size).toBe(0);
});
