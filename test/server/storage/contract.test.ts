import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { present } from "../../../src/base/assert.ts";
import { encodeCommand } from "../../../src/core/codec/command.ts";
import { encodeEntry } from "../../../src/core/codec/entry.ts";
import { chainOf, emptyBoundary } from "../../../src/core/raft/chain.ts";
import type { LogBoundary, SnapshotStep } from "../../../src/core/raft/types.ts";
import type { RaftStorage } from "../../../src/server/storage/contract.ts";
import {
  decodeStart,
  encodeHead,
  encodeStart,
  entryKey,
  headKey,
  startKey,
} from "../../../src/server/storage/records.ts";
import { openDatabase, readStore } from "../../../src/server/storage/store-check.ts";
import { createStoreReader } from "../../../src/server/storage/store-reader.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { type StorageHarness, storageContract } from "./contract.ts";
import {
  bootstrapAt,
  boundaryOf,
  entriesAfter,
  hardState,
  mustWrite,
  reopenAt,
  stepOf,
} from "./log-builder.ts";

/** Simulates a crash by copying the files while the storage is open and writing. */
function levelHarness(): StorageHarness {
  const temporary = temporaryDirectory();
  const abandoned: RaftStorage[] = [];
  let generation = 0;
  let current: RaftStorage | undefined;
  const path = (): string => join(temporary.path, `g${generation}`);
  return {
    open: async () => {
      current = existsSync(path()) ? await reopenAt(path()) : (await bootstrapAt(path())).storage;
      return current;
    },
    crash: async () => {
      const from = path();
      generation++;
      cpSync(from, path(), { recursive: true });
      if (current !== undefined) abandoned.push(current);
    },
    remove: async () => {
      for (const storage of abandoned) await storage.close();
      await current?.close();
      temporary.remove();
    },
  };
}

storageContract("level", levelHarness);

describe("a LevelDB storage write that would corrupt the log", () => {
  let temporary: TemporaryDirectory;
  let storage: RaftStorage;

  beforeEach(async () => {
    temporary = temporaryDirectory();
    storage = (await bootstrapAt(join(temporary.path, "data"))).storage;
    const entries = entriesAfter(undefined, { count: 3, term: 4 });
    await mustWrite(storage, { hardState: hardState(4, "n1@a"), entries });
  });

  afterEach(async () => {
    await storage.close();
    temporary.remove();
  });

  const last = entriesAfter(undefined, { count: 3, term: 4 }).at(-1);
  const next = entriesAfter(last, { count: 2, term: 4 });
  /** Returns a compaction step whose boundary and newest snapshot are both entry 2, with overrides. */
  function snapshotAt(boundary: Partial<LogBoundary>, newest: Partial<LogBoundary> = {}): SnapshotStep {
    const second = boundaryOf(entriesAfter(undefined, { count: 2, term: 4 })[1]);
    return {
      boundary: { ...second, ...boundary },
      last: { ...second, ...boundary, ...newest },
      isInstalled: false,
    };
  }
  const bugs = [
    ["an empty step", {}],
    ["a gap in the log", { entries: next.slice(1) }],
    ["a broken hash chain", { entries: next.slice(0, 1).map((entry) => ({ ...entry, chain: 1 })) }],
    ["an entry from a future term", { entries: entriesAfter(last, { count: 1, term: 5 }) }],
    ["a decreasing term", { hardState: hardState(3) }],
    ["a second vote in one term", { hardState: hardState(4, "n2@b") }],
    ["a cleared vote", { hardState: hardState(4) }],
    ["a truncation past the end", { truncateFrom: 4 }],
    ["a truncation before the first entry", { truncateFrom: 0 }],
    ["a compaction at a missing entry", { snapshot: snapshotAt({ index: 4 }) }],
    ["a compaction at an entry that the same step truncates", { snapshot: snapshotAt({}), truncateFrom: 2 }],
    ["a compaction at a mismatched entry", { snapshot: snapshotAt({ chain: 1 }) }],
    ["a snapshot of a missing entry", { snapshot: snapshotAt({}, { index: 4 }) }],
    ["a snapshot older than the compaction boundary", { snapshot: snapshotAt({}, { index: 1 }) }],
    [
      "an install combined with a truncation",
      { snapshot: { ...snapshotAt({}), isInstalled: true }, truncateFrom: 3 },
    ],
    ["an install at index 0", { snapshot: { ...snapshotAt({ index: 0 }), isInstalled: true } }],
    ["a gap after an install", { snapshot: { ...snapshotAt({}), isInstalled: true }, entries: next }],
  ] as const;

  test.each(bugs)("throws for %s", (_name, parts) => {
    const before = storage.step;

    expect(() => storage.write(stepOf(parts), () => undefined)).toThrow();

    expect(storage.step).toBe(before);
  });
});

