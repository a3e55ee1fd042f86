/**
 * Fuzzes every decoder of untrusted bytes with more than 500,000 inputs. Each input must decode or throw
 * DecodeError; any other exception, or a hang, fails the test. A failure prints the input bytes and can be
 * replayed with `TEST_SEED`.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { encodeSequencer, parseSequencer } from "../../../src/api/sequencer.ts";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import { decodeCommand, encodeCommand } from "../../../src/core/codec/command.ts";
import { DecodeError, decodeEntry, encodeEntry } from "../../../src/core/codec/entry.ts";
import { Source } from "../../../src/core/codec/fields.ts";
import { encodeFrame, FrameDecoder } from "../../../src/core/codec/frame.ts";
import { decodeImageRecord, encodeImageRecord } from "../../../src/core/codec/image.ts";
import { decodeMessage, encodeMessage } from "../../../src/core/codec/message.ts";
import type { Command } from "../../../src/core/locks/commands.ts";
import { defaultSettings } from "../../../src/core/locks/settings.ts";
import { imageOf } from "../../../src/core/locks/snapshot/image.ts";
import type { Entry, Message } from "../../../src/core/raft/types.ts";
import { scaled } from "../../support/scale.ts";
import { testSeed as seed } from "../../support/seed.ts";
import { busy } from "../locks/histories.ts";

const wallMs = 1_790_000_000_000;
const claimFields = { wallMs, sessionId: "a-session-of-mine", claimId: "c_1" };
const echo = { round: 7, sentTick: 70_000 };

const commands: readonly Command[] = [
  { kind: "found", wallMs, clusterId: "c-1", firstFence: 2 ** 50, settings: defaultSettings },
  { kind: "advance-time", wallMs },
  {
    kind: "open-session",
    wallMs,
    sessionId: "a-session-of-mine",
    sessionRef: "0123456789abcdef",
    ttlMs: 15_000,
    lockDelayMs: undefined,
    label: "lábel 🔒",
    metadata: [["a", "b"]],
  },
  { kind: "keep-alive", wallMs, items: [{ sessionId: "a-session-of-mine", seen: 300 }] },
  { kind: "close-session", wallMs, sessionId: "a-session-of-mine" },
  { kind: "kill-session", wallMs, sessionRef: "0123456789abcdef", note: "stuck" },
  {
    kind: "acquire",
    ...claimFields,
    resources: [{ kind: "lock", name: "billing/close", mode: "shared" }],
    waitMs: 70_000,
    lockDelayMs: 5,
    maxHoldMs: undefined,
    minHoldMs: undefined,
    owner: "me",
    metadata: [],
    cancelOnDisconnect: true,
  },
  {
    kind: "acquire",
    ...claimFields,
    resources: [{ kind: "semaphore", name: "pool", permits: 3, capacity: 5 }],
    waitMs: 0,
    lockDelayMs: undefined,
    maxHoldMs: 9,
    minHoldMs: 8,
    owner: undefined,
    metadata: [["k", "v"]],
    cancelOnDisconnect: false,
  },
  { kind: "release", ...claimFields },
  { kind: "shrink", ...claimFields, permits: 2 },
  { kind: "write-note", ...claimFields, name: "deploy", text: "done", seen: 7 },
  { kind: "reserve-note", ...claimFields, name: "deploy", text: "done", isKey: true, bytesMax: 7 },
  { kind: "remove-notes", wallMs: 1, notes: [{ name: "deploy", wallMs: 7 }] },
  { kind: "start-job", ...claimFields, overdueAfterMs: 7, jobsMax: 9 },
  {
    kind: "report-job",
    ...claimFields,
    report: { outcome: "terminated", cause: "signal", exitCode: 3, key: "k" },
  },
  { kind: "remove-job", wallMs, name: "deploy" },
  { kind: "end-hand-back", wallMs, name: "deploy", fence: 7, note: "why" },
  { kind: "forget-claims", wallMs, count: 3 },
  { kind: "cancel", wallMs, claimId: "c_1", fence: 2 ** 40 },
  { kind: "set-semaphore", wallMs, name: "pool", capacity: 9 },
  { kind: "delete-semaphore", wallMs, name: "pool" },
  { kind: "set-settings", wallMs, changes: [["lockDelayMs", 7]] },
];

const entries: readonly Entry[] = commands.map((command, i) => ({
  index: i + 1,
  term: 3,
  time: 100 * i,
  kind: "command",
  data: encodeCommand(command),
  chain: 2 ** 31 + i,
}));

const messages: readonly Message[] = [
  {
    kind: "pre-vote",
    term: 3,
    lastLogTerm: 2,
    lastLogIndex: 9,
    nextTerm: 4,
    hint: { leader: "n1@1", term: 3 },
  },
  { kind: "pre-vote-response", term: 3, nextTerm: 4, granted: true },
  { kind: "vote", term: 3, lastLogTerm: 2, lastLogIndex: 9, transfer: false, hint: undefined },
  { kind: "vote-response", term: 3, granted: false },
  {
    kind: "append",
    term: 3,
    prevLogIndex: 0,
    prevLogTerm: 0,
    prevLogChain: 0,
    entries: entries.slice(0, 3),
    leaderCommit: 2,
    echo,
  },
  { kind: "append-response", term: 3, result: { kind: "matched", matchIndex: 3 }, echo },
  {
    kind: "append-response",
    term: 3,
    result: { kind: "mismatch", prevLogIndex: 9, hintIndex: 8, hintTerm: 2 },
    echo,
  },
  { kind: "snapshot-offer", term: 3, last: { index: 9, term: 2, time: 70_000, chain: 2 ** 50 }, echo },
  { kind: "heartbeat", term: 3, leaderCommit: 2, echo },
  { kind: "heartbeat-response", term: 3, echo },
  { kind: "term-over", term: 3 },
  { kind: "timeout-now", term: 3 },
];

/** Bytes with special meaning in msgpack: lengths, nesting, extensions, nil, floats. */
const specialBytes = [
  0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0, 0xc1, 0xc4, 0xc6, 0xc7, 0xc9, 0xca, 0xcb, 0xcf, 0xd3, 0xd4, 0xd8,
  0xd9, 0xdb, 0xdc, 0xdd, 0xde, 0xdf, 0xff, 0, 1, 0x7f,
];

