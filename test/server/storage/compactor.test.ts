/** How the disk space of deleted entries is reclaimed, on a database in which each entry takes 1 MiB. */
import { setImmediate as settle } from "node:timers/promises";
import { describe, expect, it, vi } from "vitest";
import { Compactor, compactionBound } from "../../../src/server/storage/compaction.ts";
import { entryKey } from "../../../src/server/storage/records.ts";

const keys = Array.from({ length: 300 }, (_, index) => entryKey(index).join());
const indexOf = (key: Uint8Array): number => keys.indexOf(key.join());

function start(compact: () => Promise<void> = async () => undefined) {
  const ranges: string[] = [];
  const compactor = new Compactor({
    approximateSize: async (from, to) => (indexOf(to) - indexOf(from)) * 2 ** 20,
    compactRange(from, to) {
      ranges.push(`${indexOf(from)}-${indexOf(to)}`);
      return compact();
    },
  });
  return { compactor, ranges };
}

describe("the compactor", () => {
  it("reclaims 8 to 64 MiB at a time, and each range once", async () => {
    const { compactor, ranges } = start();

    for (const index of [7, 8, 15, 136]) {
      compactor.free(index, vi.fn());
      compactor.free(index, vi.fn());
      await settle();
    }

    expect(ranges).toEqual(["0-8", "8-72", "72-136"]);
  });

  it("starts no compaction after it was stopped", async () => {
    const { compactor, ranges } = start();
    compactor.free(100, vi.fn());

    await compactor.end();

    expect(ranges).toEqual([]);
  });

  it("waits for a running compaction when it stops, and reports its failure", async () => {
    const error = new Error("EIO");
    const { compactor } = start(() => settle().then(() => Promise.reject(error)));
    const failed = vi.fn();
    compactor.free(100, failed);
    await settle();

    await compactor.end();

    expect(failed.mock.calls).toEqual([[error]]);
  });

  it("is bounded by a key that decreases with every write", () => {
    expect(Buffer.compare(compactionBound(2), compactionBound(1))).toBe(-1);
  });
});
