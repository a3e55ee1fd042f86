/**
 * Snapshot encoding (Raft §5): the last included log entry, the state records, and a trailer that proves that
 * no record is missing. Snapshots are streamed, so neither writer nor reader holds a whole one in memory.
 *
 *   file   = header chunk, record chunks, trailer chunk
 *   chunk  = u32 payload length │ u8 kind │ payload │ u32 checksum
 *   header, trailer: a positional msgpack array;   records: ( u32 length │ record )…
 *
 * Little-endian. Each checksum is the CRC-32 of all preceding bytes of the file, excluding checksums, so a
 * lost, duplicated or reordered chunk is detected at the next one. Pure: the storage layer handles files,
 * fsync and naming.
 */
import { assert } from "../../base/assert.ts";
import { crc32 } from "../../base/hash.ts";
import type { ImageRecord } from "../locks/snapshot/image.ts";
import {
  createConfiguration,
  encodeConfiguration,
  readConfiguration,
  votersMax,
} from "../raft/configuration.ts";
import type { ConfigurationAt, LogBoundary } from "../raft/types.ts";
import { boundary } from "./common.ts";
import { DecodeError, NewerFormatError } from "./entry.ts";
import { allOf, Fields, Source } from "./fields.ts";
import { decodeImageRecord, encodeImageRecord } from "./image.ts";
import { packRow, type Row, text } from "./shape.ts";

/**
 * Format 1 stored a voter list instead of the configuration, and formats 1 and 2 stored a record for every
 * lock. Both formats can still be read.
 */
const snapshotFormat = 3;

/**
 * A snapshot's header. The snapshot contains the state that results from applying all entries up to `last`.
 */
export interface SnapshotHeader {
  readonly clusterId: string;
  /** The last entry that the snapshot includes. */
  readonly last: LogBoundary;
  /** The configuration as of `last`, and the index of the log entry that contains that configuration (S2). */
  readonly configuration: ConfigurationAt;
}

export interface SnapshotTrailer {
  readonly records: number;
  /** Hash of the snapshotted state (`locks/snapshot/hash.ts`). */
  readonly stateHash: string;
}

/** The result of `SnapshotDecoder.end`. */
export interface SnapshotEnd extends SnapshotTrailer {
  /** True for formats 1 and 2, whose hash is computed by `stateHashByName`. */
  readonly isHashedByName: boolean;
}

const magic = "holdfast-snapshot";
const kinds = ["header", "records", "trailer"] as const;
type ChunkKind = (typeof kinds)[number];

const chunkHeadBytes = 5;
const checksumBytes = 4;
const lengthBytes = 4;
/** A chunk is flushed once its payload reaches this size. */
const payloadTarget = 64 * 1024;
/** Hard limit on a chunk's payload. One large record can push a chunk past `payloadTarget`. */
const payloadMax = 8 * 1024 * 1024;

// ---- encoding ---------------------------------------------------------------------------------------------

/**
 * Streaming snapshot encoder. Call `begin`, then `add` for each record, then `end`, and write the returned
 * chunks in order.
 */
export class SnapshotEncoder {
  #sum = 0;
  #records = 0;
  #pending: Uint8Array[] = [];
  #pendingBytes = 0;

  /**
   * Returns the header chunk. `version` is the lock machine version that applies to the entries after the
   * snapshot.
   */
  begin({ clusterId, last, configuration }: SnapshotHeader, version = 1): Uint8Array {
    const row: Row = [magic, snapshotFormat, version, clusterId];
    boundary.write(last, row);
    row.push([configuration.index, encodeConfiguration(configuration.configuration)]);
    return this.#chunk("header", packRow(row));
  }

  /** Adds a record. If that fills the current chunk, returns the chunk for the caller to write. */
  add(record: ImageRecord): Uint8Array | undefined {
    // Copy, because the packer reuses its buffer for the next record.
    const bytes = encodeImageRecord(record).slice();
    this.#pending.push(bytes);
    this.#pendingBytes += lengthBytes + bytes.length;
    this.#records++;
    return this.#pendingBytes < payloadTarget ? undefined : this.#flush();
  }

