/**
 * Opens the database and reads it before the first write. LevelDB opens without `paranoid_checks` and returns
 * corrupt bytes without an error, so `store-reader.ts` verifies every record. Never writes.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import { Level } from "level";
import type { LogIndex } from "../../core/raft/types.ts";
import type { CompactedRanges } from "./compaction.ts";
import { DataDirectoryError, isEnvironmentError, isLocked } from "./failure.ts";
import { readIfExists } from "./files.ts";
import type { TornFiles } from "./level-log.ts";
import { decodeKey, entryKey } from "./records.ts";
import {
  createStoreReader,
  type IndexRange,
  type ReadOptions,
  type StoreContent,
  type StoreReader,
} from "./store-reader.ts";

/** `level` is typed as its browser implementation, which lacks some methods of the Node.js one. */
export type StoreDatabase = Level<Uint8Array, Uint8Array> & CompactedRanges;

/** Opens and locks the database. Rejects with LevelDB's error. */
export async function openDatabase(path: string, create: boolean): Promise<StoreDatabase> {
  const db = new Level(path, { keyEncoding: "view", valueEncoding: "view" }) as StoreDatabase;
  await db.open({ createIfMissing: create });
  return db;
}

/** Returns true if another process has the database open. Does not modify its data. */
export async function isOpenElsewhere(path: string): Promise<boolean> {
  return isLocked(await lockError(path));
}

/**
 * Returns undefined if the database can be locked. Otherwise returns the error: another process has the
 * database open, or the system cannot lock it. Does not modify the data, because `errorIfExists` makes
 * LevelDB stop right after taking the lock. However, LevelDB still rotates its info log (`LOG`), as on every
 * open.
 */
export async function lockError(path: string): Promise<unknown> {
  const db = new Level(path);
  try {
    await db.open({ createIfMissing: false, errorIfExists: true });
    await db.close();
    return undefined;
  } catch (error) {
    return isLocked(error) || isEnvironmentError(error) ? error : undefined;
  }
}

/**
 * Returns the info log lines in which LevelDB reported dropping data while opening the database. Omits the
 * torn tails that `level-log.ts` found to be harmless. `before` is the result of calling `infoLogAt` before
 * opening the database. Throws an I/O error, or DataDirectoryError if the info log cannot be found.
 */
export function readComplaints(path: string, torn: TornFiles, before?: bigint): readonly string[] {
  return infoLogOf(path, before)
    .split("\n")
    .filter((line) => /dropping|corrupt|ignoring|error|repaired/i.test(line))
    .filter((line) => !isCompactionIoError(line))
    .filter((line) => !torn.some((name) => line.includes(`/${name}: dropping`)));
}

/**
 * Returns true for a line that only reports a compaction I/O error, such as a full disk. In that case LevelDB
 * has kept its old files, and rejects the next write.
 */
function isCompactionIoError(line: string): boolean {
  return /IO error: /.test(line) && !/dropping|ignoring|No such file|Invalid argument/i.test(line);
}

/**
 * Returns the inode of the info log written when the database was last opened, or undefined if there is none.
 */
export function infoLogAt(path: string): bigint | undefined {
  return statSync(join(path, "LOG"), { bigint: true, throwIfNoEntry: false })?.ino;
}

/**
 * Returns the contents of the info log that LevelDB wrote when this process opened the database. LevelDB
 * rotates that log before taking the lock, so another process's failed attempt to open the database can leave
 * `LOG` empty or briefly missing. Our own log can be told apart because it is never empty: it mentions at
 * least the replayed write-ahead log.
 */
function infoLogOf(path: string, before: bigint | undefined): string {
  for (const name of ["LOG", "LOG.old"]) {
    const file = join(path, name);
    const at = statSync(file, { bigint: true, throwIfNoEntry: false })?.ino;
    const text = at === undefined || at === before ? "" : readIfExists(file)?.toString("latin1");
    if (text) return text;
  }
  const what = `LevelDB's info log is missing after opening ${path}: another process is also trying to open the database, or the disk is full`;
  throw new DataDirectoryError("unusable", what);
}

