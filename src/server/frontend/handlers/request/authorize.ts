/**
 * Decides whether a caller may access a route and a resource name. `listener/authenticate.ts` determines the
 * caller's identity and permissions.
 */
import { type AccessRole, allNames, type Caller, hasRole } from "../../../../api/access.ts";
import { decodePathPart } from "../../../../api/names.ts";
import { routeResponses } from "../../../../api/route-responses.ts";
import { type MatchedRoute, type RouteId, routeOf } from "../../../../api/routes.ts";
import {
  accessDenialOf,
  expiredToken,
  hasExpired,
  type Identified,
  unknownTokenOf,
} from "../../listener/authenticate.ts";
import type { Exchange } from "../exchange.ts";
import { type Problem, ProblemError } from "../render/problems.ts";

const tokensJustSynced: Problem = {
  code: "no-leader",
  detail: "This node's tokens were out of date when the request arrived. Retry the request.",
};

/** The authorization result, determined before the request body is read. */
export interface Authorization {
  /** An unidentified caller has no permissions. */
  readonly caller: Caller;
  /** The reason why the caller is denied access to this route, if any. */
  readonly problem: Problem | undefined;
  /**
   * True if the caller lacks a permission according to this node's token data, which may be stale. The
   * request is rejected only after a linearizable read (`rejectAfterConfirmedRead`).
   */
  readonly needsConfirmedRead: boolean;
}

export function authorize(identified: Identified, match: MatchedRoute): Authorization {
  if ("problem" in identified)
    return { caller: { grants: [] }, problem: identified.problem, needsConfirmedRead: false };
  const { caller } = identified;
  const { problem, needsConfirmedRead = false } = routeRejectionOf(caller, match) ?? {};
  return { caller, problem: needsConfirmedRead ? undefined : problem, needsConfirmedRead };
}

/** The reason why a caller is denied access to a route. */
export interface RouteRejection {
  readonly problem: Problem;
  /** True if the rejection depends on this node's copy of the token, which may be stale. */
  readonly needsConfirmedRead: boolean;
}

export function routeRejectionOf(caller: Caller, match: MatchedRoute): RouteRejection | undefined {
  const { by } = routeResponses[match.id];
  const needsCluster = by === "read" || by === "write";
  const { isUnsure = false, realm } = caller;
  const lacking = missingPermission(caller, match);
  if (lacking === undefined && !(isUnsure && needsCluster)) return undefined;
  const problem = isUnsure || lacking === undefined ? unknownTokenOf(caller) : lacking;
  return { problem, needsConfirmedRead: needsCluster && (isUnsure || realm !== undefined) };
}

/**
 * Rejects a request that failed authorization against possibly stale token data. Only the leader is sure to
 * have the latest tokens, so this rechecks the caller after a quorum has confirmed this node's leadership. On
 * a follower, the request is redirected instead. If the caller turns out to be authorized, it is told to retry.
 */
export function rejectAfterConfirmedRead(
  exchange: Exchange,
  identify: () => Identified,
  match: MatchedRoute,
): void {
  exchange.readConfirmed(() => {
    const identified = identify();
    if ("problem" in identified) return exchange.problem(identified.problem);
    exchange.problem(routeRejectionOf(identified.caller, match)?.problem ?? tokensJustSynced);
  });
}

/**
 * Re-identifies the caller of a long-running request. Rejects the request and returns undefined if the caller
 * is no longer authorized. For example, the caller's token may have been deleted.
 */
export function reauthorize(
  exchange: Exchange,
  { identify, match }: { readonly identify: () => Identified; readonly match: MatchedRoute },
): Caller | undefined {
  const identified = identify();
  if ("caller" in identified) {
    const { caller } = identified;
    if (!isBarredByExpiry(caller, match.id) && hasRole(caller, routeOf(match.id).needs)) return caller;
  }
  rejectAfterConfirmedRead(exchange, identify, match);
  return undefined;
}

/**
 * Returns an error if the caller lacks the role for this route. Names in the body are checked when they are
 * parsed (`demandRole`).
 */
function missingPermission(caller: Caller, { id, param }: MatchedRoute): Problem | undefined {
  const { needs, path, isOfAll = false } = routeOf(id);
  if (needs === "none") return undefined;
  if (isBarredByExpiry(caller, id)) return expiredToken;
  const isNamed = path.includes("{name}");
  // For claim routes, the handler checks the claim's resource names.
  const isOfClaim = path.startsWith("/v1/claims/");
  if (isOfAll || needs === "admin" || (needs === "operate" && !isNamed && !isOfClaim))
    return accessDenialOf(caller, needs, allNames);
  return accessDenialOf(caller, needs, isNamed ? (decodePathPart(param) ?? "") : undefined);
}

/** Routes that accept an expired token, so that token expiry never causes a holder to lose its lock. */
const holderRoutes: ReadonlySet<RouteId> = new Set([
  "whoami",
  "get-session",
  "keep-alive",
  "close-session",
  "get-session-claims",
  "get-claim",
  "release-claim",
  "shrink-claim",
  "write-note",
  "reserve-note",
  "start-attempt",
  "report-job",
  "sign-claim",
  "batch",
]);

/**
 * Routes that accept an expired token while it has a session, so that its claims survive a failover. The
 * handlers accept an acquire only for an existing claim, and a lock's view only for a holder.
 */
const continuationRoutes: ReadonlySet<RouteId> = new Set([
  "acquire-lock",
  "acquire-semaphore",
  "claim",
  "get-lock",
  "get-cluster",
  "connect",
]);

function isBarredByExpiry(caller: Caller, id: RouteId): boolean {
  if (!hasExpired(caller) || holderRoutes.has(id)) return false;
  return !continuationRoutes.has(id) || caller.hasSession?.() !== true;
}

/**
 * Throws a ProblemError unless the caller still has the `acquire` role for a resource that it holds. Accepts
 * an expired token.
 */
export function demandOfHolder(caller: Caller, name: string): void {
  const lacking = accessDenialOf(caller, "acquire", name);
  if (lacking !== undefined) throw new ProblemError(lacking);
}

/**
 * Throws a ProblemError unless the caller has the required role, for the resource `name` if one is given.
 * With a `name`, an expired token is rejected too, because such a request starts a new operation.
 */
export function demandRole(caller: Caller, needed: AccessRole, name?: string): void {
  const lacking =
    name !== undefined && hasExpired(caller) ? expiredToken : accessDenialOf(caller, needed, name);
  if (lacking !== undefined) throw new ProblemError(lacking);
}
