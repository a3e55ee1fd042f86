/**
 * Whole-state invariants of the lock machine. Checked when a snapshot is loaded, and after every entry in
 * tests and the simulator. Cheap invariants are asserted where they could be violated (`grants.ts`). The
 * numbers refer to docs/concepts/guarantees.md.
 */
import { assert } from "../../base/assert.ts";
import { barrierEnd } from "./barriers.ts";
import { isLinked } from "./deadlocks/wait-index.ts";
import { checkJobs } from "./jobs/jobs.ts";
import {
  claimTextLength,
  extraResourcesLength,
  noteBytes,
  sessionTextLength,
} from "./limits/memory-usage.ts";
import { checkTokenUsage } from "./limits/quotas.ts";
import { oldRulesOf } from "./old-rules.ts";
import { ownerOf } from "./owners.ts";
import { enqueuedRevision, grantedRevision } from "./packed/claim-rows.ts";
import { listsOf } from "./packed/session-claims.ts";
import { tableOf } from "./packed/state.ts";
import {
  type Barrier,
  type Claim,
  type LiveLock,
  type LiveResource,
  type LiveSemaphore,
  type MachineState,
  ownDeadline,
  queueOrderOf,
  type Session,
} from "./records.ts";
import { claimedPartOf, isClear, isGrantable } from "./resources.ts";
import { slotsOf } from "./semaphores/slots.ts";

/** Throws InvariantError if the state violates an invariant. Takes time linear in the size of the state. */
export function checkLockState(state: MachineState): void {
  checkClaims(state);
  let semaphores = 0;
  let set = 0;
  for (const resource of state.resources.busy()) {
    checkResource(state, resource);
    if (resource.kind !== "semaphore") continue;
    semaphores++;
    if (resource.isSet) set++;
  }
  assert(semaphores === state.semaphoreCount, "wrong semaphore count");
  assert(set === state.setSemaphores, "wrong count of persistent semaphores");
  for (const barrier of state.barriers.values()) checkBarrier(state, barrier);
  checkSessions(state);
  checkTokenUsage(state);
  checkJobs(state);
  checkTextLength(state);
  checkTable(state);
  assert(
    state.mayUnblock.size + state.awake.length === 0,
    "an entry must check every waiter that it may have unblocked",
  );
}

/**
 * Checks that each claim and lock is in the table exactly once, and that each packed claim is in its
 * session's list.
 */
function checkTable(state: MachineState): void {
  const { held, ended } = tableOf(state);
  for (const { id } of state.claims.busy())
    assert(held.byId.positionOf(id) + ended.byId.positionOf(id) === 0, "duplicate claim in the table", {
      id,
    });
  for (const { name } of state.resources.busy())
    assert(held.byName.positionOf(name) === 0, "duplicate lock in the table (I1)", { name });
  for (let position = 1; position <= held.size; position++) {
    const enqueued = held.rows.number(position, enqueuedRevision);
    const isValid = hasValidRevisions(enqueued, held.rows.number(position, grantedRevision), state.revision);
    assert(isValid, "a hold's revisions must refer to applied entries");
  }
  let ordered = 0;
  for (const id of ended.ids()) {
    assert(held.byId.positionOf(id) === 0, "a remembered claim must not also be a packed hold");
    assert(ordered++ < ended.size, "the list of remembered claims must not contain a cycle");
  }
  assert(
    ordered === ended.size && ordered === ended.all.size,
    "every remembered claim must be in the global list",
  );
  for (const id of state.acknowledged)
    assert(ended.byId.positionOf(id) !== 0, "an acknowledged claim must be remembered", { id });
  const live = [...state.sessions.values()];
  held.check(live);
  ended.check([...live, ...state.tombstones.values()]);
}

