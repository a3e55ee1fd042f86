/**
 * The state of the lock machine: sessions, claims and resources. These are the only mutable records in this
 * folder, and only `machine.ts` and its callees modify them. All state is reachable from `MachineState`.
 */

import type { Scan } from "../../base/scan.ts";
import type { SetMap } from "../../base/set-map.ts";
import type { OrderedSet } from "./collections/ordered-set.ts";
import type { ClaimTerms, JobReport, LockMode, Metadata, ResourceRequest } from "./commands.ts";
import type { DeadlineQueue } from "./deadlines.ts";
import type { HoldAttempts, Job } from "./jobs/job-records.ts";
import type { FreeSlots } from "./semaphores/free-slots.ts";
import type { Settings } from "./settings.ts";

/** Every reason except `closed` is unclean: the resources that the session held enter lock-delay. */
export type SessionEndReason = "expired" | "closed" | "killed";

/** Why a claim ended. A claim ends only once (I4). */
export type ClaimEndReason =
  | "refused"
  | "released"
  | "cancelled"
  | "wait-timeout"
  | "session-expired"
  | "session-closed"
  | "session-killed"
  | "max-hold"
  | "lease-over"
  | "superseded"
  | "revoked"
  | "exceeds-capacity";

/** Why a claim cannot be granted now. */
export type BlockReason = "held" | "queue-ahead" | "lock-delay" | "hand-back" | "capacity" | "deadlock";

export interface Session {
  readonly id: string;
  readonly ref: string;
  /**
   * This field and the next five change only when a named holder's session is reopened or its TTL is
   * extended.
   */
  ttlMs: number;
  askedTtlMs: number;
  lockDelayMs: number | undefined;
  label: string;
  metadata: Metadata;
  createdWallMs: number;
  /**
   * Realm of the token that opened the session (`realmOf`). Undefined in the same cases as in
   * `OpenSessionCommand`.
   */
  readonly realm: string | undefined;
  /**
   * Cluster time at which the session expires. It only increases, except that `kill-gone-session` sets it to
   * the current time.
   */
  expiresAt: number;
  /** Remaining budget for failover grace. A keepalive refills it (Guarantees rule 6). */
  graceLeftMs: number;
  /** Revision of the last open or keepalive response. Invariant: seen <= lastRenewal. */
  lastRenewal: number;
  seen: number;
  readonly claims: SessionClaims;
  /** Owners of the unpacked claims (`SessionClaims.busy`), keyed as in `owners.ts`. */
  readonly owners: Map<string, Owner>;
  /** True for a named holder's session, from lock machine version 7 on. */
  isOneHolder: boolean;
  /**
   * Holds that ended without the session releasing them, ordered by when they ended. Once the session
   * acknowledges a hold's end, the claim moves to the remembered claims.
   */
  unseenEnds: Claim[];
  /**
   * Highest revision of any forgotten claim. A client that polls from a lower revision has missed the end of
   * a claim.
   */
  forgottenRevision: number;
  /**
   * Highest n among forgotten claim IDs of the form `<ref>_<n>`. An unknown ID with this n or lower is
   * treated as already used.
   */
  forgottenUpTo: number;
  /**
   * For a step lease, the fencing token of the hold under which its step works (`step-leases.ts`). Cleared once the
   * step is known to have stopped.
   */
  stepFence?: number | undefined;
  end: SessionEnd | undefined;
}

/** A session's own fields, without its claims and derived indexes. */
export interface PlainSession extends Omit<Session, "claims" | "owners" | "isOneHolder" | "unseenEnds"> {}

export interface SessionEnd {
  readonly reason: SessionEndReason;
  /**
   * Cluster time at which the session ended: its deadline if it expired, and otherwise the entry's timestamp.
   */
  readonly at: number;
  readonly wallMs: number;
  readonly revision: number;
  /** The operator's reason if the session was killed, and otherwise empty. */
  readonly note: string;
  /**
   * Set to `untold` if a named holder still held locks when its session ended uncleanly. Becomes `told` once
   * one of the holder's clients has acknowledged the loss.
   */
  readonly lost?: "untold" | "told" | undefined;
}

/**
 * A thread or named holder. An owner is assumed to release nothing while it waits (`owners.ts`). Derived from
 * the claims, so snapshots omit it.
 */
