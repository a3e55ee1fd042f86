/**
 * The library's errors. An unavailable lock, an unreachable cluster and an unknown outcome each have their
 * own class. Code should match on `code`; `message` is meant for humans and suggests what to do.
 */
import type { BlockerView, EndedHolderView } from "../../../api/types.ts";
import { type RawResponse } from "./responses.ts";
/** Base class of the errors that the client reports for lock and cluster operations. */
export declare abstract class HoldfastError extends Error {
    /** A stable error code: one from docs/reference/errors.md, or one defined by the library. */
    abstract readonly code: string;
    /** True if retrying the same call unchanged may succeed. */
    abstract readonly retryable: boolean;
    /**
     * The HTTP status for this error. Frameworks such as Express and Fastify respond with it when a handler
     * throws the error.
     */
    get statusCode(): number;
}
/**
 * Returns true if retrying the work may succeed: the error either reports a lost lock or is marked retryable.
 */
export declare function isWorthRetrying(error: unknown): boolean;
/**
 * The lock or permits did not become available in time. Nothing was acquired, and the request is no longer
 * queued.
 */
export declare class NotAcquiredError extends HoldfastError {
    readonly name = "NotAcquiredError";
    /** `locked` if the call did not wait, or `wait-timeout` if `waitMs` elapsed in the queue. */
    readonly code: "locked" | "wait-timeout";
    readonly retryable = true;
    get statusCode(): number;
    /**
     * Why the lock was not acquired, or undefined if the cluster gave no reason:
     * - `held`, `queue-ahead`, `lock-delay`, `hand-back` or `capacity`: the resource was unavailable.
     * - `superseded`: a newer call with the same `latest` key replaced this one.
     * - `deadlock`: waiting would never end. `blockedBy` lists the wait-for cycle.
     */
    readonly reason: string | undefined;
    /** The claims that blocked this call. */
    readonly blockedBy: readonly BlockerView[];
    /**
     * Milliseconds until the lock becomes available. Set only if it is in lock-delay or hand-back, for example
     * because its last holder crashed.
     */
    readonly availableInMs: number | undefined;
    /** The hold that left the lock in lock-delay or hand-back, and why that hold ended. */
    readonly delayedBy: EndedHolderView | undefined;
    constructor(name: string, details: Pick<NotAcquiredError, "code"> & Partial<Pick<NotAcquiredError, "reason" | "blockedBy" | "availableInMs" | "delayedBy">> & {
        /**
         * The `sessionRef` of the requesting session. Needed because labels are not unique and cannot
         * identify a session.
         */
        readonly ownRef?: string;
        /**
         * The cluster's explanation. If set, the message shows it instead of describing the first blocking
         * claim.
         */
        readonly detail?: string;
    });
}
/**
 * The lock was held but can no longer be relied on. Check the fencing token on any writes. Another client may
 * have acquired the lock while your work was still running.
 */
export declare class LockLostError extends HoldfastError {
    readonly name = "LockLostError";
    readonly code = "lock-lost";
    readonly retryable = false;
    /** The name of the lock or semaphore. */
    readonly lock: string;
    /**
     * True if the hold has definitely ended. False if only the client-side deadline has passed. In that case,
     * the cluster may or may not have ended the hold.
     */
    readonly certain: boolean;
    /**
     * Why the lock was lost: `lapsed` (no renewal succeeded in time), `max-hold`, `session-expired`,
     * `session-killed`, `closed`, …
     */
    readonly reason: string;
    /** The operator's reason for killing the session or revoking the hold. */
    readonly note: string | undefined;
    constructor(lock: string, details: Pick<LockLostError, "certain" | "reason"> & {
        readonly note?: string | undefined;
        /** Why the last renewal failed. */
        readonly why?: string | undefined;
    });
}
/**
 * No node could serve the request, because none is reachable or there is no leader. The request had no effect
 * and never will.
 */
export declare class UnavailableError extends HoldfastError {
    readonly name = "UnavailableError";
    readonly code = "unavailable";
    readonly retryable = true;
}
/** The request may have reached a node, and its outcome is unknown. */
export declare class IndeterminateError extends HoldfastError {
    readonly name = "IndeterminateError";
    readonly code = "indeterminate";
    readonly retryable = true;
}
/** The job of a `once` call succeeded, but that was not recorded. The next caller may run it again. */
export declare class NotRecordedError extends HoldfastError {
    readonly name = "NotRecordedError";
    readonly code = "not-recorded";
    readonly retryable = false;
    constructor(lock: string, cause: Error);
}
/** The enclosing callback already holds, or is waiting for, this lock, so the call would deadlock. */
export declare class AlreadyHeldError extends HoldfastError {
    readonly name = "AlreadyHeldError";
    readonly code = "already-held";
    readonly retryable = false;
}
/** The cluster rejected the request. `code` gives the reason. */
export declare class RefusedError extends HoldfastError {
    readonly name = "RefusedError";
    readonly code: string;
    readonly retryable: boolean;
    /** The error response body. Some fields depend on the code (docs/reference/errors.md). */
    readonly problem: Readonly<Record<string, unknown>>;
    constructor(problem: Readonly<Record<string, unknown>>);
}
/** Returns the body of a successful response. Throws RefusedError for any other response. */
export declare function expectView<View extends object>(response: RawResponse): View;
/** The client has been closed. */
export declare class ClosedError extends HoldfastError {
    readonly name = "ClosedError";
    readonly code = "closed";
    readonly retryable = false;
}
