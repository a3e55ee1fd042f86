/** Renders the results of history queries. */
import { resourceNameOf } from "../../../../api/names.ts";
import type {
  HistoryClaimView,
  HistoryGapView,
  HistoryStatsView,
  HistoryView,
  LiveClaimView,
  NameStatsView,
} from "../../../../api/types.ts";
import { verdictOf } from "../../../../base/job-outcomes.ts";
import { compareStrings } from "../../../../base/order.ts";
import type {
  ClaimRecord,
  Coverage,
  Gap,
  HistoryPage,
  HistorySummary,
  LiveRecord,
  NameSet,
} from "../../../history/contract.ts";
import { withGap } from "../../../history/gaps.ts";
import { stemOf } from "../../../history/name-sets.ts";
import { compareContention, Totals } from "../../../history/totals.ts";
import { wallTime } from "../render/views.ts";

type MayRead = (name: string) => boolean;
type Body<View> = Omit<View, "node" | "revision" | "at" | "completeUntil">;

export function pageView(page: HistoryPage, mayRead: MayRead): Body<HistoryView> {
  const { records, live, next } = page;
  const liveView = (record: LiveRecord): LiveClaimView => ({
    state: record.hold === undefined ? "waiting" : "held",
    ...claimView(record, mayRead),
  });
  return {
    items: records.map((record) => finishedView(record, mayRead)),
    ...(live && {
      live: live
        .toReversed()
        .sort((a, b) => b.requestedWallMs - a.requestedWallMs)
        .map(liveView),
    }),
    ...coverageView(page),
    ...(next && { cursor: next.join(".") }),
  };
}

export function summaryView(summary: HistorySummary, limit: number): Body<HistoryStatsView> {
  const { rows, widened, mayOmitRefusals } = summary;
  const ranked = rows
    .map((row) => ({ names: row[0], totals: Totals.decode(row) }))
    .sort(
      (a, b) => compareContention(a.totals, b.totals) || compareStrings(a.names.slice(1), b.names.slice(1)),
    );
  const others = rows.map(([names]) => names).filter((names) => names[0] === "^");
  const mayShare = (names: NameSet, other: NameSet): boolean =>
    stemOf(names).startsWith(stemOf(other)) || (names[0] === "~" && stemOf(other).startsWith(stemOf(names)));
  return {
    items: ranked.slice(0, limit).map(({ names, totals }) => ({
      ...totalsView(names, totals),
      ...(names[0] !== "^" && others.some((other) => mayShare(names, other)) && { partial: true }),
    })),
    more: Math.max(0, rows.length - limit),
    ...(widened.sinceWallMs !== undefined && { countedSince: wallTime(widened.sinceWallMs) }),
    ...(widened.untilWallMs !== undefined && { countedUntil: wallTime(widened.untilWallMs) }),
    ...(mayOmitRefusals && { mayOmitRefusals }),
    ...coverageView(summary),
  };
}

function totalsView(names: NameSet, totals: Totals): NameStatsView {
  const { holds, heldMs, medianWaitMs, longestWaitMs, timeouts, losses, failures, waitedMs, refusals, live } =
    totals;
  const kind = names[0] === "=" ? "name" : names[0] === "~" ? "group" : "others";
  const name = names.slice(1) + (kind === "others" ? "**" : "");
  return {
    name,
    holds,
    heldMs,
    medianWaitMs,
    longestWaitMs,
    timeouts,
    losses,
    failures,
    waitedMs,
    refusals,
    live,
    kind,
  };
}

function coverageView({
  omitted,
  mayOmitMore,
  mayOmitLive,
  gaps,
}: Coverage): Pick<HistoryView, "omitted" | "mayOmitMore" | "mayOmitLive" | "gaps"> {
  return {
    omitted,
    ...(mayOmitMore && { mayOmitMore }),
    ...(mayOmitLive === true && { mayOmitLive }),
    // A response does not name the consumers, so combine their gaps.
    gaps: gaps
      .map((gap): Gap => ({ ...gap, names: undefined }))
      .reduce(withGap, [])
      .map(gapView),
  };
}

/** Leaves out the resources of a multi-lock claim that the caller may not read. */
function claimView(record: LiveRecord, mayRead: MayRead): Omit<LiveClaimView, "state"> {
  const { claimId, sessionRef, label, token, waitedMs, hold } = record;
  return {
    resources: record.resources.filter((resource) => mayRead(resourceNameOf(resource))),
    label,
    ...(token !== undefined && { token }),
    requestedAt: wallTime(record.requestedWallMs),
    ...(record.isEstimated && { estimated: true }),
    waitedMs,
    ...(record.isStandby && { standby: true }),
    ...(hold && { fence: hold.fence, heldSince: wallTime(hold.wallMs), heldMs: hold.ms }),
    claimId,
    sessionRef,
  };
}

function finishedView(record: ClaimRecord, mayRead: MayRead): HistoryClaimView {
  const { reason, exitCode, jobKey, revokeReason } = record;
  const { outcome, cause } = outcomeOf(record);
  return {
    ...claimView(record, mayRead),
    endedAt: wallTime(record.endedWallMs),
    reason,
    ...(exitCode !== undefined && { exitCode }),
    ...(outcome !== undefined && { outcome }),
    ...(cause !== undefined && { cause }),
    ...(jobKey !== undefined && { jobKey }),
    ...(revokeReason !== undefined && { revokeReason }),
    revision: record.position[0],
  };
}

/**
 * A holder cannot report on a hold that the cluster has ended, so the reason decides. This outcome is not stored,
 * because every expired lock would then take space from the job runs.
 */
function outcomeOf(record: ClaimRecord): Pick<ClaimRecord, "outcome" | "cause"> {
  const { hold, outcome, reason } = record;
  if (outcome !== undefined || hold === undefined || verdictOf(record) !== "lost") return record;
  return reason === "max-hold" || reason === "revoked"
    ? { outcome: "terminated", cause: reason }
    : { outcome: "lost" };
}

function gapView({ reason, afterRevision, throughRevision, fromWallMs, toWallMs }: Gap): HistoryGapView {
  const from = fromWallMs > 0 && { from: wallTime(fromWallMs) };
  return { reason, ...from, to: wallTime(toWallMs), afterRevision, throughRevision };
}