export interface Owner {
  readonly waits: Set<Claim>;
  readonly holds: Set<Claim>;
  /** True if all its holds are in the `nestedHolds` of their resources. Always true while it waits. */
  isIndexed: boolean;
}

export interface Claim {
  readonly id: string;
  readonly session: Session;
  /** The requested resources. Empty for a claim that was cancelled before its acquire request arrived. */
  readonly requested: readonly ResourceRequest[];
  /** The resource records for `requested`, in the same order. Empty once the claim has ended. */
  resources: readonly ClaimedResource[];
  /**
   * Set by the acquire command. The terms of a held claim never change, except for Redis keys (`keys.ts`).
   */
  terms: ClaimTerms;
  /**
   * Queue position inherited from a superseded claim, given as the revision of the claim that first occupied
   * it. Set only while the claim is waiting.
   */
  queueOrder: number | undefined;
  /** Revision and cluster time of the acquire command. */
  readonly enqueuedRevision: number;
  readonly enqueuedAt: number;
  /**
   * Cluster time at which the wait times out, or undefined if the claim never waited. Set before the claim is
   * enqueued.
   */
  waitDeadline: number | undefined;
  state: "waiting" | "held" | "ended";
  /** Revision of the last change. */
  revision: number;
  grant: Grant | undefined;
  end: ClaimEnd | undefined;
  /**
   * Set when an operator revokes the claim, and cleared once the session has acknowledged that the claim
   * ended.
   */
  revocation: Revocation | undefined;
}

export interface Revocation {
  /** Cluster time at which the hold ends, unless it ends earlier. */
  readonly until: number;
  /** The operator's reason. */
  readonly note: string;
  /** True if the operator asserts that the holder has stopped, so no hand-back is needed. */
  readonly isGone: boolean;
}

/**
 * Orders a session's live claims, oldest first. Only Redis keys can be created by the same entry, and they
 * are granted immediately, so their fencing tokens break the tie.
 */
export function compareAge(a: Claim, b: Claim): number {
  return a.enqueuedRevision - b.enqueuedRevision || (a.grant?.fence ?? 0) - (b.grant?.fence ?? 0);
}

/** Returns the cluster time at which the claim's wait or hold times out, or Infinity if it has no limit. */
export function ownDeadline({ state, waitDeadline, grant, terms, revocation }: Claim): number {
  if (state === "waiting") return waitDeadline ?? Infinity;
  if (state !== "held" || grant === undefined) return Infinity;
  const maxHoldEnd = terms.maxHoldMs === undefined ? Infinity : grant.at + terms.maxHoldMs;
  return revocation === undefined ? maxHoldEnd : Math.min(maxHoldEnd, revocation.until);
}

/** Returns the claim's queue ordering key. A lower value is further ahead. */
export function queueOrderOf({ queueOrder, enqueuedRevision }: Claim): number {
  return queueOrder ?? enqueuedRevision;
}

/**
 * ID and ref of the session that holds all Redis keys. No request can refer to this session: valid session
 * IDs are longer, and valid refs are hexadecimal.
 */
export const keysSessionId = "_keys";

/** Returns the number of live sessions opened by clients. */
export function countSessions({ sessions }: ReadableState): number {
  return sessions.size - (sessions.has(keysSessionId) ? 1 : 0);
}

/** Returns true if the claim represents a Redis key (`keys.ts`). */
export function isKey({ session }: Claim): boolean {
  return session.id === keysSessionId;
}

/**
 * Returns true if the claim represents a Redis sorted set. Such a claim's age does not reflect the age of any
 * member, because members are added and removed independently.
 */
export function isSortedSet({ session, terms }: Pick<Claim, "session" | "terms">): boolean {
  return session.id === keysSessionId && terms.metadata[0]?.[0] === "members";
}

/** Returns the value of a Redis key, or undefined if the claim is not a key or its value is a sorted set. */
export function stringValueOf({ session, terms }: Claim): string | undefined {
  if (session.id !== keysSessionId) return undefined;
  const [kind, text] = terms.metadata[0] ?? [];
  return kind === "value" ? text : undefined;
}

/** A claim's own fields, without references to other records. */
export interface PlainClaim extends Omit<Claim, "session" | "resources"> {}

