/**
 * Claim commands: acquire, release, shrink and cancel. A claim keeps one ID from queueing to release, and
 * every command is idempotent (Guarantees §3: no ghost grants).
 */

import { present } from "../../base/assert.ts";
import { trimName } from "../../base/trim-name.ts";
import {
  type AcquireCommand,
  type CancelCommand,
  type OwnClaim,
  type ReleaseCommand,
  type ResourceRequest,
  type ShrinkCommand,
  termsOf,
} from "./commands.ts";
import { deadlockOf } from "./deadlocks/deadlocks.ts";
import { endClaim, isLost, isNamedHolderSession, ordinalOf, rememberEnded } from "./endings.ts";
import { endDueIn, quotaAfterSweep } from "./expiry.ts";
import { endServed, enqueue, maybeGrant } from "./grants.ts";
import { reportAfterRelease } from "./jobs/attempt-ends.ts";
import { recordStaleRun, staleRunsAmong } from "./jobs/stale-runs.ts";
import { acknowledgeClaims } from "./limits/acks.ts";
import { claimsQuota, countSessionClaims, tokenQuota } from "./limits/quotas.ts";
import { oldRulesOf } from "./old-rules.ts";
import type { Outcome } from "./outcomes.ts";
import { namedHolderConflict, ownerConflict } from "./owners.ts";
import {
  type Claim,
  type ClaimEndReason,
  type ClaimedResource,
  createClaim,
  type Denial,
  type MachineState,
  queueOrderOf,
  type ResourceDenial,
  type Session,
  type Touched,
} from "./records.ts";
import {
  claimedPartOf,
  claimRejectionOf,
  createLock,
  createSemaphore,
  supersededRejection,
} from "./resources.ts";
import { couldExceedSlots } from "./semaphores/overrides.ts";
import { freeSlots } from "./semaphores/slots.ts";
import { findSession } from "./sessions.ts";

export function acquire(state: MachineState, command: AcquireCommand, touched: Touched): Outcome {
  const outcome = acquireOrRetry(state, command, touched);
  // A retry marks the claim too, because the original may date from before an upgrade.
  if (command.isStandby === true && outcome.kind === "claim" && outcome.claim.state === "waiting")
    state.standbys.add(outcome.claim.id);
  return outcome;
}

function acquireOrRetry(state: MachineState, command: AcquireCommand, touched: Touched): Outcome {
  const session = findSession(state, command.sessionId);
  if ("kind" in session) return session;
  if (command.acks !== undefined) acknowledgeClaims(state, session, command.acks);
  const known = state.table.claim(command.claimId);
  if (known !== undefined) return handleRetry(state, known, command);
  const conflict = claimIdConflict(state, session, command.claimId);
  if (conflict !== undefined) return conflict;
  const loss = session.unseenEnds.length === 0 ? undefined : unacknowledgedLoss(session, command.resources);
  if (loss !== undefined && isNamedHolderSession(state, session.id)) return lostOutcome(loss);
  const denial = session.isOneHolder
    ? namedHolderConflict(state, session, command)
    : ownerConflict(state, session, command);
  if (denial !== undefined) return deny(state, session, command, denial);
  const quota = quotaAfterSweep(state, () => quotaFor(state, session));
  return quota ?? acquireNew(state, session, command, touched);
}

/**
 * Returns a lost hold on any of the requested resources, if the loss has not been acknowledged yet. The next
 * process of the named holder to request the resource must acknowledge the loss, even if a different process
 * lost the hold (Guarantees §9).
 */
function unacknowledgedLoss({ unseenEnds }: Session, wanted: readonly ResourceRequest[]): Claim | undefined {
  return unseenEnds.find(({ requested }) =>
    requested.some(({ name }) => wanted.some((one) => one.name === name)),
  );
}

/**
 * Returns a conflict if an unknown claim ID of the form `<ref>_<n>` cannot be used. That is the case if `ref`
 * belongs to another session, or if it is this session's ref and `n` does not exceed the highest `n` among
 * the session's forgotten claims.
 */
