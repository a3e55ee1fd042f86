/** Turns the parameters of a history request into a query that matches only what the caller may read. */

import { allNames, type Caller, createRoleFilter, isAllowed } from "../../../../api/access.ts";
import type { HistoryRequest } from "../../../../api/schemas.ts";
import { trimName } from "../../../../base/trim-name.ts";
import type { HistoryQuery, NameFilter, NameSet, Position, Present } from "../../../history/contract.ts";
import { groupOf, stemOf } from "../../../history/name-sets.ts";
import type { HoldfastNode } from "../../../node/contract.ts";
import { invalid } from "../render/problems.ts";
import { createTextFilter, parseLimit } from "../request/list-params.ts";

/** A client whose clock is ahead must still find the live claims at what it takes for the present. */
const clientAheadMs = 300_000;

export function parseQuery(parameters: HistoryRequest, caller: Caller, present: () => Present): HistoryQuery {
  const { name, at, since = at, until = at, token, fence, latest, cursor } = parameters;
  if (name !== undefined && parameters.prefix !== undefined)
    throw invalid("name", "cannot be combined with `prefix`");
  if (name !== undefined && parameters.contains !== undefined)
    throw invalid("name", "cannot be combined with `contains`");
  if (parameters.group === "true" && name?.includes("*") !== true)
    throw invalid("group", "requires a `name` such as orders/*");
  if (at !== undefined && (parameters.since ?? parameters.until) !== undefined)
    throw invalid("at", "cannot be combined with `since` or `until`");
  const limit = parseLimit(parameters.limit);
  const sinceWallMs = since === undefined ? 0 : parseTime(at === undefined ? "since" : "at", since);
  const untilWallMs = until === undefined ? Infinity : parseTime("until", until);
  if (untilWallMs < sinceWallMs) throw invalid("until", "must not be before `since`");
  return {
    ...nameFilterOf(parameters, caller),
    present: parameters.live === "true" && cursor === undefined ? present : undefined,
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
  { name, group, contains = "", prefix: given = "" }: HistoryRequest,
  caller: Caller,
): NameFilter {
  const prefix = name === undefined ? given : trimName(name);
  const mayRead = createRoleFilter(caller, "read");
  if (group === "true") return groupFilterOf(`~${prefix}`, caller);
  if (name !== undefined)
    return {
      prefix,
      isExact: true,
      isWanted: (other) => other === prefix,
      mayWant: (start) => prefix.startsWith(start),
      wantsAll: () => false,
    };
  const matches = createTextFilter(contains);
  const readable = caller.grants.filter(({ role }) => isAllowed(role, "read"));
  return {
    prefix,
    isWanted: (other) => other.startsWith(prefix) && matches(other) && mayRead(other),
    // No name contains a NUL, so only a grant on a prefix can match.
    wantsAll: (start) => start.startsWith(prefix) && matches(start) && mayRead(`${start}\0`),
    mayWant: (start) =>
      overlaps(start, prefix) && readable.some(({ names }) => names === allNames || overlaps(start, names)),
  };
}

function groupFilterOf(group: NameSet, caller: Caller): NameFilter {
  const wider = nameFilterOf({ prefix: stemOf(group) }, caller);
  return {
    ...wider,
    wholeGroup: wider.wantsAll(wider.prefix) ? group : undefined,
    isWanted: (name) => wider.isWanted(name) && groupOf(name) === group,
    wantsAll: () => false,
  };
}

/** Returns true if some name starts with both strings. */
function overlaps(a: string, b: string): boolean {
  return a.startsWith(b) || b.startsWith(a);
}

function parseTime(parameter: string, text: string): number {
  const wallMs = Date.parse(text);
  if (Number.isNaN(wallMs) || !isCalendarDay(text.slice(0, 10)))
    throw invalid(parameter, "must be a timestamp such as 2027-01-31T02:00:00Z");
  return wallMs;
}

/** `Date.parse` takes February 30 for a day in March. */
function isCalendarDay(day: string): boolean {
  return new Date(day).getUTCDate() === Number(day.slice(-2));
}

/** The schema has checked the format. */
function parseCursor(cursor: string): Position {
  const [revision, ordinal] = cursor.split(".");
  return [Number(revision), Number(ordinal)];
}

/** A follower's cluster time advances only with entries, so add the time for which it has since been current. */
export function presentOf(node: HoldfastNode): Present {
  const wallMs = Date.now();
  const { state } = node.staleView();
  const clusterTimeMs =
    node.leaderView()?.clusterTimeMs ?? state.now + currentUntilMs(node, wallMs) - state.wallMs;
  return { state, clusterTimeMs, wallMs: wallMs + clientAheadMs };
}

/** Returns the wall time up to which the node is known to have applied every committed entry. */
export function currentUntilMs(node: HoldfastNode, nowMs: number): number {
  const { stalenessMs, isBootstrapped } = node.status();
  return stalenessMs === undefined || !isBootstrapped
    ? node.staleView().state.wallMs
    : nowMs - Math.ceil(stalenessMs);
}
