/**
 * The client's view of a lease: how long it is valid, when to renew it, and which claims the cluster has
 * ended. Pure: this module takes elapsed milliseconds (`elapsed.ts`) and returns data. It never reads a clock
 * or sends a request. The CLI and the library share this state machine, so client-side lease validity is
 * implemented only once. See Guarantees §1 rule 9 and §2.
 */
import type { EndedHold, RevokeView } from "../../../api/types.ts";
import { type FailedTry } from "./lapse.ts";
/**
 * The phase of a session's lease. The last two are final.
 * - `healthy`: renewals are on time.
 * - `jeopardy`: a renewal is overdue, but the lease is still valid.
 * - `unknown`: the deadline passed without a renewal, and the cluster may or may not have ended the session.
 * - `lost`: the cluster reported that the session has ended.
 */
export type LeasePhase = "healthy" | "jeopardy" | "unknown" | "lost";
/** The lease granted by a create-session or keepalive response. */
export interface LeaseGrant {
    /** The TTL minus the safety margin, measured from when the request was sent. */
    readonly leaseMs: number;
    readonly ttlMs: number;
    readonly renewAfterMs: number;
    /** The response's revision, which can be sent back as `seen`. 0 if the response had none. */
    readonly revision: number;
    /**
     * Holds that the cluster has ended and the client has not acknowledged yet. They are repeated in every
     * response.
     */
    readonly ended: readonly EndedHold[];
    /** Holds with a pending revocation. They are repeated in every response. Older clusters omit this field. */
    readonly revokes?: readonly RevokeView[];
}
/** A pending revocation of a hold. */
export interface Revoke {
    readonly claimId: string;
    /** The hold is invalid from this time on. */
    readonly untilMs: number;
    /** The operator's reason. */
    readonly note: string;
}
/** A claim that ended without being released or cancelled by its own session. */
interface ClaimEnd {
    readonly claimId: string;
    readonly reason: string;
    /**
     * The revision at which the claim ended. Sending it as `seen` confirms that the client has stopped using
     * the claim.
     */
    readonly revision: number;
    /**
     * The lease deadline just before the client learned that the claim had ended. The cluster blocks other
     * clients until this deadline (hand-back, Guarantees §4). The response that reports the ended claim renews
     * the session, but does not extend this deadline.
     */
    readonly knownUntilMs: number;
    /** The operator's reason, if any. */
    readonly note?: string;
    /** When the client first received a response reporting that the claim had ended. */
    readonly reportedAtMs: number;
}
/** All times are elapsed milliseconds on the same clock. */
export interface Lease {
    readonly phase: LeasePhase;
    /**
     * All of the session's holds are invalid from this time on. Invariant: it never decreases, and is fixed
     * once the lease has ended.
     */
    readonly validUntilMs: number;
    /**
     * Approximately when the cluster will expire the session if it is not renewed. A release after this time is
     * pointless.
     */
    readonly ttlUntilMs: number;
    readonly leaseMs: number;
    /**
     * The send time of the last successful renewal. If the renewal was retried, this is the time of its first
     * try.
     */
    readonly renewedAtMs: number;
    /** The earliest time to send the next renewal. */
    readonly renewAtMs: number;
    /**
     * When the pending renewal was first sent; retries do not change it. Undefined if the last renewal
     * succeeded.
     */
    readonly renewingSinceMs: number | undefined;
    /** True while a renewal request is in flight. */
    readonly isRenewing: boolean;
    /**
     * The latest timestamp of any input so far. An input with an earlier timestamp is clamped to this value.
     */
    readonly nowMs: number;
    readonly revision: number;
    /**
     * Ended claims that the cluster still reports, plus those first reported within the last `endRememberedMs`.
     */
    readonly ended: readonly ClaimEnd[];
    readonly revokes: readonly Revoke[];
    /** The latest failure at each address since the last renewal. */
    readonly tries: readonly FailedTry[];
    /** The client's longest stall since `renewedAtMs`. */
    readonly stall: {
        readonly ms: number;
        readonly untilMs: number;
    } | undefined;
    /** Why the lease has ended. In the `lost` phase, this is the cluster's explanation. */
    readonly detail: string | undefined;
    /** The reason and the operator's note, if the cluster gave them. */
    readonly end: Omit<LeaseEnd, "detail">;
}
/** How and why a session ended, as reported by the cluster. */
export interface LeaseEnd {
    /** A human-readable explanation. */
    readonly detail: string;
    /** `expired`, `closed` or `killed`. Undefined if the cluster no longer remembers the session. */
    readonly reason?: string | undefined;
    /** The operator's reason for killing the session. */
    readonly note?: string | undefined;
}
export type LeaseInput = 
/** Time has passed, including `stalledMs` in which the client could not run. */
{
    readonly kind: "checked";
    readonly nowMs: number;
    readonly stalledMs?: number;
}
/** One try has failed, but the keepalive continues. */
 | ({
    readonly kind: "try-failed";
    readonly nowMs: number;
} & FailedTry)
/**
 * A keepalive was sent. Only one may be in flight, because the lease in the next response is measured from
 * this keepalive's send time.
 */
 | {
    readonly kind: "sent";
    readonly nowMs: number;
} | {
    readonly kind: "responded";
    readonly nowMs: number;
    readonly grant: LeaseGrant;
}
/** The request got no response, or an inconclusive one. */
 | {
    readonly kind: "no-response";
    readonly nowMs: number;
    readonly stalledMs?: number;
}
/** 404 or 410: the session has ended, or is unknown to the cluster. */
 | ({
    readonly kind: "gone";
    readonly nowMs: number;
} & LeaseEnd);
/** Why a claim can no longer be relied on. */
export type LeaseOver = 
/** No renewal succeeded in time. `why` is the explanation from `lapse.ts`. */
{
    readonly kind: "lapsed";
    readonly why?: string;
}
/** The cluster reported that the session has ended. */
 | ({
    readonly kind: "session-ended";
} & LeaseEnd)
/** The cluster ended the claim without a request from its session. */
 | {
    readonly kind: "claim-ended";
    readonly reason: string;
    /** The operator's reason, if any. */
    readonly note?: string | undefined;
    /**
     * True if the client inferred from its own clock that the claim has ended. The cluster ends the claim
     * at about the same time.
     */
    readonly isForeseen?: true;
};
/** The state of one claim of the session. */
export type ClaimStatus = {
    readonly kind: "held";
    readonly phase: "healthy" | "jeopardy";
    readonly untilMs: number;
}
/** `knownUntilMs` is the lease deadline just before the client learned of the claim's end. */
 | {
    readonly kind: "over";
    readonly over: LeaseOver;
    readonly knownUntilMs: number;
};
/** Delay between retries of a renewal. */
export declare const retryEveryMs = 200;
/**
 * Returns the initial lease from a create-session request or the first keepalive. The request was sent at
 * `sentAtMs` and completed at `nowMs`.
 */
export declare function beginLease(start: {
    readonly grant: LeaseGrant;
    readonly sentAtMs: number;
    readonly nowMs: number;
}): Lease;
/** Applies one input. Checks the deadline first, so a response that arrives too late has no effect. */
export declare function stepLease(before: Lease, input: LeaseInput): Lease;
/** Moves a lease to a clock that is `byMs` ahead of its own, such as another thread's. */
export declare function shiftLease(lease: Lease, byMs: number): Lease;
export declare function isOver({ phase }: Lease): boolean;
/** Returns true if a keepalive should be sent now. */
export declare function isDue(lease: Lease): boolean;
/**
 * Returns the earliest time at which a hold will expire if no further response arrives: either the lease
 * deadline or a revocation deadline.
 */
export declare function nextEndMs({ validUntilMs, revokes, nowMs }: Lease): number;
/** Returns when to check the lease next if nothing else happens, or undefined if it has ended. */
export declare function wakeAtMs(lease: Lease): number | undefined;
/**
 * Returns the status of a claim that the cluster reported as held. If `claimId` is undefined, returns the
 * status of the session.
 */
export declare function claimStatusOf(lease: Lease, claimId: string | undefined): ClaimStatus;
export {};
