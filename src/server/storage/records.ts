/**
 * Encodes the database's keys and records, except for entries (`codec/entry.ts`). Records are little-endian,
 * and each ends in a CRC-32 of its preceding bytes, because LevelDB returns corrupt bytes without an error.
 *
 *    key 0x00 0x01              the hard-state record, rewritten in every durable step
 *    key 0x00 0x02              the bootstrap record: the store's owner and the initial configuration
 *    key 0x00 0x03              the log start and the latest snapshot; absent until the first snapshot
 *    key 0x01 index (u64, BE)   an entry; big-endian, so that key order is log order
 */

import { crc32 } from "../../base/hash.ts";
import type { Roster } from "../../base/identity.ts";
import { DecodeError, NewerFormatError, safeInteger } from "../../core/codec/entry.ts";
import { Slab } from "../../core/codec/slab.ts";
import type { HardState, LogBoundary, LogIndex, MemberId, RaftTerm } from "../../core/raft/types.ts";

import { sortedRoster } from "./identity.ts";

/**
 * The record that every durable step writes: Raft's hard state, plus the end of the log so that a lost tail
 * can be detected.
 */
export interface StoreHead {
  readonly hardState: HardState;
  readonly lastIndex: LogIndex;
  readonly lastTerm: RaftTerm;
  readonly lastChain: number;
  readonly step: number;
}

/** Identifies the owner of this store. Written once, in step 1. */
export interface BootstrapRecord {
  readonly clusterId: string;
  readonly memberId: MemberId;
  readonly founders: Roster;
}

/**
 * The log starts after `boundary`. The latest snapshot covers all entries up to `last`, which is at or after
 * `boundary`.
 */
export interface LogStart {
  readonly boundary: LogBoundary;
  readonly last: LogBoundary;
}

const recordFormat = 1;
const headBytes = 48;
const startBytes = 72;
const crcBytes = 4;
export const entryKeyBytes = 9;

export const headKey: Uint8Array = Uint8Array.of(0, 1);
export const bootstrapKey: Uint8Array = Uint8Array.of(0, 2);
export const startKey: Uint8Array = Uint8Array.of(0, 3);

const keySlab = new Slab();

export function entryKey(index: LogIndex): Uint8Array {
  const key = keySlab.take(entryKeyBytes);
  const view = new DataView(key.buffer, key.byteOffset);
  key[0] = 1;
  view.setUint32(1, Math.floor(index / 0x100000000));
  view.setUint32(5, index % 0x100000000);
  return key;
}

export type StoreKey =
  | { readonly kind: "head" }
  | { readonly kind: "founding" }
  | { readonly kind: "start" }
  | { readonly kind: "entry"; readonly index: LogIndex };

/** Decodes a key. Throws DecodeError for a key that this version never writes. */
export function decodeKey(key: Uint8Array): StoreKey {
  const view = new DataView(key.buffer, key.byteOffset, key.byteLength);
  if (key.length === 2 && key[0] === 0 && key[1] === 1) return { kind: "head" };
  if (key.length === 2 && key[0] === 0 && key[1] === 2) return { kind: "founding" };
  if (key.length === 2 && key[0] === 0 && key[1] === 3) return { kind: "start" };
  if (key.length !== entryKeyBytes || key[0] !== 1)
    throw new DecodeError(`unknown key of ${key.length} bytes`);
  const index = view.getUint32(1) * 0x100000000 + view.getUint32(5);
  return { kind: "entry", index: safeInteger(index, "key", 1) };
}

const encoder = new TextEncoder();

export function encodeHead(head: StoreHead): Uint8Array {
  const vote = encoder.encode(head.hardState.votedFor ?? "");
  const bytes = new Uint8Array(headBytes + vote.length + crcBytes);
  const view = new DataView(bytes.buffer);
  view.setUint8(0, recordFormat);
  view.setUint32(4, vote.length, true);
  view.setFloat64(8, head.step, true);
  view.setFloat64(16, head.hardState.currentTerm, true);
  view.setFloat64(24, head.lastIndex, true);
  view.setFloat64(32, head.lastTerm, true);
  view.setFloat64(40, head.lastChain, true);
  bytes.set(vote, headBytes);
  return seal(bytes);
}