export interface Grant {
  readonly fence: number;
  readonly at: number;
  readonly wallMs: number;
  readonly revision: number;
}

export interface ClaimEnd {
  readonly reason: ClaimEndReason;
  readonly at: number;
  readonly revision: number;
  /** Why the claim was never granted. Stored so that a retry gets the same response. */
  readonly rejection: ClaimRejection | undefined;
  /** Why the claim was never enqueued. */
  readonly denial?: Denial | undefined;
}

/**
 * Why an acquire was rejected before it could wait or hold. Refers to other claims by ID, because those
 * claims may be gone by the time of a retry.
 */
export type Denial =
  | { readonly kind: "already-held"; readonly claimId: string }
  | { readonly kind: "already-waiting"; readonly claimId: string }
  | ResourceDenial;

/** Why a request is incompatible with the requested resource. */
export type ResourceDenial =
  /** The name belongs to a resource of the other kind. */
  | { readonly kind: "kind-mismatch"; readonly name: string; readonly is: LiveResource["kind"] }
  | { readonly kind: "semaphore-unknown"; readonly name: string }
  /** The request exceeds the capacity, so it could never be granted. */
  | { readonly kind: "exceeds-capacity"; readonly permits: number; readonly capacity: number }
  | { readonly kind: "capacity-conflict"; readonly name: string; readonly capacity: number };

/**
 * Why a claim is not granted. Contains copies of the blocking claims, because the originals keep changing.
 */
export interface ClaimRejection {
  readonly reason: BlockReason;
  readonly blockedBy: readonly Blocker[];
  readonly queueLength: number;
  /** The unavailable resource. Undefined for a single-resource claim. */
  readonly name?: string | undefined;
  /** Cluster time at which enough barriers will have expired for this claim to be granted. */
  readonly availableAt: number | undefined;
}

export interface Blocker {
  readonly claimId: string;
  readonly sessionRef: string;
  readonly label: string;
  readonly owner: string | undefined;
  readonly heldAt: number | undefined;
  metadata: Metadata;
  /**
   * The resource that the blocker holds or waits for. Set for a wait-for cycle, because its blockers involve
   * different resources.
   */
  readonly name?: string | undefined;
}

/** A resource, and the part of it that a claim holds or requests. */
export type ClaimedResource = ClaimedLock | ClaimedPermits;

interface ClaimedLock {
  readonly resource: LiveLock;
  readonly mode: LockMode;
}

export interface ClaimedPermits {
  readonly resource: LiveSemaphore;
  readonly mode: "permits";
  /** Number of permits requested, at least 1. */
  readonly permits: number;
  /** Number of permits that the claim still holds: 1 <= kept <= permits. */
  kept: number;
  /**
   * Slot numbers of the permits, ascending. Empty while the claim waits, and undefined if it did not request
   * slots.
   */
  slots: readonly number[] | undefined;
}

/**
 * A resource exists while it has a holder, waiter or barrier. A persistent semaphore exists until it is
 * deleted.
 */
export type LiveResource = LiveLock | LiveSemaphore;

/**
 * Resources that an entry has changed. They are granted to waiters only after the current step has finished
 * ending claims.
 */
export type Touched = Set<LiveResource>;

interface ResourceState {
  readonly name: string;
  readonly holders: OrderedSet<Claim>;
  readonly queue: OrderedSet<Claim>;
  /** Number of multi-resource claims in the queue. */
  severalWaiters: number;
  /**
   * Number of queued claims that belong to named holders. A named holder's other processes may be waiting for
   * other resources at the same time.
   */
  namedWaiters: number;
  /** The waiters that either of the two counts includes, in no particular order (`wait-index.ts`). */
  linkedWaiters: OrderedSet<Claim> | undefined;
  /** Includes all shared holds and permits whose owners wait, in no particular order (`wait-index.ts`). */
  nestedHolds: OrderedSet<Claim> | undefined;
  /** Holders by session, in grant order. Built lazily by `holdsIn`. */
  holdersOf: Map<Session, OrderedSet<Claim>> | undefined;
  /** Barriers left by ended holds, in the order in which the holds ended. */
  barriers: Barriers;
  revision: number;
}

