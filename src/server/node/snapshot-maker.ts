/**
 * Creates a snapshot without blocking the node, using a second lock machine. That machine loads the previous
 * snapshot, applies the committed entries up to the target index, and writes out its state. The snapshot is
 * therefore consistent as of one index, regardless of the node's concurrent activity (S7). The job runs in a
 * child process (`snapshot-process.ts`). In tests and the simulator, it runs inline on the caller's thread.
 *
 * A small state needs no second machine: the node copies its records in one turn, and the job encodes and writes them.
 */
import { decodeCommand } from "../../core/codec/command.ts";
import { SnapshotEncoder, type SnapshotHeader } from "../../core/codec/snapshot.ts";
import { apply } from "../../core/locks/machine.ts";
import { createLockState } from "../../core/locks/packed/state.ts";
import type { MachineState } from "../../core/locks/records.ts";
import { stateHash } from "../../core/locks/snapshot/hash.ts";
import { type ImageRecord, imageOf } from "../../core/locks/snapshot/image.ts";
import type { Entry, LogIndex } from "../../core/raft/types.ts";
import type { SnapshotFiles, UnfinishedFile } from "../storage/contract.ts";
import { type ReadChunk, readWhole, SnapshotReader } from "./snapshot-reader.ts";

/** A job to snapshot the state as of `header.last`. */
export interface SnapshotJob {
  /** The index of the snapshot to start from, or 0 for the empty state. */
  readonly base: LogIndex;
  readonly header: SnapshotHeader;
  /**
   * True if this snapshot must run at full priority, because an earlier one could not keep up with log
   * growth.
   */
  readonly isLate?: boolean;
  /** The whole snapshot, if the node takes it from memory. */
  readonly encoded?: EncodedState | undefined;
  /** True if no entry is discarded because of this snapshot. */
  readonly isInterim?: boolean;
}

interface EncodedState {
  readonly chunks: Iterable<Uint8Array>;
  readonly hash: string;
}

/** Supplies one or more entries starting at `from`, or undefined if the job was cancelled. */
export type EntrySource = (from: LogIndex, take: (entries: readonly Entry[] | undefined) => void) => void;

export type SnapshotJobResult =
  | { readonly kind: "made"; readonly bytes: number; readonly stateHash: string }
  | { readonly kind: "called-off" }
  /**
   * A failure unrelated to the disk, such as insufficient memory for a second copy of the state. A retry may
   * succeed.
   */
  | { readonly kind: "interrupted"; readonly why: string }
  | { readonly kind: "failed"; readonly error: Error };

export interface SnapshotMaker {
  /** Starts a job. Only one may run at a time. `done` is called once, asynchronously. */
  make(job: SnapshotJob, entries: EntrySource, done: (result: SnapshotJobResult) => void): void;
  /** Cancels the running job without calling its `done`. */
  close(): Promise<void>;
}

/** How much of a small snapshot the node verifies in one turn of its own event loop. */
const readBackBytes = 64 * 1024;

/** Creates a maker that runs in the caller's thread and yields at every read and write. */
export function createInlineMaker(files: SnapshotFiles): SnapshotMaker {
  let isClosed = false;
  return {
    make: (job, entries, done) =>
      makeSnapshot(
        files,
        job,
        entries,
        (result) => {
          if (!isClosed) done(result);
        },
        () => isClosed,
      ),
    close: async () => {
      isClosed = true;
    },
  };
}

/** Writes encoded states itself, and leaves the other jobs to `large`. */
export function createMaker(files: SnapshotFiles, large: SnapshotMaker): SnapshotMaker {
  const small = createInlineMaker(files);
  return {
    make: (job, entries, done) => (job.encoded === undefined ? large : small).make(job, entries, done),
    close: async () => void (await Promise.all([small.close(), large.close()])),
  };
}

/**
 * Copies the records at once, so that the state may change while the file is written. Each chunk is encoded only
 * when it is written: this code runs too rarely to be optimized, and one long pause can cause an election.
 */
export function encodeState(header: SnapshotHeader, state: MachineState): EncodedState {
  const hash = stateHash(state);
  return { chunks: encodeImage(header, state.version, [...imageOf(state)], hash), hash };
}

