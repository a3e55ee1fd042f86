/**
 * Decides what follows the final response to a request that opens a session. The cases are in
 * test/conformance/rules/sessions.json.
 */
import { type ApiResponse, problemOf } from "../values/responses.ts";
import { grantIn } from "./keepalive.ts";
import type { LeaseGrant } from "./lease.ts";

export interface OpeningFacts {
  /** The time since the request's first try. */
  readonly elapsedMs: number;
  /** True if the request follows a `resend` step. */
  readonly isResent: boolean;
  /** True if the client has adopted another cluster since the first try. */
  readonly isReplaced: boolean;
  /** True if no other session will do, as for a named holder. */
  readonly hasFixedId: boolean;
}

export type OpeningStep =
  | { readonly kind: "use"; readonly grant: LeaseGrant }
  /** Little of the lease is left, and the same request renews it. */
  | { readonly kind: "resend" }
  /** The response may be from the old cluster, so the session must be opened in the new one. */
  | { readonly kind: "restart" }
  /** A try whose response was lost opened the session, and it has ended since. */
  | { readonly kind: "new-id" }
  | { readonly kind: "fail" };

export function nextOpeningStep(response: ApiResponse, facts: OpeningFacts): OpeningStep {
  const { elapsedMs, isResent, isReplaced, hasFixedId } = facts;
  if (isReplaced) return { kind: "restart" };
  const grant = grantIn(response);
  if (grant === undefined)
    return { kind: problemOf(response).code === "session-expired" && !hasFixedId ? "new-id" : "fail" };
  return isResent || 2 * elapsedMs < grant.leaseMs ? { kind: "use", grant } : { kind: "resend" };
}