function checkClaims(state: MachineState): void {
  const { held: packed, ended: remembered } = tableOf(state);
  const counts = { held: packed.size, waiting: 0, ended: 0, revoked: 0 };
  const fences = new Float64Array(state.claims.size);
  let granted = remembered.copyFences(fences, packed.copyFences(fences, 0));
  for (const claim of state.claims.busy()) {
    assert(state.claims.get(claim.id) === claim, "a claim must be indexed by its ID", { claim: claim.id });
    if (claim.state === "ended") checkEnded(claim);
    else checkLive(state, claim);
    counts[claim.state]++;
    if (claim.state === "held" && claim.revocation !== undefined) {
      counts.revoked++;
      assert(
        state.revoked.get(claim.session)?.has(claim) === true,
        "a revoked hold must be in its session's revoked set",
      );
    }
    if (claim.grant !== undefined) fences[granted++] = claim.grant.fence;
  }
  assert(state.revoked.size === counts.revoked, "wrong count of revoked holds");
  const { held, waiting, ended } = counts;
  assert(held === state.heldCount && waiting === state.waitingCount, "wrong count of held or waiting claims");
  let unseen = 0;
  let owned = 0;
  for (const { unseenEnds, claims } of state.sessions.values()) {
    unseen += unseenEnds.length;
    owned += claims.size;
  }
  // `checkEnded` verified that each ended claim is in its session's `unseenEnds`. Equal counts prove that
  // those lists contain nothing else.
  assert(
    ended === unseen,
    "the unacknowledged ends must be exactly the ended claims that are not yet remembered",
  );
  assert(held + waiting === owned, "sessions must list exactly the live claims");
  checkFences(state, fences.subarray(0, granted));
}

function checkTextLength(state: MachineState): void {
  const { held } = tableOf(state);
  let length = 0;
  for (const session of [...state.sessions.values(), ...state.lostHolders])
    length += sessionTextLength(session);
  for (const { state: claimState, terms, requested } of state.claims.busy())
    if (claimState !== "ended") length += claimTextLength(terms, requested);
  for (let position = 1; position <= held.size; position++)
    length += claimTextLength(held.rows.record(position).terms);
  for (const { resources } of state.barriers.values())
    length += extraResourcesLength(resources.map(({ resource }) => resource));
  assert(length === state.textLength, "wrong total string length", { length });
  let bytes = 0;
  for (const note of state.notes.values()) bytes += noteBytes(note);
  assert(bytes === state.noteBytes, "wrong total note size", { bytes });
}

function checkFences(state: MachineState, fences: Float64Array): void {
  let highest = 0;
  let lowest = Infinity;
  for (const fence of fences) {
    highest = Math.max(highest, fence);
    lowest = Math.min(lowest, fence);
  }
  assert(highest <= state.fence, "a fencing token exceeds the counter (I3)");
  const isDense = highest - lowest < 64 * fences.length;
  const duplicate = isDense
    ? findDuplicate(fences, lowest, highest)
    : fences.sort().find((one, i) => one === fences[i + 1]);
  assert(duplicate === undefined, "duplicate fencing token (I3)", { fence: duplicate });
}

/**
 * Uses a bitmap to detect duplicate fencing tokens. This check blocks startup, and sorting a million tokens
 * would take much longer.
 */
function findDuplicate(fences: Float64Array, lowest: number, highest: number): number | undefined {
  const seen = new Uint32Array(((highest - lowest) >>> 5) + 1);
  for (const fence of fences) {
    const at = (fence - lowest) >>> 5;
    const bits = seen[at] as number;
    const bit = 1 << ((fence - lowest) & 31);
    if ((bits & bit) !== 0) return fence;
    seen[at] = bits | bit;
  }
  return undefined;
}

/** Returns true if the revisions are ordered: 0 < `enqueued` <= `revision` <= `newest`. */
function hasValidRevisions(enqueued: number, revision: number, newest: number): boolean {
  return enqueued > 0 && revision >= enqueued && revision <= newest;
}

function checkEnded(claim: Claim): void {
  const details = { claim: claim.id };
  assert(claim.end !== undefined, "an ended claim must have an end (I4)", details);
  assert(
    claim.session.unseenEnds.includes(claim),
    "an ended claim must be unacknowledged or remembered",
    details,
  );
  assert(claim.resources.length === 0, "an ended claim must not hold or wait for any resource (I4)", details);
}

function checkLive(state: MachineState, claim: Claim): void {
  const { session, resources, grant, end, enqueuedRevision, revision } = claim;
  const details = { claim: claim.id };
  const isHeld = claim.state === "held";
  assert(end === undefined, "a live claim must not have an end (I4)", details);
  assert(!isHeld || grant !== undefined, "a held claim must have a grant", details);
  assert(
    hasValidRevisions(enqueuedRevision, revision, state.revision),
    "a live claim's revisions must refer to applied entries",
    details,
  );
  assert(
    listsOf(session).unpacked.get(claim.id) === claim,
    "a live claim must be listed by its session",
    details,
  );
  assert(session.end === undefined, "an ended session must not have a live claim (I5)", details);
  for (const { resource } of resources) {
    const { queue, holders, name } = resource;
    assert(
      queue.has(claim) === !isHeld,
      "a claim must be in the queue if and only if it is waiting (I4)",
      details,
    );
    assert(
      holders.has(claim) === isHeld,
      "a claim must be among the holders if and only if it is held (I4)",
      details,
    );
    assert(
      state.resources.get(name) === resource,
      "a live claim must refer to an existing resource",
      details,
    );
  }
  // No grantable claim may be left waiting, unless it has expired. Earlier versions are exempt, because they
  // missed some grants.
  const isDue = Math.min(session.expiresAt, ownDeadline(claim)) <= state.now;
  const isMissed =
    !oldRulesOf(state).dueClaimStallsQueues &&
    !isHeld &&
    state.budgetLeft > 0 &&
    !isDue &&
    isGrantable(claim);
  assert(!isMissed, "a free resource must be granted to the next waiter", details);
}

