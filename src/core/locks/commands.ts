/**
 * Commands for the lock machine, as plain data. The proposer resolves all defaults, random IDs and wall-clock
 * times, so applying a command is deterministic (Guarantees rules 7, 8).
 */

import type { JobOutcome, TerminationCause } from "../../base/job-outcomes.ts";
import type { SettingName, Settings } from "./settings.ts";

/**
 * Key-value pairs, sorted by key. Used for session and claim metadata, token grants, and the value of a Redis
 * key.
 */
export type Metadata = readonly (readonly [string, string])[];

export function isSameMetadata(a: Metadata, b: Metadata): boolean {
  return a.length === b.length && a.every(([key, value], i) => b[i]?.[0] === key && b[i][1] === value);
}

export type LockMode = "exclusive" | "shared";

/** One resource that a claim requests. */
export type ResourceRequest = LockRequest | SemaphoreRequest;

export interface LockRequest {
  readonly kind: "lock";
  readonly name: string;
  readonly mode: LockMode;
}

export interface SemaphoreRequest {
  readonly kind: "semaphore";
  readonly name: string;
  /** At least 1. Permits are granted all at once or not at all. */
  readonly permits: number;
  /**
   * The capacity to use if the semaphore has to be created. An existing semaphore must have the same
   * capacity.
   */
  readonly capacity: number | undefined;
  /** True if the claim requests slot numbers for its permits. Undefined in old entries. */
  readonly isNumbered?: true | undefined;
}

/** A command to which the proposer has not yet added the wall-clock time. */
export type UnstampedCommand =
  | BootstrapCommand
  | AdvanceTimeCommand
  | OpenSessionCommand
  | KeepAliveCommand
  | CloseSessionCommand
  | KillCommand
  | RevokeCommand
  | EndHandBackCommand
  | AcquireCommand
  | ReleaseCommand
  | ShrinkCommand
  | WriteNoteCommand
  | ReserveNoteCommand
  | RemoveNotesCommand
  | StartAttemptCommand
  | StartJobCommand
  | ReportJobCommand
  | RemoveJobCommand
  | ForgetClaimsCommand
  | CancelCommand
  | SetSemaphoreCommand
  | DeleteSemaphoreCommand
  | SetSettingsCommand
  | SetTokenCommand
  | DeleteTokenCommand
  | ChangeKeysCommand
  | RaiseFenceCommand
  | RaiseVersionCommand;

export type Command = UnstampedCommand & Stamped;

interface Stamped {
  /** The proposer's wall clock, in Unix milliseconds. Informational only. */
  readonly wallMs: number;
}

/**
 * Bootstraps the state. Proposed by the cluster's first leader and applied once, before any other command. In
 * a restored cluster, the command preserves the existing settings and never lowers the fencing token counter.
 */
export interface BootstrapCommand {
  readonly kind: "found";
  readonly clusterId: string;
  readonly firstFence: number;
  readonly settings: Settings;
}

/** Raises the fencing token counter, and never lowers it. Each new leader proposes it (Guarantees §6). */
interface RaiseFenceCommand {
  readonly kind: "raise-fence";
  readonly fence: number;
}

/** Advances cluster time, so that expired deadlines are handled. */
interface AdvanceTimeCommand {
  readonly kind: "advance-time";
}

/** Frees the memory of remembered claims. Only the leader proposes it. */
export interface ForgetClaimsCommand {
  readonly kind: "forget-claims";
  /** How many numbered claims to forget, besides the claims that exceed `rememberedClaims`. */
  readonly count: number;
  /** How many claims with free-form IDs to forget. Undefined in old entries. */
  readonly freeFormCount?: number | undefined;
}

export interface OpenSessionCommand {
  readonly kind: "open-session";
  readonly sessionId: string;
  /** Public identifier of the session: 16 hex digits of a cryptographic hash of its ID. */
  readonly sessionRef: string;
  readonly ttlMs: number;
  readonly lockDelayMs: number | undefined;
  readonly label: string;
  readonly metadata: Metadata;
  /**
   * Realm of the token that opens the session (`realmOf`). Undefined for the initial admin token, for
   * anonymous callers, and in old entries.
   */
  readonly realm?: string | undefined;
  /** True if `ttlMs` is the cluster's default, which may differ for a retry. Undefined in old entries. */
  readonly isTtlDefault?: boolean | undefined;
  /** Makes the session a step lease for this hold. Undefined in old entries. */
  readonly stepOf?: OwnClaim | undefined;
}

/** Renews many sessions in one entry. */
interface KeepAliveCommand {
  readonly kind: "keep-alive";
  readonly items: readonly KeepAliveItem[];
}

export interface KeepAliveItem {
  readonly sessionId: string;
  /**
   * Revision of the latest keepalive or open-session response whose `ended` list the client has processed. 0
   * if there is none.
   */
  readonly seen: number;
}

