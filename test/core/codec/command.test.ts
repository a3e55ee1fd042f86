/** Command encoding: round trips are exact, and invalid input throws only DecodeError. */
import fc from "fast-check";
import { Packr } from "msgpackr";
import { expect, it } from "vitest";
import { decodeCommand, encodeCommand, versionRaisedBy } from "../../../src/core/codec/command.ts";
import { DecodeError } from "../../../src/core/codec/entry.ts";
import type { Command, ResourceRequest } from "../../../src/core/locks/commands.ts";
import { defaultSettings, settingNames } from "../../../src/core/locks/settings.ts";
import { check } from "../../support/prop.ts";

const number = fc.nat(Number.MAX_SAFE_INTEGER);
const id = fc.stringMatching(/^[A-Za-z0-9._~-]{1,64}$/);
const text = fc.string({ maxLength: 60, unit: "grapheme" });
const metadata = fc
  .uniqueArray(fc.tuple(text, text), { selector: ([key]) => key, maxLength: 5 })
  .map((pairs) => pairs.sort(([a], [b]) => (a < b ? -1 : 1)));
const maybe = fc.option(number, { nil: undefined });
const wallMs = number;

const positive = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
const name = fc.string({ minLength: 1, maxLength: 100 });
const resource: fc.Arbitrary<ResourceRequest> = fc.oneof(
  fc.record({
    kind: fc.constant("lock" as const),
    name,
    mode: fc.constantFrom("exclusive" as const, "shared" as const),
  }),
  fc.record({ kind: fc.constant("semaphore" as const), name, permits: positive, capacity: maybe }),
);

const lease = fc.option(positive, { nil: undefined });
const keyOutcome = fc.oneof(
  fc.record({
    effect: fc.constantFrom("same" as const, "freed" as const),
    value: fc.constant([]),
    leaseMs: fc.constant(undefined),
  }),
  fc.record({
    effect: fc.constant("changed" as const),
    value: metadata,
    leaseMs: fc.oneof(lease, fc.constant("kept" as const)),
  }),
  fc.record({ effect: fc.constant("new" as const), value: metadata, leaseMs: lease }),
);
const keys = fc
  .uniqueArray(fc.tuple(name, number, keyOutcome), { selector: ([key]) => key, maxLength: 8 })
  .map((all) => all.map(([key, seen, rest]) => ({ name: key, seen, ...rest })));

