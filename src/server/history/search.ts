/**
 * Finds one page of finished claims, newest first. Streams overlap in time. Segments are therefore visited in the
 * order of their last lines, and a record belongs to the page only once no remaining segment can hold a newer one.
 */
import { resourceNameOf } from "../../api/names.ts";
import type { ClaimRecord, HistoryPage, HistoryQuery, Position } from "./contract.ts";
import { withGap } from "./gaps.ts";
import type { Omissions } from "./omissions.ts";
import {
  countOmitted,
  gapsFor,
  isMatch,
  type JournalView,
  needlesFor,
  type RangedQuery,
  type Reading,
  segmentsFor,
  visitLines,
} from "./reading.ts";
import { comparePositions } from "./records.ts";

/** A page ends early once its records take this many bytes. */
const pageBytesMax = 800_000;
/** A page ends early after this much work, in bytes parsed. Reading a byte is cheaper than parsing it. */
const workMax = 32 * 1_048_576;
const readWork = 1 / 3;

export function* search(query: RangedQuery, view: JournalView): Reading<HistoryPage> {
  const { before = [Infinity, 0] } = query;
  const page = new PageRecords(query);
  const omissions: { readonly position: Position; readonly count: number; readonly isMore: boolean }[] = [];
  let { gaps } = view;
  let work = 0;
  const visit = (line: ClaimRecord | Omissions, bytes: number): void => {
    work += bytes;
    if (!isBefore(line.position, before)) return;
    if ("omitted" in line) omissions.push({ position: line.position, ...countOmitted(query, line) });
    else if (isMatch(query, line)) page.add(line, bytes);
  };
  for (const line of view.omissions) visit(line, 0);
  const segments = segmentsFor(query, view).filter(({ stored }) => isBefore(stored.first, before));
  for (const segment of segments.sort((a, b) => comparePositions(b.stored.last, a.stored.last))) {
    const { last } = segment.stored;
    const scanned: Position = [last[0], last[1] + 1];
    if (work >= workMax && isBefore(scanned, before)) page.endAt(scanned);
    if (!page.covers(last)) break;
    const gap = yield* visitLines(segment, needlesFor(query, segment), visit);
    if (gap !== undefined) gaps = withGap(gaps, gap);
    work += segment.size * readWork;
    page.trim();
  }
  const records = page.trim();
  const covered = omissions.filter(({ position }) => page.covers(position));
  return {
    revision: view.revision,
    records,
    omitted: covered.reduce((sum, { count }) => sum + count, 0),
    mayOmitMore: covered.some(({ isMore }) => isMore),
    gaps: gapsFor(query, gaps).filter(
      (gap) => gap.afterRevision < before[0] && page.covers([gap.throughRevision, Infinity]),
    ),
    next: page.floor,
  };
}

/** Collects the newest records that fit in a page. */
export class PageRecords {
  readonly #query: HistoryQuery;
  #matches: { readonly record: ClaimRecord; readonly bytes: number }[] = [];
  #floor: Position | undefined;

  constructor(query: HistoryQuery) {
    this.#query = query;
  }

  /** The page covers the positions from here on. Undefined if it reaches back to the beginning. */
  get floor(): Position | undefined {
    return this.#floor;
  }

  add(record: ClaimRecord, bytes: number): void {
    this.#matches.push({ record, bytes });
  }

  covers(position: Position): boolean {
    return this.#floor === undefined || !isBefore(position, this.#floor);
  }

  /** Never extends the page. */
  endAt(floor: Position | undefined): void {
    if (floor !== undefined && this.covers(floor)) this.#floor = floor;
  }

  /** Drops the records that do not fit, and returns the others, newest first. */
  trim(): readonly ClaimRecord[] {
    const { limit, isLatestOnly = false, isWanted } = this.#query;
    const all = this.#matches.sort((a, b) => comparePositions(b.record.position, a.record.position));
    const seen = new Set<string>();
    let bytes = 0;
    this.#matches = [];
    for (const match of all) {
      if (!this.covers(match.record.position)) break;
      const names = isLatestOnly ? match.record.resources.map(resourceNameOf).filter(isWanted) : [];
      if (isLatestOnly && names.every((name) => seen.has(name))) continue;
      if (this.#matches.length === limit || bytes >= pageBytesMax) {
        this.endAt(this.#matches.at(-1)?.record.position);
        break;
      }
      for (const name of names) seen.add(name);
      this.#matches.push(match);
      bytes += match.bytes;
    }
    return this.#matches.map(({ record }) => record);
  }
}

function isBefore(a: Position, b: Position): boolean {
  return comparePositions(a, b) < 0;
}
