/** Tests that disk space is reclaimed after a snapshot, using incompressible data. */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { present } from "../../../src/base/assert.ts";
import type { Entry, LogBoundary } from "../../../src/core/raft/types.ts";
import { type CompactedRanges, Compactor } from "../../../src/server/storage/compaction.ts";
import type { RaftStorage } from "../../../src/server/storage/contract.ts";
import { encodeStart, entryKey, startKey } from "../../../src/server/storage/records.ts";
import { openDatabase } from "../../../src/server/storage/store-check.ts";
import { scaled } from "../../support/scale.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { bootstrapAt, boundaryOf, entriesAfter, hardState, mustWrite, reopenAt } from "./log-builder.ts";

const mebibyte = 1024 * 1024;

describe("a store that compacted 32 MiB of log", () => {
  let temporary: TemporaryDirectory;
  let path: string;

  beforeEach(() => {
    temporary = temporaryDirectory();
    path = join(temporary.path, "data");
  });

  afterEach(() => temporary.remove());

  /** Returns the total size of the store's files. LevelDB may delete a file while this function runs. */
  function storeBytes(): number {
    const store = join(path, "store");
    const sizes = readdirSync(store).map(
      (name) => statSync(join(store, name), { throwIfNoEntry: false })?.size ?? 0,
    );
    return sizes.reduce((sum, size) => sum + size, 0);
  }

  /** Writes `mebibytes` steps of 1 MiB each after `before`. Returns the last entry. */
  async function fill(
    storage: RaftStorage,
    mebibytes: number,
    before?: Entry,
    onStep?: () => void,
  ): Promise<Entry> {
    if (before === undefined) await mustWrite(storage, { hardState: hardState(1) });
    let last = before;
    for (let i = 0; i < mebibytes; i++) {
      const options = { count: 16, term: 1, dataBytes: mebibyte / 16, makeData: randomBytes };
      const entries = entriesAfter(last, options);
      await mustWrite(storage, { entries });
      onStep?.();
      last = entries.at(-1);
    }
    return present(last, "an entry");
  }

  /** Compacts the log up to `boundary`, then writes enough steps for the deletions to complete. */
  async function compact(storage: RaftStorage, boundary: LogBoundary, last: Entry): Promise<void> {
    await mustWrite(storage, { snapshot: { boundary, last: boundary, isInstalled: false } });
    let end = last;
    for (let i = 0; i < 5; i++) {
      const [entry] = entriesAfter(end, { count: 1, term: 1 });
      end = present(entry, "an entry");
      await mustWrite(storage, { entries: [end] });
    }
  }

  const isSmall = (): boolean => storeBytes() < 12 * mebibyte;

  test("reclaims the disk space in every round and loses no entry", async () => {
    const { storage } = await bootstrapAt(path);
    const rounds = scaled(20);
    let last: Entry | undefined;
    let peak = 0;
    for (let round = 0; round < rounds; round++) {
      const before = last;
      last = await fill(storage, 32, before, () => {
        peak = Math.max(peak, storeBytes());
      });
      // Compact up to the second-newest snapshot, as a real node does.
      const cutAt = before && { boundary: boundaryOf(before), last: boundaryOf(last) };
      if (cutAt !== undefined) await mustWrite(storage, { snapshot: { ...cutAt, isInstalled: false } });
    }
    const end = present(last, "an entry");
    await compact(storage, boundaryOf(end), end);

    await vi.waitUntil(isSmall, { timeout: 30_000 });
    expect(peak).toBeLessThan(256 * mebibyte);
    process.stdout.write(`store, ${32 * rounds} MiB written: peak size ${Math.round(peak / mebibyte)} MiB\n`);
    await storage.close();
    const again = await reopenAt(path);
    expect(again.restored.boundary).toEqual(boundaryOf(end));
    expect(again.restored.entries.map(({ index }) => index - end.index)).toEqual([1, 2, 3, 4, 5]);
    await again.close();
  });

  test("runs a single LevelDB compaction pass, even under continuous writes", async () => {
    const { storage } = await bootstrapAt(path);
    const last = await fill(storage, 32);
    await mustWrite(storage, {
      snapshot: { boundary: boundaryOf(last), last: boundaryOf(last), isInstalled: false },
    });

    await fill(storage, 32, last);

    await storage.close();
    const infoLog = readFileSync(join(path, "store/LOG"), "latin1");
    // LevelDB logs the second line when it finds that there is nothing left to compact.
    expect(infoLog.match(/Manual compaction at level-0/g)).toHaveLength(2);
  });

  test("reclaims an older version's deleted but uncompacted entries at the next snapshot", async () => {
    const { storage } = await bootstrapAt(path);
    const last = await fill(storage, 32);
    const [next] = entriesAfter(last, { count: 1, term: 1 });
    const end = present(next, "an entry");
    await mustWrite(storage, { entries: [end] });
    await storage.close();
    const db = await openDatabase(join(path, "store"), false);
    // Push the entries down to the deep levels where old data ends up.
    await db.compactRange(entryKey(0), entryKey(last.index));
    const batch = db.batch();
    batch.put(startKey, encodeStart({ boundary: boundaryOf(last), last: boundaryOf(last) }));
    for (let index = 1; index <= last.index; index++) batch.del(entryKey(index));
    await batch.write({ sync: true });
    await db.close();

    const again = await reopenAt(path);
    expect(isSmall()).toBe(false);
    await compact(again, boundaryOf(end), end);

    await vi.waitUntil(isSmall, { timeout: 30_000 });
    await again.close();
  });
});