/** A lock, deleted when idle. I1: it has either one exclusive holder or only shared holders. */
export interface LiveLock extends ResourceState {
  readonly kind: "lock";
  /** Mode of the current holders, or undefined if there are none. */
  mode: LockMode | undefined;
  /** Number of exclusive claims in the queue. */
  exclusiveWaiters: number;
  /** The first exclusive waiter, cached lazily. */
  firstExclusive: Claim | undefined;
  /** The first waiter that has not been skipped (`next-claims.ts`), if any. */
  firstUnpassed: Claim | undefined;
  /** Highest fencing token granted in each mode since the lock was last idle, or 0 if none. */
  exclusiveMark: number;
  sharedMark: number;
}

/**
 * A waiter and its queue ordering key. The key is copied because a claim loses its key when it stops waiting.
 */
export interface AwakeWaiter {
  readonly queueOrder: number;
  readonly claim: Claim;
}

/** The fields of a lock that cannot be derived from its claims. */
export type LockMarks = Pick<LiveLock, "revision" | "exclusiveMark" | "sharedMark">;

/**
 * A semaphore, deleted when idle unless `isSet`. I2: held + cooling <= capacity, except after the capacity
 * was reduced.
 */
export interface LiveSemaphore extends ResourceState {
  readonly kind: "semaphore";
  capacity: number;
  /** True if an operator has set the capacity. The semaphore then persists until it is deleted. */
  isSet: boolean;
  /** Permits held by live claims. */
  held: number;
  /** Permits withheld by barriers. */
  cooling: number;
  /** Built lazily, when a claim first requests slots. */
  freeSlots: FreeSlots | undefined;
}

/**
 * A barrier is left by a hold that ended uncleanly, or that was released within its `minHoldMs`. The hold's
 * resources are not granted until both `delayUntil` and `handBackUntil` have passed. After an unclean end, the
 * old holder may be using them until then.
 */
export interface Barrier {
  /** Fencing token of the ended hold. */
  readonly fence: number;
  readonly resources: readonly ClaimedResource[];
  /** Cluster time at which the lock-delay ends (Chubby §2.4). */
  readonly delayUntil: number;
  /**
   * End of the hand-back period, in cluster time. It covers the lease that the session had when the hold ended, until
   * the session acknowledges that end, and it covers the hold's step leases. 0 if there is no hand-back.
   */
  handBackUntil: number;
  /** True if the hand-back lasts only for the step leases, and so ends with the last of them. */
  awaitsOnlySteps?: boolean | undefined;
  /** Realm of the session that held the resources. */
  readonly realm: string | undefined;
  /**
   * IDs of the ended claim and its session, for fast lookup. State images include them only if
   * `isClaimStored` is set.
   */
  readonly claimId?: string;
  readonly session?: Session;
  /**
   * True if snapshots record the barrier's claim and session, which they do for a named holder's hand-back.
   * Fixed when the barrier is created, so that all members write the same state image.
   */
  readonly isClaimStored?: boolean;
}

export interface Barriers extends ReadonlySet<Barrier> {
  /**
   * The same barriers, sorted by expiry time. Cached, because thousands of rejections may need the sorted
   * list.
   */
  byEnd?: readonly Barrier[] | undefined;
}

/** A state change of a claim, used to notify the clients that are polling it. */
export interface ClaimChange {
  readonly claim: Claim;
  readonly state: Claim["state"];
  /** The remaining grace period. Present only if an operator revoked the hold. */
  readonly leftMs?: number;
  /** Present if the holder wrote this lock's note. */
  readonly noted?: { readonly name: string; readonly text: string };
  /** True if a Redis key's string value was overwritten without starting a new hold. */
  readonly isOverwrite?: boolean;
  /** True if this change ends a standby's wait. */
  readonly wasStandby?: boolean;
  /** For an ended hold, how its work ended, if that is known. */
  readonly report?: JobReport | undefined;
  /** For an ended claim that an operator had revoked, the operator's reason and name. */
  readonly revokeNote?: string | undefined;
}

/**
 * Mutable access to claims and resources, for command handlers. A returned record is valid until the current
 * entry has been applied. The implementation decides how to fit a million records in memory.
 */