function randomByte(random: Prng): number {
  return random.chance(0.5) ? random.pick(specialBytes) : random.between(0, 255);
}

function randomBytes(random: Prng, lengthMax: number): Uint8Array {
  const bytes = new Uint8Array(random.between(0, lengthMax));
  for (let i = 0; i < bytes.length; i++) bytes[i] = randomByte(random);
  return bytes;
}

/**
 * Returns a sample that is partly overwritten, truncated, or spliced with another sample. Sometimes returns
 * purely random bytes.
 */
function mutated(random: Prng, samples: readonly Uint8Array[]): Uint8Array {
  if (random.chance(0.2)) return randomBytes(random, 64);
  let bytes = random.pick(samples).slice();
  for (let n = random.between(1, 4); n > 0 && bytes.length > 0; n--) {
    bytes[random.between(0, bytes.length - 1)] = randomByte(random);
  }
  if (random.chance(0.3)) bytes = bytes.slice(0, random.between(0, bytes.length));
  if (random.chance(0.1)) {
    const other = random.pick(samples);
    const at = random.between(0, bytes.length);
    bytes = Uint8Array.from([
      ...bytes.subarray(0, at),
      ...other.subarray(random.between(0, other.length)),
      ...bytes.subarray(at),
    ]);
  }
  return bytes;
}

const counts = new Map<string, number>();

/**
 * Feeds mutated samples to `read` (`deepCount` of them in a deep run). Returns the fraction of samples that
 * were accepted.
 */
function feed(
  what: string,
  deepCount: number,
  samples: readonly Uint8Array[],
  read: (bytes: Uint8Array) => void,
): number {
  const random = createPrng(seed, what);
  const count = scaled(deepCount);
  let accepted = 0;
  for (let i = 0; i < count; i++) {
    const bytes = mutated(random, samples);
    try {
      read(bytes);
      accepted++;
    } catch (error) {
      if (error instanceof DecodeError) continue;
      const hex = Buffer.from(bytes).toString("hex");
      throw new Error(`${what}, TEST_SEED=${seed}, input ${i}: ${hex}`, { cause: error });
    }
  }
  counts.set(what, count);
  return accepted / count;
}