function claimIdConflict(state: MachineState, session: Session, claimId: string): Outcome | undefined {
  const ordinal = ordinalOf(session.ref, claimId);
  if (ordinal !== undefined && ordinal <= session.forgottenUpTo)
    return { kind: "claim-conflict", forgotten: true };
  const ref = claimId.slice(0, Math.max(0, claimId.lastIndexOf("_")));
  const isForeign =
    ref !== session.ref && state.sessionsByRef.has(ref) && ordinalOf(ref, claimId) !== undefined;
  return isForeign ? { kind: "claim-conflict", forgotten: false } : undefined;
}

/**
 * Handles an acquire command with a known claim ID. A retry gets the same outcome as the original request;
 * any other request is a conflict.
 */
function handleRetry(state: MachineState, claim: Claim, command: AcquireCommand): Outcome {
  if (claim.session.id !== command.sessionId || !isSameRequest(claim, command))
    return { kind: "claim-conflict", forgotten: false };
  const { end } = claim;
  if (end?.denial !== undefined) return denialOutcome(state, end.denial) ?? { kind: "claim-ended", claim };
  if (end === undefined || wasRejected(claim)) return { kind: "claim", claim };
  return isLost(claim) ? lostOutcome(claim) : { kind: "claim-ended", claim };
}

const rejectionReasons: readonly ClaimEndReason[] = [
  "refused",
  "wait-timeout",
  "exceeds-capacity",
  "superseded",
];

/**
 * Returns true if the claim was rejected without ever being granted. A retry then gets the same rejection.
 */
function wasRejected({ end }: Claim): boolean {
  return end !== undefined && rejectionReasons.includes(end.reason);
}

/**
 * Returns true if the command is a retry of the request that created the claim. A claim that was cancelled
 * before its acquire command arrived has no recorded request, so it matches any command.
 */
function isSameRequest(claim: Claim, command: AcquireCommand): boolean {
  if (claim.requested.length === 0) return true;
  return (
    claim.terms.owner === command.owner &&
    claim.requested.length === command.resources.length &&
    claim.requested.every((first, i) => isSameResource(first, command.resources[i]))
  );
}

/**
 * Compares two resource requests. Ignores the capacity, which describes the semaphore rather than the claim's
 * share of it. Also ignores whitespace around a name, because a retry may resolve to the trimmed name once
 * the lock with the untrimmed name no longer exists.
 */
function isSameResource(first: ResourceRequest, second: ResourceRequest | undefined): boolean {
  if (second === undefined || trimName(first.name) !== trimName(second.name)) return false;
  return first.kind === "lock"
    ? second.kind === "lock" && first.mode === second.mode
    : second.kind === "semaphore" &&
        first.permits === second.permits &&
        first.isNumbered === second.isNumbered;
}

/**
 * Checks the claim quotas. Barriers and unacknowledged ended claims count toward the quota, because they use
 * as much memory as a hold.
 */
function quotaFor(state: MachineState, session: Session): Outcome | undefined {
  const { claimsPerSession } = present(state.settings, "settings");
  if (countSessionClaims(session) >= claimsPerSession)
    return { kind: "quota", limit: "claimsPerSession", max: claimsPerSession };
  return claimsQuota(state, 1) ?? tokenQuota(state, session.realm, "claims");
}

