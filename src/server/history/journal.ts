/**
 * The journal (`contract.ts`). Applying an entry only adds lines in memory, where searches already find them.
 * `flush` writes them in the background. The journal reads no clock and sets no timer, so the simulator runs
 * it unchanged.
 */
import { crc32 } from "node:zlib";
import { Admission } from "./admission.ts";
import type {
  AppliedChanges,
  Gap,
  GapReason,
  HistoryQuery,
  HistoryReader,
  HistorySearch,
  JournalFiles,
} from "./contract.ts";
import { familyOf } from "./families.ts";
import { damageGap, rotationGap, withGap } from "./gaps.ts";
import { encodeManifest, isSegmentName, type Lane, type Manifest, segmentName } from "./manifest.ts";
import { OmissionCounter } from "./omissions.ts";
import { exitCodeOf, recordOf } from "./records.ts";
import { Search } from "./search.ts";
import { type LineSpan, type Segment, Segments } from "./segments.ts";

export interface JournalOptions {
  readonly files: JournalFiles;
  /** The stored manifest, or `emptyManifest`. */
  readonly manifest: Manifest;
  /** The files in the folder. Segments that the manifest does not list are removed. */
  readonly names: readonly string[];
  readonly bytesMax: number;
  readonly onError: (text: string) => void;
}

/** An entry of the log, and its wall time. */
interface Mark {
  readonly revision: number;
  readonly wallMs: number;
}

/** Bounds the memory used while the disk is stuck, and the work for an entry that ends a great many claims. */
const unwrittenBytesMax = 4 * 1_048_576;

export class Journal implements HistoryReader {
  readonly #options: JournalOptions;
  readonly #segments: Segments;
  readonly #admission = new Admission();
  #omissions = new OmissionCounter();
  #gaps: readonly Gap[];
  #applied: Mark;
  /** Lines up to this entry are on disk, or were lost to a write error. */
  #written: Mark;
  #unwrittenBytes = 0;
  /** The files to remove with the next write. */
  #obsolete: readonly string[];
  /** True if a write would store more than a later revision. */
  #isDirty = true;
  #isWriting = false;
  /** The callers that wait for the next write. */
  #flushes: (() => void)[] = [];

  constructor(options: JournalOptions) {
    const { segments, nextId, gaps, revision, wallMs } = options.manifest;
    const listed = new Set(segments.map(segmentName));
    this.#options = options;
    this.#segments = new Segments(segments, nextId, options.bytesMax);
    this.#gaps = gaps;
    this.#applied = { revision, wallMs };
    this.#written = this.#applied;
    this.#obsolete = options.names.filter((name) => isSegmentName(name) && !listed.has(name));
    this.#finishRotation(new Set(options.names));
  }

  /** A write removes the oldest files before it replaces the manifest, and a crash can come in between. */
  #finishRotation(names: ReadonlySet<string>): void {
    const present = this.#segments.all.filter(({ stored }) => names.has(segmentName(stored)));
    const isGone = ({ stored: { id, lane } }: Segment): boolean =>
      id < (present.find(({ stored }) => stored.lane === lane)?.stored.id ?? Infinity);
    for (const { stored } of this.#segments.drop(isGone))
      this.#gaps = withGap(this.#gaps, rotationGap(stored));
  }

  /** The size of the segments in bytes. */
  get bytes(): number {
    return this.#segments.all.reduce((sum, { size }) => sum + size, 0);
  }

  // ---- recording ------------------------------------------------------------------------------------------

  recordApplied(applied: AppliedChanges): void {
    const { revision, clusterTimeMs, wallMs, changes } = applied;
    // After a restart, the node replays entries that the journal already covers.
    if (revision <= this.#applied.revision) return;
    if (this.#admission.maybeReset(clusterTimeMs)) this.#appendOmissions();
    for (const [ordinal, change] of changes.entries()) {
      const { claim, state, report } = change;
      const { end, requested } = claim;
      // Skip claims that never waited or held: a failed try-lock, or a release that overtook its acquire.
      if (state !== "ended" || end === undefined || end.reason === "refused" || requested.length === 0)
        continue;
      if (this.#unwrittenBytes >= unwrittenBytesMax) {
        this.#addGap("overload", this.#applied, applied);
        break;
      }
      const lane = this.#admission.laneOf(claim, end, exitCodeOf(claim, applied), report);
      if (lane === undefined) {
        this.#omissions.add(requested, wallMs - (clusterTimeMs - claim.enqueuedAt), wallMs);
        continue;
      }
      const record = recordOf(change, end, applied, ordinal);
      const { position, requestedWallMs: fromWallMs, endedWallMs: toWallMs } = record;
      this.#append(
        lane,
        record,
        { position, fromWallMs, toWallMs },
        requested.map(({ name }) => familyOf(name)),
      );
    }
    this.#applied = { revision, wallMs };
  }

  /** Records that the state came from a snapshot, at startup or from another member. */
  recordSnapshot({ revision, wallMs }: Mark): void {
    if (revision <= this.#applied.revision) return;
    this.#appendOmissions();
    this.#addGap("snapshot", this.#applied, { revision, wallMs });
    this.#applied = { revision, wallMs };
  }

  #append(lane: Lane, line: object, span: LineSpan, families: readonly string[]): void {
    this.#unwrittenBytes += this.#segments.append(lane, `${JSON.stringify(line)}\n`, span, families);
    this.#isDirty = true;
  }

  #appendOmissions(): void {
    const line = this.#omissions.lineAt(this.#applied.revision);
    if (line === undefined) return;
    this.#omissions = new OmissionCounter();
    this.#append("short", line, line, [...line.omitted.map(([name]) => familyOf(name)), ...line.families]);
  }

