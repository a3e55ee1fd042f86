/**
 * Ends sessions and claims, and remembers ended claims. Every session and claim is ended by this module,
 * exactly once. The module never grants anything. It collects freed resources in a set, and the caller grants
 * them after handling all of this step's expirations. See Guarantees §1 rules 4 and 6, §3 (no ghost grants)
 * and §4 (lock-delay, hand-back).
 */
import { assert, present } from "../../base/assert.ts";
import { raiseBarrier } from "./barriers.ts";
import type { JobReport } from "./commands.ts";
import { endAttemptsLeasedBy, endAttemptsOf } from "./jobs/attempt-ends.ts";
import { recordHoldEnd } from "./jobs/hold-reports.ts";
import {
  countSession,
  countUnseenEnd,
  dropMetadata,
  dropSessionMetadata,
  withoutBlockerMetadata,
} from "./limits/memory-usage.ts";
import { addTokenUsage } from "./limits/quotas.ts";
import { unindexClaim } from "./live-claims.ts";
import { endReservations } from "./notes/note-store.ts";
import { oldRulesOf } from "./old-rules.ts";
import {
  type Claim,
  type ClaimEndReason,
  type ClaimedResource,
  type ClaimRejection,
  type Denial,
  type Forgotten,
  isKey,
  type MachineState,
  ownDeadline,
  type Session,
  type SessionEndReason,
  type Touched,
} from "./records.ts";
import { claimRejectionOf, leaveHolders, leaveQueue } from "./resources.ts";
import { freeSlots } from "./semaphores/slots.ts";
import { detachSteps } from "./step-leases.ts";
import { addTombstone, markLost } from "./tombstones.ts";

const noResources: readonly ClaimedResource[] = [];

/**
 * Maximum number of old ended claims to evict for each resource of a newly ended claim. Applies separately to
 * the session's history and the cluster's. The history therefore shrinks gradually after its retention limit
 * is lowered.
 */
const forgetBatchMax = 8;

/**
 * The kind of barrier raised for each end reason. `delay`: a lock-delay. `hand-back`: a lock-delay plus a
 * hand-back period. That period lasts until the holder acknowledges the end of the hold or, at the latest,
 * until `handBackEnd`.
 */
const barrierAfter: Readonly<Record<ClaimEndReason, "nothing" | "delay" | "hand-back">> = {
  refused: "nothing",
  released: "nothing",
  cancelled: "nothing",
  "wait-timeout": "nothing",
  "exceeds-capacity": "nothing",
  superseded: "nothing",
  revoked: "hand-back",
  "session-closed": "nothing",
  "session-expired": "delay",
  "session-killed": "hand-back",
  "max-hold": "hand-back",
  // A Redis client stops using the lock before the cluster ends the hold. The client measures its lease from
  // when it sent the request.
  "lease-over": "nothing",
};

// ---- due deadlines ----------------------------------------------------------------------------------------

/** Returns the cluster time at which the claim's minimum hold time ends, or 0 if it has none. */
export function minHoldEnd({ grant, terms: { minHoldMs } }: Claim): number {
  return grant === undefined || minHoldMs === undefined ? 0 : grant.at + minHoldMs;
}

export function lockDelayOf({ settings }: MachineState, { session, terms }: Claim): number {
  return terms.lockDelayMs ?? session.lockDelayMs ?? present(settings, "settings").lockDelayMs;
}

/**
 * Returns the cluster time at which a hand-back ends without an acknowledgment. A partitioned holder cannot tell a
 * revoke or kill from an expiry, so it may use the lock-delay after its lease to stop its work. In contrast, it
 * knows its max-hold in advance.
 */
export function handBackEnd(
  state: MachineState,
  claim: Claim,
  end: { readonly reason: ClaimEndReason; readonly at: number },
): number {
  const { expiresAt } = claim.session;
  // `kill-gone-session` has already ended the lease.
  const isDelayed =
    !oldRulesOf(state).handBackEndsWithLease && end.reason !== "max-hold" && expiresAt > end.at;
  return expiresAt + (isDelayed ? lockDelayOf(state, claim) : 0);
}

