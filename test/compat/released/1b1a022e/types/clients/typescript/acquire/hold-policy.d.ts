/**
 * Decides who releases a hold, how its outcome is reported, what must be polled, and who closes its session. The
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
/** The claims of the `holdfast run` commands that enclose this process. */
export interface EnclosingClaims {
    readonly claimIds: readonly string[];
    /** Those under which an enclosing run has started an attempt of a monitored job. */
    readonly monitoredClaimIds: readonly string[];
}
export interface HoldFacts {
    readonly claimId: string;
    readonly session: SessionKind;
    readonly scope: ClaimScope;
    /** True if the hold existed before the request, which therefore acquired nothing. */
    readonly isReused: boolean;
    readonly enclosing?: EnclosingClaims | undefined;
}
export interface HoldPolicy {
    /** An `earlier-holder` is the enclosing run or the named holder whose hold the caller reuses. */
    readonly releasedBy: "caller" | "named-holder" | "earlier-holder";
    /**
     * How the caller reports its outcome:
     * - `release`: in the release.
     * - `step`: in a request of its own, because the hold continues.
     * - `step-if-monitored`: likewise, but only for a monitored job. The enclosing run reports its own outcome,
     *   which is not that of each command inside it.
     * - `none`: not at all, because that would end the enclosing run's attempt.
     */
    readonly report: "release" | "step" | "step-if-monitored" | "none";
    /** False if the caller is part of an enclosing run's attempt. */
    readonly canStartAttempt: boolean;
    /** True if a run must poll the claim: another process will release it, which renewals do not report. */
    readonly watchesClaim: boolean;
    /** True if a run must renew early to notice a loss. A named holder's next renewal may be an hour away. */
    readonly watchesSession: boolean;
    /** True if this process closes the session, and acknowledges the hold's loss. */
    readonly closesSession: boolean;
}
export declare function holdPolicyOf({ claimId, session, scope, isReused, enclosing }: HoldFacts): HoldPolicy;
export declare function isRunScope(scope: ClaimScope): boolean;