export interface CloseSessionCommand {
  readonly kind: "close-session";
  readonly sessionId: string;
  /**
   * The session's creation time. A named holder's session ID can be reused, so without this field a delayed
   * duplicate of the command could close a later session.
   */
  readonly createdWallMs?: number | undefined;
}

/**
 * An operator ends another client's session, identified by its ref. With `kill-gone-session`, the operator
 * also asserts that the client has stopped. The session's locks are then freed without waiting for the lease
 * to expire. A `kill-gone-session` may follow a `kill-session` for the same session.
 */
export type KillCommand = KillCommandOf<"kill-session"> | KillCommandOf<"kill-gone-session">;

interface KillCommandOf<Kind> {
  readonly kind: Kind;
  readonly sessionRef: string;
  /** The operator's human-readable reason. */
  readonly note: string;
}

/** An operator ends one claim, held or waiting. */
export interface RevokeCommand {
  readonly kind: "revoke";
  readonly claimId: string;
  /** Grace period before a hold ends. */
  readonly inMs: number;
  /** The operator's human-readable reason. */
  readonly note: string;
  /** The operator asserts that the holder has stopped working. */
  readonly isGone: boolean;
  /** Restricts the command to one hold, because a claim ID can be reused. Undefined in old entries. */
  readonly fence?: number | undefined;
}

/** An operator asserts that the holder of an ended hold has stopped. Its claim and session may be forgotten. */
export interface EndHandBackCommand {
  readonly kind: "end-hand-back";
  /** One of the hold's resources. */
  readonly name: string;
  /** Identifies the hold. Fencing tokens are never reused, so a duplicate cannot affect another hold. */
  readonly fence: number;
  /** The operator's human-readable reason. */
  readonly note: string;
}

/** Maximum number of resources in one claim. */
export const resourcesMax = 64;

/** The options of a claim, apart from its resources. */
export interface ClaimTerms {
  readonly lockDelayMs: number | undefined;
  /** Maximum duration of the hold, measured from the grant. At least 1. */
  readonly maxHoldMs: number | undefined;
  /**
   * Minimum time after the grant during which the lock or permits stay unavailable, regardless of when and
   * how the hold ends. Undefined in old entries.
   */
  readonly minHoldMs: number | undefined;
  /**
   * ID of a claim that the session holds. If set, the new claim skips the queue for locks that the session
   * already holds in shared mode (`isJoined`). Undefined in old entries.
   */
  readonly beside?: string | undefined;
  /**
   * Coalescing key. Among claims for the same resources with the same key, only the newest keeps waiting. The
   * newest claim inherits the replaced claim's queue position. Undefined in old entries.
   */
  readonly latest?: string | undefined;
  /**
   * For a claim that is resubmitted after losing its queue position, the revision of the original claim. Used
   * to decide which of two claims with the same `latest` key is newer.
   */
  readonly latestSince?: number | undefined;
  /**
   * Ranks claims with the same `latest` key, for example by build number. The claim with the highest number
   * keeps waiting, regardless of arrival order. Undefined in old entries.
   */
  readonly latestNumber?: number | undefined;
  /** The requesting thread or task. Without an owner, each claim counts as its own thread. */
  readonly owner: string | undefined;
  readonly metadata: Metadata;
  /** Whether to cancel the claim if its client disconnects while it is waiting. */
  readonly cancelOnDisconnect: boolean;
}

/** Returns a complete set of terms, in which any omitted terms are unset. */
export function termsOf(given: Partial<ClaimTerms>): ClaimTerms {
  const { lockDelayMs, maxHoldMs, minHoldMs, beside, latest, latestSince, latestNumber, owner } = given;
  const { metadata = [], cancelOnDisconnect = false } = given;
  return {
    lockDelayMs,
    maxHoldMs,
    minHoldMs,
    beside,
    latest,
    latestSince,
    latestNumber,
    owner,
    metadata,
    cancelOnDisconnect,
  };
}

export function areSameTerms(a: ClaimTerms, b: ClaimTerms): boolean {
  return (
    a.lockDelayMs === b.lockDelayMs &&
    a.maxHoldMs === b.maxHoldMs &&
    a.minHoldMs === b.minHoldMs &&
    a.beside === b.beside &&
    a.latest === b.latest &&
    a.latestSince === b.latestSince &&
    a.latestNumber === b.latestNumber &&
    a.owner === b.owner &&
    a.cancelOnDisconnect === b.cancelOnDisconnect &&
    isSameMetadata(a.metadata, b.metadata)
  );
}