function acquireNew(
  state: MachineState,
  session: Session,
  command: AcquireCommand,
  touched: Touched,
): Outcome {
  const { waitersPerName, waitMsMax } = present(state.settings, "settings");
  const resources: ClaimedResource[] = [];
  for (const request of command.resources) {
    const claimed = resolveRequest(state, request);
    if ("kind" in claimed) return deny(state, session, command, claimed);
    resources.push(claimed);
    // This request may have just created the resource. Add it to `touched` so that it is deleted again if the
    // claim is neither granted nor queued.
    touched.add(claimed.resource);
  }
  const terms = termsOf(isBesideHold(state, session, command) ? command : { ...command, beside: undefined });
  const claim = newClaim(state, session, {
    id: command.claimId,
    requested: command.resources,
    resources,
    terms,
  });
  const rejection = claimRejectionOf(claim);
  const wouldWait = rejection !== undefined && command.waitMs > 0;
  const rivals = wouldWait ? rivalsOf(claim) : [];
  const staleRuns = command.isScheduled === true ? staleRunsAmong(state, claim, rivals) : undefined;
  const [rival] = staleRuns ?? rivals;
  if (
    wouldWait &&
    rival === undefined &&
    resources.some(({ resource }) => resource.queue.size >= waitersPerName)
  )
    return { kind: "quota", limit: "waitersPerName", max: waitersPerName };
  const isNewest = rival === undefined || isNewer(claim, rival);
  const deadlock =
    wouldWait && isNewest && !oldRulesOf(state).lacksDeadlockDetection
      ? deadlockOf(state, claim, rival)
      : undefined;
  const waits = wouldWait && deadlock === undefined;
  if (waits) claim.waitDeadline = state.now + Math.min(command.waitMs, waitMsMax);
  if (waits && staleRuns !== undefined) {
    for (const run of staleRuns) recordStaleRun(state, run);
    for (const run of staleRuns.slice(1)) endSuperseded(state, run, claim, touched);
  }
  enqueue(state, claim, waits && isNewest && rival ? supersede(state, rival, claim, touched) : undefined);
  if (rejection === undefined) {
    if (maybeGrant(state, claim)) endServed(state, claim, touched);
  } else if (!waits)
    endClaim(state, claim, { reason: "refused", at: state.now, rejection: deadlock ?? rejection }, touched);
  else if (!isNewest) endSuperseded(state, claim, rival, touched);
  return { kind: "claim", claim };
}

/**
 * Returns the waiting claims with the same resources and `latest` key as the given claim. Except for scheduled
 * runs, only the newest may keep waiting.
 */
function rivalsOf({ resources, terms }: Claim): readonly Claim[] {
  const [first] = resources;
  if (terms.latest === undefined || first === undefined) return [];
  return [...first.resource.queue].filter(
    (older) =>
      older.terms.latest === terms.latest &&
      older.resources.length === resources.length &&
      resources.every((claimed) => isSamePart(claimed, claimedPartOf(older, claimed.resource))),
  );
}

/**
 * Compares by `latestNumber` if the claims have two different numbers. Otherwise compares by the revision of
 * the original request.
 */
function isNewer(claim: Claim, rival: Claim): boolean {
  const { latestNumber: number } = claim.terms;
  const { latestNumber: other } = rival.terms;
  if (number !== undefined && other !== undefined && number !== other) return number > other;
  return requestRevisionOf(rival) < requestRevisionOf(claim);
}

function requestRevisionOf({ terms, enqueuedRevision }: Claim): number {
  return Math.min(terms.latestSince ?? Infinity, enqueuedRevision);
}

function isSamePart(claimed: ClaimedResource, other: ClaimedResource | undefined): boolean {
  if (claimed.mode !== "permits") return claimed.mode === other?.mode;
  return other?.mode === "permits" && claimed.permits === other.permits;
}

/**
 * Ends the older claim and gives its queue position to the newer one. Returns the older claim's successor in
 * each queue, so that the newer claim can be inserted before it.
 */
function supersede(
  state: MachineState,
  older: Claim,
  newer: Claim,
  touched: Touched,
): readonly (Claim | undefined)[] {
  const behind = newer.resources.map(({ resource }) => resource.queue.after(older));
  newer.queueOrder = queueOrderOf(older);
  endSuperseded(state, older, newer, touched);
  return behind;
}

function endSuperseded(state: MachineState, older: Claim, newer: Claim, touched: Touched): void {
  const rejection = supersededRejection(newer);
  endClaim(state, older, { reason: "superseded", at: state.now, rejection }, touched);
}