/** Decodes the head record. Throws DecodeError or NewerFormatError. */
export function decodeHead(bytes: Uint8Array): StoreHead {
  const view = openRecord(bytes, headBytes, "hard state");
  const voteBytes = view.getUint32(4, true);
  if (voteBytes !== bytes.length - headBytes - crcBytes)
    throw new DecodeError("hard state has an invalid length");
  const vote = new TextDecoder().decode(bytes.subarray(headBytes, headBytes + voteBytes));
  return {
    step: safeInteger(view.getFloat64(8, true), "step", 1),
    hardState: {
      currentTerm: safeInteger(view.getFloat64(16, true), "term", 0),
      votedFor: vote === "" ? undefined : vote,
    },
    lastIndex: safeInteger(view.getFloat64(24, true), "last index", 0),
    lastTerm: safeInteger(view.getFloat64(32, true), "last term", 0),
    lastChain: safeInteger(view.getFloat64(40, true), "last chain", 0),
  };
}

export function encodeStart({ boundary, last }: LogStart): Uint8Array {
  const bytes = new Uint8Array(startBytes + crcBytes);
  const view = new DataView(bytes.buffer);
  view.setUint8(0, recordFormat);
  for (const [i, { index, term, time, chain }] of [boundary, last].entries()) {
    const at = 8 + 32 * i;
    view.setFloat64(at, index, true);
    view.setFloat64(at + 8, term, true);
    view.setFloat64(at + 16, time, true);
    view.setFloat64(at + 24, chain, true);
  }
  return seal(bytes);
}

/** Decodes the log start record. Throws DecodeError or NewerFormatError. */
export function decodeStart(bytes: Uint8Array): LogStart {
  const view = openRecord(bytes, startBytes, "log start record");
  if (bytes.length !== startBytes + crcBytes) throw new DecodeError("log start record is too long");
  const read = (at: number): LogBoundary => ({
    index: safeInteger(view.getFloat64(at, true), "index", 0),
    term: safeInteger(view.getFloat64(at + 8, true), "term", 0),
    time: safeInteger(view.getFloat64(at + 16, true), "time", 0),
    chain: safeInteger(view.getFloat64(at + 24, true), "chain", 0),
  });
  const start = { boundary: read(8), last: read(40) };
  if (start.last.index < start.boundary.index)
    throw new DecodeError("the log starts after its latest snapshot");
  return start;
}

export function encodeBootstrapRecord(record: BootstrapRecord): Uint8Array {
  const json = encoder.encode(formatBootstrapRecord(record));
  const bytes = new Uint8Array(1 + json.length + crcBytes);
  bytes[0] = recordFormat;
  bytes.set(json, 1);
  return seal(bytes);
}

/**
 * Returns true if `bytes` encode exactly this record. Throws DecodeError or NewerFormatError if they are not
 * a valid record.
 */
export function matchesBootstrapRecord(bytes: Uint8Array, record: BootstrapRecord): boolean {
  openRecord(bytes, 1, "bootstrap record");
  return (
    new TextDecoder().decode(bytes.subarray(1, bytes.length - crcBytes)) === formatBootstrapRecord(record)
  );
}

/** Returns canonical JSON: equal records always produce the same string. */
function formatBootstrapRecord(record: BootstrapRecord): string {
  const { clusterId, memberId } = record;
  return JSON.stringify({ clusterId, memberId, founders: sortedRoster(record.founders) });
}

function seal(bytes: Uint8Array): Uint8Array {
  const view = new DataView(bytes.buffer);
  view.setUint32(bytes.length - crcBytes, crc32(bytes, 0, bytes.length - crcBytes), true);
  return bytes;
}

function openRecord(bytes: Uint8Array, minimum: number, recordName: string): DataView {
  if (bytes.length < minimum + crcBytes)
    throw new DecodeError(`${recordName} of ${bytes.length} bytes is too short`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(bytes.length - crcBytes, true) !== crc32(bytes, 0, bytes.length - crcBytes)) {
    throw new DecodeError(`${recordName} has a CRC mismatch`);
  }
  if (bytes[0] !== recordFormat)
    throw new NewerFormatError(`${recordName} has format ${bytes[0]}, but this release supports format 1`);
  return view;
}
