/**
 * Grants waiting claims. Nothing is granted to an expired session or a timed-out waiter, and no resource is
 * granted while a barrier blocks it. Every queue scan first ends the expired claims, because the deadline
 * sweep may have stopped early. See Guarantees §1 rule 4, §3–5.
 */
import { assert } from "../../base/assert.ts";
import { barrierMode, freePermits } from "./barriers.ts";
import { Heap } from "./collections/heap.ts";
import { endClaim, endClaimIfDue } from "./endings.ts";
import { indexClaim, unindexClaim } from "./live-claims.ts";
import { grantCandidates, nextGrantable, pruneAwake, waitersIn, wake } from "./next-claims.ts";
import { oldRulesOf } from "./old-rules.ts";
import { servedBy } from "./owners.ts";
import {
  type Claim,
  type ClaimedResource,
  type LiveResource,
  type MachineState,
  ownDeadline,
  queueOrderOf,
  type Touched,
} from "./records.ts";
import { dropIfIdle, isGrantable, joinHolders, joinQueue, leaveQueue } from "./resources.ts";
import { assignSlots } from "./semaphores/slots.ts";

/** Adds a new claim to the queue of each of its resources, at the tail or before the given claims. */
export function enqueue(
  state: MachineState,
  claim: Claim,
  before: readonly (Claim | undefined)[] = [],
): void {
  const isNew = claim.state === "waiting" && state.table.add(claim);
  assert(isNew, "a new claim must be waiting and have a unique ID", { claim: claim.id });
  indexClaim(state, claim);
  let at = 0;
  for (const claimed of claim.resources) {
    joinQueue(claim, claimed, before[at++]);
    claimed.resource.revision = state.revision;
  }
  // The claim may have been inserted among the waiters that queue scans skip, so mark it to be checked.
  if (before.length > 0) wake(state, claim);
  state.changes.push({ claim, state: "waiting" });
}

/** Grants the claim if every queue, holder and barrier allows it. */
export function maybeGrant(state: MachineState, claim: Claim): boolean {
  if (claim.state !== "waiting" || !isGrantable(claim)) return false;
  assert(claim.session.end === undefined, "cannot grant to an ended session (I5)", { claim: claim.id });
  assert(claim.session.expiresAt > state.now, "cannot grant to a session that is due to expire (I5)", {
    claim: claim.id,
  });
  assert(ownDeadline(claim) > state.now, "cannot grant to a claim whose wait deadline has passed", {
    claim: claim.id,
  });
  state.fence++;
  assert(Number.isSafeInteger(state.fence), "the fencing token counter is exhausted");
  for (const claimed of claim.resources) {
    leaveQueue(claim, claimed);
    assertNoConflict(claimed);
    joinHolders(claim, claimed);
    assignSlots(claimed);
    if (claimed.mode === "exclusive") claimed.resource.exclusiveMark = state.fence;
    else if (claimed.mode === "shared") claimed.resource.sharedMark = state.fence;
    // The next waiter may fit in the remaining permits. Granting a lock never unblocks another waiter.
    else state.mayUnblock.add(claimed.resource);
    claimed.resource.revision = state.revision;
  }
  unindexClaim(state, claim);
  claim.state = "held";
  claim.queueOrder = undefined;
  claim.revision = state.revision;
  claim.grant = { fence: state.fence, at: state.now, wallMs: state.wallMs, revision: state.revision };
  indexClaim(state, claim);
  state.budgetLeft--;
  const wasStandby = state.standbys.delete(claim.id);
  state.changes.push(wasStandby ? { claim, state: "held", wasStandby } : { claim, state: "held" });
  return true;
}

/**
 * Ends a named holder's waiting claims that the new hold already satisfies. Their clients use the new hold
 * instead. Returns true if any claim ended: other waiters may then be grantable.
 */
export function endServed(state: MachineState, hold: Claim, touched: Touched): boolean {
  if (!hold.session.isOneHolder) return false;
  const denial = { kind: "already-held", claimId: hold.id } as const;
  const served = servedBy(hold);
  for (const waiting of served)
    if (ownDeadline(waiting) <= state.now) endClaimIfDue(state, waiting, touched);
    else endClaim(state, waiting, { reason: "cancelled", at: state.now, denial }, touched);
  return served.size > 0;
}