/** The number of entries per read. The next read runs while the current batch is verified. */
const entriesPerRead = 1_000;
/**
 * The maximum number of bytes per read. With the `level` package's default, a read would stop after about a
 * hundred entries.
 */
const bytesPerRead = 1024 * 1024;

/** The store has at most three metadata records, which sort before the log entries. */
const recordsMax = 3;

/**
 * Reads and verifies the store: all entries, or only those after the latest snapshot plus `entriesBefore`
 * earlier ones (`store-reader.ts`). Rejects with DamageError, DecodeError, NewerFormatError or a LevelDB
 * error.
 *
 * Seeks into the key range before the log can be slow, because LevelDB may have to skip a million tombstones
 * there. They therefore run on otherwise idle threads while the log is being read.
 */
export async function readStore(db: StoreDatabase, options?: ReadOptions): Promise<StoreContent> {
  const reader = createStoreReader(options);
  // Iterate instead of looking up by key: a lookup trusts LevelDB's Bloom filter, and a flipped bit there
  // would hide the latest record.
  const records = await db.iterator({ lt: entryKey(0), limit: recordsMax }).all();
  for (const [key, value] of records) reader.add(key, value);
  const { droppedTo, from } = reader.readBounds();
  const reads = [
    checkKeysBeforeLog(db),
    readEntries(db, Math.max(from, droppedTo + 1), reader),
    findEntries(db, droppedTo),
  ] as const;
  // Wait for all reads, because the caller closes the database if this function rejects.
  await Promise.allSettled(reads);
  const [, , stale] = await Promise.all(reads);
  return { ...reader.end(), stale };
}

/**
 * Validates all keys that sort before the log, because there may be other keys besides the records that were
 * read.
 */
async function checkKeysBeforeLog(db: StoreDatabase): Promise<void> {
  for (const key of await db.keys({ lt: entryKey(0) }).all()) decodeKey(key);
}

/**
 * Returns the index ranges of the stored entries up to `to`. Uses a galloping search, because there may be a
 * million entries. The search can jump over a gap that is shorter than the run of entries before it, so a
 * returned range may include missing entries.
 */
async function findEntries(db: StoreDatabase, to: LogIndex): Promise<readonly IndexRange[]> {
  const ranges: IndexRange[] = [];
  for (let lastFound = 0; ; ) {
    const [first] = await db.keys({ gt: entryKey(lastFound), lte: entryKey(to), limit: 1 }).all();
    const found = first === undefined ? undefined : decodeKey(first);
    if (found?.kind !== "entry") return ranges;
    const from = found.index;
    lastFound = from;
    let isGrowing = true;
    for (let step = 1; step >= 1; step = isGrowing ? 2 * step : Math.floor(step / 2)) {
      const exists = lastFound + step <= to && db.getSync(entryKey(lastFound + step)) !== undefined;
      if (exists) lastFound += step;
      else isGrowing = false;
    }
    ranges.push({ from, to: lastFound });
  }
}

/** Reads all entries starting at `first`. */
async function readEntries(db: StoreDatabase, first: LogIndex, reader: StoreReader): Promise<void> {
  const range = { gte: entryKey(first), fillCache: false, highWaterMarkBytes: bytesPerRead };
  const iterator = db.iterator(range);
  try {
    for (let batch = await iterator.nextv(entriesPerRead); batch.length > 0; ) {
      const next = iterator.nextv(entriesPerRead);
      // If an entry in this batch is corrupt, the next read is never awaited. Its rejection must not crash
      // the process.
      next.catch(() => undefined);
      for (const [key, value] of batch) reader.add(key, value);
      batch = await next;
    }
  } finally {
    await iterator.close();
  }
}
