/**
 * What searches and statistics share: running in steps, and finding the matching lines of the segments. There is
 * no index. The manifest rules out most segments, and a substring search picks the lines worth parsing.
 */
import { resourceNameOf } from "../../api/names.ts";
import { verdictOf } from "../../base/job-outcomes.ts";
import type { OpenBlocks } from "./blocks.ts";
import type { ClaimRecord, Gap, HistoryQuery, HistorySearch, LiveRecord, RevisionRange } from "./contract.ts";
import { familyOf, mayHaveFamily } from "./families.ts";
import { damageGap } from "./gaps.ts";
import { holdsRecords, type Mark, rangeOf } from "./manifest.ts";
import { mayWantSome } from "./name-sets.ts";
import type { Omissions } from "./omissions.ts";
import { contains, findOverlap, rangeFrom } from "./ranges.ts";
import type { Segment } from "./segments.ts";

/** The journal at one revision. Later changes do not affect it. */
export interface JournalView {
  readonly revision: number;
  readonly segments: readonly Segment[];
  /** The omissions that are not in a segment yet. */
  readonly omissions: readonly Omissions[];
  readonly gaps: readonly Gap[];
  /** Blocks may be missing up to this entry. */
  readonly countedAfter: Mark;
  readonly openBlocks: OpenBlocks;
}

/** Yields nothing to pause, or a segment to receive its lines, or the gap that it leaves if it is unreadable. */
export type Reading<Result> = Generator<Segment | undefined, Result, Buffer | Gap | undefined>;

export function inSteps<Result>(
  reading: Reading<Result>,
  read: (segment: Segment, done: (result: Buffer | Gap) => void) => void,
): HistorySearch<Result> {
  let wanted: Segment | undefined;
  return {
    step(done) {
      const resume = (lines?: Buffer | Gap): void => {
        const next = reading.next(lines);
        wanted = next.done === true ? undefined : next.value;
        done(next.done === true ? next.value : undefined);
      };
      if (wanted === undefined) resume();
      else read(wanted, resume);
    },
    cancel: () => void reading.return(undefined as Result),
  };
}

/** Parses the lines that contain one of the strings. Returns a gap if the segment is unreadable. */
export function* visitLines<Line>(
  segment: Segment,
  needles: readonly string[],
  visit: (line: Line, bytes: number) => void,
): Reading<Gap | undefined> {
  const lines = yield segment;
  if (!Buffer.isBuffer(lines)) return lines;
  try {
    for (const start of new Set(needles.flatMap((needle) => [...lineStarts(lines, needle)]))) {
      const end = lines.indexOf(newline, start);
      visit(JSON.parse(lines.toString("utf8", start, end)) as Line, end - start);
    }
    return undefined;
  } catch {
    // A malformed line passed the checksum. That costs the segment, and must not stop the node.
    return damageGap(segment.stored);
  }
}

const newline = 10;

function* lineStarts(lines: Buffer, needle: string): Generator<number> {
  for (let at = lines.indexOf(needle); at >= 0; at = lines.indexOf(needle, lines.indexOf(newline, at)))
    yield lines.lastIndexOf(newline, at) + 1;
}

/** A query whose ranges are known. */
export type RangedQuery = HistoryQuery & { readonly ranges: readonly RevisionRange[] };

export function segmentsFor(query: RangedQuery, { segments }: JournalView): readonly Segment[] {
  const family = familyOf(query.prefix);
  const isOneFamily = query.isExact === true || family !== query.prefix;
  return segments.filter(
    ({ stored }) =>
      holdsRecords(stored) &&
      isInPeriod(query, stored.fromWallMs, stored.toWallMs) &&
      findOverlap(query.ranges, rangeOf(stored)) !== undefined &&
      mayWantSome(query, stored.names) &&
      (!isOneFamily || mayHaveFamily(stored.families, family)),
  );
}

/** Returns strings of which every matching record and every line of omissions contains one. */
export function needlesFor(query: HistoryQuery, { stored }: Segment): readonly string[] {
  return stored.lane === "short" ? [needleOf(query), '{"omitted":'] : [needleOf(query)];
}

function needleOf({ fence, prefix, token, isExact }: HistoryQuery): string {
  if (fence !== undefined) return `"fence":${fence},`;
  if (prefix === "" && token !== undefined) return `"token":${JSON.stringify(token)}`;
  // The opening quote slows the search down, because quotes are so frequent. A short prefix needs it to be
  // selective.
  return JSON.stringify(prefix).slice(prefix.length < 5 ? 0 : 1, isExact === true ? undefined : -1);
}

export function isInPeriod(
  { sinceWallMs, untilWallMs }: HistoryQuery,
  fromMs: number,
  toMs: number,
): boolean {
  return toMs >= sinceWallMs && fromMs <= untilWallMs;
}

export function isMatch(query: RangedQuery, record: ClaimRecord): boolean {
  return (
    findOverlap(query.ranges, rangeFrom(record.position[0])) !== undefined &&
    (query.isFailedOnly !== true || (record.hold !== undefined && verdictOf(record) !== "clean")) &&
    isMatchUntil(query, record, record.endedWallMs)
  );
}

/** Applies the filters that finished and live claims have in common. */
export function isMatchUntil(query: HistoryQuery, record: LiveRecord, toWallMs: number): boolean {
  const { isWanted, token, fence } = query;
  return (
    isInPeriod(query, record.requestedWallMs, toWallMs) &&
    (token === undefined || record.token === token) &&
    (fence === undefined || record.hold?.fence === fence) &&
    record.resources.some((resource) => isWanted(resourceNameOf(resource)))
  );
}

/** Returns how many of the line's claims are on wanted names, and whether there may be more. */
export function countOmitted(query: RangedQuery, line: Omissions): { count: number; isMore: boolean } {
  const { isFailedOnly = false } = query;
  const own = rangeFrom(line.firstRevision ?? line.position[0], line.position[0]);
  const range = findOverlap(query.ranges, own);
  if (
    range === undefined ||
    (isFailedOnly && line.hasFailures !== true) ||
    !isInPeriod(query, line.fromWallMs, line.toWallMs) ||
    !mayWantSome(query, line.names)
  )
    return { count: 0, isMore: false };
  const count = line.omitted.reduce((sum, [name, ofName]) => sum + (query.isWanted(name) ? ofName : 0), 0);
  const isMore = line.families.some(query.mayWant);
  return contains(range, own) && !isFailedOnly
    ? { count, isMore }
    : { count: 0, isMore: isMore || count > 0 };
}

/** A gap after `untilWallMs` matters too: a claim that ended in it may have begun at any earlier time. */
export function gapsFor(query: RangedQuery, gaps: readonly Gap[]): readonly Gap[] {
  return gaps.filter(
    (gap) =>
      gap.toWallMs >= query.sinceWallMs &&
      mayWantSome(query, gap.names) &&
      findOverlap(query.ranges, gap) !== undefined,
  );
}