const command: fc.Arbitrary<Command> = fc.oneof(
  fc.record({
    kind: fc.constant("found" as const),
    wallMs,
    clusterId: id,
    firstFence: number,
    settings: fc.constant(defaultSettings),
  }),
  fc.record({ kind: fc.constant("forget-claims" as const), wallMs, count: fc.nat() }),
  fc.record({ kind: fc.constant("advance-time" as const), wallMs }),
  fc.record({ kind: fc.constant("raise-version" as const), wallMs, version: fc.integer({ min: 2 }) }),
  fc.record({
    kind: fc.constant("open-session" as const),
    wallMs,
    sessionId: id,
    sessionRef: fc.stringMatching(/^[0-9a-f]{16}$/),
    ttlMs: number,
    lockDelayMs: maybe,
    label: text,
    metadata,
    realm: fc.option(id, { nil: undefined }),
  }),
  fc.record({
    kind: fc.constant("keep-alive" as const),
    wallMs,
    items: fc.array(fc.record({ sessionId: id, seen: number }), { maxLength: 20 }),
  }),
  fc.record({ kind: fc.constant("close-session" as const), wallMs, sessionId: id }),
  fc.record({
    kind: fc.constant("acquire" as const),
    wallMs,
    sessionId: id,
    claimId: id,
    resources: fc.uniqueArray(resource, { selector: (one) => one.name, minLength: 1, maxLength: 64 }),
    waitMs: number,
    lockDelayMs: maybe,
    maxHoldMs: fc.option(positive, { nil: undefined }),
    minHoldMs: fc.option(positive, { nil: undefined }),
    latestNumber: maybe,
    beside: fc.option(id, { nil: undefined }),
    owner: fc.option(fc.string({ minLength: 1, maxLength: 128 }), { nil: undefined }),
    metadata,
    cancelOnDisconnect: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("release" as const), wallMs, sessionId: id, claimId: id }),
  fc.record({ kind: fc.constant("cancel" as const), wallMs, claimId: id, fence: maybe }),
  fc.record({
    kind: fc.constant("set-token" as const),
    wallMs,
    name: id,
    hash: id,
    isNewSecret: fc.boolean(),
    expiresWallMs: fc.option(wallMs, { nil: undefined }),
    sessionsMax: maybe,
    claimsMax: maybe,
    oldSecretUntilWallMs: maybe,
    grants: fc.constantFrom(
      [],
      [["*", "read"]] as const,
      [
        ["a/", "acquire"],
        ["b", "read"],
      ] as const,
    ),
  }),
  fc.record({ kind: fc.constant("delete-token" as const), wallMs, name: id }),
  fc.record({ kind: fc.constant("change-keys" as const), wallMs, keys }),
  fc.record({
    kind: fc.constantFrom("kill-session" as const, "kill-gone-session" as const),
    wallMs,
    sessionRef: id,
    note: text,
  }),
  fc.record({
    kind: fc.constant("write-note" as const),
    wallMs,
    sessionId: id,
    claimId: id,
    name: fc.option(name, { nil: undefined }),
    text,
    seen: maybe,
    bytesMax: maybe,
    isKey: fc.option(fc.boolean(), { nil: undefined }),
    replaces: fc.option(text, { nil: undefined }),
  }),
  fc.record({
    kind: fc.constant("reserve-note" as const),
    wallMs,
    sessionId: id,
    claimId: id,
    name: fc.option(name, { nil: undefined }),
    text,
    isKey: fc.boolean(),
    bytesMax: maybe,
  }),
  fc.record({
    kind: fc.constant("remove-notes" as const),
    wallMs,
    notes: fc.array(fc.record({ name, wallMs })),
  }),
  fc.record({ kind: fc.constant("shrink" as const), wallMs, sessionId: id, claimId: id, permits: positive }),
  fc.record({ kind: fc.constant("set-semaphore" as const), wallMs, name, capacity: number }),
  fc.record({ kind: fc.constant("delete-semaphore" as const), wallMs, name }),
  fc.record({
    kind: fc.constant("set-settings" as const),
    wallMs,
    changes: fc.array(fc.tuple(fc.constantFrom(...settingNames), number), { maxLength: 20 }),
  }),
);

it("every command round-trips exactly", () => {
  check(
    fc.property(command, (value) => {
      expect(decodeCommand(encodeCommand(value))).toEqual(value);
    }),
    2_000,
  );
});

it("an encoded command is not overwritten by encoding later commands", () => {
  const first = encodeCommand({ kind: "close-session", wallMs: 1, sessionId: "a" });
  const copy = Uint8Array.from(first);
  for (let i = 0; i < 100; i++)
    encodeCommand({ kind: "close-session", wallMs: i, sessionId: "b".repeat(60) });

  expect(first).toEqual(copy);
});

function isDecodable(bytes: Uint8Array): boolean {
  try {
    decodeCommand(bytes);
    return true;
  } catch (error) {
    expect(error).toBeInstanceOf(DecodeError);
    return false;
  }
}

it("versionRaisedBy agrees with the decoder for any msgpack encoding of a command", () => {
  for (const bytes of [
    "94030e0102",
    "dc0004030e0102",
    "dd00000004030e0102",
    "94cc030e0102",
    "9403cc0e0102",
    "940305",
    "",
  ].map((hex) => Buffer.from(hex, "hex"))) {
    const expected = bytes.length < 5 ? undefined : decodeCommand(bytes);
    expect(versionRaisedBy(bytes), bytes.toString("hex")).toBe(
      expected?.kind === "raise-version" ? expected.version : undefined,
    );
  }
  check(
    fc.property(command, (one) => {
      const expected = one.kind === "raise-version" ? one.version : undefined;
      expect(versionRaisedBy(encodeCommand(one))).toBe(expected);
    }),
  );
});