/** Returns true if `beside` is absent or identifies one of this session's holds. */
function isBesideHold(state: MachineState, session: Session, { beside }: AcquireCommand): boolean {
  if (beside === undefined) return true;
  const hold = state.table.claim(beside);
  return hold?.state === "held" && hold.session === session;
}

/**
 * Resolves a request to its resource and the claim's share of that resource, or returns a denial. Creates the
 * resource if it does not exist.
 */
function resolveRequest(state: MachineState, request: ResourceRequest): ClaimedResource | ResourceDenial {
  const { name } = request;
  endDueIn(state, state.table.resource(name));
  const known = state.table.resource(name);
  if (request.kind === "lock") {
    if (known?.kind === "semaphore") return { kind: "kind-mismatch", name, is: known.kind };
    return { resource: known ?? createLock(state, name), mode: request.mode };
  }
  if (known?.kind === "lock") return { kind: "kind-mismatch", name, is: known.kind };
  const { permits } = request;
  const capacity = known?.capacity ?? request.capacity;
  if (capacity === undefined) return { kind: "semaphore-unknown", name };
  const { capacity: assumed = capacity } = request;
  const isOverridden =
    known?.isSet === true && !oldRulesOf(state).setCapacityMustMatch && !couldExceedSlots(request, capacity);
  if (assumed !== capacity && !isOverridden) return { kind: "capacity-conflict", name, capacity };
  if (permits > capacity) return { kind: "exceeds-capacity", permits, capacity };
  const resource = known ?? createSemaphore(state, name, capacity);
  const slots = request.isNumbered === true ? [] : undefined;
  return { resource, mode: "permits", permits, kept: permits, slots };
}

export function lostOutcome(claim: Claim): Outcome {
  return { kind: "claim-lost", claim, reason: present(claim.end, "end of a lost claim").reason };
}

/**
 * Ends the caller's own claim, whether held or waiting. The command identifies a claim rather than a lock, so
 * a delayed retry cannot release a newer hold (etcd #22082). An unknown ID is recorded as cancelled, so that
 * an in-flight acquire request with that ID cannot be granted later.
 */
export function release(state: MachineState, command: ReleaseCommand, touched: Touched): Outcome {
  const session = findSession(state, command.sessionId);
  if ("kind" in session && session.kind === "session-unknown") return session;
  const claim = state.table.claim(command.claimId);
  if (claim !== undefined && claim.session.id !== command.sessionId) return { kind: "not-holder" };
  if (claim?.state !== "held") reportAfterRelease(state, command);
  if (claim === undefined) {
    if ("kind" in session) return session;
    const conflict = claimIdConflict(state, session, command.claimId);
    return conflict ?? { kind: "released", claim: recordEnded(state, session, command.claimId) };
  }
  if (claim.state === "ended") return isLost(claim) ? lostOutcome(claim) : { kind: "released", claim };
  const reason = claim.state === "held" ? "released" : "cancelled";
  endClaim(state, claim, { reason, at: state.now, report: command.report }, touched);
  const { exitCode } = command;
  return exitCode === undefined ? { kind: "released", claim } : { kind: "released", claim, exitCode };
}

/** Returns the session's live claim, or the outcome that rejects the command. */
export function ownLiveClaim(state: MachineState, { sessionId, claimId }: OwnClaim): Claim | Outcome {
  const session = findSession(state, sessionId);
  if ("kind" in session && session.kind === "session-unknown") return session;
  const claim = state.table.claim(claimId);
  if (claim === undefined) return "kind" in session ? session : { kind: "claim-unknown" };
  if (claim.session.id !== sessionId) return { kind: "not-holder" };
  if (claim.state === "ended") return isLost(claim) ? lostOutcome(claim) : { kind: "claim-ended", claim };
  return claim;
}

