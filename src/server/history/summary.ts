/**
 * Computes statistics. Each revision is counted from exactly one source, the coarsest that can answer the query:
 * its hour, its minute, or its records. If none can, the result says in which way it differs from the truth.
 */
import { resourceNameOf } from "../../api/names.ts";
import type { Block, Level } from "./blocks.ts";
import type { ClaimRecord, Gap, HistorySummary, LiveRecord, NameSet, RevisionRange } from "./contract.ts";
import { isUnrecorded, withGap } from "./gaps.ts";
import { rangeOf } from "./manifest.ts";
import { mayWantSome, wantsEvery } from "./name-sets.ts";
import type { Omissions } from "./omissions.ts";
import { contains, findOverlap, overlaps, rangeFrom, subtract, union } from "./ranges.ts";
import {
  countOmitted,
  gapsFor,
  isInPeriod,
  isMatch,
  type JournalView,
  needlesFor,
  type RangedQuery,
  type Reading,
  segmentsFor,
  visitLines,
} from "./reading.ts";
import type { Segment } from "./segments.ts";
import { Tally, type TallyLimits } from "./tally.ts";
import { Totals } from "./totals.ts";

export const summaryLimits: TallyLimits = { bytes: 262_144, exactWaits: 256 };

interface Row {
  readonly names: NameSet;
  readonly totals: Totals;
}

export class Summarizer {
  readonly #query: RangedQuery;
  readonly #view: JournalView;
  readonly #gaps: readonly Gap[];
  readonly #tally = new Tally(summaryLimits);
  /** The revisions that were counted from blocks. */
  readonly #counted: RevisionRange[] = [];
  readonly #period: { sinceWallMs?: number; untilWallMs?: number } = {};
  #omitted = 0;
  #mayOmitMore = false;
  #mayOmitRefusals = false;

  constructor(query: RangedQuery, view: JournalView) {
    this.#query = query;
    this.#view = view;
    this.#gaps = gapsFor(query, view.gaps);
  }