export interface AcquireCommand extends ClaimTerms {
  readonly kind: "acquire";
  readonly sessionId: string;
  readonly claimId: string;
  /** At least one resource, with distinct names, granted atomically. Exactly one in old entries. */
  readonly resources: readonly ResourceRequest[];
  /** 0 is a try-lock. */
  readonly waitMs: number;
  /** True for a campaign, whose wait is not a sign of contention. Undefined in old entries. */
  readonly isStandby?: boolean | undefined;
  /** The numbers of the session's claims that the client will not retry. Undefined in old entries. */
  readonly acks?: readonly number[] | undefined;
  /**
   * True for a scheduled run (`stale-runs.ts`). `latest` then identifies its schedule, and `latestNumber` is its
   * scheduled time. Undefined in old entries.
   */
  readonly isScheduled?: boolean | undefined;
}

/** Identifies a claim, and the session that must own it. */
export interface OwnClaim {
  readonly sessionId: string;
  readonly claimId: string;
}

export interface ReleaseCommand extends OwnClaim {
  readonly kind: "release";
  /**
   * Exit code of the command that ran under the hold. It is not stored in the state, only in each node's
   * history. Undefined in old entries.
   */
  readonly exitCode?: number | undefined;
  /** Undefined for a plain release, and in old entries. */
  readonly report?: JobReport | undefined;
}

/** How the work under a hold ended. */
export interface JobReport {
  readonly outcome: JobOutcome;
  readonly cause?: TerminationCause | undefined;
  readonly exitCode?: number | undefined;
  /** The key of a `once` job, or the number of a `newer` job. */
  readonly key?: string | undefined;
  /** The end of the work's stderr, or its error's message. Undefined in old entries. */
  readonly error?: string | undefined;
}

/** Starts an attempt (`attempts.ts`). See `Attempt` for the fields. */
export interface StartAttemptCommand extends OwnClaim {
  readonly kind: "start-attempt";
  readonly attemptId: string;
  readonly isStep: boolean;
  readonly leaseRef: string | undefined;
  readonly key: string | undefined;
  /** The job's lock. May be undefined if the claim has only one. */
  readonly name: string | undefined;
  /** Makes the lock a monitored job. */
  readonly overdueAfterMs: number | undefined;
  /** The leader's limit on the number of monitored jobs. */
  readonly jobsMax: number;
  /** Requires `key` and `overdueAfterMs`. */
  readonly schedule: ScheduledStart | undefined;
  /** The attempt is due only if this is not done. Undefined with a schedule, and in old entries. */
  readonly marker?: JobMarker | undefined;
}

/** What the success of a run-once job records. */
export interface JobMarker {
  /** A key, or the digits of a number, which becomes the lock's note. */
  readonly text: string;
  readonly isKey: boolean;
  /** As in `WriteNoteCommand`. */
  readonly bytesMax: number | undefined;
}

/** One scheduled time, and the one after it. */
export interface Occurrence {
  readonly wallMs: number;
  readonly nextWallMs: number;
}

export interface ScheduledStart extends Occurrence {
  readonly expression: string;
  readonly timeZone: string;
  /** True if the zone is the host's default, which must not replace the job's. */
  readonly isZoneDefaulted: boolean;
  /** Whether the attempt is due even if its key is done. */
  readonly isRerun: boolean;
  /** As `bytesMax` in `WriteNoteCommand`. */
  readonly noteBytesMax: number | undefined;
}

/** Makes the claim's lock a monitored job, and starts an attempt without an ID (`jobs.ts`). */
export interface StartJobCommand extends OwnClaim {
  readonly kind: "start-job";
  readonly overdueAfterMs: number;
  /** The leader's limit on the number of monitored jobs. */
  readonly jobsMax: number;
  readonly isStep?: boolean | undefined;
}

/** Reports the end of work whose hold continues, such as a named holder's step. */
export interface ReportJobCommand extends OwnClaim {
  readonly kind: "report-job";
  readonly report: JobReport;
  /** Undefined in old entries. */
  readonly attemptId?: string | undefined;
  /** Records the job as done. Requires `attemptId` and a success. Undefined in old entries. */
  readonly marker?: JobMarker | undefined;
  /** The lock on which to record `marker`. May be undefined if the claim has only one. */
  readonly name?: string | undefined;
}

export interface RemoveJobCommand {
  readonly kind: "remove-job";
  readonly name: string;
}

/** Releases some of a held claim's permits. */
export interface ShrinkCommand extends OwnClaim {
  readonly kind: "shrink";
  /** Number of permits to keep. At least 1. */
  readonly permits: number;
}