it("arbitrary bytes either decode to a command or throw DecodeError", () => {
  check(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      isDecodable(bytes);
    }),
    20_000,
  );
  check(
    fc.property(command, fc.nat(), fc.nat(255), (value, at, byte) => {
      const bytes = encodeCommand(value);
      bytes[at % bytes.length] = byte;
      isDecodable(bytes);
      isDecodable(bytes.subarray(0, at % bytes.length));
    }),
    20_000,
  );
});

it("valid msgpack values that are not valid commands are rejected", () => {
  const pack = (value: unknown): Uint8Array => new Packr({ useRecords: false, moreTypes: true }).pack(value);
  const acquire = (
    resources: unknown,
    more: readonly unknown[] = [0, null, null, null, [], true],
  ): unknown => [3, 6, 0, "s", "c", resources, ...more];
  // These baselines are valid. They confirm that each case below is rejected only for its one deliberate
  // defect.
  for (const valid of [
    [0, "a"],
    [1, "a"],
    [2, "a", 1, null],
    [2, "a", 1, 5],
  ]) {
    expect(isDecodable(pack(acquire(valid))), JSON.stringify(valid)).toBe(true);
  }
  const hostile: readonly unknown[] = [
    null,
    {},
    [],
    [3, 5, 0, 12],
    [3, 5, 0, new Date(0)],
    [3, 5, 0, /x/],
    [3, 5, 0, new Map([["a", 1]])],
    [3, 5, 0, "s".repeat(65)],
    [3, 5, 0, "s", "too much"],
    [3, 5, -1, "s"],
    [3, 5, 1.5, "s"],
    [3, 5, 2 ** 60, "s"],
    [3, 5, Number.NaN, "s"],
    [1, 5, 0, "s"],
    [4, 5, 0, "s"],
    [3, 99, 0],
    [3, 4, 0, ["s"]],
    [3, 3, 0, "s", "r", 1, null, "", ["b", "1", "a", "2"]],
    [3, 3, 0, "s", "r", 1, null, "", ["a", "1", "a", "2"]],
    [3, 1, 0, "c", 5, [1, 2, 3]],
    acquire([]),
    acquire([0]),
    acquire([0, ""]),
    acquire([3, "a"]),
    acquire([0, "a", 1, "a"]),
    acquire(Array.from({ length: 65 }, (_, i) => [0, `l${i}`]).flat()),
    acquire([2, "a"]),
    acquire([2, "a", 0, null]),
    acquire([2, "a", -1, null]),
    acquire([2, "a", 1, "many"]),
    acquire([0, "a"], [0, null, 0, null, [], true]),
    acquire([0, "a"], [0, null, null, "o".repeat(257), [], true]),
    acquire([0, "a"], [0, null, null, null, [], 1]),
    [3, 10, 0, "s", "c", 0],
    [3, 11, 0, "", 1],
    [3, 11, 0, "a", null],
    [3, 13, 0, [99, 1]],
    [3, 13, 0, [0]],
  ];

  for (const value of hostile) expect(isDecodable(pack(value)), JSON.stringify(value)).toBe(false);
});

it("deep nesting and huge declared lengths are rejected safely", () => {
  expect(isDecodable(new Uint8Array(100_000).fill(0x91))).toBe(false);
  expect(isDecodable(Uint8Array.of(0xdd, 0xff, 0xff, 0xff, 0xff))).toBe(false);
  expect(isDecodable(Uint8Array.of(0xdb, 0xff, 0xff, 0xff, 0xff, 0x41))).toBe(false);
});

it("any JavaScript string decodes unchanged, or with lone surrogates replaced as in UTF-8", () => {
  const unit = fc.oneof(
    fc.integer({ min: 0, max: 0xffff }),
    fc.constantFrom(0xd800, 0xdfff, 0xfeff, 0x7f, 0x80),
  );
  check(
    fc.property(fc.array(unit, { maxLength: 200 }), (units) => {
      const note = String.fromCharCode(...units);
      const command: Command = { kind: "kill-session", wallMs: 1, sessionRef: "r", note };
      const read = decodeCommand(encodeCommand(command));

      // The packer itself replaces lone surrogates in long strings.
      const asUtf8 = Buffer.from(note).toString();
      expect([note, asUtf8]).toContain(read.kind === "kill-session" ? read.note : undefined);
    }),
    1_000,
  );
});