  *run(live: readonly LiveRecord[]): Reading<HistorySummary> {
    const { token, fence, isFailedOnly, ranges } = this.#query;
    // Blocks know only names and times.
    if (token === undefined && fence === undefined && isFailedOnly !== true) {
      const minutes = union(this.#segmentsOf("minutes").map(({ stored }) => rangeOf(stored)));
      const decided = yield* this.#countLevel("hours", ranges, minutes);
      yield* this.#countLevel("minutes", subtract(ranges, decided), []);
    } else this.#mayOmitRefusals = token !== undefined;
    const gaps = yield* this.#countRecords(subtract(ranges, this.#counted));
    for (const record of live) for (const row of this.#rowsOf(record)) row.addLive(record);
    return {
      revision: this.#view.revision,
      rows: this.#tally.encode(),
      widened: this.#period,
      omitted: this.#omitted,
      mayOmitMore: this.#mayOmitMore,
      // These two filters match only holds.
      mayOmitRefusals: this.#mayOmitRefusals && fence === undefined && isFailedOnly !== true,
      gaps,
    };
  }

  #segmentsOf(level: Level): readonly Segment[] {
    return this.#view.segments.filter(({ stored }) => stored.lane === level);
  }

  /** `finer` is what the next level covers. Returns the revisions that the next level must skip. */
  *#countLevel(
    level: Level,
    ranges: readonly RevisionRange[],
    finer: readonly RevisionRange[],
  ): Reading<readonly RevisionRange[]> {
    const decided: RevisionRange[] = [];
    const visit = ({ rows: encoded, ...block }: Block): void => {
      const range = findOverlap(ranges, block);
      if (range === undefined) return;
      const rows = encoded
        .filter(([names]) => mayWantSome(this.#query, names))
        .map((row) => ({ names: row[0], totals: Totals.decode(row) }))
        .filter(({ totals }) => isInPeriod(this.#query, totals.firstRequestedMs, totals.lastEndedMs));
      const isInside = contains(range, block);
      if (rows.every((row) => isInside && this.#matchesFully(row))) this.#countRows(block, rows);
      else if (finer.some((other) => contains(other, block))) return;
      else this.#countPartly(block, rows, isInside);
      decided.push(block);
    };
    for (const segment of this.#segmentsOf(level)) {
      const { stored } = segment;
      if (!isInPeriod(this.#query, stored.fromWallMs, stored.toWallMs))
        visit({ ...rangeOf(stored), rows: [] });
      else if (findOverlap(ranges, rangeOf(stored)) === undefined) continue;
      else if ((yield* visitLines(segment, ["{"], visit)) !== undefined) this.#mayOmitRefusals = true;
    }
    visit(this.#view.openBlocks[level]);
    return decided;
  }

  #matchesFully({ names, totals }: Row): boolean {
    return (
      wantsEvery(this.#query, names) && isInPeriod(this.#query, totals.lastRequestedMs, totals.firstEndedMs)
    );
  }

  #countRows(block: RevisionRange, rows: readonly Row[]): void {
    for (const { names, totals } of rows) this.#tally.rowOf(names).merge(totals);
    this.#counted.push(block);
  }

  /** Handles a block that also counts other names or times. Its records are better, if they are all there. */
  #countPartly(block: RevisionRange, rows: readonly Row[], isInside: boolean): void {
    const isUsable = ({ names }: Row): boolean => isInside && wantsEvery(this.#query, names);
    const usable = rows.filter(isUsable);
    const lacksRecords = ({ totals }: Row): boolean =>
      totals.omitted > 0 || this.#gaps.some((gap) => overlaps(gap, block));
    this.#mayOmitRefusals ||= rows.some((row) => row.totals.refusals > 0 && !isUsable(row));
    if (usable.some(lacksRecords)) {
      this.#mayOmitMore ||= usable.length < rows.length;
      for (const { totals } of usable) this.#widenTo(totals);
      return this.#countRows(block, usable);
    }
    // Failed try-locks have no records.
    for (const { names, totals } of usable.filter((row) => row.totals.refusals > 0)) {
      this.#tally.rowOf(names).refusals += totals.refusals;
      this.#widenTo(totals);
    }
  }

  #widenTo({ firstEndedMs, lastRequestedMs }: Totals): void {
    const period = this.#period;
    if (firstEndedMs < (period.sinceWallMs ?? this.#query.sinceWallMs)) period.sinceWallMs = firstEndedMs;
    if (lastRequestedMs > (period.untilWallMs ?? this.#query.untilWallMs))
      period.untilWallMs = lastRequestedMs;
  }

  /** Counts nothing in an unrecorded range, so that another member's totals for it can be added. */
  *#countRecords(ranges: readonly RevisionRange[]): Reading<readonly Gap[]> {
    const unrecorded = this.#gaps.filter(isUnrecorded);
    const query = { ...this.#query, ranges: subtract(ranges, unrecorded) };
    const { revision, wallMs } = this.#view.countedAfter;
    this.#mayOmitRefusals ||=
      wallMs >= query.sinceWallMs && findOverlap(query.ranges, rangeFrom(1, revision)) !== undefined;
    const visit = (line: ClaimRecord | Omissions): void => {
      if ("omitted" in line) {
        const { count, isMore } = countOmitted(query, line);
        this.#omitted += count;
        this.#mayOmitMore ||= isMore;
      } else if (isMatch(query, line)) for (const row of this.#rowsOf(line)) row.addFinished(line);
    };
    let gaps = gapsFor(query, this.#gaps);
    for (const line of this.#view.omissions) visit(line);
    for (const segment of segmentsFor(query, this.#view)) {
      const gap = yield* visitLines(segment, needlesFor(query, segment), visit);
      if (gap !== undefined) gaps = withGap(gaps, gap);
    }
    const partsOf = (gap: Gap): readonly Gap[] =>
      subtract([gap], subtract([gap], ranges)).map((part) => ({ ...gap, ...part }));
    return [...gaps, ...unrecorded.flatMap(partsOf)];
  }

  *#rowsOf({ resources }: LiveRecord): Generator<Totals> {
    for (const name of resources.map(resourceNameOf))
      if (this.#query.isWanted(name)) yield this.#tally.rowOf(`=${name}`);
  }
}
