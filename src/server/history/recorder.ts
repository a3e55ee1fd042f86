/**
 * Turns applied entries into lines of the segments. Every finished claim is counted in the totals. It also gets a
 * record, unless it is one of very many short, uneventful claims of a busy consumer.
 */
import { isUnsuccessful } from "../../base/job-outcomes.ts";
import type { Claim, ClaimEndReason } from "../../core/locks/records.ts";
import { type Block, BlockCounter, emptyBlocks, type Level } from "./blocks.ts";
import { Consumers, consumerOf } from "./consumers.ts";
import type { AppliedChanges, ClaimRecord, NameSet, SnapshotMark } from "./contract.ts";
import { familyOf } from "./families.ts";
import type { Manifest, Mark, Stream } from "./manifest.ts";
import { OmissionCounter, type Omissions } from "./omissions.ts";
import { recordOf } from "./records.ts";
import type { Segments } from "./segments.ts";
import { Totals } from "./totals.ts";
import { Waits } from "./waits.ts";

/** A claim is short if its wait and its hold together took less than this. */
const shortMs = 1_000;
const shortPerMinute = 600;
const ordinaryEnds: ReadonlySet<ClaimEndReason> = new Set(["released", "session-closed", "cancelled"]);
/** Bounds the memory used while the disk is stuck. The shared streams have a reserve beyond the busy ones. */
const unwrittenBytesMax = { busy: 8 * 1_048_576, shared: 12 * 1_048_576 };
const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];

export class Recorder {
  readonly waits: Waits;
  readonly blocks: BlockCounter;
  readonly #segments: Segments;
  readonly #bytesMax: number;
  #consumers: Partial<Record<"claims" | "jobs", Consumers>> = {};
  /** The number of short claims in this minute. */
  readonly #shortClaims = new Map<Stream, number>();
  readonly #omissions = new Map<Stream, OmissionCounter>();
  /** The streams that lost records of the current entry. */
  #overloaded: Stream[] = [];
  #countedAfter: Mark;

  constructor(segments: Segments, { waits, totals, revision, wallMs }: Manifest, bytesMax: number) {
    this.#segments = segments;
    this.#bytesMax = bytesMax;
    this.waits = new Waits(waits, bytesMax);
    this.#countedAfter = totals?.countedAfter ?? { revision, wallMs };
    const open = totals?.open ?? emptyBlocks(revision);
    this.blocks = new BlockCounter(open, bytesMax, (level, block) => this.#appendBlock(level, block));
  }

  /** Returns the streams whose records did not fit in memory. */
  record(applied: AppliedChanges, previous: Mark): readonly Stream[] {
    if (startsNew(minuteMs, previous, applied)) this.#endMinute(previous, applied);
    this.waits.recordClocks(applied);
    this.#overloaded = [];
    for (const [ordinal, change] of applied.changes.entries()) {
      const { claim, state } = change;
      const { id, end, requested } = claim;
      if (change.wasStandby === true || (state === "waiting" && applied.standbys.has(id)))
        this.waits.addStandby(id);
      // Skip a release that overtook its acquire.
      if (state !== "ended" || end === undefined || requested.length === 0) continue;
      this.#add(claim, recordOf(change, end, { applied, ordinal }, this.waits), applied);
      this.waits.forget(id);
    }
    return this.#overloaded;
  }

  skip(afterRevision: number, snapshot: SnapshotMark): void {
    this.appendOmissions(afterRevision);
    this.blocks.skip({ afterRevision, throughRevision: snapshot.revision });
    this.waits.recordSkip(afterRevision, snapshot);
  }

  #endMinute(previous: Mark, next: Mark): void {
    this.appendOmissions(previous.revision);
    this.#shortClaims.clear();
    this.blocks.endMinute(previous.revision, startsNew(hourMs, previous, next));
    if (startsNew(dayMs, previous, next)) this.#consumers = {};
  }