export interface ClaimTable {
  /** Returns a claim that is live, remembered, or ended but unacknowledged. */
  claim(id: string): Claim | undefined;
  resource(name: string): LiveResource | undefined;
  /**
   * Adds a resource, or adds a claim to the table and its session. Returns false if the name or ID already
   * exists.
   */
  add(record: Claim | LiveResource): boolean;
  /** Removes an idle resource, or a claim that need not be remembered. */
  drop(record: Claim | LiveResource): void;
  createSessionClaims(): SessionClaims;
  /** Returns all live claims of a session as mutable records, oldest first. */
  claimsOf(session: Session): readonly Claim[];
  /** Removes an ended claim from its session's live claims. It can still be found by ID. */
  end(claim: Claim): void;
  /**
   * Appends an ended claim to the remembered claims of its session and of the cluster. It is immutable from
   * then on.
   */
  remember(claim: Claim): void;
  /**
   * Forgets the oldest remembered claim if more than `max` are remembered. Applies to `session` if given, and
   * otherwise to all sessions. A multi-resource claim counts once per resource.
   */
  forgetOldest(max: number, session?: Session): Forgotten | undefined;
  /** Forgets a claim, which must be remembered. */
  forget(id: string): Forgotten;
  /** Returns the fencing token of a claim that the session remembers, or 0 if the claim was never granted. */
  rememberedFence(id: string, session: Session): number | undefined;
  /**
   * Compacts memory. Call between entries, when no record is in use. `revision` is the index of the last
   * applied entry.
   */
  tidy(revision: number): void;
}

export interface Forgotten extends Pick<Claim, "id" | "session" | "revision"> {}

/**
 * Read-only view of claims or resources. Some records are returned as copies, which do not reflect later
 * changes.
 */
export interface Records<V> {
  readonly size: number;
  get(key: string): V | undefined;
  /**
   * Returns the unpacked records themselves, not copies. Semaphores, waiting claims and claims with their own
   * deadline are always unpacked.
   */
  busy(): Iterable<V>;
  /**
   * Returns all records in no particular order. Keys for which `isWanted` is false are skipped without
   * copying their records.
   */
  values(isWanted?: (key: string) => boolean): Iterable<V>;
}

/** Scans the packed holds. Each is the only claim on one lock, and is identified here by that lock's name. */
export interface IdleHolds {
  readonly size: number;
  /** Returns the number of packed holds of one realm (`realmOfSession`). */
  sizeOf(realm: string): number;
  scanNames(visit: (name: string) => void): Scan;
  /** Finds the oldest matching holds. */
  scanOldest(wanted: ClaimSelector): Scan<readonly string[]>;
  /**
   * Runs `scan`, and then visits the holds that it may have missed because they were packed or moved between
   * its steps. `scan` must cover the packed holds first, so that it finds those that are unpacked meanwhile.
   */
  scanWithMoves(scan: Scan, visit: (name: string) => void): Scan;
}

/** Read-only view of one session's claims. */
export interface SessionClaims {
  /** Number of live claims. */
  readonly size: number;
  /** Returns the unpacked claims (see `Records.busy`), oldest first. */
  busy(): readonly Claim[];
  /**
   * Returns the live claims that changed after the given revision, oldest first. The claims must not be
   * modified during iteration.
   */
  values(since?: number): Iterable<Claim>;
  /** Returns up to `count` live claims: the oldest, or any if the session has too many to sort. */
  some(count: number): Iterable<Claim>;
  /** Returns the remembered claims that ended after a revision, in the order in which they ended. */
  ended(since?: number): Iterable<Claim>;
}

interface Remembered {
  readonly size: number;
  /** What `rememberedClaims` limits: a multi-resource claim counts once per resource. */
  readonly weight: number;
  /** Estimated memory. It can differ between members. */
  readonly bytes: number;
  /** The part of `size` and `bytes` that is due to claims with an ID of the form `<ref>_<n>`. */
  readonly numberedSize: number;
  readonly numberedBytes: number;
  /** Returns the IDs of the oldest numbered claims, except those whose fencing token passes `isKept`. */
  oldestNumbered(count: number, isKept: (fence: number) => boolean): readonly string[];
  /** Like `oldestNumbered`, for all other IDs. It also skips the older numbered claims, one by one. */
  oldestFreeForm(count: number, isKept: (fence: number) => boolean): readonly string[];
  ids(): Iterable<string>;
  /** Returns the claim that was granted with this fencing token. */
  withFence(fence: number): Claim | undefined;
}

