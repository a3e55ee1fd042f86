/**
 * The journal's segments: which one takes the next line, and which must go. Retention has one rule: the
 * stream that exceeds its reserve by the most bytes loses its oldest segment. Performs no I/O.
 */
import type { Position } from "./contract.ts";
import { allFamilies, noFamilies, withFamilies } from "./families.ts";
import { holdsRecords, type StoredSegment, type Stream, streamKey } from "./manifest.ts";

export interface Segment {
  readonly stored: StoredSegment;
  /** The lines that follow the committed bytes. */
  readonly unwritten: string[];
  /** The size of the file once all lines are written. */
  size: number;
}

/** Where a line belongs in the log and in time. */
interface LineSpan {
  /** Set if the line covers earlier revisions too. */
  readonly firstRevision?: number;
  readonly position: Position;
  readonly fromWallMs: number;
  readonly toWallMs: number;
}

/** A search scans one segment without yielding, which takes about 10 ms at this size. */
const segmentBytesMax = 1_048_576;
/** A small segment counts as this share of the space, which bounds the number of files. */
const segmentShareMin = 1 / 4_096;
/** Shares of the space, by `streamKey`. Other streams may use what these leave free. */
const reserves: Readonly<Record<string, number>> = { jobs: 1 / 4, main: 1 / 4, hours: 1 / 8 };

export class Segments {
  /** Oldest first. */
  #all: Segment[];
  /** The segment of each stream that takes new lines. */
  readonly #tails = new Map<string, Segment>();
  readonly #bytesMax: number;
  #nextId: number;
  /** The size of the lines that no write has taken yet. */
  unwrittenBytes = 0;

  /** Stored segments take no more lines: one of them may be damaged, and would take the new lines with it. */
  constructor(stored: readonly StoredSegment[], nextId: number, bytesMax: number) {
    this.#all = stored.map((one) => ({ stored: one, unwritten: [], size: one.bytes }));
    this.#nextId = nextId;
    this.#bytesMax = bytesMax;
  }

  get all(): readonly Segment[] {
    return this.#all;
  }

  get nextId(): number {
    return this.#nextId;
  }

  /** Returns the size of the line in bytes. */
  append(stream: Stream, value: object, span: LineSpan, families?: readonly string[]): number {
    const line = `${JSON.stringify(value)}\n`;
    const bytes = Buffer.byteLength(line);
    const { firstRevision = Infinity } = span;
    const tail = this.#tails.get(streamKey(stream));
    const fits =
      tail !== undefined &&
      tail.size + bytes <= Math.min(segmentBytesMax, this.#bytesMax / 32) &&
      // The blocks of a segment are contiguous, so that the manifest tells which revisions they cover.
      (holdsRecords(stream) || firstRevision === tail.stored.last[0] + 1);
    const segment = fits ? tail : this.#begin(stream, span);
    const { stored } = segment;
    segment.unwritten.push(line);
    segment.size += bytes;
    this.unwrittenBytes += bytes;
    if (firstRevision <= stored.first[0]) stored.first = [firstRevision, 0];
    stored.families = families === undefined ? allFamilies : withFamilies(stored.families, families);
    stored.last = span.position;
    stored.fromWallMs = Math.min(stored.fromWallMs, span.fromWallMs);
    stored.toWallMs = Math.max(stored.toWallMs, span.toWallMs);
    return bytes;
  }

  #begin(stream: Stream, { position, fromWallMs, toWallMs }: LineSpan): Segment {
    const id = this.#nextId++;
    const stored = {
      id,
      ...stream,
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
    this.#tails.set(streamKey(stream), segment);
    return segment;
  }

  /** Sends later lines to a new segment. */
  seal(segment: Segment): void {
    const key = streamKey(segment.stored);
    if (this.#tails.get(key) === segment) this.#tails.delete(key);
  }

  /**
   * Removes the segments that `isDropped` selects. Returns them oldest first, the order in which to delete their
   * files: after a crash, a file that is missing between two others counts as damaged.
   */
  drop(isDropped: (segment: Segment) => boolean): readonly Segment[] {
    const dropped = new Set(this.#all.filter(isDropped));
    this.#all = this.#all.filter((segment) => !dropped.has(segment));
    for (const segment of dropped) this.seal(segment);
    return [...dropped];
  }

  /** Removes and returns segments until the rest fit, together with `otherBytes`. */
  rotate(otherBytes: number): readonly Segment[] {
    const costOf = ({ size }: Segment): number => Math.max(size, this.#bytesMax * segmentShareMin);
    // A segment's rank is its stream's excess at the time when it is the oldest.
    const excesses = new Map<string, number>();
    const ranked = this.#all.toReversed().map((segment) => {
      const key = streamKey(segment.stored);
      const excess = (excesses.get(key) ?? -this.#bytesMax * (reserves[key] ?? 0)) + costOf(segment);
      excesses.set(key, excess);
      return { segment, excess };
    });
    const dropped = new Set<Segment>();
    let bytes = otherBytes;
    for (const { segment } of ranked.sort((a, b) => a.excess - b.excess)) {
      bytes += costOf(segment);
      if (bytes > this.#bytesMax) dropped.add(segment);
    }
    return this.drop((segment) => dropped.has(segment));
  }
}
