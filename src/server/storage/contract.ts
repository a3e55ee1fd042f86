/**
 * The guarantees that storage provides to the Raft core and its host. The log guarantees are listed here, and
 * the snapshot file guarantees further down. Both the LevelDB implementation (`level-storage.ts`) and the
 * simulated disk (test/tools/sim) must pass the same contract suite (`test/server/storage/contract.ts`).
 *
 * 1. `write` performs one durable step atomically: truncation, entries, log start and hard state. Its
 *    callback runs only after the whole step has reached the disk (fdatasync or stronger).
 * 2. At most one `write` is in flight. A second call before the callback is a bug and throws.
 * 3. Any error is fatal: the callback receives it, and every later `write` fails. Storage never retries or
 *    repairs. The host exits with 70.
 * 4. Whenever the storage is reopened, either every acknowledged step is visible, or opening fails and
 *    reports what was lost. An unacknowledged step is either fully visible or not visible at all.
 * 5. The entries loaded at startup follow the boundary, are contiguous, have an unbroken hash chain, and
 *    agree with the hard state.
 * 6. Once a step is acknowledged, the entries that it dropped are neither loaded nor counted. Later steps
 *    reclaim their disk space.
 * 7. `read` may overlap writes and other reads. It omits only entries that a write has dropped in the meantime,
 *    or that the disk has lost.
 */
import type { EntryList } from "../../core/raft/entry-list.ts";
import type { Entry, HardState, LogBoundary, LogIndex, SnapshotStep } from "../../core/raft/types.ts";

/** One atomic, durable write. At least one of the four fields is present. */
export interface DurableStep {
  readonly hardState: HardState | undefined;
  readonly truncateFrom: LogIndex | undefined;
  readonly entries: readonly Entry[];
  /**
   * The new start of the log. Installing a snapshot needs no truncation, because the entire old log is
   * discarded.
   */
  readonly snapshot: SnapshotStep | undefined;
}

/** The contents of the storage when it was opened. A new log is empty, with a boundary at index 0. */
export interface StoredState {
  readonly hardState: HardState;
  /** The log position just before the first of `entries`. */
  readonly boundary: LogBoundary;
  /**
   * The stored log starts after this index. Present only if the log was partially loaded. The entries that
   * were not loaded are needed if the latest snapshot is corrupt.
   */
  readonly logStart?: LogIndex;
  /** The latest snapshot recorded by a step, or undefined if there is none yet. */
  readonly snapshot: LogBoundary | undefined;
  readonly entries: readonly Entry[];
  /** Present if the log was streamed, in which case `entries` is incomplete (`store-reader.ts`). */
  readonly headers?: EntryList | undefined;
  /**
   * The total number of durable steps written to this data directory. Peers remember the highest value that
   * they have seen.
   */
  readonly step: number;
}

export interface RaftStorage {
  /** The contents of this storage when it was opened. */
  readonly restored: StoredState;
  /** The number of the last durable step. */
  readonly step: number;
  /** The size of the retained entries (keys, headers and data), as counted against the `logBytes` limit. */
  readonly logBytes: number;
  write(step: DurableStep, done: (error: Error | undefined) => void): void;
  /**
   * Reads the durable entries from `from` to `to`, or as many as fit in `bytesMax` bytes, but at least one.
   * `done` is called asynchronously.
   */
  read(from: LogIndex, to: LogIndex, bytesMax: number, done: EntriesDone): void;
  /** Waits for the write in flight, then releases the files. Idempotent. */
  close(): Promise<void>;
}

export type EntriesDone = (error: Error | undefined, entries: readonly Entry[]) => void;

/** Returns a wrapper around `storage` that uses a different `write` function. */
export function withWrites(storage: RaftStorage, write: RaftStorage["write"]): RaftStorage {
  return {
    restored: storage.restored,
    get step() {
      return storage.step;
    },
    get logBytes() {
      return storage.logBytes;
    },
    write,
    read: (from, to, bytesMax, done) => storage.read(from, to, bytesMax, done),
    close: () => storage.close(),
  };
}

/**
 * A member's snapshot files, each named after the last entry that it covers. Corruption within a file is
 * detected by its reader (`codec/snapshot.ts`), not here.
 *
 * 1. A file gets its final name only once it is fully on disk, and the rename is synced too. The file is
 *    therefore either complete or absent (S9).
 * 2. Every `done` is called asynchronously. After an error, the instance must not be used again. Directory
 *    changes happen in call order.
 * 3. The bytes of an unfinished transfer are kept for the next transfer of the same snapshot, even across a
 *    restart. They are not verified.
 */
export interface SnapshotFiles {
  /** Lists the indexes of the complete files in ascending order. */
  list(done: (error: Error | undefined, indexes: readonly LogIndex[]) => void): void;
  /**
   * Deletes the complete files before `from` and after `to`. The deletions are not synced, so the files may
   * reappear after a crash.
   */
  keepOnly(from: LogIndex, to: LogIndex, done: FileDone): void;
  /**
   * Reads up to `bytesMax` bytes starting at `offset`. Yields undefined if there is no complete file for this
   * index. The result may reuse `memory`.
   */
  read(index: LogIndex, offset: number, bytesMax: number, done: ReadDone, memory?: Uint8Array): void;
  /** Creates a new file, and discards any other unfinished file with the same origin. */
  create(
    index: LogIndex,
    origin: "own" | "fetched",
    done: (error: Error | undefined, file: UnfinishedFile | undefined) => void,
  ): void;
  /** Waits for pending changes and closes unfinished files. Idempotent. */
  close(): Promise<void>;
}

export type FileDone = (error: Error | undefined) => void;
export type ReadDone = (error: Error | undefined, chunk: FileChunk | undefined) => void;

export interface FileChunk {
  readonly bytes: Uint8Array;
  /** Size of the whole file. */
  readonly total: number;
}

/**
 * A file that is still being written. Only one operation may be in flight, and the last one must be `finish`
 * or `abandon`.
 */
export interface UnfinishedFile {
  /** The current file size. Starts above 0 when an earlier transfer is resumed. */
  readonly bytes: number;
  read(offset: number, bytesMax: number, done: ReadDone): void;
  append(bytes: Uint8Array, done: FileDone): void;
  /** Makes the file durable under its final name, replacing any existing file. */
  finish(done: FileDone): void;
  /**
   * Closes the file without finishing it, and keeps or deletes its bytes. Waits for the operation in flight.
   */
  abandon(how: "keep" | "remove", done: FileDone): void;
}
