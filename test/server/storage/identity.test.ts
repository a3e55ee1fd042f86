import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { Identity } from "../../../src/base/identity.ts";
import { NewerFormatError } from "../../../src/core/codec/entry.ts";
import { DamageError } from "../../../src/server/storage/failure.ts";
import {
  decodeIdentity,
  encodeIdentity,
  identityFileName,
  readIdentity,
  writeIdentity,
} from "../../../src/server/storage/identity.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { withFormat } from "./log-builder.ts";

const fresh: Identity = {
  format: 1,
  clusterName: 'quotes " and ünïcode',
  name: "n1",
  incarnation: "0123456789abcdef0123456789abcdef",
  state: "new",
  clusterId: undefined,
  founders: undefined,
  since: undefined,
};
const founded: Identity = {
  ...fresh,
  state: "founded",
  clusterId: "00aa11bb22cc33",
  founders: { n1: fresh.incarnation, n2: "f".repeat(32) },
  since: 0,
};

const joining: Identity = { ...fresh, format: 2, state: "joining" };
const joined: Identity = {
  ...joining,
  state: "joined",
  clusterId: "00aa11bb22cc33",
  founders: { n1: "e".repeat(32), n2: "f".repeat(32) },
  since: 12,
};
const seeded: Identity = { ...fresh, format: 2, seed: "ab".repeat(32) };
const removed: Identity = { ...founded, format: 2, state: "removed" };

let temporary: TemporaryDirectory;

beforeEach(() => {
  temporary = temporaryDirectory();
});

afterEach(() => temporary.remove());

test.each([fresh, founded, joining, joined, removed, seeded])(
  "an identity in the state $state is written and read back unchanged",
  (identity) => {
    writeIdentity(temporary.path, identity);

    expect(readIdentity(temporary.path)).toEqual(identity);
    expect(readdirSync(temporary.path)).toEqual([identityFileName]);
  },
);

test("reading the identity of an empty directory returns undefined", () => {
  expect(readIdentity(temporary.path)).toBeUndefined();
});

test("a partly written new identity does not affect the old one", () => {
  writeIdentity(temporary.path, fresh);
  writeFileSync(join(temporary.path, `${identityFileName}.tmp`), encodeIdentity(founded).subarray(0, 50));

  expect(readIdentity(temporary.path)).toEqual(fresh);
  writeIdentity(temporary.path, founded);
  expect(readIdentity(temporary.path)).toEqual(founded);
  expect(existsSync(join(temporary.path, `${identityFileName}.tmp`))).toBe(false);
});

test("every bit flip and truncation of the identity file is detected", () => {
  const bytes = encodeIdentity(founded);

  for (let offset = 0; offset < bytes.length; offset++) {
    expect(() => decodeIdentity(bytes.subarray(0, offset))).toThrow(DamageError);
    for (let bit = 0; bit < 8; bit++) {
      const flipped = bytes.slice();
      flipped[offset] = (flipped[offset] as number) ^ (1 << bit);
      expect(() => decodeIdentity(flipped)).toThrow(DamageError);
    }
  }
});

test("a newer identity format with a valid CRC is reported as a newer format, not as damage", () => {
  expect(() => decodeIdentity(withFormat(encodeIdentity(fresh), 3))).toThrow(NewerFormatError);
});

test("joining, joined, removed and restored identities are written in format 2, and a mismatched format number is rejected", () => {
  for (const identity of [joining, joined, removed, seeded]) {
    const bytes = encodeIdentity(identity);
    expect(new TextDecoder().decode(bytes)).toContain('"format": 2');
    expect(() => decodeIdentity(withFormat(bytes, 1))).toThrow(DamageError);
  }
  expect(() => decodeIdentity(withFormat(encodeIdentity(founded), 2))).toThrow(DamageError);
});

test("an identity's backup seed must be a valid hash and is allowed only in the `new` state", () => {
  expect(() => decodeIdentity(encodeIdentity({ ...fresh, seed: "abc" }))).toThrow(DamageError);
  expect(() => encodeIdentity({ ...joining, seed: "ab".repeat(32) })).toThrow("only a new identity");
});

test("the identity of a joined node is rejected if it lists the node as an initial member or has an invalid `since`", () => {
  const roster = { n2: "f".repeat(32) };

  expect(() => decodeIdentity(encodeIdentity({ ...joined, founders: founded.founders }))).toThrow(
    DamageError,
  );
  expect(() => decodeIdentity(encodeIdentity({ ...joined, founders: roster, since: 0 }))).toThrow(
    DamageError,
  );
  expect(() => decodeIdentity(encodeIdentity({ ...joined, founders: roster, since: -1 }))).toThrow(
    DamageError,
  );
});

test("the identity file is human-readable and names its node", () => {
  writeIdentity(temporary.path, fresh);

  expect(readFileSync(join(temporary.path, identityFileName), "utf8")).toContain('"name": "n1"');
});

test.each(["clusterName", "name", "incarnation", "clusterId"])(
  "an identity with an empty %s is rejected",
  (field) => {
    const bytes = encodeIdentity({ ...founded, [field]: "" });

    expect(() => decodeIdentity(bytes)).toThrow(`${field} must be`);
  },
);

test("an identity with an invalid initial member is rejected", () => {
  const bytes = encodeIdentity({ ...founded, founders: { n1: "short" } });

  expect(() => decodeIdentity(bytes)).toThrow('"founders" must be');
});
