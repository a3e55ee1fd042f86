/**
 * Fills the gaps of one member's result from the other members. A claim has the same position on all of them, so
 * a member can be asked for exactly the missing revisions. Performs no I/O.
 */
import type { Coverage, HistoryPage, HistoryQuery, HistorySummary, RevisionRange } from "./contract.ts";
import { intersect, isLocal, isUnrecorded } from "./gaps.ts";
import { overlaps, union } from "./ranges.ts";
import { PageRecords } from "./search.ts";
import { summaryLimits } from "./summary.ts";
import { Tally } from "./tally.ts";
import { Totals } from "./totals.ts";

/** Asks a member to run the same query: for the finished claims in `ranges`, or else in full. */
export interface MemberQuery {
  readonly member: string;
  readonly ranges?: readonly RevisionRange[];
}

/** Yields queries, and receives their results, or undefined if a member did not respond. */
export type Merging<Result> = Generator<MemberQuery, Result, Result | undefined>;

export function* completePage(
  own: HistoryPage,
  members: readonly string[],
  query: HistoryQuery,
): Merging<HistoryPage> {
  let page = own;
  for (const member of members) {
    const ranges = union(page.gaps.filter(isLocal));
    if (ranges.length === 0) break;
    const other = yield { member, ranges };
    if (other !== undefined && hasReached(other, ranges)) page = mergePages(page, other, query);
  }
  return page;
}

function hasReached({ revision }: Coverage, ranges: readonly RevisionRange[]): boolean {
  return ranges.every(({ throughRevision }) => throughRevision <= revision);
}

function mergePages(own: HistoryPage, other: HistoryPage, query: HistoryQuery): HistoryPage {
  const page = new PageRecords(query);
  const distinct = new Map([...other.records, ...own.records].map((one) => [one.position.join(), one]));
  for (const record of distinct.values()) page.add(record, JSON.stringify(record).length);
  page.endAt(own.next);
  page.endAt(other.next);
  const records = page.trim();
  const gaps = own.gaps.flatMap((gap) =>
    isLocal(gap) ? other.gaps.filter((one) => overlaps(gap, one)).map((one) => intersect(gap, one)) : [gap],
  );
  // If the page became shorter, the next one counts some of the same omissions.
  const omitted = page.floor === own.next ? own.omitted : 0;
  return {
    ...own,
    records,
    omitted,
    mayOmitMore: own.mayOmitMore || other.mayOmitMore || omitted < own.omitted + other.omitted,
    gaps: gaps.filter((gap) => page.covers([gap.throughRevision, Infinity])),
    next: page.floor,
  };
}

export function* completeSummary(own: HistorySummary, members: readonly string[]): Merging<HistorySummary> {
  let summary = own;
  const responsive = new Set(members);
  for (const member of members) {
    const ranges = union(summary.gaps.filter(isUnrecorded));
    if (ranges.length === 0) break;
    const other = yield { member, ranges };
    if (other === undefined) responsive.delete(member);
    else if (hasReached(other, ranges)) summary = addSummaries(summary, other);
  }
  // A gap can begin within a block whose records are sampled. A member without that gap counts the whole block.
  const isSplit = summary !== own && (!countsAll(summary) || summary.gaps.length > 0);
  for (const member of isSplit || summary.gaps.some(isLocal) ? responsive : []) {
    const other = yield { member };
    if (other === undefined || other.revision < own.revision) continue;
    if (other.gaps.some(({ reason }) => reason !== "restored")) continue;
    if (countsAll(other)) return other;
    // No member has exact totals for the time before an upgrade from release 0.4.0.
    if (claimsIn(other) > claimsIn(summary)) summary = other;
  }
  return summary;
}

function countsAll({ omitted, mayOmitMore, mayOmitRefusals }: HistorySummary): boolean {
  return omitted === 0 && !mayOmitMore && !mayOmitRefusals;
}

function claimsIn({ rows }: HistorySummary): number {
  return rows.reduce((sum, row) => sum + Totals.decode(row).claims, 0);
}

function addSummaries(own: HistorySummary, other: HistorySummary): HistorySummary {
  const since = [own, other].flatMap(({ widened }) => widened.sinceWallMs ?? []);
  const until = [own, other].flatMap(({ widened }) => widened.untilWallMs ?? []);
  return {
    ...own,
    rows: new Tally(summaryLimits, [...own.rows, ...other.rows]).encode(),
    widened: {
      ...(since.length > 0 && { sinceWallMs: Math.min(...since) }),
      ...(until.length > 0 && { untilWallMs: Math.max(...until) }),
    },
    omitted: own.omitted + other.omitted,
    mayOmitMore: own.mayOmitMore || other.mayOmitMore,
    mayOmitRefusals: own.mayOmitRefusals || other.mayOmitRefusals,
    gaps: [...own.gaps.filter((gap) => !isUnrecorded(gap)), ...other.gaps],
  };
}
