/**
 * Rebuilds a state from the bytes of a snapshot, fed in chunks of any size. Verifies every checksum, count
 * and invariant, and checks the rebuilt state against the recorded hash. Any mismatch throws
 * `SnapshotDamage`.
 */
import { DecodeError, NewerFormatError } from "../../core/codec/entry.ts";
import {
  type RunningChecksum,
  SnapshotDecoder,
  type SnapshotHeader,
  type SnapshotSink,
} from "../../core/codec/snapshot.ts";
import { checkVersion, NewerVersionError, newestVersion } from "../../core/locks/machine.ts";
import type { TableOptions } from "../../core/locks/packed/table.ts";
import type { MachineState } from "../../core/locks/records.ts";
import { stateHash, stateHashByName } from "../../core/locks/snapshot/hash.ts";
import { ImageError, ImageReader } from "../../core/locks/snapshot/image-reader.ts";
import type { LogIndex } from "../../core/raft/types.ts";
import type { ReadDone } from "../storage/contract.ts";

/** Thrown if the bytes are corrupt or belong to a different snapshot. */
export class SnapshotDamage extends Error {
  override readonly name = "SnapshotDamage";
}

/** Identifies the cluster whose snapshots are accepted, with options for reading them. */
export interface SnapshotScope {
  readonly clusterId: string;
  /** The newest supported lock machine version. Defaults to the newest in this build. */
  readonly knownVersion?: number | undefined;
  /** A faster implementation of the checksum in `base/hash.ts`, if available. */
  readonly checksum?: RunningChecksum | undefined;
  /** The claim table options. */
  readonly table?: TableOptions | undefined;
}

/** A loaded state and the last entry that it covers. */
export interface LoadedSnapshot extends SnapshotHeader {
  readonly state: MachineState;
}

/**
 * The number of bytes per read. Each read is a round trip to the I/O thread pool, and each chunk is verified
 * in a single event loop turn.
 */
const chunkBytes = 1024 * 1024;

export class SnapshotReader {
  readonly #image: ImageReader;
  readonly #decoder: SnapshotDecoder;
  #header: SnapshotHeader | undefined;
  #version = 1;

  /** Without `scope` and `index`, accepts a snapshot of any cluster and index, as needed for a backup. */
  constructor(scope?: SnapshotScope, index?: LogIndex) {
    this.#image = new ImageReader(scope?.table);
    const sink: SnapshotSink = {
      header: (header, version) => {
        if (scope !== undefined) checkHeader(header, scope, index);
        checkVersion(version, scope?.knownVersion ?? newestVersion);
        this.#header = header;
        this.#version = version;
        this.#image.begin(version);
      },
      record: (record) => this.#image.add(record),
    };
    this.#decoder = new SnapshotDecoder(sink, scope?.checksum);
  }

  /**
   * Feeds the next chunk. Throws SnapshotDamage, or NewerVersionError if the snapshot requires a newer build.
   */
  add(chunk: Uint8Array): void {
    translateErrors(() => this.#decoder.add(chunk));
  }

  /** Returns the loaded snapshot. Throws SnapshotDamage if it is incomplete or fails verification. */
  end(): LoadedSnapshot {
    return translateErrors(() => {
      const trailer = this.#decoder.end();
      const state = this.#image.end();
      state.version = this.#version;
      const header = this.#header;
      if (header === undefined || state.revision !== header.last.index || state.now !== header.last.time)
        throw new SnapshotDamage("its state does not match the entry in its header");
      // The checksums prove that the bytes are intact. The hash proves that they decode to the original
      // state.
      const hash = trailer.isHashedByName ? stateHashByName(state) : stateHash(state);
      if (hash !== trailer.stateHash) throw new SnapshotDamage("its state does not match the recorded hash");
      const { clusterId, last, configuration } = header;
      return { clusterId, last, configuration, state };
    });
  }
}

function checkHeader({ clusterId, last }: SnapshotHeader, scope: SnapshotScope, index: LogIndex | undefined) {
  if (clusterId !== scope.clusterId) throw new SnapshotDamage(`it belongs to cluster ${clusterId}`);
  if (last.index !== index) throw new SnapshotDamage(`it ends at entry ${last.index} instead of ${index}`);
}

function translateErrors<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof NewerFormatError) throw new NewerVersionError(error.message, { cause: error });
    if (error instanceof DecodeError || error instanceof ImageError)
      throw new SnapshotDamage(error.message, { cause: error });
    throw error;
  }
}

