/**
 * Barriers keep a resource unavailable after a hold ends uncleanly, because the old holder may still be using
 * it (I8). A barrier lasts for the lock-delay (Chubby §2.4), and in some cases also for a hand-back period,
 * which gives the holder time to learn of the loss. A barrier left by a shared hold blocks only exclusive
 * claims. See Guarantees §4 and §5.
 */
import { assert, present } from "../../base/assert.ts";
import { countBarrier } from "./limits/memory-usage.ts";
import { addTokenUsage } from "./limits/quotas.ts";
import { oldRulesOf } from "./old-rules.ts";
import type {
  Barrier,
  Barriers,
  BlockReason,
  Claim,
  ClaimedResource,
  LiveLock,
  LiveResource,
  LiveSemaphore,
  MachineState,
  ReadableState,
  Session,
  Touched,
} from "./records.ts";
import { freeSlots } from "./semaphores/slots.ts";
import { detachStep, detachSteps, stepEnd, stepsEnd } from "./step-leases.ts";

/** Returns the cluster time at which both the barrier's lock-delay and its hand-back period have elapsed. */
export function barrierEnd({ delayUntil, handBackUntil }: Barrier): number {
  return Math.max(delayUntil, handBackUntil);
}

/** Empty set shared by all resources without a barrier. */
export const noBarriers: Barriers = new Set();

/**
 * Creates a barrier for a hold that ended uncleanly, before its minimum hold time or under a step. Returns false if the
 * barrier would already have expired. `delayUntil` is the cluster time at which both the lock-delay and the
 * minimum hold time have elapsed. `handBackUntil` is the time until which the client may still consider the
 * hold valid, or 0 if it needs no hand-back. The hand-back also covers the hold's step leases.
 */
export function raiseBarrier(
  state: MachineState,
  claim: Claim,
  resources: readonly ClaimedResource[],
  { delayUntil, handBackUntil }: Pick<Barrier, "delayUntil" | "handBackUntil">,
): boolean {
  const { fence } = present(claim.grant, "grant of a held claim");
  const { id: claimId, session } = claim;
  const { realm } = session;
  const isClaimStored = !oldRulesOf(state).barrierOmitsClaim && session.isOneHolder && handBackUntil > 0;
  const stepsUntil = stepsEnd(state, fence);
  const barrier: Barrier = {
    fence,
    resources,
    delayUntil,
    handBackUntil: Math.max(handBackUntil, stepsUntil),
    awaitsOnlySteps: (handBackUntil === 0 && stepsUntil > 0) || undefined,
    realm,
    claimId,
    session,
    isClaimStored,
  };
  const isNeeded = barrierEnd(barrier) > state.now;
  if (isNeeded) addBarrier(state, barrier);
  return isNeeded;
}

/** Adds a barrier to the state, as the newest one on each of its resources. */
export function addBarrier(state: MachineState, barrier: Barrier): void {
  const { fence, resources } = barrier;
  state.barriers.set(fence, barrier);
  addTokenUsage(state, barrier.realm, "claims", 1);
  countBarrier(state, barrier, 1);
  for (const claimed of resources) {
    mutableBarriers(claimed.resource).add(barrier);
    if (claimed.mode === "permits") claimed.resource.cooling += claimed.kept;
  }
  state.deadlines.add({ at: barrierEnd(barrier), kind: "barrier", id: String(fence) });
}

/**
 * Returns a mutable barrier set for the resource. A resource that uses the shared empty set first gets its
 * own set.
 */
function mutableBarriers(resource: LiveResource): Set<Barrier> {
  if (resource.barriers === noBarriers) resource.barriers = new Set();
  resource.barriers.byEnd = undefined;
  return resource.barriers as Barriers & Set<Barrier>;
}

/** Removes an expired barrier. */
export function lowerBarrier(state: MachineState, barrier: Barrier, touched: Touched): void {
  assert(barrierEnd(barrier) <= state.now, "a barrier must not be removed before it expires (I8)", {
    fence: barrier.fence,
  });
  state.barriers.delete(barrier.fence);
  addTokenUsage(state, barrier.realm, "claims", -1);
  countBarrier(state, barrier, -1);
  for (const claimed of barrier.resources) {
    const { resource } = claimed;
    mutableBarriers(resource).delete(barrier);
    if (resource.barriers.size === 0) resource.barriers = noBarriers;
    if (claimed.mode === "permits") claimed.resource.cooling -= claimed.kept;
    freeSlots(claimed);
    resource.revision = state.revision;
    touched.add(resource);
    state.mayUnblock.add(resource);
  }
}

/**
 * Ends a hold's hand-back period once its session has acknowledged that the hold ended. The lock-delay and the step
 * leases still apply.
 */
export function acknowledgeEnd(state: MachineState, { grant }: Claim, touched: Touched): void {
  const { fence } = present(grant, "grant of a held claim");
  const barrier = state.barriers.get(fence);
  if (barrier !== undefined) limitHandBackToSteps(state, barrier, touched);
}