/**
 * Ends a claim if its own deadline or its session's deadline has passed. The earlier of the two deadlines
 * applies.
 */
export function endClaimIfDue(state: MachineState, claim: Claim, touched: Touched): void {
  const { session } = claim;
  const deadline = ownDeadline(claim);
  if (claim.state !== "ended" && session.expiresAt <= deadline) endSessionIfDue(state, session, touched);
  if (claim.state !== "ended" && deadline <= state.now) endByOwnDeadline(state, claim, deadline, touched);
}

function endByOwnDeadline(state: MachineState, claim: Claim, at: number, touched: Touched): void {
  if (claim.state === "held") {
    const reason = isKey(claim) ? "lease-over" : claim.revocation?.until === at ? "revoked" : "max-hold";
    return endClaim(state, claim, { reason, at }, touched);
  }
  endClaim(state, claim, { reason: "wait-timeout", at, rejection: claimRejectionOf(claim) }, touched);
}

/**
 * For a live session, ends each claim whose own deadline is at or before `until`. `until` must not be in the
 * future.
 */
export function endDueClaimsOf(state: MachineState, session: Session, until: number, touched: Touched): void {
  if (!state.deadlines.isBehind(state.now)) return;
  for (const claim of session.claims.busy()) {
    const deadline = ownDeadline(claim);
    if (deadline <= until) endByOwnDeadline(state, claim, deadline, touched);
  }
}

/**
 * Expires a session whose deadline has passed, unless the failover grace period extends the deadline. The
 * grace period starts with the leader's term, so that an election does not expire the session. It is capped
 * by a per-session budget, so that repeated elections cannot keep the session alive forever (Guarantees rules
 * 4 and 6). Claims that were due before the session are ended before the extension, so that their hand-back
 * period covers only the old lease. The expiry is recorded at the deadline, no matter how late this function
 * runs.
 */
export function endSessionIfDue(state: MachineState, session: Session, touched: Touched): void {
  if (session.expiresAt > state.now) return;
  const { electionTimeoutMaxMs } = present(state.settings, "settings");
  assert(session.end === undefined, "a session must end only once");
  const target = state.termStart + Math.min(session.ttlMs, 3 * electionTimeoutMaxMs);
  const extension = Math.min(target - session.expiresAt, session.graceLeftMs);
  if (extension > 0) {
    endDueClaimsOf(state, session, session.expiresAt - 1, touched);
    session.expiresAt += extension;
    session.graceLeftMs -= extension;
    if (session.expiresAt > state.now) {
      state.deadlines.add({ at: session.expiresAt, kind: "session", id: session.id });
      return;
    }
  }
  endSession(state, session, { reason: "expired", at: session.expiresAt, note: "" }, touched);
}

/**
 * Returns true for the session of a named holder, which is shared by every client that passes the same name
 * (Guarantees §9).
 */
export function isNamedHolderSession(state: MachineState, sessionId: string): boolean {
  return !oldRulesOf(state).lacksNamedHolders && /^as\.([0-9a-f]{40}|[A-Za-z0-9+/]{43}=)$/.test(sessionId);
}

// ---- ending sessions and claims ---------------------------------------------------------------------------

/**
 * Ends a live session and its claims, oldest first. `at` is the cluster time at which the session ends.
 * Claims that were due earlier end at their own deadline.
 */