function checkResource(state: MachineState, resource: LiveResource): void {
  const { name, holders, queue, barriers } = resource;
  assert(state.resources.get(name) === resource, "a resource must be indexed by its name", { name });
  let previous = 0;
  for (const waiter of queue) {
    assert(queueOrderOf(waiter) > previous, "the queue is out of order (I6)", { name });
    previous = queueOrderOf(waiter);
  }
  const several = [...queue].filter(({ resources }) => resources.length > 1).length;
  assert(resource.severalWaiters === several, "wrong count of multi-resource waiters", { name });
  const named = [...queue].filter(({ session }) => session.isOneHolder).length;
  assert(resource.namedWaiters === named, "wrong count of named-holder waiters", { name });
  checkWaitIndex(resource);
  for (const barrier of barriers)
    assert(state.barriers.get(barrier.fence) === barrier, "a barrier must be indexed by its fencing token", {
      name,
    });
  if (resource.kind === "lock") checkLock(resource);
  else checkSemaphore(resource);
  const isUsed = holders.size > 0 || queue.size > 0 || barriers.size > 0;
  assert(isUsed || (resource.kind === "semaphore" && resource.isSet), "an idle resource must be deleted", {
    name,
  });
}

function checkWaitIndex(resource: LiveResource): void {
  const { name, queue, holders, linkedWaiters, nestedHolds } = resource;
  const linked = [...queue].filter(isLinked);
  const isExact =
    linked.length === (linkedWaiters?.size ?? 0) && linked.every((one) => linkedWaiters?.has(one));
  assert(isExact, "the index must contain exactly the linked waiters", { name });
  for (const hold of nestedHolds ?? [])
    assert(holders.has(hold) && ownerOf(hold) !== undefined, "a nested hold must be an owner's hold", {
      name,
    });
  if (resource.kind === "lock" && resource.mode === "exclusive") return;
  for (const hold of holders) {
    const isMissing = ownerOf(hold)?.isIndexed === true && nestedHolds?.has(hold) !== true;
    assert(!isMissing, "an indexed owner's hold is missing from the nested holds", { name });
  }
}

function checkLock(lock: LiveLock): void {
  const { mode, holders, name } = lock;
  const details = { lock: name };
  const modeOf = (claim: Claim): string | undefined => claimedPartOf(claim, lock)?.mode;
  assert(holders.size <= 1 || mode === "shared", "conflicting holds on one lock (I1)", details);
  assert(holders.size > 0 || mode === undefined, "a lock without holders must not have a mode", details);
  for (const holder of holders)
    assert(modeOf(holder) === mode, "a lock's mode must match that of its holders", details);
  const indexed = [...(lock.holdersOf?.values() ?? [holders])].reduce((sum, { size }) => sum + size, 0);
  assert(indexed === holders.size, "the per-session holder index must match the lock's holders", details);
  checkWaiters(lock);
  for (const { resources } of lock.barriers) {
    const kept = resources.find(({ resource }) => resource === lock)?.mode;
    const isAllowed = mode === undefined || (mode === "shared" && kept === "shared");
    assert(isAllowed, "a lock must not have a hold that conflicts with its barriers (I8)", details);
  }
}

function checkWaiters(lock: LiveLock): void {
  const details = { lock: lock.name };
  const isShareable = isClear({ resource: lock, mode: "shared" });
  let exclusive = 0;
  let isPassed = true;
  for (const waiter of lock.queue) {
    const isShared = claimedPartOf(waiter, lock)?.mode === "shared";
    const isFirst = !isShared && exclusive++ === 0;
    const isConsistent = !isFirst || lock.firstExclusive === undefined || lock.firstExclusive === waiter;
    assert(isConsistent, "firstExclusive must be the first exclusive waiter", details);
    isPassed &&= waiter !== lock.firstUnpassed;
    const isSkippable = isShared && isShareable && waiter.resources.length > 1;
    assert(!isPassed || isSkippable, "a lock must not skip a waiter that it blocks", details);
  }
  assert(lock.exclusiveWaiters === exclusive, "wrong count of exclusive waiters", details);
  assert(
    exclusive > 0 || lock.firstExclusive === undefined,
    "firstExclusive must be unset without exclusive waiters",
    details,
  );
}