  #addGap(reason: GapReason, after: Mark, through: Mark): void {
    const revisions = { afterRevision: after.revision, throughRevision: through.revision };
    const times = { fromWallMs: Math.min(after.wallMs, through.wallMs), toWallMs: through.wallMs };
    this.#gaps = withGap(this.#gaps, { reason, ...revisions, ...times });
    this.#isDirty = true;
  }

  // ---- writing --------------------------------------------------------------------------------------------

  /** Starts a write if there are new lines or gaps and none is in flight. Call it regularly. */
  maybeFlush(): void {
    if (this.#isDirty && !this.#isWriting) this.#write();
  }

  /** Calls `done` once every entry applied so far is covered on disk, or the write has failed. */
  flush(done: () => void): void {
    this.#flushes.push(done);
    if (!this.#isWriting) this.#write();
  }

  #write(): void {
    this.#appendOmissions();
    const rotated = this.#segments.rotate();
    for (const { stored } of rotated) this.#gaps = withGap(this.#gaps, rotationGap(stored));
    this.#removeLater(rotated);
    const through = this.#applied;
    const flushes = this.#flushes.splice(0);
    const parts = this.#segments.all.map(nextStateOf);
    const append = parts.flatMap(({ segment: { stored }, bytes }) =>
      bytes.length === 0 ? [] : [{ name: segmentName(stored), offset: stored.bytes, bytes }],
    );
    const manifest = encodeManifest({
      clusterId: this.#options.manifest.clusterId,
      ...through,
      nextId: this.#segments.nextId,
      segments: parts.map(({ segment, committed }) => ({ ...segment.stored, ...committed })),
      gaps: this.#gaps,
    });
    this.#isDirty = false;
    this.#isWriting = true;
    this.#unwrittenBytes = 0;
    this.#options.files.write({ remove: this.#obsolete, append, manifest }, (error) => {
      this.#isWriting = false;
      if (error === undefined) this.#handleWritten(parts, through);
      else this.#handleWriteError(error);
      if (this.#flushes.length > 0) this.#write();
      for (const done of flushes) done();
    });
  }

  #handleWritten(parts: readonly SegmentWrite[], through: Mark): void {
    for (const { segment, lines, committed } of parts) {
      Object.assign(segment.stored, committed);
      segment.unwritten.splice(0, lines);
    }
    this.#obsolete = [];
    this.#written = through;
  }

  /** Gives up the unwritten lines. Later lines go to new files, because the failure may be specific to one. */
  #handleWriteError(error: Error): void {
    const affected = this.#segments.all.filter(({ unwritten }) => unwritten.length > 0);
    for (const segment of affected) {
      segment.unwritten.length = 0;
      this.#segments.seal(segment);
    }
    this.#removeLater(this.#segments.drop(({ stored }) => stored.bytes === 0));
    if (affected.length > 0) this.#addGap("write-error", this.#written, this.#applied);
    this.#written = this.#applied;
    this.#unwrittenBytes = 0;
    this.#isDirty = true;
    this.#options.onError(`cannot write the history: ${error.message}`);
  }

  #removeLater(segments: readonly Segment[]): void {
    const names = [...this.#obsolete, ...segments.map(({ stored }) => segmentName(stored))];
    // While every write fails, the list would grow forever. The next startup removes what it leaves out.
    this.#obsolete = names.slice(0, obsoleteMax);
  }

  // ---- searching ------------------------------------------------------------------------------------------

  search(query: HistoryQuery): HistorySearch {
    return new Search(query, {
      revision: this.#applied.revision,
      segments: this.#segments.all,
      omissions: this.#omissions.lineAt(this.#applied.revision),
      gaps: () => this.#gaps,
      read: (segment, done) => this.#read(segment, done),
    });
  }

  #read(segment: Segment, done: (result: Buffer | Gap) => void): void {
    // Copy these now, because a write may complete during the read.
    const { bytes, checksum } = segment.stored;
    const unwritten = Buffer.from(segment.unwritten.join(""));
    if (bytes === 0) return done(unwritten);
    const name = segmentName(segment.stored);
    this.#options.files.read(name, bytes, (read) => {
      if (!(read instanceof Error) && read.length === bytes && crc32(read) === checksum)
        return done(unwritten.length === 0 ? read : Buffer.concat([read, unwritten]));
      if (!this.#segments.all.includes(segment)) return done(rotationGap(segment.stored));
      this.#segments.seal(segment);
      const why = read instanceof Error ? read.message : "its checksum does not match";
      this.#options.onError(`cannot read the history file ${name}: ${why}`);
      done(damageGap(segment.stored));
    });
  }
}

const obsoleteMax = 10_000;

/** What a write adds to a segment, and the segment's length and checksum afterwards. */
interface SegmentWrite {
  readonly segment: Segment;
  readonly lines: number;
  readonly bytes: Buffer;
  readonly committed: { readonly bytes: number; readonly checksum: number };
}

function nextStateOf(segment: Segment): SegmentWrite {
  const { stored, unwritten } = segment;
  const bytes = Buffer.from(unwritten.join(""));
  const checksum = bytes.length === 0 ? stored.checksum : crc32(bytes, stored.checksum);
  return {
    segment,
    lines: unwritten.length,
    bytes,
    committed: { bytes: stored.bytes + bytes.length, checksum },
  };
}