/** Selects at most `count` claims whose resource names pass `isWanted`. */
export interface ClaimSelector {
  readonly count: number;
  readonly isWanted: (name: string) => boolean;
}

export interface Token {
  readonly name: string;
  /** Hex SHA-256 of the secret. Unique among tokens. */
  readonly hash: string;
  /**
   * Pairs of a name pattern (a name, a prefix ending in `/`, or `*`) and the token's role for matching names.
   */
  readonly grants: Metadata;
  readonly expiresWallMs: number | undefined;
  /** Per-token limits, as in `SetTokenCommand`. */
  readonly sessionsMax?: number | undefined;
  readonly claimsMax?: number | undefined;
  /** The previous secret, which clients may keep using until `untilWallMs`. */
  readonly oldSecret?: { readonly hash: string; readonly untilWallMs: number } | undefined;
  readonly createdWallMs: number;
  readonly revision: number;
}

/**
 * Returns the token's realm. It includes the creation time, which distinguishes the token from later ones
 * with the same name.
 */
export function realmOf({ name, createdWallMs }: Pick<Token, "name" | "createdWallMs">): string {
  return `${name} ${createdWallMs}`;
}

/** Returns the token name in a realm. Token names contain no spaces. */
export function tokenNameIn(realm: string): string {
  return realm.slice(0, realm.indexOf(" "));
}

/** Usage counters of one token. */
export interface TokenUsage {
  readonly realm: string;
  /** Number of live sessions. */
  sessions: number;
  /** Number of live claims, barriers and notes, counted as for the `claims` setting. */
  claims: number;
  /** Approximate memory used by notes last written by this token (`noteBytes`). */
  noteBytes: number;
}

/** A short string attached to a lock, which persists while the lock is not held (`lock-notes.ts`). */
export interface LockNote {
  /** Lock name. */
  readonly name: string;
  /** Empty if the record exists only for its `keys` or its reservation. */
  readonly text: string;
  /** Fencing token of the hold that wrote the note. */
  readonly fence: number;
  readonly wallMs: number;
  /**
   * Realm of the session that last wrote or reserved the note. The note counts against that session's token
   * quota.
   */
  readonly realm: string | undefined;
  /** Keys of the completed `--once` jobs (`once-keys.ts`), or undefined if there are none. */
  readonly keys?: string | undefined;
  /**
   * Number of code units reserved for the note. Until the current hold ends, the holder can write a note of
   * this length and record it as a job key, regardless of quotas.
   */
  readonly reserved?: number | undefined;
  /**
   * True for a progress note, which a running job wrote after reserving space. Under the old rule `jobKeyIsNote`, every
   * other note counts as a job key. Undefined from that version on.
   */
  readonly isProgress?: boolean | undefined;
}