/** Runs one snapshot job. An unreadable snapshot counts as a disk failure. */
export function makeSnapshot(
  files: SnapshotFiles,
  { base, header, encoded, isInterim }: SnapshotJob,
  entries: EntrySource,
  done: (result: SnapshotJobResult) => void,
  isClosed = (): boolean => false,
): void {
  const catchUp = (state: MachineState): void => {
    if (state.revision === header.last.index) return write(state);
    entries(state.revision + 1, (batch) => {
      if (batch === undefined) return done({ kind: "called-off" });
      for (const entry of batch) if (entry.index <= header.last.index) applyTo(state, entry);
      catchUp(state);
    });
  };

  const write = (state: MachineState): void => writeSnapshot(files, header, state, done);

  const fail = (error: Error): void => done({ kind: "failed", error });

  const load = (index: LogIndex, then: (state: MachineState) => void): void => {
    // Skip the version check: the node has already applied this snapshot's entries, so it supports their version.
    const reader = new SnapshotReader({ clusterId: header.clusterId, knownVersion: Infinity }, index);
    const read: ReadChunk = (offset, bytesMax, ...rest) =>
      files.read(index, offset, encoded === undefined ? bytesMax : readBackBytes, ...rest);
    readWhole(reader, read, (result) => {
      if (result.kind === "loaded") return then(result.loaded.state);
      if (result.kind === "failed" || result.kind === "newer-version") return fail(result.error);
      // Installing a snapshot from the leader may have deleted this one. In that case, the job has been cancelled.
      entries(base + 1, (batch) => {
        if (batch === undefined) return done({ kind: "called-off" });
        fail(new Error(`the snapshot at ${index} is no longer readable: ${result.why}`));
      });
    });
  };

  if (encoded === undefined) return base === 0 ? catchUp(createLockState()) : load(base, catchUp);
  writeEncoded(files, header.last.index, encoded, isClosed, (result) => {
    if (result.kind === "failed" || isInterim === true) return done(result);
    // The next job does not load this snapshot, so verify it before the log is compacted up to it.
    load(header.last.index, () => done(result));
  });
}

/** Writes the state to a durable snapshot file for `header.last`. */
export function writeSnapshot(
  files: SnapshotFiles,
  header: SnapshotHeader,
  state: MachineState,
  done: (result: Extract<SnapshotJobResult, { readonly kind: "made" | "failed" }>) => void,
): void {
  const hash = stateHash(state);
  writeEncoded(files, header.last.index, { chunks: chunksOf(header, state, hash), hash }, () => false, done);
}

function writeEncoded(
  files: SnapshotFiles,
  index: LogIndex,
  { chunks, hash }: EncodedState,
  isClosed: () => boolean,
  done: Parameters<typeof writeSnapshot>[3],
): void {
  files.create(index, "own", (error, file) => {
    if (error !== undefined || file === undefined)
      return done({ kind: "failed", error: error ?? new Error("no file") });
    writeChunks(file, chunks[Symbol.iterator](), isClosed, (failure) => {
      if (failure !== undefined) return done({ kind: "failed", error: failure });
      const { bytes } = file;
      file.finish((finishError) => {
        if (finishError !== undefined) return done({ kind: "failed", error: finishError });
        done({ kind: "made", bytes, stateHash: hash });
      });
    });
  });
}

function applyTo(state: MachineState, { index, time, kind, data }: Entry): void {
  const command = kind === "command" ? decodeCommand(data) : undefined;
  apply(state, { index, time, command, isConfiguration: kind === "configuration" }, Infinity);
}

/** Encodes the state as a sequence of chunks. */
export function chunksOf(
  header: SnapshotHeader,
  state: MachineState,
  hash: string,
): Generator<Uint8Array, void> {
  return encodeImage(header, state.version, imageOf(state), hash);
}

function* encodeImage(
  header: SnapshotHeader,
  version: number,
  image: Iterable<ImageRecord>,
  hash: string,
): Generator<Uint8Array, void> {
  const encoder = new SnapshotEncoder();
  yield encoder.begin(header, version);
  for (const record of image) {
    const chunk = encoder.add(record);
    if (chunk !== undefined) yield chunk;
  }
  yield* encoder.end(hash);
}

function writeChunks(
  file: UnfinishedFile,
  chunks: Iterator<Uint8Array>,
  isClosed: () => boolean,
  done: (error: Error | undefined) => void,
): void {
  const next = (error: Error | undefined): void => {
    if (error !== undefined) return done(error);
    if (isClosed()) return done(new Error("the node is shutting down"));
    const chunk = chunks.next();
    if (chunk.done === true) return done(undefined);
    file.append(chunk.value, next);
  };
  next(undefined);
}