  #add(claim: Claim, record: ClaimRecord, { jobs }: AppliedChanges): void {
    const { requested } = claim;
    const consumer = consumerOf(requested);
    const isJob =
      (record.exitCode ?? record.jobKey) !== undefined ||
      isUnsuccessful(record.outcome) ||
      jobs.has(requested[0]?.name ?? "");
    const isOmitted =
      record.reason !== "refused" && !this.#maybeAppend(claim, record, consumer, isJob ? "jobs" : "claims");
    for (const { name } of requested) {
      const row = this.blocks.minute.rowOf(`=${name}`, requested.length === 1 ? consumer : undefined);
      row.addFinished(record);
      if (isOmitted) row.omitted++;
    }
  }

  #maybeAppend(
    { requested }: Claim,
    record: ClaimRecord,
    consumer: NameSet,
    kind: "claims" | "jobs",
  ): boolean {
    const consumers = (this.#consumers[kind] ??= new Consumers(kind, this.#bytesMax));
    const stream = consumers.streamOf(consumer);
    const isBusy = stream.names !== undefined;
    if (this.#segments.unwrittenBytes >= unwrittenBytesMax[isBusy ? "busy" : "shared"]) {
      if (!this.#overloaded.includes(stream)) this.#overloaded.push(stream);
      return false;
    }
    if (isBusy && isUneventful(record) && !this.#takeSample(stream)) {
      const counter = this.#omissions.get(stream) ?? new OmissionCounter(record.position[0], stream.names);
      this.#omissions.set(stream, counter);
      counter.add(requested, record);
      return false;
    }
    const { position, requestedWallMs: fromWallMs, endedWallMs: toWallMs } = record;
    const families = isBusy ? undefined : requested.map(({ name }) => familyOf(name));
    consumers.charge(
      consumer,
      this.#segments.append(stream, record, { position, fromWallMs, toWallMs }, families),
    );
    return true;
  }

  #takeSample(stream: Stream): boolean {
    const count = this.#shortClaims.get(stream) ?? 0;
    this.#shortClaims.set(stream, count + 1);
    return count < shortPerMinute;
  }

  omissionsAt(revision: number): readonly Omissions[] {
    return Array.from(this.#omissions.values(), (counter) => counter.lineAt(revision));
  }

  appendOmissions(revision: number): void {
    for (const [stream, counter] of this.#omissions) {
      const line = counter.lineAt(revision);
      this.#segments.append(stream, line, line);
    }
    this.#omissions.clear();
  }

  /** Blocks may be missing up to this entry. */
  get countedAfter(): Mark {
    return this.#countedAfter;
  }

  recordLostBlocks({ revision, wallMs }: Mark): void {
    const known = this.#countedAfter;
    this.#countedAfter = {
      revision: Math.max(known.revision, revision),
      wallMs: Math.max(known.wallMs, wallMs),
    };
  }

  #appendBlock(lane: Level, block: Block): void {
    const all = new Totals(0);
    for (const row of block.rows) all.merge(Totals.decode(row));
    if (this.#segments.unwrittenBytes >= unwrittenBytesMax.shared)
      return this.recordLostBlocks({ revision: block.throughRevision, wallMs: all.lastEndedMs });
    this.#segments.append({ lane }, block, {
      firstRevision: block.afterRevision + 1,
      position: [block.throughRevision, 0],
      fromWallMs: all.firstRequestedMs,
      toWallMs: all.lastEndedMs,
    });
  }
}

function startsNew(periodMs: number, previous: Mark, next: Mark): boolean {
  return Math.floor(previous.wallMs / periodMs) !== Math.floor(next.wallMs / periodMs);
}

/** A library's callback can fail as often as it can succeed, so only an exit code makes a failure eventful. */
function isUneventful({ waitedMs, hold, reason, exitCode = 0 }: ClaimRecord): boolean {
  return waitedMs + (hold?.ms ?? 0) < shortMs && ordinaryEnds.has(reason) && exitCode === 0;
}