describe("decoder fuzzing", () => {
  const stackTraceLimit = Error.stackTraceLimit;
  // Capturing stack traces for half a million errors would cost more than the decoding.
  beforeAll(() => {
    Error.stackTraceLimit = 0;
  });

  afterAll(() => {
    Error.stackTraceLimit = stackTraceLimit;
    const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
    console.log(
      `hostile inputs to the decoders: ${total} (${[...counts].map(([what, count]) => `${what} ${count}`).join(", ")})`,
    );
    expect(total).toBeGreaterThanOrEqual(scaled(500_000));
  });

  it("a mutated command either decodes and round-trips, or is rejected", () => {
    const samples = commands.map((command) => Uint8Array.from(encodeCommand(command)));

    const accepted = feed("command", 170_000, samples, (bytes) => {
      const command = decodeCommand(bytes);
      expect(decodeCommand(encodeCommand(command))).toEqual(command);
    });

    expect(accepted).toBeGreaterThan(0.01);
    expect(accepted).toBeLessThan(0.7);
  });

  it("a mutated image record either decodes and round-trips, or is rejected", () => {
    const samples = [...imageOf(busy())].map((record) => Uint8Array.from(encodeImageRecord(record)));

    const accepted = feed("image", 60_000, samples, (bytes) => {
      const record = decodeImageRecord(new Source(bytes));
      expect(decodeImageRecord(new Source(Uint8Array.from(encodeImageRecord(record))))).toEqual(record);
    });

    expect(accepted).toBeGreaterThan(1 / 60);
    expect(accepted).toBeLessThan(2 / 3);
  });

  it("a mutated peer message either decodes or is rejected", () => {
    const samples = messages.map((message) => Uint8Array.from(encodeMessage(message)));

    const accepted = feed("message", 130_000, samples, (bytes) => void decodeMessage(bytes));

    expect(accepted).toBeGreaterThan(0.01);
  });

  it("a mutated log entry fails its checksum, and a mutated command inside a valid entry either decodes or is rejected", () => {
    const samples = entries.map((entry) => Uint8Array.from(encodeEntry(entry)));
    const sample = entries[0] as Entry;

    const accepted = feed("entry", 100_000, samples, (bytes) => void decodeEntry(bytes));
    feed("entry with a true checksum", 20_000, samples, (data) => {
      const entry = decodeEntry(encodeEntry({ ...sample, data }));
      if (Buffer.compare(entry.data, data) !== 0) throw new Error("the data changed");
      decodeCommand(entry.data);
    });

    // Only inputs that the mutation left unchanged are accepted.
    expect(accepted).toBeLessThan(0.01);
  });

  it("a mutated, chunked frame stream is rejected or decodes to no more bytes than were sent", () => {
    const samples = messages.map((message) => Uint8Array.from(encodeFrame([encodeMessage(message)])));
    const random = createPrng(seed, "cuts");

    feed("frame", 70_000, samples, (bytes) => {
      const decoder = new FrameDecoder(2_000);
      const at = random.between(0, bytes.length);
      let length = 0;
      for (const piece of [bytes.subarray(0, at), bytes.subarray(at)]) {
        for (const payload of decoder.push(piece)) length += payload.length;
      }
      if (length > bytes.length) throw new Error(`${length} bytes came out of ${bytes.length}`);
    });
  });

  it("a mutated sequencer is rejected or re-encodes to the same string", () => {
    const valid = encodeSequencer({
      clusterId: "c-1",
      mode: "shared",
      fence: 2 ** 50,
      claimId: "c_1",
      name: "a/b",
    });
    const samples = [new TextEncoder().encode(valid)];

    const accepted = feed("sequencer", 30_000, samples, (bytes) => {
      const text = Buffer.from(bytes).toString("latin1");
      const found = parseSequencer(text);
      if (found === undefined) throw new DecodeError("none");
      expect(encodeSequencer(found)).toBe(text);
    });

    expect(accepted).toBeLessThan(1 / 30);
  });
});