export function endSession(
  state: MachineState,
  session: Session,
  details: { readonly reason: SessionEndReason; readonly at: number; readonly note: string },
  touched: Touched,
): void {
  const { reason, at, note } = details;
  session.end = { reason, at, wallMs: state.wallMs, revision: state.revision, note };
  let isLost = session.unseenEnds.length > 0;
  // An ended session receives no more notifications, so stop waiting for it to acknowledge its ended claims.
  for (const claim of session.unseenEnds) {
    countUnseenEnd(state, claim, -1);
    rememberEnded(state, claim);
  }
  session.unseenEnds = [];
  state.sessions.delete(session.id);
  addTokenUsage(state, session.realm, "sessions", -1);
  countSession(state, session, -1);
  dropSessionMetadata(state, session);
  addTombstone(state, session);
  countTtl(state, session.ttlMs, -1);
  for (const claim of state.table.claimsOf(session)) {
    const deadline = ownDeadline(claim);
    isLost ||= claim.state === "held";
    // On a tie, the session's deadline takes precedence.
    if (deadline < at) endByOwnDeadline(state, claim, deadline, touched);
    else endClaim(state, claim, { reason: `session-${reason}`, at }, touched);
  }
  endAttemptsLeasedBy(state, session);
  if (isLost && reason !== "closed" && isNamedHolderSession(state, session.id))
    markLost(state, session, "untold");
  state.budgetLeft--;
}

/** Adds `delta` to the number of live sessions with this TTL. */
export function countTtl({ ttlCounts }: MachineState, ttlMs: number, delta: number): void {
  const count = (ttlCounts.get(ttlMs) ?? 0) + delta;
  assert(count >= 0, "the session count for a TTL must not be negative", { ttlMs });
  if (count === 0) ttlCounts.delete(ttlMs);
  else ttlCounts.set(ttlMs, count);
}

/**
 * Ends a live claim and adds its resources to `touched`. `at` is the cluster time at which the claim ends. If
 * a deadline ended the claim, `at` is that deadline.
 */
export function endClaim(
  state: MachineState,
  claim: Claim,
  details: {
    readonly reason: ClaimEndReason;
    readonly at: number;
    /** Why the claim was not granted. */
    readonly rejection?: ClaimRejection | undefined;
    /** Identifies the existing hold that already satisfies this claim, for the client to use instead. */
    readonly denial?: Denial | undefined;
    /**
     * True if the grant was never reported to the client. The session is still notified that the claim ended,
     * but no barrier is raised.
     */
    readonly isUndelivered?: boolean;
    /** The holder's report, sent with its release. */
    readonly report?: JobReport | undefined;
  },
  touched: Touched,
): void {
  assert(claim.state !== "ended", "a claim must end only once (I4)", { claim: claim.id });
  const { session } = claim;
  const wasHeld = claim.state === "held";
  unindexClaim(state, claim);
  for (const claimed of claim.resources) {
    const removed = wasHeld ? leaveHolders(claim, claimed) : leaveQueue(claim, claimed);
    assert(removed, "a live claim must be a waiter or a holder of its resources", { claim: claim.id });
    claimed.resource.revision = state.revision;
    touched.add(claimed.resource);
    state.mayUnblock.add(claimed.resource);
  }
  dropMetadata(state, claim);
  claim.state = "ended";
  claim.queueOrder = undefined;
  claim.revision = state.revision;
  const rejection = withoutBlockerMetadata(state, details.rejection);
  claim.end = {
    reason: details.reason,
    at: details.at,
    revision: state.revision,
    rejection: rejection,
    denial: details.denial,
  };
  state.table.end(claim);
  state.budgetLeft--;
  const given = wasHeld ? endAttemptsOf(state, claim, details.reason, details.report) : undefined;
  const report = wasHeld ? recordHoldEnd(state, claim, details.reason, given) : undefined;
  const revokeNote = claim.revocation?.note;
  if (!wasHeld) state.standbys.delete(claim.id);
  const isPlain = report === undefined && revokeNote === undefined;
  state.changes.push(isPlain ? { claim, state: "ended" } : { claim, state: "ended", report, revokeNote });
  const { resources } = claim;
  // Resource records keep changing, so an ended claim drops its references to them and retains only its
  // original request.
  claim.resources = noResources;
  if (wasHeld) endReservations(state, resources);
  if (claim.revocation !== undefined) state.revoked.remove(claim.session, claim);
  const isHolderGone = wasHeld && details.reason === "revoked" && claim.revocation?.isGone === true;
  const barrierKind = !wasHeld ? "nothing" : isHolderGone ? "delay" : barrierAfter[details.reason];
  const isHandedBack = barrierKind === "hand-back";
  // A client that never learned of its hold has done no work under it.
  const isWithinMinHold = wasHeld && details.isUndelivered !== true && minHoldEnd(claim) > state.now;
  const { fence = 0 } = claim.grant ?? {};
  if (isHolderGone) detachSteps(state, fence);
  let hasBarrier = false;
  if (barrierKind !== "nothing" || isWithinMinHold || state.stepLeases.get(fence) !== undefined) {
    const delayMs = barrierKind === "nothing" ? 0 : lockDelayOf(state, claim);
    const delayUntil = Math.max(details.at + delayMs, isWithinMinHold ? minHoldEnd(claim) : 0);
    const handBackUntil = isHandedBack ? handBackEnd(state, claim, details) : 0;
    hasBarrier = raiseBarrier(state, claim, resources, { delayUntil, handBackUntil });
  }
  if (!hasBarrier) for (const claimed of resources) freeSlots(claimed);
  // A Redis request has no claim ID and cannot be retried, so the claim need not be remembered.
  if (isKey(claim)) return state.table.drop(claim);
  // Keep reporting the ended claim to a live session until the session acknowledges it. An ended session is
  // told only that the session itself has ended.
  // A named holder would take a notification for a loss, although none of its clients has worked under the grant.
  const isNoLoss = !oldRulesOf(state).unseenGrantIsLoss && session.isOneHolder;
  const mustNotify = isHandedBack || isHolderGone || (details.isUndelivered === true && !isNoLoss);
  if (mustNotify && session.end === undefined) {
    session.unseenEnds.push(claim);
    countUnseenEnd(state, claim, 1);
  } else rememberEnded(state, claim);
}

