/**
 * The caller's view of a held lock or permits: the fencing token, the remaining validity, and an abort signal
 * for a lost hold. Validity is determined from the client's own clock. It is therefore correct even right
 * after the process was suspended or blocked. The library never reacquires a lost hold automatically. See
 * Guarantees §1 rule 9.
 */
/// <reference lib="esnext.disposable" preserve="true" />
import type { HeldClaimView } from "../../../api/types.ts";
import type { NoteHold } from "../protocol/notes.ts";
import type { OutcomeReport } from "../protocol/outcome-reports.ts";
import type { ClientSession, Dependent } from "../session/session.ts";
import { LockLostError } from "../values/errors.ts";
import { type LockResource, type PermitsResource } from "../values/resources.ts";
import { type ApiResponse } from "../values/responses.ts";
import { type HoldFacts, type HoldPolicy } from "./hold-policy.ts";
/**
 * The state of a hold:
 * - `healthy`: renewals are on time.
 * - `jeopardy`: a renewal is overdue, but the lock is still held.
 * - `unknown`: the client's own deadline has passed, and the cluster may or may not have ended the hold.
 * - `lost`: the cluster ended the hold.
 * - `released`: the caller released it.
 */
export type LockState = "healthy" | "jeopardy" | "unknown" | "lost" | "released";
/** A granted lock, set of permits, or atomic multi-lock acquisition. */
export interface Lock {
    /** The name of the lock or semaphore. For a multi-lock acquisition, all names separated by commas. */
    readonly name: string;
    /**
     * The fencing token, which increases with every grant. Send it with each request to the protected resource.
     * The resource should reject any token lower than the highest token seen so far.
     */
    readonly fence: number;
    /**
     * A string that identifies this grant. The protected resource can verify it with
     * `POST /v1/sequencers:check`.
     */
    readonly sequencer: string;
    /** The sequencer of each lock and semaphore, by name. */
    readonly sequencers: Readonly<Record<string, string>>;
    /**
     * The slot numbers of the permits. Empty unless the permits were requested with `slots`. Each number is at
     * least 0, less than the capacity, and unique among current holders.
     */
    readonly slots: readonly number[];
    /**
     * Returns the sequencer signed by the cluster, for use with a resource that cannot trust its clients.
     * `createFenceGuard({ keys })` verifies the signature without contacting the cluster. Rejects with
     * RefusedError if the cluster has no certificates. For a multi-lock acquisition, `name` selects the lock
     * (default: the first).
     */
    signedSequencer(name?: string): Promise<string>;
    /**
     * The lock's note: the last value written through this hold, or else the value left by the previous holder.
     * Empty if there is none. For a multi-lock acquisition, this is the first lock's note.
     */
    readonly note: string;
    /** Inside `once`, the job's key. With a schedule, this is the scheduled time, such as `2027-01-04T03:00:00Z`. */
    readonly jobKey?: string | undefined;
    /** The note of each lock, by name. */
    readonly notes: Readonly<Record<string, string>>;
    /**
     * Writes the lock's note, which is passed on to the next holder. An empty string removes the note. Writes
     * are applied in call order, and before any later `release`. For a multi-lock acquisition, `name` selects
     * the lock (default: the first).
     *
     * Rejects like `release`. Also rejects with RefusedError if the note is too long or the hold is not an
     * exclusive hold on a lock.
     */
    write(text: string, name?: string): Promise<void>;
    /** The log index of the grant. Any read at this revision or later reflects the grant. */
    readonly revision: number;
    readonly claimId: string;
    /** The lock's mode. Undefined for a semaphore. */
    readonly mode?: "exclusive" | "shared";
    readonly state: LockState;
    /**
     * Set while an operator's revoke is pending: the hold ends in `remainingMs`. The client learns of a revoke
     * with its next renewal.
     */
    readonly revocation: {
        readonly reason: string;
        readonly remainingMs: number;
    } | undefined;
    /**
     * Aborted with a LockLostError when the hold can no longer be relied on. Releasing the lock does not abort
     * it.
     */
    readonly signal: AbortSignal;
    /**
     * Returns how long the hold remains valid if no further renewal succeeds, or 0 if it is no longer valid.
     */
    remainingMs(): number;
    /**
     * Throws LockLostError if the hold has been released or can no longer be relied on. Reads the clock, so it
     * is accurate even after a blocking call.
     */
    assertHeld(): void;
    /**
     * Releases the lock or permits. Idempotent. If the client has the `as` option, only permits from
     * `withPermits` are released, and the named holder keeps everything else.
     *
     * Rejects with LockLostError if the hold had already been lost, because the work may have run unprotected.
     * Rejects with IndeterminateError or UnavailableError if no node confirmed the release. The client then
     * retries in the background.
     */
    release(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
export interface HoldOptions extends Pick<HoldFacts, "scope" | "isReused"> {
    readonly session: ClientSession;
    /** The names of all locks and semaphores in the hold. */
    readonly names: readonly string[];
    readonly claim: HeldClaimView;
    /** When the request that returned `claim` was sent, on the session's clock. */
    readonly sentAtMs: number;
    /** Called once, when the hold is lost or released. */
    readonly ended?: ((loss?: LockLostError) => void) | undefined;
}
export declare class Hold implements Lock, Dependent {
    #private;
    readonly name: string;
    readonly names: readonly string[];
    readonly fence: number;
    readonly sequencer: string;
    readonly revision: number;
    readonly claimId: string;
    readonly mode?: "exclusive" | "shared";
    /** The `maxHoldMs` deadline on the session's clock, or Infinity if there is none. */
    readonly untilMs: number;
    /** Called when the hold is lost, and when its release has settled. */
    onEnd: ((isReleased: boolean) => void) | undefined;
    /** Set if the release continues in the background. Resolves once it is confirmed or the lease has run out. */
    retriedRelease: Promise<void> | undefined;
    /** How the work has ended. The release carries it. */
    outcome: OutcomeReport | undefined;
    /** Runs before the release of a hold that the cluster may still have, although it is lost here. */
    beforeLateRelease: (() => Promise<void> | undefined) | undefined;
    jobKey: string | undefined;
    constructor(options: HoldOptions);
    /**
     * Returns a LockLostError if the hold is lost. The first time it detects the loss, it also aborts the
     * signal and calls `ended`.
     */
    checkLoss(): LockLostError | undefined;
    get session(): ClientSession;
    get facts(): HoldFacts;
    get policy(): HoldPolicy;
    /** Undefined until `release` is called. */
    get releasing(): Promise<void> | undefined;
    get state(): LockState;
    get revocation(): Lock["revocation"];
    get signal(): AbortSignal;
    /** Whether the hold is still valid. Unlike `checkLoss`, does not report a loss to listeners. */
    get isHeld(): boolean;
    remainingMs(): number;
    assertHeld(): void;
    /** Ends the hold because its client is closing. */
    closeDown(): void;
    get sequencers(): Readonly<Record<string, string>>;
    get slots(): readonly number[];
    signedSequencer(name?: string): Promise<string>;
    get note(): string;
    get notes(): Readonly<Record<string, string>>;
    write(text: string, name?: string): Promise<void>;
    /** Makes this hold count as lost if `other` is lost. */
    dependOn(other: Lock): void;
    noteHold(lock: string): NoteHold;
    /** Sends a write of the lock's note after the earlier ones, and before any later release. */
    writeInOrder(lock: string, send: (hold: NoteHold) => Promise<ApiResponse>): Promise<void>;
    /** Returns the error for a rejected request under this hold. */
    failureIn(response: ApiResponse): Promise<Error>;
    release(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
/**
 * Returns the name that the cluster granted for the requested `name`. The two can differ because the cluster
 * trims names: `nightly ` becomes `nightly`.
 */
export declare function grantedName({ resources }: HeldClaimView, name: string): string;
/**
 * Returns true if the claim covers the requested resource. For a lock, the held mode must cover the requested
 * mode. For permits, the claim must hold at least the requested number.
 */
export declare function hasResource(claim: HeldClaimView, requested: LockResource | PermitsResource): boolean;