describe("the compactor", () => {
  /**
   * A fake store in which each entry takes `entryBytes`. A range compaction completes when the test calls
   * `finish`.
   */
  class FakeStore implements CompactedRanges {
    readonly ranges: (readonly [number, number])[] = [];
    readonly #entryBytes: number;
    #finish: ((error?: Error) => void) | undefined;

    constructor(entryBytes: number) {
      this.#entryBytes = entryBytes;
    }

    approximateSize(start: Uint8Array, end: Uint8Array): Promise<number> {
      return Promise.resolve((indexOf(end) - indexOf(start)) * this.#entryBytes);
    }

    compactRange(start: Uint8Array, end: Uint8Array): Promise<void> {
      expect(this.#finish, "compactions must not overlap").toBeUndefined();
      this.ranges.push([indexOf(start), indexOf(end)]);
      return new Promise((resolve, reject) => {
        this.#finish = (error) => (error === undefined ? resolve() : reject(error));
      });
    }

    async finish(error?: Error): Promise<void> {
      await settled();
      const finish = present(this.#finish, "a compaction in progress");
      this.#finish = undefined;
      finish(error);
      await settled();
    }
  }

  const indexOf = (key: Uint8Array): number => Buffer.from(key).readUInt32BE(5);
  const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  const rethrow = (error: Error): void => {
    throw error;
  };

  test("waits until enough space is reclaimable, and continues from the end of the last range", async () => {
    const store = new FakeStore(mebibyte);
    const compactor = new Compactor(store);
    compactor.free(7, rethrow);
    await settled();
    expect(store.ranges).toEqual([]);

    compactor.free(20, rethrow);
    await settled();
    compactor.free(40, rethrow);
    compactor.free(41, rethrow);
    await store.finish();
    await store.finish();

    expect(store.ranges).toEqual([
      [0, 20],
      [20, 41],
    ]);
    await compactor.end();
  });

  test("compacts a large backlog in ranges, and on close waits only for the current range", async () => {
    const store = new FakeStore(mebibyte);
    const compactor = new Compactor(store);
    compactor.free(1_000, rethrow);
    await store.finish();
    await settled();

    const ended = compactor.end();
    await store.finish();
    await ended;

    expect(store.ranges).toEqual([
      [0, 63],
      [63, 122],
    ]);
    compactor.free(2_000, rethrow);
    await settled();
    expect(store.ranges).toHaveLength(2);
  });

  test("reports an error once and then stops", async () => {
    const store = new FakeStore(mebibyte);
    const compactor = new Compactor(store);
    const errors: Error[] = [];
    compactor.free(100, (error) => errors.push(error));

    await store.finish(new Error("no space left"));
    compactor.free(200, (error) => errors.push(error));
    await settled();

    expect(errors.map(({ message }) => message)).toEqual(["no space left"]);
    expect(store.ranges).toHaveLength(1);
    await compactor.end();
  });
});