/**
 * Asserts that no holder or barrier conflicts with this grant. The check is independent of the logic that
 * made the grant.
 */
function assertNoConflict(claimed: ClaimedResource): void {
  const { name } = claimed.resource;
  if (claimed.mode === "permits") {
    assert(
      freePermits(claimed.resource) >= claimed.kept,
      "a grant must not take more permits than are free (I2)",
      { name },
    );
    return;
  }
  const { holders, mode, barriers } = claimed.resource;
  const isExclusive = claimed.mode === "exclusive";
  const isExcluded = isExclusive ? holders.size > 0 : mode === "exclusive";
  const isBarred = isExclusive ? barriers.size > 0 : barrierMode(claimed.resource) === "exclusive";
  assert(!isExcluded, "conflicting holds on one lock (I1)", { name });
  assert(!isBarred, "cannot grant through a barrier (I8)", { name });
}

/**
 * Grants the touched resources to their waiters, oldest first. Ends expired waiters beforehand and drops idle
 * resources afterwards.
 */
export function grantAvailable(state: MachineState, touched: Touched): void {
  do endDueCandidates(state, touched);
  while (hasWaiters(touched) && !grantUntilDue(state, touched));
  pruneAwake(state);
  for (const resource of touched) dropIfIdle(state, resource);
}

function hasWaiters(touched: Touched): boolean {
  for (const { queue } of touched) if (queue.size > 0) return true;
  return false;
}

/**
 * Grants claims until no more are grantable. Returns false if it stopped early and the caller must run
 * another round. That happens if the next claim (a multi-resource claim or one behind it) has expired, or if
 * a grant has ended a named holder's other waiting claims.
 */
function grantUntilDue(state: MachineState, touched: Touched): boolean {
  const isBehind = state.deadlines.isBehind(state.now);
  let isAnyDue = false;
  // A grant only reduces what is available, so one pass over each queue is enough.
  const queues = new Map<LiveResource, Iterator<Claim>>();
  const next = new Heap<Claim>((a, b) => queueOrderOf(a) - queueOrderOf(b));
  const addNextOf = (resource: LiveResource): void => {
    if (resource.queue.size === 0) return;
    const queue = queues.get(resource) ?? waitersIn(state, resource)[Symbol.iterator]();
    queues.set(resource, queue);
    const claim = nextGrantable(resource, queue);
    if (claim === undefined) return;
    next.add(claim);
    if (!isBehind || Math.min(claim.session.expiresAt, ownDeadline(claim)) > state.now) return;
    isAnyDue = true;
    // The old rule leaves grantable claims in the other queues waiting until another command touches their resource.
    if (oldRulesOf(state).dueClaimStallsQueues) touched.add(resource);
  };
  touched.forEach(addNextOf);
  let isAnyServed = false;
  for (
    let claim = next.takeFirst();
    claim !== undefined && !isAnyDue && !isAnyServed;
    claim = next.takeFirst()
  ) {
    if (!maybeGrant(state, claim)) continue;
    isAnyServed = endServed(state, claim, touched);
    // The claim behind a granted one may now be grantable: another shared claim, or one that fits in the
    // remaining permits.
    for (const { resource } of claim.resources)
      if (isAnyServed) touched.add(resource);
      else addNextOf(resource);
  }
  const isDone = !isAnyDue && !isAnyServed;
  // This round's grants may have unblocked a claim in any of these queues.
  if (!isDone && !oldRulesOf(state).dueClaimStallsQueues)
    for (const resource of queues.keys()) touched.add(resource);
  return isDone;
}

/** Repeatedly ends claims that would be grantable but have expired, until none remain. */
function endDueCandidates(state: MachineState, touched: Touched): void {
  if (!state.deadlines.isBehind(state.now)) return;
  // Ending a claim may free a resource that was already scanned, so repeat until nothing changes.
  let changes: number;
  do {
    changes = state.changes.length;
    for (const resource of touched) {
      for (const claim of grantCandidates(state, resource)) endClaimIfDue(state, claim, touched);
    }
  } while (state.changes.length > changes);
}