describe("compacted log entries", () => {
  let temporary: TemporaryDirectory;
  const path = (): string => join(temporary.path, "data");

  beforeEach(() => {
    temporary = temporaryDirectory();
  });

  afterEach(() => temporary.remove());

  /** Counts the compacted entries that have not been deleted yet. */
  async function countStale(): Promise<number> {
    const db = await openDatabase(join(path(), "store"), false);
    const { stale } = await readStore(db);
    await db.close();
    return stale.reduce((sum, { from, to }) => sum + to - from + 1, 0);
  }

  test("are deleted incrementally by later writes, even across restarts and snapshot installs", async () => {
    const all = entriesAfter(undefined, { count: 3_000, term: 1 });
    let storage = (await bootstrapAt(path())).storage;
    await mustWrite(storage, { hardState: hardState(1), entries: all });
    const boundary = boundaryOf(all[2_399]);
    await mustWrite(storage, { snapshot: { boundary, last: boundary, isInstalled: false } });
    await storage.close();
    expect(await countStale()).toBe(2_400);

    storage = await reopenAt(path());
    const farther = { index: 5_000, term: 1, time: 5_000_000, chain: 9 };
    await mustWrite(storage, { snapshot: { boundary: farther, last: farther, isInstalled: true } });
    await storage.close();
    expect(await countStale()).toBe(2_400 - 256 + 600);

    storage = await reopenAt(path());
    for (const entry of entriesAfter(farther, { count: 11, term: 1 }))
      await mustWrite(storage, { entries: [entry] });
    await storage.close();
    expect(await countStale()).toBe(0);
  });

  test("may be corrupt without affecting the log", async () => {
    const all = entriesAfter(undefined, { count: 8, term: 1 });
    const storage = (await bootstrapAt(path())).storage;
    await mustWrite(storage, { hardState: hardState(1), entries: all });
    const boundary = boundaryOf(all[4]);
    await mustWrite(storage, { snapshot: { boundary, last: boundary, isInstalled: false } });
    await storage.close();
    const db = await openDatabase(join(path(), "store"), false);
    await db.put(entryKey(2), Uint8Array.of(1, 2, 3));
    await db.del(entryKey(4));
    await db.close();

    const again = await reopenAt(path());

    expect(again.restored.entries.map(({ index }) => index)).toEqual([6, 7, 8]);
    await again.close();
  });
});

test.each([
  ["before the log entries", Uint8Array.of(0, 9)],
  ["among the log entries", Uint8Array.of(1, 0)],
  ["after the log entries", Uint8Array.of(2)],
])("an unknown key %s marks the store as damaged", async (_where, key) => {
  const temporary = temporaryDirectory();
  const path = join(temporary.path, "data");
  await (await bootstrapAt(path)).storage.close();
  const db = await openDatabase(join(path, "store"), false);
  await db.put(key, Uint8Array.of(1));
  await db.close();

  await expect(reopenAt(path)).rejects.toMatchObject({ code: "damaged" });

  temporary.remove();
});

test("opening a store with both an unknown key and a corrupt log entry always reports the unknown key", async () => {
  const temporary = temporaryDirectory();
  const path = join(temporary.path, "data");
  const { storage } = await bootstrapAt(path);
  const entries = entriesAfter(undefined, { count: 2_000, term: 4, dataBytes: 1_000 });
  await mustWrite(storage, { hardState: hardState(4, "n1@a"), entries });
  await storage.close();
  const db = await openDatabase(join(path, "store"), false);
  // Make the unknown key turn up while the log is being read. To do so, place the key after the three
  // possible metadata records.
  const newest = boundaryOf(entries[9]);
  await db.put(startKey, encodeStart({ boundary: emptyBoundary, last: newest }));
  await db.put(Uint8Array.of(0, 9), Uint8Array.of(1));
  await db.put(entryKey(500), Uint8Array.of(1));
  await db.close();

  for (let i = 0; i < 10; i++) {
    const again = join(temporary.path, `again-${i}`);
    cpSync(path, again, { recursive: true });
    await expect(reopenAt(again)).rejects.toThrow(/unknown key of 2 bytes/);
  }

  temporary.remove();
});

test("corrupt LevelDB bloom filters do not hide any record", async () => {
  const temporary = temporaryDirectory();
  const path = join(temporary.path, "data");
  const { storage } = await bootstrapAt(path);
  const entries = entriesAfter(undefined, { count: 3, term: 4 });
  await mustWrite(storage, { hardState: hardState(4, "n1@a"), entries });
  await storage.close();
  const store = join(path, "store");
  const content = async () => {
    const db = await openDatabase(store, false);
    const found = await readStore(db);
    await db.close();
    return found;
  };
  // Opening the store flushes the latest writes into a table, which has a bloom filter.
  const before = await content();

  expect(clearFilters(store)).toBeGreaterThan(0);

  expect(await content()).toEqual(before);
  temporary.remove();
});