function checkSemaphore(semaphore: LiveSemaphore): void {
  const { holders, queue, barriers, capacity, held, cooling, name } = semaphore;
  const details = { semaphore: name };
  const permitsIn = (claims: Iterable<Pick<Claim, "resources">>): number => {
    let permits = 0;
    for (const { resources } of claims)
      for (const one of resources)
        if (one.mode === "permits" && one.resource === semaphore) permits += one.kept;
    return permits;
  };
  assert(permitsIn(holders) === held, "wrong count of held permits", details);
  assert(permitsIn(barriers) === cooling, "wrong count of cooling permits", details);
  const slots = slotsOf(semaphore);
  assert(
    new Set(slots).size === slots.length,
    "duplicate slot number among holds and barriers (I13)",
    details,
  );
  for (const waiter of queue) {
    const claimed = claimedPartOf(waiter, semaphore);
    const isPossible = claimed?.mode === "permits" && claimed.permits <= capacity;
    assert(isPossible, "a waiter must not request more permits than the capacity", details);
  }
}

function checkBarrier(state: MachineState, barrier: Barrier): void {
  const details = { fence: barrier.fence };
  assert(
    barrierEnd(barrier) > state.now || state.budgetLeft <= 0,
    "an expired barrier was not removed",
    details,
  );
  for (const { resource } of barrier.resources)
    assert(resource.barriers.has(barrier), "each resource of a barrier must list it", details);
}

/** Checks that the owner index matches the session's claims. */
function checkOwners({ claims, owners, isOneHolder, ref }: Session): void {
  let entries = 0;
  for (const claim of claims.busy()) {
    const { owner: name } = claim.terms;
    const details = { claim: claim.id };
    if (name === undefined && !isOneHolder) continue;
    const keys = [...(name === undefined ? [] : [name]), ...(isOneHolder ? [""] : [])];
    if (claim.state === "waiting") {
      entries += keys.length;
      for (const key of keys)
        assert(
          owners.get(key)?.waits.has(claim) === true,
          "a waiting claim is missing from the owner index",
          details,
        );
      continue;
    }
    entries++;
    assert(
      ownerOf(claim)?.holds.has(claim) === true,
      "a held claim is missing from the owner index",
      details,
    );
  }
  for (const { waits, holds, isIndexed } of owners.values()) {
    assert(isIndexed || waits.size === 0, "the holds of a waiting owner must be indexed", { session: ref });
    entries -= waits.size + holds.size;
    assert(isOneHolder || waits.size <= 1, "an owner must have at most one waiting claim (Guarantees §3)", {
      session: ref,
    });
  }
  assert(entries === 0, "the owner index must contain only live claims", { session: ref });
}

function checkSessions(state: MachineState): void {
  const { sessions, tombstones, sessionsByRef, ended, lostHolders, now, budgetLeft } = state;
  for (const session of sessions.values()) {
    const { ref, seen, lastRenewal, graceLeftMs, ttlMs, expiresAt } = session;
    const details = { session: ref };
    assert(session.end === undefined, "an ended session must not be listed as live", details);
    assert(seen <= lastRenewal, "a session must not acknowledge a revision after its last renewal", details);
    assert(
      graceLeftMs >= 0 && graceLeftMs <= ttlMs,
      "the remaining grace must be between 0 and the TTL",
      details,
    );
    assert(expiresAt > now || budgetLeft <= 0, "a due session was not swept", details);
    assert(sessionsByRef.get(ref) === session, "a session must be indexed by its ref", details);
    checkOwners(session);
  }
  assert(ended.size + lostHolders.size === tombstones.size, "each ended session must be in one list");
  for (const { id, claims } of [...ended, ...lostHolders]) {
    assert(tombstones.has(id), "an ended session must be indexed by its ID", { id });
    assert(claims.size === 0, "an ended session must not have live claims", { id });
  }
  const known = sessions.size + tombstones.size;
  assert(sessionsByRef.size === known, "the ref index must contain exactly the live and ended sessions");
}
