/**
 * Finds the waiting claims that can be granted next. Thousands of multi-resource claims may wait in one
 * lock's queue, each able to share that lock but blocked on another resource. To avoid rescanning such a
 * claim for every entry, the scan skips it until a resource that blocked it becomes available.
 *
 *     queue of a lock = skipped waiters │ firstUnpassed …
 *
 * A lock never becomes unavailable to a skipped waiter, because no later claim can acquire the lock
 * exclusively before that waiter. See Guarantees §3, §7.
 */

import { partitionPoint } from "../../base/order.ts";
import { freePermits } from "./barriers.ts";
import {
  type AwakeWaiter,
  type Claim,
  type ClaimedResource,
  type LiveLock,
  type LiveResource,
  type MachineState,
  queueOrderOf,
} from "./records.ts";
import { advanceFirstUnpassed, claimedPartOf, isClear, isExclusive, isGrantable } from "./resources.ts";

/**
 * Returns the oldest waiting claim that can be granted now, if any. Resumes from the current position of the
 * `queue` iterator.
 */
export function nextGrantable(resource: LiveResource, queue: Iterator<Claim>): Claim | undefined {
  for (let next = queue.next(); next.done !== true; next = queue.next()) {
    if (isGrantable(next.value)) return next.value;
    if (!maybeSkip(next.value, resource)) return undefined;
  }
  return undefined;
}

/**
 * Yields, in order, the waiting claims that could be granted together now. Some may have expired, in which
 * case the caller ends them.
 */
export function* grantCandidates(
  state: MachineState,
  resource: LiveResource,
): Generator<Claim, void, undefined> {
  let free = resource.kind === "semaphore" ? freePermits(resource) : 0;
  for (const claim of waitersIn(state, resource)) {
    if (claim.resources.length > 1 && !isGrantable(claim)) {
      if (maybeSkip(claim, resource)) continue;
      return;
    }
    const claimed = claimedPartOf(claim, resource) as ClaimedResource;
    if (claimed.mode === "permits") {
      if (free < claimed.permits) return;
      yield claim;
      // If the caller ended the claim, its permits are available to the next one.
      if (claim.state === "waiting") free -= claimed.permits;
    } else {
      if (!isClear(claimed)) return;
      yield claim;
      if (claimed.mode === "exclusive" && claim.state === "waiting") return;
    }
  }
}

/** Returns a resource's waiters in order, omitting those that were skipped and are still blocked. */
export function waitersIn(state: MachineState, resource: LiveResource): Iterable<Claim> {
  // Only lock queues skip waiters, and only multi-resource waiters are skipped.
  const hasNoSkipped = resource.kind === "semaphore" || resource.severalWaiters === 0;
  return hasNoSkipped ? resource.queue : unpassedIn(state, resource);
}

function* unpassedIn(state: MachineState, resource: LiveLock): Generator<Claim, void, undefined> {
  for (let next = nextAwake(state, resource, 0); next !== undefined; ) {
    yield next.claim;
    next = nextAwake(state, resource, next.queueOrder);
  }
  if (resource.firstUnpassed !== undefined) yield* resource.queue.from(resource.firstUnpassed);
}

/**
 * Skips a blocked claim if later claims may overtake it. They may do so when the claim requests this lock in
 * shared mode and is blocked on another resource. Returns true if the claim was skipped.
 */
function maybeSkip(claim: Claim, resource: LiveResource): boolean {
  const claimed = claimedPartOf(claim, resource);
  if (claimed?.mode !== "shared" || !isClear(claimed)) return false;
  advanceFirstUnpassed(claimed.resource, claim);
  return true;
}

// ---- skipped waiters --------------------------------------------------------------------------------------

/** Wakes a waiter that queue scans have been skipping, so that it is checked again in all of its queues. */
export function wake({ awake }: MachineState, claim: Claim): void {
  const queueOrder = queueOrderOf(claim);
  const index = indexAfter(awake, queueOrder);
  if (awake[index - 1]?.claim !== claim) awake.splice(index, 0, { queueOrder, claim });
}

/**
 * Wakes the multi-resource claims that are grantable now that the resources in `state.mayUnblock` are available.
 */
function wakeUnblocked(state: MachineState): void {
  if (state.mayUnblock.size === 0) return;
  for (const resource of state.mayUnblock) {
    if (resource.severalWaiters === 0) continue;
    for (const claim of unblockedWaiters(resource))
      if (claim.resources.length > 1 && isGrantable(claim)) wake(state, claim);
  }
  state.mayUnblock.clear();
}

/** Yields the waiters that this resource no longer blocks, excluding those already skipped in its queue. */
function* unblockedWaiters(resource: LiveResource): Generator<Claim, void, undefined> {
  const first = resource.queue.first();
  if (first === undefined) return;
  if (resource.kind === "semaphore" || isExclusive(first, resource)) return yield first;
  if (resource.firstUnpassed === undefined || !isClear({ resource, mode: "shared" })) return;
  for (const claim of resource.queue.from(resource.firstUnpassed)) {
    if (isExclusive(claim, resource)) return;
    yield claim;
  }
}

/**
 * Returns the next of this lock's skipped waiters that is marked to be checked again, starting after the
 * queue ordering key `after`.
 */
function nextAwake(
  state: MachineState,
  { queue, firstUnpassed }: LiveLock,
  after: number,
): AwakeWaiter | undefined {
  wakeUnblocked(state);
  const { awake } = state;
  const end = firstUnpassed === undefined ? Infinity : queueOrderOf(firstUnpassed);
  for (let index = indexAfter(awake, after); index < awake.length; index++) {
    const next = awake[index] as AwakeWaiter;
    if (next.queueOrder >= end) return undefined;
    if (queue.has(next.claim)) return next;
  }
  return undefined;
}

/** Returns the index of the first waiter whose ordering key is greater than `queueOrder` (binary search). */
function indexAfter(awake: readonly AwakeWaiter[], queueOrder: number): number {
  return partitionPoint(awake, (waiter) => waiter.queueOrder <= queueOrder);
}

/**
 * Removes the claims that are no longer grantable from `state.awake`, the list of waiters to check again.
 * Call after a round of grants. The remaining claims may still be granted during the current entry.
 */
export function pruneAwake(state: MachineState): void {
  wakeUnblocked(state);
  if (state.awake.length === 0) return;
  state.awake = state.awake.filter(({ claim }) => claim.state === "waiting" && isGrantable(claim));
}
