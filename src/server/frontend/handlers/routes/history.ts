/**
 * GET /v1/history: the finished claims in this node's journal. Any node serves this route, even without a
 * leader. A cursor is valid on every node, because a claim has the same position on all of them.
 */
import { allNames, type Caller, createRoleFilter, isAllowed } from "../../../../api/access.ts";
import type { HistoryRequest } from "../../../../api/schemas.ts";
import type { HistoryClaimView, HistoryGapView, HistoryView } from "../../../../api/types.ts";
import { trimName } from "../../../../base/trim-name.ts";
import type { ClaimRecord, Gap, HistoryPage, HistoryQuery, Position } from "../../../history/contract.ts";
import { recordedName } from "../../../history/records.ts";
import type { Exchange } from "../exchange.ts";
import { runHistorySearch } from "../load-shedding/scans.ts";
import { invalid } from "../render/problems.ts";
import { wallTime } from "../render/views.ts";
import { demandRole } from "../request/authorize.ts";

const limitMax = 1_000;
const defaultLimit = 100;

export function getHistory(exchange: Exchange): void {
  const { context, node, request } = exchange;
  const parameters = request.query as HistoryRequest;
  if (parameters.name !== undefined) demandRole(request.caller, "read", parameters.name);
  const query = parseQuery(parameters, request.caller);
  const history = context.options.history?.();
  if (history === undefined)
    return exchange.reject(
      "not-found",
      "This node keeps no history: node.historyBytes is 0, or its log reports a history-error.",
    );
  exchange.reportStaleness();
  const asOf = { node: context.options.name, revision: node.staleView().revision, at: wallTime(Date.now()) };
  const mayRead = createRoleFilter(request.caller, "read");
  runHistorySearch(exchange, history.search(query), (page) =>
    exchange.respond(200, { ...asOf, ...pageView(page, mayRead) } satisfies HistoryView),
  );
}

function parseQuery(parameters: HistoryRequest, caller: Caller): HistoryQuery {
  const { name, at, since = at, until = at, token, fence, latest, cursor } = parameters;
  if (name !== undefined && parameters.prefix !== undefined)
    throw invalid("name", "cannot be combined with `prefix`");
  if (at !== undefined && (parameters.since ?? parameters.until) !== undefined)
    throw invalid("at", "cannot be combined with `since` or `until`");
  const limit = Number(parameters.limit ?? defaultLimit);
  if (limit < 1 || limit > limitMax) throw invalid("limit", `must be between 1 and ${limitMax}`);
  const sinceWallMs = since === undefined ? 0 : parseTime(at === undefined ? "since" : "at", since);
  const untilWallMs = until === undefined ? Infinity : parseTime("until", until);
  if (untilWallMs < sinceWallMs) throw invalid("until", "must not be before `since`");
  return {
    ...nameFilterOf(parameters, caller),
    sinceWallMs,
    untilWallMs,
    token,
    fence: fence === undefined ? undefined : Number(fence),
    isFailedOnly: parameters.failed === "true",
    isLatestOnly: latest === "true",
    before: cursor === undefined ? undefined : parseCursor(cursor),
    limit,
  };
}

function nameFilterOf(
  { name, prefix: given = "" }: HistoryRequest,
  caller: Caller,
): Pick<HistoryQuery, "prefix" | "isExact" | "isWanted" | "mayWant"> {
  const prefix = name === undefined ? given : trimName(name);
  const mayRead = createRoleFilter(caller, "read");
  if (name !== undefined)
    return {
      prefix,
      isExact: true,
      isWanted: (other) => other === prefix,
      mayWant: (start) => prefix.startsWith(start),
    };
  const readable = caller.grants.filter(({ role }) => isAllowed(role, "read"));
  return {
    prefix,
    isWanted: (other) => other.startsWith(prefix) && mayRead(other),
    mayWant: (start) =>
      overlaps(start, prefix) && readable.some(({ names }) => names === allNames || overlaps(start, names)),
  };
}

/** Returns true if some name starts with both strings. */
function overlaps(a: string, b: string): boolean {
  return a.startsWith(b) || b.startsWith(a);
}

function parseTime(parameter: string, text: string): number {
  const wallMs = Date.parse(text);
  if (Number.isNaN(wallMs)) throw invalid(parameter, "must be a timestamp such as 2027-01-31T02:00:00Z");
  return wallMs;
}

/** The schema has checked the format. */
function parseCursor(cursor: string): Position {
  const [revision, ordinal] = cursor.split(".");
  return [Number(revision), Number(ordinal)];
}

function pageView(
  { records, omitted, mayOmitMore, gaps, next }: HistoryPage,
  mayRead: (name: string) => boolean,
): Omit<HistoryView, "node" | "revision" | "at"> {
  return {
    items: records.map((record) => recordView(record, mayRead)),
    omitted,
    ...(mayOmitMore && { mayOmitMore }),
    gaps: gaps.map(gapView),
    ...(next && { cursor: next.join(".") }),
  };
}

/** Leaves out the resources of a multi-lock claim that the caller may not read. */
function recordView(record: ClaimRecord, mayRead: (name: string) => boolean): HistoryClaimView {
  const { claimId, sessionRef, label, token, waitedMs, hold, reason, exitCode } = record;
  const { outcome, cause, jobKey, revokeReason } = record;
  return {
    resources: record.resources.filter((resource) => mayRead(recordedName(resource))),
    label,
    ...(token !== undefined && { token }),
    requestedAt: wallTime(record.requestedWallMs),
    waitedMs,
    ...(hold && { fence: hold.fence, heldSince: wallTime(hold.wallMs), heldMs: hold.ms }),
    endedAt: wallTime(record.endedWallMs),
    reason,
    ...(exitCode !== undefined && { exitCode }),
    ...(outcome !== undefined && { outcome }),
    ...(cause !== undefined && { cause }),
    ...(jobKey !== undefined && { jobKey }),
    ...(revokeReason !== undefined && { revokeReason }),
    claimId,
    sessionRef,
    revision: record.position[0],
  };
}

function gapView({ reason, afterRevision, throughRevision, fromWallMs, toWallMs }: Gap): HistoryGapView {
  const from = fromWallMs > 0 && { from: wallTime(fromWallMs) };
  return { reason, ...from, to: wallTime(toWallMs), afterRevision, throughRevision };
}
