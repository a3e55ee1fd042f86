/**
 * The journal (`contract.ts`). Applying an entry only adds lines in memory, where searches already find them.
 * `flush` writes them in the background. The journal reads no clock and sets no timer, so the simulator runs
 * it unchanged.
 */
import { crc32 } from "node:zlib";
import type { Block } from "./blocks.ts";
import type {
  AppliedChanges,
  Gap,
  GapReason,
  HistoryPage,
  HistoryQuery,
  HistoryReader,
  HistorySearch,
  HistorySummary,
  JournalFiles,
  LiveClaims,
  NameSet,
  SnapshotMark,
} from "./contract.ts";
import { damageGap, rotationGap, withGap } from "./gaps.ts";
import { scanLive } from "./live.ts";
import {
  encodeManifest,
  holdsRecords,
  isSegmentName,
  type Manifest,
  type Mark,
  type StoredSegment,
  segmentName,
  segmentsIn,
  streamKey,
} from "./manifest.ts";
import { rangeFrom } from "./ranges.ts";
import { inSteps, type JournalView, type RangedQuery, type Reading } from "./reading.ts";
import { Recorder } from "./recorder.ts";
import { search } from "./search.ts";
import { type Segment, Segments } from "./segments.ts";
import { Summarizer } from "./summary.ts";

export interface JournalOptions {
  readonly files: JournalFiles;
  /** The stored manifest, or `emptyManifest`. */
  readonly manifest: Manifest;
  /** The files in the folder. Segments that the manifest does not list are removed. */
  readonly names: readonly string[];
  readonly bytesMax: number;
  readonly onError: (text: string) => void;
}

/** A write starts without waiting for the timer once this much is unwritten. */
const flushBytes = 1_048_576;

export class Journal implements HistoryReader {
  readonly #options: JournalOptions;
  readonly #segments: Segments;
  readonly #recorder: Recorder;
  #gaps: readonly Gap[];
  #applied: Mark;
  /** The cluster ID in the applied state. Only the first command after a restore replaces one. */
  #clusterId = "";
  /** Lines up to this entry are on disk, or were lost to a write error. */
  #written: Mark;
  /** The files to remove with the next write. */
  #obsolete: readonly string[];
  /** True if a write is due even without new lines. */
  #isDirty = true;
  #isWriting = false;
  /** The callers that wait for the next write. */
  #flushes: (() => void)[] = [];

  constructor(options: JournalOptions) {
    const { nextId, gaps, revision, wallMs } = options.manifest;
    const segments = segmentsIn(options.manifest);
    const listed = new Set(segments.map(segmentName));
    this.#options = options;
    this.#segments = new Segments(segments, nextId, options.bytesMax);
    this.#recorder = new Recorder(this.#segments, options.manifest, options.bytesMax);
    this.#gaps = gaps;
    this.#applied = { revision, wallMs };
    this.#written = this.#applied;
    this.#obsolete = options.names.filter((name) => isSegmentName(name) && !listed.has(name));
    this.#finishRotation(new Set(options.names));
  }

