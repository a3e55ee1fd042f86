/**
 * API response types, derived from the response schemas. They are separate from the internal records, which
 * can change independently. Durations are remaining or elapsed milliseconds of cluster time. String fields
 * ending in `At` or `Since` are informational wall-clock times. Absent values are omitted, never null. Pure.
 */
import type { ErrorCode } from "./errors.ts";
import type { ResponseName, responseSchemas } from "./responses.ts";
import type { Value } from "./schema.ts";
type ResponseOf<Name extends ResponseName> = Value<(typeof responseSchemas)[Name], typeof responseSchemas>;
/**
 * An RFC 9457 problem document (`application/problem+json`), plus machine-readable fields specific to each
 * code.
 */
export interface ProblemBody {
    readonly type: string;
    readonly title: string;
    readonly status: number;
    /** Human-readable explanation, including how to resolve the problem. */
    readonly detail: string;
    /** The request ID, also sent in `Holdfast-Request-Id`. */
    readonly instance: string;
    readonly code: ErrorCode;
    readonly retryable: boolean;
    readonly retryAfterMs?: number;
    readonly [field: string]: unknown;
}
/** A validation error. `path` is a JSON pointer into the body, or the name of a path or query parameter. */
export type FieldError = NonNullable<ProblemView["errors"]>[number];
/** A problem document with every field that any error code can add. */
export type ProblemView = ResponseOf<"Problem">;
export type SessionView = ResponseOf<"Session">;
export type EndedSessionView = ResponseOf<"EndedSession">;
/**
 * A hold that ended without being released by its session. Reported in every response until the client
 * acknowledges it with `seen`.
 */
export type EndedHold = ResponseOf<"EndedHold">;
export type KeepAliveView = ResponseOf<"KeepAlive">;
export type RevokeView = KeepAliveView["revokes"][number];
export type ClaimView = ResponseOf<"Claim">;
export type HeldClaimView = ResponseOf<"HeldClaim">;
export type WaitingClaimView = ResponseOf<"WaitingClaim">;
export type EndedClaimView = ResponseOf<"EndedClaim">;
export type ResourceView = ResponseOf<"Resource">;
/** A claim that blocks another claim. If `heldMs` is absent, the blocking claim is itself waiting. */
export type BlockerView = ResponseOf<"Blocker">;
/** What a holder is waiting for, and which claims block it. */
export type WaitsForView = ResponseOf<"Wait">;
/** The ended hold that is still keeping a lock unavailable. */
export type EndedHolderView = NonNullable<WaitingClaimView["delayedBy"]>;
export type LockView = ResponseOf<"Lock">;
export type SemaphoreView = ResponseOf<"Semaphore">;
export type HolderView = LockView["holders"][number];
export type PermitHolderView = SemaphoreView["holders"][number];
export type WireMetadata = HolderView["metadata"];
/** The locks and semaphores with the longest holds and waits, longest first. */
export type OldestView = ResponseOf<"Oldest">;
/** A state change of one claim, as reported by `GET /v1/changes`. */
export type ChangeView = ResponseOf<"Change">;
/** A revoked hold that is still in its grace period. */
export type RevokedView = ResponseOf<"Revoked">;
export type NoteView = ResponseOf<"Note">;
export type NoteReservationView = ResponseOf<"NoteReservation">;
export type RemovedNotesView = ResponseOf<"RemovedNotes">;
/** A note written by a holder. */
export type NotedView = ResponseOf<"Noted">;
/** Any event in a `GET /v1/changes` response. */
export type FeedEventView = ChangeView | RevokedView | NotedView;
export type ChangesView = ResponseOf<"Changes">;
export type HistoryView = ResponseOf<"History">;
/** A finished claim, as reported by `GET /v1/history`. */
export type HistoryClaimView = ResponseOf<"FinishedClaim">;
export type LiveClaimView = ResponseOf<"LiveClaim">;
export type HistoryStatsView = ResponseOf<"HistoryStats">;
export type NameStatsView = ResponseOf<"NameStats">;
export type HistoryGapView = ResponseOf<"HistoryGap">;
export type JobView = ResponseOf<"Job">;
export type JobRunView = ResponseOf<"JobRun">;
export type AttemptStartView = ResponseOf<"AttemptStart">;
export type JobsView = ResponseOf<"Jobs">;
export type RemovedJobView = ResponseOf<"RemovedJob">;
export type HandBackView = ResponseOf<"HandBack">;
export type EndedHandBackView = ResponseOf<"EndedHandBack">;
export type CheckView = ResponseOf<"CheckResult">;
export type ClusterView = ResponseOf<"Cluster">;
export type MemberView = ResponseOf<"Member">;
export type QuotaView = ResponseOf<"Quota">;
export type JoinerView = ResponseOf<"Joiner">;
export type ConfigurationView = ResponseOf<"Configuration">;
export type MembersChange = ResponseOf<"MembersChange">;
export type QuorumView = ResponseOf<"Quorum">;
export type SnapshotView = ResponseOf<"Snapshot">;
export type SettingsView = ResponseOf<"Settings">;
export type TokenView = ResponseOf<"Token">;
export type EndedSessionsView = ResponseOf<"EndedSessions">;
/** `name` and `id` are absent if the caller presented no token. */
export type WhoamiView = ResponseOf<"Whoami">;
export interface ListView<T> {
    readonly items: readonly T[];
    /** Absent on the last page. */
    readonly cursor?: string;
}
export {};