/** Zeroes the bloom filters, so that they report every key as absent. Returns the number of tables. */
function clearFilters(store: string): number {
  const tables = readdirSync(store).filter((name) => name.endsWith(".ldb"));
  for (const name of tables) {
    const bytes = readFileSync(join(store, name));
    const title = "filter.leveldb.BuiltinBloomFilter2";
    let at = bytes.indexOf(title) + title.length;
    const varint = (): number => {
      const byte = bytes.readUInt8(at++);
      return byte < 0x80 ? byte : byte - 0x80 + 0x80 * varint();
    };
    const [offset, size] = [varint(), varint()];
    // The filter block's trailer has three parts: one 4-byte offset per 2 KiB of table, the 4-byte position
    // of those offsets, and one more byte.
    bytes.fill(0, offset, offset + bytes.readUInt32LE(offset + size - 5) - 1);
    writeFileSync(join(store, name), bytes);
  }
  return tables.length;
}

describe("the log start record", () => {
  const boundary = { index: 2 ** 40, term: 7, time: 1_700_000_000_000, chain: 2 ** 52 + 1 };
  const start = { boundary, last: { ...boundary, index: 2 ** 40 + 9, term: 8 } };

  test("round-trips through encoding", () => {
    expect(decodeStart(encodeStart(start))).toEqual(start);
  });

  test("is rejected if any byte is flipped, removed or appended", () => {
    const bytes = encodeStart(start);
    for (let at = 0; at < bytes.length; at++) {
      const flipped = bytes.slice();
      flipped[at] = (flipped[at] as number) ^ 0x10;
      expect(() => decodeStart(flipped)).toThrow();
      expect(() => decodeStart(bytes.slice(0, at))).toThrow();
    }
    expect(() => decodeStart(Uint8Array.of(...bytes, 0))).toThrow();
  });

  test("is rejected if the log starts after its newest snapshot", () => {
    expect(() =>
      decodeStart(encodeStart({ boundary: start.last, last: start.boundary })),
    ).toThrowErrorMatchingInlineSnapshot(`[DecodeError: the log starts after its latest snapshot]`);
  });

  test.each([
    ["is missing", undefined, /missing/],
    ["belongs to another log", { ...start, boundary: { ...boundary, chain: 3 } }, /chain breaks/],
    [
      "names a snapshot of another log",
      { ...start, last: { ...start.last, chain: 3 } },
      /does not match the log/,
    ],
    [
      "names a snapshot past the end of the log",
      { ...start, last: { ...start.last, index: 2 ** 41 } },
      /ends before/,
    ],
  ])("marks the store as damaged if it %s", (_what, found, message) => {
    const entries = entriesAfter(boundary, { count: 12, term: 8 });
    const last = present(entries.at(-1), "entry");
    const head = {
      hardState: hardState(8),
      lastIndex: last.index,
      lastTerm: 8,
      lastChain: last.chain,
      step: 4,
    };
    const read = (isStreamed: boolean): unknown => {
      const reader = createStoreReader({ isStreamed });
      reader.add(headKey, encodeHead(head));
      if (found !== undefined) {
        const newest = boundaryOf(entries[8]);
        const { last: recorded } = found;
        reader.add(
          startKey,
          encodeStart({ ...found, last: recorded === start.last ? newest : { ...newest, ...recorded } }),
        );
      }
      for (const entry of entries) reader.add(entryKey(entry.index), encodeEntry(entry));
      return reader.end();
    };

    for (const isStreamed of [false, true]) expect(() => read(isStreamed)).toThrow(message);
  });
});

test("a streamed log keeps the entries that raise the version, so that startup can reject a newer release's log", () => {
  const commands = [{ kind: "advance-time" }, { kind: "raise-version", version: 1_000 }] as const;
  const reader = createStoreReader({ isStreamed: true });
  let { chain } = emptyBoundary;
  for (const [i, command] of commands.entries()) {
    const data = encodeCommand({ ...command, wallMs: 0 });
    const entry = { kind: "command", index: i + 1, term: 1, time: 0, data } as const;
    chain = chainOf(chain, entry);
    reader.add(entryKey(entry.index), encodeEntry({ ...entry, chain }));
  }
  reader.add(
    headKey,
    encodeHead({ hardState: hardState(1), lastIndex: 2, lastTerm: 1, lastChain: chain, step: 1 }),
  );

  expect(reader.end().entries.map(({ index }) => index)).toEqual([2]);
});