  end(stateHash: string): readonly Uint8Array[] {
    const rest = this.#pending.length > 0 ? [this.#flush()] : [];
    return [...rest, this.#chunk("trailer", packRow([this.#records, stateHash]))];
  }

  #flush(): Uint8Array {
    const payload = new Uint8Array(this.#pendingBytes);
    const view = new DataView(payload.buffer);
    let at = 0;
    for (const bytes of this.#pending) {
      view.setUint32(at, bytes.length, true);
      payload.set(bytes, at + lengthBytes);
      at += lengthBytes + bytes.length;
    }
    this.#pending = [];
    this.#pendingBytes = 0;
    return this.#chunk("records", payload);
  }

  #chunk(kind: ChunkKind, payload: Uint8Array): Uint8Array {
    assert(payload.length <= payloadMax, "a snapshot chunk must not exceed the size limit", {
      kind,
      bytes: payload.length,
    });
    const chunk = new Uint8Array(chunkHeadBytes + payload.length + checksumBytes);
    const view = new DataView(chunk.buffer);
    view.setUint32(0, payload.length, true);
    view.setUint8(4, kinds.indexOf(kind));
    chunk.set(payload, chunkHeadBytes);
    this.#sum = crc32(chunk, 0, chunk.length - checksumBytes, this.#sum);
    view.setUint32(chunk.length - checksumBytes, this.#sum, true);
    return chunk;
  }
}

// ---- decoding ---------------------------------------------------------------------------------------------

export interface SnapshotSink {
  /**
   * Called before any record. Throws if the lock machine version is unknown, because that version's records
   * may have a different layout.
   */
  header(header: SnapshotHeader, version: number): void;
  /** Receives the records in order. The sink checks that they form a valid state. */
  record(record: ImageRecord): void;
}

/**
 * Continues a CRC-32 (IEEE) over `bytes`. `previous` is the CRC of all preceding bytes. Callers can inject a
 * faster implementation.
 */
export type RunningChecksum = (bytes: Uint8Array, previous: number) => number;

/**
 * Streaming snapshot decoder. Accepts the file in pieces of any size. Verifies each chunk's checksum, then
 * passes the chunk to the sink. Unusable after a DecodeError.
 */
export class SnapshotDecoder {
  readonly #sink: SnapshotSink;
  readonly #checksum: RunningChecksum;
  /** Buffered bytes of an incomplete chunk. */
  #rest: Uint8Array = new Uint8Array(0);
  #sum = 0;
  #records = 0;
  #hasHeader = false;
  #format = snapshotFormat;
  #trailer: SnapshotTrailer | undefined;

  constructor(
    sink: SnapshotSink,
    checksum: RunningChecksum = (bytes, previous) => crc32(bytes, 0, bytes.length, previous),
  ) {
    this.#sink = sink;
    this.#checksum = checksum;
  }

