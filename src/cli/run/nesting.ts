/**
 * Nested runs share the session and owner of the outermost run, so that the cluster can detect deadlocks
 * among them. However, a hold covers only the commands nested inside the run that acquired it. Sibling runs,
 * for example under `make -j`, exclude each other like any two clients.
 */

import type { ClaimView, HeldClaimView } from "../../api/types.ts";
import { hasResource, holdOfOwner } from "../../clients/typescript/acquire/index.ts";
import { isRunClaim } from "../../clients/typescript/session/index.ts";
import { namesIn, parseProblem, resourcesIn } from "../../clients/typescript/values/index.ts";
import { mustSucceed } from "../api-failure.ts";
import { type ClaimRequest, claim, type HeldClaim } from "../claims.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { fetchEnclosingClaims, type NestingParts } from "./enclosing-claims.ts";
import { newOwner } from "./session.ts";

/** Returns the enclosing runs' claims that are still held, outermost first. Rejects with CliError. */
export async function enclosingHolds(
  parts: NestingParts,
  signal?: AbortSignal,
): Promise<readonly HeldClaimView[]> {
  const responses = await fetchEnclosingClaims(parts, signal);
  // Skip claims that belong to another cluster or token.
  const found = responses.filter(({ status }) => status !== 404 && status !== 403);
  return found.map((response) => mustSucceed<ClaimView>(response).body).filter((one) => one.state === "held");
}

export function lockNamesOf({ resources }: HeldClaimView): readonly string[] {
  return resources.flatMap((resource) => ("lock" in resource ? [resource.lock] : []));
}

export interface EnclosingHolds {
  readonly holds: readonly HeldClaimView[];
  /** When the holds were requested, on the session's clock. */
  readonly sentAtMs: number;
}

/**
 * Acquires a run's claim, or finds the enclosing hold that covers the request. Nested runs inherit the
 * returned `owner`.
 */
export async function claimNested(
  request: ClaimRequest & { readonly owner: string },
  enclosing: EnclosingHolds,
): Promise<HeldClaim & { readonly owner: string }> {
  const { session, wanted } = request;
  const holds = enclosing.holds.filter(({ sessionRef }) => sessionRef === session.ref);
  const covered = coverOf(request, { ...enclosing, holds });
  if (covered !== undefined) return { ...covered, owner: request.owner };
  if (session.kind === "named") return { ...(await claim(request)), owner: request.owner };
  // If an enclosing run holds the same lock, use that hold's owner, so that the cluster rejects an upgrade
  // from shared to exclusive as a deadlock.
  const names = namesIn(wanted);
  const upgraded = holds.find((hold) => lockNamesOf(hold).some((name) => names.includes(name)));
  const owner = upgraded?.owner ?? request.owner;
  const scope = upgraded === undefined ? "separable-run" : "run";
  try {
    return { ...(await claim({ ...request, owner, scope })), owner };
  } catch (error) {
    // An owner can wait for only one claim at a time.
    const isBehindSibling =
      upgraded === undefined && error instanceof CliError && error.failure.code === "already-waiting";
    if (!isBehindSibling && !isHeldBySibling(error, holds)) throw error;
    const own = newOwner(session);
    return { ...(await claim({ ...request, owner: own })), owner: own };
  }
}

/**
 * Finds an enclosing hold that covers the request. The check is done client-side because an enclosing run may
 * have a different owner. For a named holder's own holds, the cluster does the check instead.
 */
function coverOf(request: ClaimRequest, { holds, sentAtMs }: EnclosingHolds): HeldClaim | undefined {
  const { session, wanted } = request;
  const locks = resourcesIn(wanted).filter((resource) => "lock" in resource);
  const view = holds
    .filter(({ claimId }) => session.kind !== "named" || isRunClaim(claimId))
    .find((one) => locks.some((lock) => hasResource(one, lock)));
  if (view === undefined) return undefined;
  const hold = holdOfOwner(session, request, view, sentAtMs);
  if (hold instanceof Error)
    throw new CliError({ exitCode: exitCodes.notAcquired, code: "already-held", detail: hold.message });
  return hold && { hold, view };
}

/**
 * Returns true if the claim was rejected only because of a sibling run's hold. Sibling runs share an owner,
 * so the cluster treats them as one thread that would wait for itself.
 */
function isHeldBySibling(error: unknown, enclosing: readonly HeldClaimView[]): boolean {
  if (!(error instanceof CliError)) return false;
  const { code, body } = error.failure;
  if (code !== "already-held" && code !== "deadlock") return false;
  const problem = parseProblem(body);
  // The last claim of a wait-for cycle is the one held by this run's owner.
  const held = code === "deadlock" ? problem.blockedBy?.at(-1)?.claimId : problem.claimId;
  return isRunClaim(held) && enclosing.every(({ claimId }) => claimId !== held);
}