/** Writes the note of a lock that the claim holds exclusively (`lock-notes.ts`). */
export interface WriteNoteCommand extends OwnClaim {
  readonly kind: "write-note";
  /** Lock name. May be undefined if the claim has only one lock. */
  readonly name: string | undefined;
  /** An empty string removes the note. */
  readonly text: string;
  /**
   * The write is rejected if the claim changed after this revision, so that a delayed duplicate cannot
   * overwrite a newer note.
   */
  readonly seen: number | undefined;
  /**
   * Memory budget for all notes, which the leader derives from its heap size. This field, `isKey` and
   * `replaces` are undefined in old entries.
   */
  readonly bytesMax?: number | undefined;
  /** Whether the text is the key of a completed `--once` job. Under `jobKeyIsNote`, it also becomes the note. */
  readonly isKey?: boolean | undefined;
  /** Compare-and-set: write only if the current note equals this string. */
  readonly replaces?: string | undefined;
  /** The attempt whose success this note records. Undefined in old entries. */
  readonly attemptId?: string | undefined;
}

/**
 * Sent before a run-once job starts. Checks whether the job is already done; if not, reserves space for its
 * note until the hold ends.
 */
export interface ReserveNoteCommand extends Pick<WriteNoteCommand, "sessionId" | "claimId" | "name"> {
  readonly kind: "reserve-note";
  /** The note that the job will write. Not empty. */
  readonly text: string;
  /**
   * Whether the note will be written as a key. If so, the job also counts as done if the same key was
   * recorded earlier.
   */
  readonly isKey: boolean;
  readonly bytesMax: number | undefined;
}

/** An operator removes notes and their keys, even if their locks are held. */
export interface RemoveNotesCommand {
  readonly kind: "remove-notes";
  /** `wallMs` is the note's write time, as last read by the leader. */
  readonly notes: readonly { readonly name: string; readonly wallMs: number }[];
}

/**
 * Proposed by the leader when a claim's client has disconnected. Without `fence`, the command ends only a
 * waiting claim. With `fence`, it ends the hold with that fencing token. The leader uses `fence` for a grant
 * that was never reported to a client.
 */
export interface CancelCommand {
  readonly kind: "cancel";
  readonly claimId: string;
  readonly fence: number | undefined;
}

/** Creates a semaphore that persists until it is deleted, or changes its capacity. */
export interface SetSemaphoreCommand {
  readonly kind: "set-semaphore";
  readonly name: string;
  /** 0 blocks all grants. */
  readonly capacity: number;
}

export interface DeleteSemaphoreCommand {
  readonly kind: "delete-semaphore";
  readonly name: string;
}

/** Updates the listed settings and leaves the others unchanged. */
export interface SetSettingsCommand {
  readonly kind: "set-settings";
  readonly changes: readonly (readonly [SettingName, number])[];
}

export interface SetTokenCommand {
  readonly kind: "set-token";
  readonly name: string;
  /** Hex SHA-256 of the secret. Assigned to the token if the token is new. */
  readonly hash: string;
  /** Whether an existing token's secret is also replaced with the new one. */
  readonly isNewSecret: boolean;
  readonly grants: Metadata;
  /**
   * Expiry time. Each node compares it with its own wall clock on every request; cluster time is not used.
   */
  readonly expiresWallMs: number | undefined;
  /**
   * Limits on the token's live sessions and claims. Undefined means the default (`limitsOf`). Always
   * undefined in old entries.
   */
  readonly sessionsMax?: number | undefined;
  readonly claimsMax?: number | undefined;
  /**
   * The previous secret stays valid until this time on each node's wall clock. Undefined if it is invalidated
   * immediately. Always undefined in old entries.
   */
  readonly oldSecretUntilWallMs?: number | undefined;
}

interface DeleteTokenCommand {
  readonly kind: "delete-token";
  readonly name: string;
}

/**
 * Applies a batch of Redis requests in one entry. The leader has already computed the results from the listed
 * locks. If any of those locks has changed since, the command has no effect.
 */
export interface ChangeKeysCommand {
  readonly kind: "change-keys";
  /** Each key has a distinct name. */
  readonly keys: readonly KeyChange[];
}

export interface KeyChange {
  /** Lock name. */
  readonly name: string;
  /** The lock's revision when the leader read it, or 0 if the lock did not exist. */
  readonly seen: number;
  /**
   * `new`: a new hold with a new fencing token, replacing any existing hold. `changed`: the same hold with a
   * different value or lease.
   */
  readonly effect: "same" | "freed" | "changed" | "new";
  /** The key's new value. Empty if the key is unchanged (`same`) or deleted (`freed`). */
  readonly value: Metadata;
  /**
   * Lease duration, measured from the entry's time, or undefined for no lease. `kept` leaves the lease of a
   * `changed` hold as it is.
   */
  readonly leaseMs: number | "kept" | undefined;
}

/**
 * Proposed by the leader once every member supports this lock machine version. Takes effect from the next
 * entry; the version is never lowered.
 */
interface RaiseVersionCommand {
  readonly kind: "raise-version";
  /** At least 2. */
  readonly version: number;
}