  add(piece: Uint8Array): void {
    let at = 0;
    if (this.#rest.length > 0) {
      // Copy only the bytes that complete the buffered chunk, because a piece can contain many chunks.
      const head = concat(this.#rest, piece.subarray(0, chunkHeadBytes));
      const wanted = head.length < chunkHeadBytes ? head.length : chunkBytesAt(head, 0);
      at = Math.min(piece.length, wanted - this.#rest.length);
      const first = concat(this.#rest, piece.subarray(0, at));
      if (this.#chunkAt(first, 0) === 0) {
        this.#rest = first;
        return;
      }
    }
    for (let next = this.#chunkAt(piece, at); next > 0; next = this.#chunkAt(piece, at)) at += next;
    // Copy, because the caller may reuse its buffer. `Buffer.slice` would not copy.
    this.#rest = new Uint8Array(piece.subarray(at));
  }

  /** Finishes decoding. Throws DecodeError if the snapshot is incomplete. */
  end(): SnapshotEnd {
    if (this.#trailer === undefined) throw new DecodeError("snapshot ends before its trailer");
    if (this.#rest.length > 0) throw new DecodeError("unexpected bytes after the snapshot trailer");
    return { ...this.#trailer, isHashedByName: this.#format < 3 };
  }

  /** Reads the chunk at offset `at` and returns its length, or 0 if the chunk is incomplete. */
  #chunkAt(bytes: Uint8Array, at: number): number {
    const left = bytes.length - at;
    if (left < chunkHeadBytes) return 0;
    const length = chunkBytesAt(bytes, at);
    if (left < length) return 0;
    const view = new DataView(bytes.buffer, bytes.byteOffset + at, length);
    this.#sum = this.#checksum(bytes.subarray(at, at + length - checksumBytes), this.#sum);
    if (view.getUint32(length - checksumBytes, true) !== this.#sum)
      throw new DecodeError("snapshot checksum mismatch");
    const payload = bytes.subarray(at + chunkHeadBytes, at + length - checksumBytes);
    this.#handleChunk(kinds[view.getUint8(4)], payload);
    return length;
  }

  #handleChunk(kind: ChunkKind | undefined, payload: Uint8Array): void {
    if (this.#trailer !== undefined) throw new DecodeError("unexpected chunk after the snapshot trailer");
    if ((kind === "header") === this.#hasHeader)
      throw new DecodeError("a snapshot must begin with exactly one header");
    switch (kind) {
      case "header":
        this.#hasHeader = true;
        this.#readHeader(payload);
        return;
      case "records":
        this.#readRecords(payload);
        return;
      case "trailer":
        this.#trailer = readTrailer(payload);
        if (this.#trailer.records !== this.#records)
          throw new DecodeError(
            `snapshot has ${this.#records} records, but its trailer counts ${this.#trailer.records}`,
          );
        return;
      default:
        throw new DecodeError("unknown snapshot chunk kind");
    }
  }

  #readHeader(payload: Uint8Array): void {
    const { format, version, header } = readHeader(payload);
    this.#format = format;
    this.#sink.header(header, version);
  }

  #readRecords(payload: Uint8Array): void {
    const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
    const source = new Source(payload);
    let at = 0;
    while (at < payload.length) {
      if (payload.length - at < lengthBytes) throw new DecodeError("truncated snapshot record length");
      const length = view.getUint32(at, true);
      at += lengthBytes;
      if (length > payload.length - at) throw new DecodeError("snapshot record is longer than its chunk");
      this.#records++;
      source.moveTo(at, at + length);
      this.#sink.record(decodeVerified(source, this.#records));
      at += length;
    }
  }
}

/** Decodes a record whose checksum is valid. A failure here means an unknown format, not corruption. */
function decodeVerified(source: Source, number: number): ImageRecord {
  try {
    return decodeImageRecord(source);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw new NewerFormatError(
      `snapshot record ${number} has a valid checksum but an unknown layout (${error.message})`,
    );
  }
}

/** Returns the length of the chunk that begins at offset `at`. */
function chunkBytesAt(bytes: Uint8Array, at: number): number {
  const payloadBytes = new DataView(bytes.buffer, bytes.byteOffset + at, chunkHeadBytes).getUint32(0, true);
  if (payloadBytes > payloadMax)
    throw new DecodeError(`snapshot chunk of ${payloadBytes} bytes is too large`);
  return chunkHeadBytes + payloadBytes + checksumBytes;
}

function concat(first: Uint8Array, second: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(first.length + second.length);
  bytes.set(first);
  bytes.set(second, first.length);
  return bytes;
}

const shortText = text(256, 1);

function readHeader(payload: Uint8Array): {
  readonly format: number;
  readonly version: number;
  readonly header: SnapshotHeader;
} {
  const fields = Fields.of(new Source(payload), "snapshot header");
  if (shortText.read(fields, "magic") !== magic) throw new DecodeError("not a snapshot file");
  const format = fields.integer("snapshot format", 1);
  if (format > snapshotFormat)
    throw new NewerFormatError(`unknown snapshot format ${format}, expected at most ${snapshotFormat}`);
  const version = fields.integer("lock machine version", 1);
  const clusterId = shortText.read(fields, "cluster id");
  const last = boundary.read(fields, "last entry");
  const members = fields.list("members");
  const configuration = format === 1 ? readInitialMembers(members) : readMembers(members);
  fields.endAll();
  if (configuration.index > last.index)
    throw new DecodeError("snapshot configuration index is greater than its last included index");
  return { format, version, header: { clusterId, last, configuration } };
}

function readMembers(fields: Fields): ConfigurationAt {
  const index = fields.integer("configuration index");
  const configuration = readConfiguration(fields.bytes("configuration"));
  fields.end();
  if (typeof configuration === "string")
    throw new DecodeError(`invalid snapshot configuration: ${configuration}`);
  return { index, configuration };
}

/**
 * Reads the voter list in a format 1 snapshot. These voters are the initial members, because that format
 * predates membership changes.
 */
function readInitialMembers(fields: Fields): ConfigurationAt {
  const voters = allOf(fields, (all) => shortText.read(all, "voter"));
  if (voters.length === 0 || voters.length > votersMax)
    throw new DecodeError("invalid number of voters in the snapshot");
  if (new Set(voters).size !== voters.length) throw new DecodeError("duplicate voter in the snapshot");
  return { index: 0, configuration: createConfiguration(voters) };
}

function readTrailer(payload: Uint8Array): SnapshotTrailer {
  const fields = Fields.of(new Source(payload), "snapshot trailer");
  const records = fields.integer("records");
  const stateHash = shortText.read(fields, "state hash");
  fields.endAll();
  if (!/^[0-9a-f]{14}$/.test(stateHash)) throw new DecodeError("state hash must be 14 hex digits");
  return { records, stateHash };
}