/** Handles an operator's assertion that all work under a hold has stopped. The lock-delay still applies. */
export function clearHandBack(state: MachineState, fence: number, touched: Touched): void {
  detachSteps(state, fence);
  const barrier = state.barriers.get(fence);
  if (barrier !== undefined) limitHandBackToSteps(state, barrier, touched);
}

/** Makes the hand-back of an ended hold cover a step lease that has just been opened or renewed. */
export function extendHandBack(state: MachineState, lease: Session): void {
  const barrier = lease.stepFence === undefined ? undefined : state.barriers.get(lease.stepFence);
  if (barrier !== undefined && barrier.handBackUntil < stepEnd(state, lease))
    setHandBack(state, barrier, stepEnd(state, lease));
}

/** Handles the confirmation that a step has stopped. Does nothing for any other session. */
export function confirmStep(state: MachineState, lease: Session, touched: Touched): void {
  const barrier = lease.stepFence === undefined ? undefined : state.barriers.get(lease.stepFence);
  detachStep(state, lease);
  if (barrier?.awaitsOnlySteps === true) limitHandBackToSteps(state, barrier, touched);
}

/** Returns the barrier that the hold with this fencing token left on the named resource, if it is still there. */
export function findBarrier({ barriers }: ReadableState, name: string, fence: number): Barrier | undefined {
  const barrier = barriers.get(fence);
  return barrier?.resources.some(({ resource }) => resource.name === name) ? barrier : undefined;
}

function limitHandBackToSteps(state: MachineState, barrier: Barrier, touched: Touched): void {
  const until = stepsEnd(state, barrier.fence);
  barrier.awaitsOnlySteps = until > 0 || undefined;
  setHandBack(state, barrier, until);
  if (barrierEnd(barrier) <= state.now) lowerBarrier(state, barrier, touched);
}

function setHandBack(state: MachineState, barrier: Barrier, until: number): void {
  barrier.handBackUntil = until;
  for (const { resource } of barrier.resources) resource.barriers.byEnd = undefined;
  const at = barrierEnd(barrier);
  if (at > state.now) state.deadlines.add({ at, kind: "barrier", id: String(barrier.fence) });
}

/**
 * Returns the mode of the ended holds that left barriers on this lock, or undefined if there are none. These
 * holds all have the same mode, because an exclusive claim is granted only when there is no barrier, and an
 * exclusive hold's barrier blocks all grants.
 */
export function barrierMode(lock: LiveLock): LiveLock["mode"] {
  for (const { resources } of lock.barriers) {
    for (const claimed of resources)
      if (claimed.resource === lock && claimed.mode !== "permits") return claimed.mode;
  }
  return undefined;
}

/**
 * Returns why a resource's barriers block a claim, and until when. `availableAt` is the cluster time at which
 * enough barriers will have expired to free the lock or, for a semaphore, `permits` permits.
 */
export function barrierBlock(
  resource: LiveResource,
  permits: number,
): { readonly reason: BlockReason; readonly availableAt: number } {
  const { barriers } = resource;
  barriers.byEnd ??= [...barriers].sort((a, b) => barrierEnd(a) - barrierEnd(b) || a.fence - b.fence);
  let last = present(barriers.byEnd.at(-1), "barrier");
  if (resource.kind === "semaphore") {
    let free = freePermits(resource);
    for (const barrier of barriers.byEnd) {
      for (const claimed of barrier.resources)
        if (claimed.resource === resource && claimed.mode === "permits") free += claimed.kept;
      last = barrier;
      if (free >= permits) break;
    }
  }
  const reason = last.handBackUntil > last.delayUntil ? "hand-back" : "lock-delay";
  return { reason, availableAt: barrierEnd(last) };
}

/**
 * Returns the ended hold that left the last-expiring barrier on this resource. Returns undefined if there is
 * no barrier or the claim has been forgotten.
 */
export function lastHoldOf(
  { claims, remembered }: ReadableState,
  { barriers }: LiveResource,
): Claim | undefined {
  let last: Barrier | undefined;
  for (const barrier of barriers)
    if (last === undefined || barrierEnd(barrier) > barrierEnd(last)) last = barrier;
  if (last === undefined) return undefined;
  const { fence, claimId } = last;
  if (claimId !== undefined) {
    const claim = claims.get(claimId);
    // A later claim may have reused the ID.
    return claim?.grant?.fence === fence ? claim : undefined;
  }
  // Search the unpacked claims first, because an ended claim moves to `remembered` only after its session has
  // acknowledged the end.
  for (const claim of claims.busy()) if (claim.grant?.fence === fence) return claim;
  return remembered.withFence(fence);
}

/** Returns the number of free permits, which can be negative after the capacity was reduced. */
export function freePermits({ capacity, held, cooling }: LiveSemaphore): number {
  return capacity - held - cooling;
}
