/** Tests stores whose records have valid checksums but contradict each other, as after a lost or misplaced write. */
import { describe, expect, it } from "vitest";
import { present } from "../../../src/base/assert.ts";
import { crc32 } from "../../../src/base/hash.ts";
import { DecodeError, encodeEntry, NewerFormatError } from "../../../src/core/codec/entry.ts";
import type { Entry } from "../../../src/core/raft/types.ts";
import { DamageError } from "../../../src/server/storage/failure.ts";
import { encodeHead, encodeStart, entryKey, headKey, startKey } from "../../../src/server/storage/records.ts";
import { readStore, type StoreDatabase } from "../../../src/server/storage/store-check.ts";
import { createStoreReader, type StoreContent } from "../../../src/server/storage/store-reader.ts";
import { boundaryOf, entriesAfter, hardState } from "./log-builder.ts";

const log = entriesAfter(undefined, { count: 10, term: 2 });
const at = (index: number): Entry => present(log[index - 1], "the entry");
const head = { hardState: hardState(2), lastIndex: 10, lastTerm: 2, lastChain: at(10).chain, step: 3 };
const start = { boundary: boundaryOf(at(2)), last: boundaryOf(at(8)) };

type Changes = Readonly<Record<string, Uint8Array | undefined>>;

/** Reads the store after replacing some of its records: `head`, `start`, or an entry by its index. */
function read(changes: Changes): StoreContent {
  const reader = createStoreReader({ entriesBefore: 3 });
  const add = (name: string | number, key: Uint8Array, original: Uint8Array): void => {
    const value = name in changes ? changes[name] : original;
    if (value !== undefined) reader.add(key, value);
  };
  add("head", headKey, encodeHead(head));
  add("start", startKey, encodeStart(start));
  for (const entry of log) add(entry.index, entryKey(entry.index), encodeEntry(entry));
  return reader.end();
}

/** Overwrites the last four bytes with a valid checksum. */
function sealed(bytes: Iterable<number>): Uint8Array {
  const record = Uint8Array.from(bytes);
  new DataView(record.buffer).setUint32(record.length - 4, crc32(record.subarray(0, -4)), true);
  return record;
}

describe("the store reader", () => {
  it("loads a few entries before the snapshot, and does not decode older ones", () => {
    expect(read({ 4: Uint8Array.of(0) })).toMatchObject({
      stale: [{ from: 1, to: 2 }],
      unread: { from: 3, to: 5 },
      boundary: boundaryOf(at(5)),
      entries: log.slice(5).map(boundaryOf),
    });
  });

  it.each<[string, Changes]>([
    ["entry 5 is missing", { 5: undefined }],
    ["entry 6 is stored at index 7", { 7: encodeEntry(at(6)) }],
    ["entry 7 has a lower term", { 7: encodeEntry({ ...at(7), term: 1 }) }],
    ["entry 7 has a lower term or time", { 7: encodeEntry({ ...at(7), time: 1 }) }],
    ["the store has entries but no hard state", { head: undefined }],
    ["the log ends at index 9", { 10: undefined }],
    ["entry 10 does not match", { head: encodeHead({ ...head, lastChain: 1 }) }],
    ["the log's last term is 2", { head: encodeHead({ ...head, hardState: hardState(1) }) }],
  ])("reports damage if %s", (message, changes) => {
    expect(() => read(changes)).toThrow(DamageError);
    expect(() => read(changes)).toThrow(message);
  });

  it.each([
    ["head", encodeHead(head)],
    ["start", encodeStart(start)],
  ])("tells a %s record of a newer format from one of the wrong length", (name, bytes) => {
    expect(() => read({ [name]: sealed(bytes) })).not.toThrow();
    expect(() => read({ [name]: sealed(bytes.with(0, 2)) })).toThrow(NewerFormatError);
    expect(() => read({ [name]: sealed([...bytes, 0]) })).toThrow(DecodeError);
  });
});

it("a damaged entry is reported without an unhandled rejection if the read ahead fails too", async () => {
  const batches = [[[entryKey(1), encodeEntry(at(2))]]];
  const iterator = () => ({
    all: async () => [],
    nextv: async () => batches.shift() ?? Promise.reject(new Error("EIO")),
    close: () => new Promise((resolve) => setImmediate(resolve)),
  });

  const reading = readStore({ iterator, keys: iterator } as unknown as StoreDatabase);

  await expect(reading).rejects.toThrowErrorMatchingInlineSnapshot(
    `[DamageError: entry 2 is stored at index 1]`,
  );
});
