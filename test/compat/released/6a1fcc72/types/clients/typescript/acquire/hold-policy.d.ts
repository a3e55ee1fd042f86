/**
 * Decides who releases a hold, what must be polled, and who closes its session. The
 * library's `Hold` and the CLI both follow this one result. Pure.
 */
import type { SessionKind } from "../values/session-kind.ts";
/**
 * Whose claim it is. With every scope but `caller`, other processes may use the same session and owner, and the
 * acquire also succeeds if that owner already holds the resources.
 */
export type ClaimScope = 
/** One caller's, in a private session. */
"caller"
/** A named holder's, which keeps it. */
 | "named-holder"
/** Its session's, as with `holdfast acquire`. The command that acquired it may release it. */
 | "session"
/** Permits that one process of a named holder releases itself. */
 | "process"
/** A run's, which releases it when its command exits (see `isRunClaim`). */
 | "run"
/** Like `run`, but the run can retry under a new owner, and so does not poll while its owner is waiting. */
 | "separable-run";
export interface HoldFacts {
    readonly session: SessionKind;
    readonly scope: ClaimScope;
    /** True if the hold existed before the request, which therefore acquired nothing. */
    readonly isReused: boolean;
}
export interface HoldPolicy {
    /** An `earlier-holder` is the enclosing run or the named holder whose hold the caller reuses. */
    readonly releasedBy: "caller" | "named-holder" | "earlier-holder";
    /** True if a run must poll the claim: another process will release it, which renewals do not report. */
    readonly watchesClaim: boolean;
    /** True if a run must renew early to notice a loss. A named holder's next renewal may be an hour away. */
    readonly watchesSession: boolean;
    /** True if this process closes the session, and acknowledges the hold's loss. */
    readonly closesSession: boolean;
}
export declare function holdPolicyOf({ session, scope, isReused }: HoldFacts): HoldPolicy;
export declare function isRunScope(scope: ClaimScope): boolean;