// ---- remembered claims ------------------------------------------------------------------------------------

/** Remembers an ended claim by its ID, and forgets the oldest ended claims if a limit is exceeded. */
export function rememberEnded(state: MachineState, claim: Claim): void {
  const { rememberedClaims, rememberedClaimsPerSession } = present(state.settings, "settings");
  const { session } = claim;
  claim.revocation = undefined;
  state.table.remember(claim);
  const count = forgetBatchMax * Math.max(1, claim.requested.length);
  // The per-session retention limit does not apply to an ended session. Only the cluster-wide limit evicts
  // its claims.
  if (session.end === undefined) forgetBeyond(state, rememberedClaimsPerSession, count, session);
  forgetBeyond(state, rememberedClaims, count);
}

/**
 * Evicts up to `count` of the oldest ended claims, stopping once only `max` remain. Applies to `onlySession`
 * if given, and otherwise to all sessions.
 */
export function forgetBeyond(state: MachineState, max: number, count: number, onlySession?: Session): void {
  for (let i = 0; i < count; i++) {
    const forgotten = state.table.forgetOldest(max, onlySession);
    if (forgotten === undefined) return;
    recordForgotten(state, forgotten);
  }
}

/** For IDs of the form `<ref>_<n>`, records the highest forgotten n, so that the ID cannot be reused. */
export function recordForgotten(state: MachineState, { session, id, revision }: Forgotten): void {
  state.acknowledged.delete(id);
  session.forgottenRevision = Math.max(session.forgottenRevision, revision);
  const number = ordinalOf(session.ref, id);
  if (number !== undefined && number > session.forgottenUpTo) session.forgottenUpTo = number;
}

/** Returns n for a claim ID of the form `<ref>_<n>` with this ref, or undefined for any other ID. */
export function ordinalOf(ref: string, claimId: string): number | undefined {
  if (!claimId.startsWith(`${ref}_`)) return undefined;
  const digits = claimId.slice(ref.length + 1);
  return /^[1-9][0-9]{0,14}$/.test(digits) ? Number(digits) : undefined;
}

/**
 * Returns true if a hold ended without being released by its client. The client may have continued working
 * without the lock, so it must be notified.
 */
export function isLost({ grant, end }: Claim): boolean {
  return grant !== undefined && end !== undefined && barrierAfter[end.reason] !== "nothing";
}
