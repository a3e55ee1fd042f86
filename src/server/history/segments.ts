/**
 * The journal's segments: which one takes the next line, and which must go to keep each lane within its share
 * of the space. Performs no I/O.
 */
import type { Position } from "./contract.ts";
import { noFamilies, withFamilies } from "./families.ts";
import type { Lane, StoredSegment } from "./manifest.ts";

export interface Segment {
  readonly stored: StoredSegment;
  /** The lines that follow the committed bytes. */
  readonly unwritten: string[];
  /** The size of the file once all lines are written. */
  size: number;
}

/** Where a line belongs in the log and in time. */
export interface LineSpan {
  readonly position: Position;
  readonly fromWallMs: number;
  readonly toWallMs: number;
}

/** A search scans one segment without yielding, which takes about 10 ms at this size. */
const segmentBytesMax = 1_048_576;
/** The space for a segment's entry in the manifest, which exists twice while it is being replaced. */
const entryBytes = 640;
/** The space for the rest of the two manifests, which is mostly their gaps. */
const reservedBytes = 24_576;
const shares: Readonly<Record<Lane, number>> = { main: 3 / 4, short: 1 / 4 };

export class Segments {
  /** Oldest first. */
  #all: Segment[];
  /** The segment of each lane that takes new lines. */
  readonly #tails = new Map<Lane, Segment>();
  readonly #bytesMax: number;
  #nextId: number;

  /** Stored segments take no more lines: one of them may be damaged, and would take the new lines with it. */
  constructor(stored: readonly StoredSegment[], nextId: number, bytesMax: number) {
    this.#all = stored.map((one) => ({ stored: one, unwritten: [], size: one.bytes }));
    this.#nextId = nextId;
    this.#bytesMax = bytesMax - reservedBytes;
  }

  get all(): readonly Segment[] {
    return this.#all;
  }

  get nextId(): number {
    return this.#nextId;
  }

  /** Returns the size of the line in bytes. */
  append(lane: Lane, line: string, span: LineSpan, families: readonly string[]): number {
    const bytes = Buffer.byteLength(line);
    const tail = this.#tails.get(lane);
    const fits = tail !== undefined && tail.size + bytes <= Math.min(segmentBytesMax, this.#bytesMax / 32);
    const segment = fits ? tail : this.#begin(lane, span);
    const { stored } = segment;
    segment.unwritten.push(line);
    segment.size += bytes;
    stored.families = withFamilies(stored.families, families);
    stored.last = span.position;
    stored.fromWallMs = Math.min(stored.fromWallMs, span.fromWallMs);
    stored.toWallMs = Math.max(stored.toWallMs, span.toWallMs);
    return bytes;
  }

  #begin(lane: Lane, { position, fromWallMs, toWallMs }: LineSpan): Segment {
    const id = this.#nextId++;
    const stored = {
      id,
      lane,
      bytes: 0,
      checksum: 0,
      first: position,
      last: position,
      fromWallMs,
      toWallMs,
      families: noFamilies,
    };
    const segment = { stored, unwritten: [], size: 0 };
    this.#all.push(segment);
    this.#tails.set(lane, segment);
    return segment;
  }

  /** Sends later lines to a new segment. */
  seal(segment: Segment): void {
    if (this.#tails.get(segment.stored.lane) === segment) this.#tails.delete(segment.stored.lane);
  }

  /**
   * Removes the segments that `isDropped` selects, which is called for the newest segment first. Returns them
   * oldest first, the order in which to delete their files: after a crash, a file that is missing between two
   * others counts as damaged.
   */
  drop(isDropped: (segment: Segment) => boolean): readonly Segment[] {
    const dropped = new Set(this.#all.toReversed().filter(isDropped));
    this.#all = this.#all.filter((segment) => !dropped.has(segment));
    for (const segment of dropped) this.seal(segment);
    return [...dropped].reverse();
  }

  /** Removes and returns the oldest segments of each lane that exceeds its share. */
  rotate(): readonly Segment[] {
    const used = { main: 0, short: 0 };
    return this.drop(({ stored: { lane }, size }) => {
      used[lane] += size + entryBytes;
      return used[lane] > this.#bytesMax * shares[lane];
    });
  }
}