  /** A write removes the oldest files before it replaces the manifest, and a crash can come in between. */
  #finishRotation(names: ReadonlySet<string>): void {
    const present = this.#segments.all.filter(({ stored }) => names.has(segmentName(stored)));
    // Rotation never removes everything, so that is damage.
    if (present.length === 0) return;
    const oldest = new Map(present.toReversed().map(({ stored }) => [streamKey(stored), stored.id]));
    this.#recordRotated(
      this.#segments.drop(({ stored }) => stored.id < (oldest.get(streamKey(stored)) ?? Infinity)),
    );
  }

  #recordRotated(segments: readonly Segment[]): void {
    for (const { stored } of segments)
      if (holdsRecords(stored)) this.#gaps = withGap(this.#gaps, rotationGap(stored));
      else if (stored.lane === "hours")
        this.#recorder.recordLostBlocks({ revision: stored.last[0], wallMs: stored.toWallMs });
  }

  /** The size of the segments in bytes. */
  get bytes(): number {
    return this.#segments.all.reduce((sum, { size }) => sum + size, 0);
  }

  // ---- recording ------------------------------------------------------------------------------------------

  recordApplied(applied: AppliedChanges): void {
    const { revision, wallMs, clusterId } = applied;
    const isRestored = this.#clusterId !== "" && this.#clusterId !== clusterId;
    this.#clusterId = clusterId;
    // After a restart, the node replays entries that the journal already covers.
    if (revision <= this.#applied.revision) return;
    if (isRestored) {
      // What the old cluster did after the backup is unknown too.
      this.#gaps = this.#gaps.map((gap) => ({
        ...gap,
        reason: "restored",
        toWallMs: Math.max(gap.toWallMs, wallMs),
      }));
      this.#isDirty = true;
    }
    for (const { names } of this.#recorder.record(applied, this.#applied))
      this.#addGap("overload", this.#applied, applied, names);
    this.#applied = { revision, wallMs };
    if (this.#segments.unwrittenBytes >= flushBytes) this.maybeFlush();
  }

  /** Records that the state came from a snapshot, at startup or from another member. */
  recordSnapshot(snapshot: SnapshotMark): void {
    const { revision, wallMs } = snapshot;
    this.#clusterId = snapshot.clusterId;
    if (revision <= this.#applied.revision) return;
    this.#recorder.skip(this.#applied.revision, snapshot);
    this.#addGap("snapshot", this.#applied, { revision, wallMs });
    this.#applied = { revision, wallMs };
  }

  #addGap(reason: GapReason, after: Mark, through: Mark, names?: NameSet): void {
    const revisions = { afterRevision: after.revision, throughRevision: through.revision };
    const times = {
      fromWallMs: Math.min(after.wallMs, through.wallMs),
      toWallMs: Math.max(after.wallMs, through.wallMs),
    };
    this.#gaps = withGap(this.#gaps, { reason, names, ...revisions, ...times });
    this.#isDirty = true;
  }

  // ---- writing --------------------------------------------------------------------------------------------

  /** Starts a write if there are new lines or gaps and none is in flight. Call it regularly. */
  maybeFlush(): void {
    if ((this.#isDirty || this.#segments.unwrittenBytes > 0) && !this.#isWriting) this.#write();
  }

  /** Calls `done` once every entry applied so far is covered on disk, or the write has failed. */
  flush(done: () => void): void {
    this.#flushes.push(done);
    if (!this.#isWriting) this.#write();
  }

  #write(): void {
    this.#recorder.appendOmissions(this.#applied.revision);
    const { blocks, waits } = this.#recorder;
    const open = blocks.openAt(this.#applied.revision);
    const manifestOf = (segments: readonly StoredSegment[]): string =>
      encodeManifest({
        clusterId: this.#options.manifest.clusterId,
        ...this.#applied,
        nextId: this.#segments.nextId,
        segments: segments.filter(holdsRecords),
        gaps: this.#gaps,
        totals: {
          segments: segments.filter((one) => !holdsRecords(one)),
          open,
          countedAfter: this.#recorder.countedAfter,
        },
        waits: waits.stored,
      });
    // The manifest exists twice while it is being replaced.
    const rotated = this.#segments.rotate(
      2 * Buffer.byteLength(manifestOf(this.#segments.all.map(({ stored }) => stored))),
    );
    this.#recordRotated(rotated);
    this.#removeLater(rotated);
    const through = this.#applied;
    const flushes = this.#flushes.splice(0);
    const parts = this.#segments.all.map(nextStateOf);
    const append = parts.flatMap(({ segment: { stored }, bytes }) =>
      bytes.length === 0 ? [] : [{ name: segmentName(stored), offset: stored.bytes, bytes }],
    );
    const manifest = manifestOf(parts.map(({ segment, committed }) => ({ ...segment.stored, ...committed })));
    this.#isDirty = false;
    this.#isWriting = true;
    this.#segments.unwrittenBytes = 0;
    this.#options.files.write({ remove: this.#obsolete, append, manifest }, (error) => {
      this.#isWriting = false;
      if (error === undefined) this.#handleWritten(parts, through);
      else this.#handleWriteError(error);
      if (this.#flushes.length > 0 || this.#segments.unwrittenBytes >= flushBytes) this.#write();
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
      // The manifest must not claim the revisions of lost blocks.
      if (!holdsRecords(segment.stored))
        segment.stored.last = [(JSON.parse(segment.unwritten[0] ?? "") as Block).afterRevision, 0];
      segment.unwritten.length = 0;
      this.#segments.seal(segment);
    }
    this.#removeLater(this.#segments.drop(({ stored }) => stored.bytes === 0));
    if (affected.some(({ stored }) => !holdsRecords(stored))) this.#recorder.recordLostBlocks(this.#applied);
    if (affected.length > 0) this.#addGap("write-error", this.#written, this.#applied);
    this.#written = this.#applied;
    this.#segments.unwrittenBytes = 0;
    this.#isDirty = true;
    this.#options.onError(`cannot write the history: ${error.message}`);
  }

  #removeLater(segments: readonly Segment[]): void {
    const names = [...this.#obsolete, ...segments.map(({ stored }) => segmentName(stored))];
    // While every write fails, the list would grow forever. The next startup removes what it leaves out.
    this.#obsolete = names.slice(0, obsoleteMax);
  }

  // ---- searching ------------------------------------------------------------------------------------------

  search(query: HistoryQuery): HistorySearch<HistoryPage> {
    return inSteps(this.#search(query), (segment, done) => this.#read(segment, done));
  }

  summarize(query: HistoryQuery): HistorySearch<HistorySummary> {
    return inSteps(this.#summarize(query), (segment, done) => this.#read(segment, done));
  }

  *#search(query: HistoryQuery): Reading<HistoryPage> {
    const live = yield* this.#findLive(query);
    const page = yield* search(this.#ranged(query), this.#view());
    return live === undefined ? page : { ...page, live: live.records, mayOmitLive: !live.isComplete };
  }

  *#summarize(query: HistoryQuery): Reading<HistorySummary> {
    const live = yield* this.#findLive(query);
    const summary = yield* new Summarizer(this.#ranged(query), this.#view()).run(live?.records ?? []);
    return { ...summary, mayOmitLive: live?.isComplete === false };
  }

  *#findLive(query: HistoryQuery): Reading<LiveClaims | undefined> {
    if (query.present === undefined) return undefined;
    // Until a restarted node has replayed its log, its state has claims that the journal knows to have ended.
    if (query.present().state.revision < this.#applied.revision) return { records: [], isComplete: false };
    return yield* scanLive(query, query.present, this.#recorder.waits) as Reading<LiveClaims>;
  }

  #ranged(query: HistoryQuery): RangedQuery {
    return { ...query, ranges: query.ranges ?? [rangeFrom(1, this.#applied.revision)] };
  }

  #view(): JournalView {
    const { revision } = this.#applied;
    return {
      revision,
      segments: this.#segments.all.map(({ stored, unwritten, size }) => ({
        stored: { ...stored },
        unwritten: [...unwritten],
        size,
      })),
      omissions: this.#recorder.omissionsAt(revision),
      gaps: this.#gaps,
      countedAfter: this.#recorder.countedAfter,
      openBlocks: this.#recorder.blocks.openAt(revision),
    };
  }

  /** `segment` is a copy from a view. */
  #read(segment: Segment, done: (result: Buffer | Gap) => void): void {
    const { bytes, checksum } = segment.stored;
    const unwritten = Buffer.from(segment.unwritten.join(""));
    if (bytes === 0) return done(unwritten);
    const name = segmentName(segment.stored);
    this.#options.files.read(name, bytes, (read) => {
      if (!(read instanceof Error) && read.length === bytes && crc32(read) === checksum)
        return done(unwritten.length === 0 ? read : Buffer.concat([read, unwritten]));
      const current = this.#segments.all.find(({ stored }) => stored.id === segment.stored.id);
      if (current === undefined) return done(rotationGap(segment.stored));
      this.#segments.seal(current);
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