export interface MachineState {
  /**
   * The lock machine version under which entries are applied. All members agree on it, including members that
   * support later versions (`newestVersion`).
   */
  version: number;
  /** Undefined until the `found` command has been applied. */
  settings: Settings | undefined;
  clusterId: string;
  /** The last fencing token issued. */
  fence: number;
  /** Cluster time, in milliseconds. */
  now: number;
  /**
   * Cluster time of the entry that started the term. Failover grace is measured from this time. Before
   * version 3, a configuration entry also set it.
   */
  termStart: number;
  wallMs: number;
  /** Index of the last applied entry. */
  revision: number;
  readonly sessions: Map<string, Session>;
  /** Ended sessions, by ID. */
  readonly tombstones: Map<string, Session>;
  /** The ended sessions other than `lostHolders`, in the order in which they are pruned. */
  readonly ended: OrderedSet<Session>;
  /** The ended named holders whose loss is unacknowledged, oldest first (`tombstones.ts`). */
  readonly lostHolders: OrderedSet<Session>;
  /** `lostHolders` by realm (`realmOfSession`). Derived, so snapshots omit it. */
  readonly lostHoldersByRealm: SetMap<string, Session>;
  /** Live and ended sessions by their `stepFence`. Derived, so snapshots omit it. */
  readonly stepLeases: SetMap<number, Session>;
  /** Live and ended sessions by ref. */
  readonly sessionsByRef: Map<string, Session>;
  /**
   * Mutable access to all claims and resources, for the entry being applied. Other code reads `claims` and
   * `resources`.
   */
  readonly table: ClaimTable;
  /** Live and remembered claims, by ID. */
  readonly claims: Records<Claim>;
  /** Holds that were packed after being idle. Returned as copies. */
  readonly idleHolds: IdleHolds;
  /** Locks and semaphores, which share one namespace. */
  readonly resources: Records<LiveResource>;
  /** The count and IDs of the remembered claims, in the order in which the claims ended. */
  readonly remembered: Remembered;
  /** The IDs of the remembered claims that their clients have acknowledged, in that order (`acks.ts`). */
  readonly acknowledged: Set<string>;
  /**
   * Resources that may have unblocked waiters since they were last checked (`next-claims.ts`). Empty between
   * entries.
   */
  readonly mayUnblock: Set<LiveResource>;
  /** Skipped waiters that must be checked again, in queue order. Empty between entries. */
  awake: AwakeWaiter[];
  /** Resources and waiters whose expired deadlines the current entry has already handled. */
  readonly settled: Set<LiveResource | Claim>;
  /** Revoked holds in their grace period, by session, so that each renewal can report them. Derived. */
  readonly revoked: SetMap<Session, Claim>;
  /** Barriers, by the fencing token of the ended hold. */
  readonly barriers: Map<number, Barrier>;
  /** Notes by lock name, in the order in which they were created. */
  readonly notes: Map<string, LockNote>;
  /** Monitored jobs, by lock name. */
  readonly jobs: Map<string, Job>;
  /** Attempts, by the claim ID of their hold. */
  readonly attempts: Map<string, HoldAttempts>;
  /** The holds that have an open attempt with a lease, by that session's ref. Derived, so snapshots omit it. */
  readonly attemptLeases: SetMap<string, string>;
  /** Reports on holds that have not ended yet, by claim ID. */
  readonly reports: Map<string, JobReport>;
  /** The IDs of the waiting claims that are standbys. */
  readonly standbys: Set<string>;
  /** Tokens by name. The map is replaced whenever a token changes. */
  tokens: ReadonlyMap<string, Token>;
  /**
   * Token usage by realm; tokens with no usage are absent. Derived from the sessions, claims, barriers and
   * notes, so snapshots omit it.
   */
  readonly shares: Map<string, TokenUsage>;
  semaphoreCount: number;
  /** Number of persistent semaphores. */
  setSemaphores: number;
  readonly deadlines: DeadlineQueue;
  /** Number of live sessions per TTL. The shortest TTL determines how often cluster time is logged. */
  readonly ttlCounts: Map<number, number>;
  heldCount: number;
  waitingCount: number;
  /**
   * Total length of the strings of live sessions and claims, in UTF-16 code units (`memory-usage.ts`).
   * Derived from the records, so snapshots omit it.
   */
  textLength: number;
  /** The memory of records, as if no hold were packed. Derived, so snapshots omit it. */
  readonly recordBytes: Record<
    "sessions" | "claims" | "barriers" | "semaphores" | "tokens" | "tombstones",
    number
  >;
  /** `recordBytes` and `textLength` by realm (`realmOfSession`). Realms without records are absent. */
  readonly realmMemory: Map<string, { bytes: number; textLength: number }>;
  /** Approximate memory used by all notes (`noteBytes`). Derived from the notes, so snapshots omit it. */
  noteBytes: number;
  /** The claim changes made by the last entry. */
  changes: ClaimChange[];
  /**
   * Remaining work budget: how many more claims the current entry may affect while handling expired
   * deadlines.
   */
  budgetLeft: number;
}

/** Read-only view of the state, without the mutable table. */
export type ReadableState = Readonly<Omit<MachineState, "table">>;

/** Creates a claim record. All claims are created here so that they share one hidden class in V8. */
export function createClaim(
  session: Session,
  fields: PlainClaim,
  resources: readonly ClaimedResource[],
): Claim {
  return {
    id: fields.id,
    session,
    requested: fields.requested,
    resources,
    terms: fields.terms,
    queueOrder: fields.queueOrder,
    enqueuedRevision: fields.enqueuedRevision,
    enqueuedAt: fields.enqueuedAt,
    waitDeadline: fields.waitDeadline,
    state: fields.state,
    revision: fields.revision,
    grant: fields.grant,
    end: fields.end,
    revocation: fields.revocation,
  };
}
