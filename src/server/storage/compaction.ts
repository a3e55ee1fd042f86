/**
 * Reclaims the disk space of deleted entries. On its own, LevelDB would let gigabytes of them accumulate: it
 * compacts a level only when the level exceeds its size limit, and because log keys always increase, it then
 * often just moves whole files down a level. Compaction runs on LevelDB's own thread while writes continue. A
 * crash leaves either the old or the new files, and both have the same contents.
 *
 * Compactions are infrequent and large, because each one also flushes LevelDB's memtable and compacts its top
 * two levels.
 */
import { asError } from "../../base/error-message.ts";
import type { LogIndex } from "../../core/raft/types.ts";
import { entryKey } from "./records.ts";

/** The database operations that act on a key range from `start` to `end`. */
export interface CompactedRanges {
  /** Returns the approximate size on disk, including deleted keys. */
  approximateSize(start: Uint8Array, end: Uint8Array): Promise<number>;
  compactRange(start: Uint8Array, end: Uint8Array): Promise<void>;
}

/** The minimum amount of reclaimable space that is worth a compaction. */
const reclaimBytesMin = 8 * 1024 * 1024;
/** The maximum size of one compaction chunk. A stopping node waits for the chunk in progress. */
const chunkBytesMax = 64 * 1024 * 1024;

/**
 * Returns the dummy key that the given durable write deletes. A manual compaction in LevelDB continues while
 * new tables extend beyond the range that it has compacted, so it might never finish under constant writes.
 * The dummy key's tombstone is the highest key in each table, and it decreases with every write, so a new
 * table never extends beyond an older one.
 */
export function compactionBound(step: number): Uint8Array {
  return entryKey(Number.MAX_SAFE_INTEGER - step);
}

export class Compactor {
  readonly #db: CompactedRanges;
  /**
   * The disk space of entries before this index has been reclaimed. Starts at 0 in each process, because the
   * previous process may not have finished compacting.
   */
  #done: LogIndex = 0;
  /** All entries up to this index have been deleted. */
  #free: LogIndex = 0;
  #work: Promise<void> | undefined;
  #isStopping = false;

  constructor(db: CompactedRanges) {
    this.#db = db;
  }

  /**
   * Starts reclaiming space after all entries up to `index` were deleted. Calls `failed` once on a database
   * error.
   */
  free(index: LogIndex, failed: (error: Error) => void): void {
    this.#free = index;
    if (this.#work !== undefined || this.#isStopping) return;
    this.#work = this.#reclaim().then(
      () => {
        this.#work = undefined;
      },
      (error: unknown) => failed(asError(error)),
    );
  }

  /**
   * Stops compacting and resolves when no compaction is running. Any remaining space is reclaimed after the
   * next restart.
   */
  async end(): Promise<void> {
    this.#isStopping = true;
    await this.#work;
  }

  async #reclaim(): Promise<void> {
    while (!this.#isStopping && (await this.#size(this.#free)) >= reclaimBytesMin) {
      const to = await this.#chunkEnd();
      if (this.#isStopping) return;
      await this.#db.compactRange(entryKey(this.#done), entryKey(to));
      this.#done = to;
    }
  }

  async #chunkEnd(): Promise<LogIndex> {
    let to = this.#free;
    while (to > this.#done + 1 && (await this.#size(to)) > chunkBytesMax)
      to = this.#done + Math.ceil((to - this.#done) / 2);
    return to;
  }

  #size(to: LogIndex): Promise<number> {
    return this.#db.approximateSize(entryKey(this.#done), entryKey(to));
  }
}