export type SnapshotReadResult =
  | { readonly kind: "loaded"; readonly loaded: LoadedSnapshot; readonly bytes: number }
  /** The file is missing or corrupt. */
  | { readonly kind: "damaged"; readonly why: string }
  /** The file requires a newer build. */
  | { readonly kind: "newer-version"; readonly error: NewerVersionError }
  | { readonly kind: "failed"; readonly error: Error };

/**
 * Reads at most `bytesMax` bytes of a file, starting at `offset`. Reuses the `memory` buffer if its length is
 * exactly `bytesMax`.
 */
export type ReadChunk = (offset: number, bytesMax: number, done: ReadDone, memory?: Uint8Array) => void;

/** Reads and verifies a complete snapshot file. */
export function readWhole(
  reader: SnapshotReader,
  read: ReadChunk,
  done: (result: SnapshotReadResult) => void,
): void {
  feedChunks(reader, read, (result) => {
    if (result.kind !== "read") return done(result);
    const loaded = damageOr(() => reader.end());
    if (loaded instanceof Error) return done({ kind: "damaged", why: loaded.message });
    done({ kind: "loaded", loaded, bytes: result.bytes });
  });
}

export type ChunksReadResult =
  | { readonly kind: "read"; readonly bytes: number }
  | Exclude<SnapshotReadResult, { readonly kind: "loaded" }>;

/** Feeds a possibly partial snapshot file to `reader`, and reports the number of bytes read. */
export function feedChunks(
  reader: SnapshotReader,
  read: ReadChunk,
  done: (result: ChunksReadResult) => void,
): void {
  /** The error from an earlier chunk. Reporting it is deferred until no read is in flight. */
  let failure: ChunksReadResult | undefined;
  /**
   * The buffer of the last verified chunk, reused for a later read because allocating a buffer takes longer
   * than filling one. Two buffers thus suffice for a file of any size.
   */
  let memory: Uint8Array | undefined;
  const next = (offset: number): void => {
    const onRead: ReadDone = (error, chunk) => {
      if (failure !== undefined) return done(failure);
      if (error !== undefined) return done({ kind: "failed", error });
      if (chunk === undefined) return done({ kind: "damaged", why: "its file is missing" });
      const { bytes, total } = chunk;
      const after = offset + bytes.length;
      if (after > total || (bytes.length === 0 && offset < total))
        return done({ kind: "damaged", why: "its file changed size while it was being read" });
      // Read the next chunk while this one is being verified.
      if (after < total) next(after);
      failure = failureOf(damageOr(() => reader.add(bytes)));
      memory = bytes;
      if (after === total) done(failure ?? { kind: "read", bytes: total });
    };
    read(offset, chunkBytes, onRead, memory);
  };
  next(0);
}

function failureOf(result: void | SnapshotDamage | NewerVersionError): ChunksReadResult | undefined {
  if (result instanceof NewerVersionError) return { kind: "newer-version", error: result };
  return result instanceof SnapshotDamage ? { kind: "damaged", why: result.message } : undefined;
}

/** Returns the result of `read`, or the SnapshotDamage or NewerVersionError that it throws. */
export function damageOr<T>(read: () => T): T | SnapshotDamage | NewerVersionError {
  try {
    return read();
  } catch (error) {
    if (error instanceof SnapshotDamage || error instanceof NewerVersionError) return error;
    throw error;
  }
}