/** Reduces a hold to `permits` permits and releases the rest. Idempotent (Guarantees §5). */
export function shrink(state: MachineState, command: ShrinkCommand, touched: Touched): Outcome {
  const claim = ownLiveClaim(state, command);
  if ("kind" in claim) return claim;
  const [claimed] = claim.resources;
  const isPossible =
    claim.state === "held" &&
    claim.resources.length === 1 &&
    claimed?.mode === "permits" &&
    command.permits <= claimed.kept;
  if (!isPossible) return { kind: "not-shrinkable", claim };
  if (command.permits < claimed.kept) {
    claimed.resource.held -= claimed.kept - command.permits;
    claimed.kept = command.permits;
    freeSlots(claimed, command.permits);
    claimed.resource.revision = state.revision;
    claim.revision = state.revision;
    state.changes.push({ claim, state: "held" });
    touched.add(claimed.resource);
    state.mayUnblock.add(claimed.resource);
  }
  return { kind: "shrunk", claim };
}

/**
 * Denies an acquire command and remembers the claim, so that a delayed duplicate cannot be granted later
 * (Guarantees §3).
 */
function deny(state: MachineState, session: Session, command: AcquireCommand, denial: Denial): Outcome {
  recordEnded(state, session, command.claimId, { command, denial });
  return present(denialOutcome(state, denial), "blocking claim");
}

/**
 * Converts a denial to an outcome. Returns undefined if the denial refers to a claim that is no longer held
 * or waiting.
 */
function denialOutcome(state: MachineState, denial: Denial): Outcome | undefined {
  if (denial.kind !== "already-held" && denial.kind !== "already-waiting") return denial;
  const claim = state.table.claim(denial.claimId);
  const isCurrent = claim?.state === (denial.kind === "already-held" ? "held" : "waiting");
  return claim !== undefined && isCurrent ? { kind: denial.kind, claim } : undefined;
}

/**
 * Remembers a claim that was never queued or granted. The claim was either denied, or cancelled before its
 * acquire command arrived.
 */
function recordEnded(
  state: MachineState,
  session: Session,
  id: string,
  denied?: { readonly command: AcquireCommand; readonly denial: Denial },
): Claim {
  const { now: at, revision } = state;
  const { resources: requested = [], owner } = denied?.command ?? {};
  const reason = denied === undefined ? "cancelled" : "refused";
  const claim = newClaim(state, session, {
    id,
    requested,
    terms: termsOf({ owner }),
    end: { reason, at, revision, rejection: undefined, denial: denied?.denial },
  });
  rememberEnded(state, claim);
  return claim;
}

/**
 * Creates a claim at the current revision. The claim's state is `ended` if `fields` includes `end`, and
 * `waiting` otherwise.
 */
export function newClaim(
  { revision, now }: MachineState,
  session: Session,
  fields: Pick<Claim, "id" | "requested" | "terms"> & Partial<Pick<Claim, "resources" | "end">>,
): Claim {
  const { id, requested, terms, resources = [], end } = fields;
  const state = end === undefined ? "waiting" : "ended";
  return createClaim(
    session,
    {
      id,
      requested,
      terms,
      queueOrder: undefined,
      enqueuedRevision: revision,
      enqueuedAt: now,
      revision,
      waitDeadline: undefined,
      state,
      grant: undefined,
      end,
      revocation: undefined,
    },
    resources,
  );
}

/**
 * Cancels a claim whose client has disconnected. Proposed by the leader. Does nothing if the claim has
 * changed since the command was proposed.
 */
export function cancel(state: MachineState, command: CancelCommand, touched: Touched): Outcome {
  const claim = state.table.claim(command.claimId);
  const isUnchanged =
    command.fence === undefined
      ? claim?.state === "waiting"
      : claim?.state === "held" && claim.grant?.fence === command.fence;
  if (claim === undefined || !isUnchanged) return { kind: "done" };
  const isUndelivered = command.fence !== undefined;
  endClaim(state, claim, { reason: "cancelled", at: state.now, isUndelivered }, touched);
  return { kind: "done" };
}
