/**
 * Deadlock detection. A new claim is rejected if it could never be granted, even after every non-waiting
 * owner released its holds. A waiting owner releases nothing (`owners.ts`). Only newly queued claims are
 * checked, and no hold is ever revoked. See `owner` in Guarantees §3.
 *
 * The search visits only waiting claims, plus the holders and queues of the resources that those claims wait
 * for. It skips the owners' other holds, because they may be stored in packed form on some members only, and
 * visiting them could make the members diverge. It finds the holders and waiters that lead to other resources
 * through an index (`wait-index.ts`), and reads whole queues only once it has reached the new claim's owner.
 */
import { oldRulesOf } from "../old-rules.ts";
import { isWaitOf, ownerOf, ownersBlockedBy, servedBy, serves } from "../owners.ts";
import {
  type Blocker,
  type Claim,
  type ClaimedResource,
  type ClaimRejection,
  type LiveResource,
  type MachineState,
  type Owner,
  ownDeadline,
} from "../records.ts";
import { blockerOf, claimedPartOf, isExclusive, isJoined } from "../resources.ts";
import { indexHoldsOf, linkedWaitersOf, nestedHoldsOf } from "./wait-index.ts";

/** The search gives up after visiting this many claims. The claim then waits until its deadline as usual. */
const visitsMax = 20_000;
/**
 * The search limit for a named holder. It is lower because the holder's processes may be waiting for
 * thousands of resources, which makes each visit slower.
 */
const namedHolderVisitsMax = 5_000;
/** A rejection lists at most this many claims of a wait-for cycle. */
const cycleMax = 16;

/**
 * Returns the rejection for a new claim if queuing it would create a wait-for cycle. `rival` is the waiting
 * claim that the new claim would supersede. `blockedBy` lists the cycle: each claim holds what the previous
 * one is waiting for. The last claim in the list is held by the new claim's owner.
 */
export function deadlockOf(state: MachineState, claim: Claim, rival?: Claim): ClaimRejection | undefined {
  if (!isOwnerWaitedFor(claim)) return undefined;
  const search = new DeadlockSearch(state, claim, rival);
  const resources = search.reach();
  // Other owners may already be deadlocked because an operator reduced a semaphore's capacity. The new claim
  // is not the cause of such a deadlock, so it is not rejected.
  if (resources === undefined || search.isStuck(resources, false)) return undefined;
  const cycle = search.isStuck(resources, true) ? search.findCycle() : undefined;
  if (cycle === undefined) return undefined;
  const isLong = cycle.length > cycleMax;
  const blockedBy = isLong ? [...cycle.slice(0, cycleMax - 1), ...cycle.slice(-1)] : cycle;
  const queueLength = claim.resources[0]?.resource.queue.size ?? 0;
  return { reason: "deadlock", blockedBy, queueLength, availableAt: undefined };
}

/**
 * Returns true if any claim, including the new one, is waiting for a resource held by the new claim's owner.
 * Otherwise there can be no cycle.
 */
function isOwnerWaitedFor(claim: Claim): boolean {
  // For a named holder, waiting claims count as well as holds. One of them may be granted first, and would
  // then stay held for as long as this claim waits.
  if (claim.session.isOneHolder) return claim.session.owners.size > 0;
  for (const hold of ownerOf(claim)?.holds ?? [])
    for (const { resource } of hold.resources)
      if (resource.queue.size > 0 || claimedPartOf(claim, resource) !== undefined) return true;
  return false;
}

const noClaims: readonly Claim[] = [];

/**
 * The holds on a resource whose owners are stuck, that is, waiting for a claim not yet shown to be grantable.
 */
interface StuckHolds {
  readonly holds: readonly Claim[];
  readonly isExclusive: boolean;
  readonly permits: number;
}

/** An edge of the wait-for graph: `blocker` blocks the claim `from` on the resource `name`. */
interface WaitEdge {
  readonly blocker: Claim;
  readonly name: string;
  readonly from: Claim;
}

class DeadlockSearch {
  readonly #state: MachineState;
  readonly #claim: Claim;
  readonly #rival: Claim | undefined;
  /** Waiting claims not yet shown to be grantable. */
  readonly #stuck = new Set<Claim>();
  /**
   * Grantable claims that belong to named holders. Once granted, such a claim stays held as long as any other
   * process of the named holder is waiting.
   */
  readonly #grantedToNamed = new Map<LiveResource, Claim[]>();
  /** The waiting claims of each owner visited so far. */
  readonly #waits = new Map<Owner, readonly Claim[]>();
  /** For each owner's list of waiting claims, the length of the prefix that is known to be grantable. */
  readonly #free = new Map<readonly Claim[], number>();
  /** If false, the search assumes that the new claim's owner releases all its holds. */
  #isOwnKept = true;
  #visitsLeft: number;
  readonly #isIndexed: boolean;
  readonly #nestedHolds = new Map<LiveResource, Iterable<Claim>>();

  constructor(state: MachineState, claim: Claim, rival: Claim | undefined) {
    this.#state = state;
    this.#claim = claim;
    this.#rival = rival;
    this.#visitsLeft = claim.session.isOneHolder ? namedHolderVisitsMax : visitsMax;
    this.#isIndexed = !oldRulesOf(state).deadlockSearchIsUnindexed;
  }

  /**
   * Returns all resources that the claim would wait for, directly or transitively. Returns undefined if the
   * claim's owner holds none of them, in which case there is no cycle.
   */
  reach(): ReadonlySet<LiveResource> | undefined {
    if (this.#isIndexed) for (const owner of ownersBlockedBy(this.#claim)) indexHoldsOf(owner);
    const reached = new Set(this.#claim.resources.map(({ resource }) => resource));
    /**
     * Waiters whose resources have already been added to `reached`. Needed because a multi-resource claim
     * appears in several queues.
     */
    const known = new Set<Claim>();
    const addAllOf = (waiting: Claim | undefined): void => {
      if (waiting === undefined || known.has(waiting)) return;
      known.add(waiting);
      for (const { resource } of waiting.resources) reached.add(resource);
    };
    const followed = new Set<readonly Claim[]>();
    const follow = (holder: Claim): void => {
      const waits = this.#waitsOf(holder);
      if (followed.size === followed.add(waits).size) return;
      // Count one visit per waiting claim, minus the one already counted for the holder.
      this.#visitsLeft -= Math.max(0, waits.length - 1);
      if (this.#visitsLeft >= 0) for (const waiting of waits) addAllOf(waiting);
    };
    // `reached` grows during this loop.
    for (const resource of reached) {
      for (const holder of this.#holdersOf(resource)) {
        if (--this.#visitsLeft < 0) return undefined;
        follow(holder);
      }
      if (resource.severalWaiters + resource.namedWaiters === 0) continue;
      const waiters = this.#isIndexed ? linkedWaitersOf(resource, this.#visitsLeft + 1) : resource.queue;
      for (const waiting of waiters) {
        if (--this.#visitsLeft < 0) return undefined;
        addAllOf(waiting);
        // Follow a named holder's other waiting claims too. Once this claim is granted, it stays held for as
        // long as any of them is waiting.
        if (waiting.session.isOneHolder) follow(waiting);
      }
    }
    return known.has(this.#claim) ? reached : undefined;
  }

  /**
   * Returns the holders that may be stuck, in grant order. A list that is cut short still exceeds the remaining
   * visits, so the search gives up whichever holders it contains.
   */
  #holdersOf(resource: LiveResource): Iterable<Claim> {
    if (!this.#isIndexed) return resource.holders;
    const holders =
      this.#nestedHolds.get(resource) ??
      nestedHoldsOf(resource, this.#visitsLeft + 1, (hold) => {
        const owner = ownerOf(hold);
        return owner?.waits.size === 0 && !isWaitOf(this.#claim, hold) ? owner : undefined;
      });
    this.#nestedHolds.set(resource, holders);
    return holders;
  }

  /** Returns the waiting claims that must be granted before the owner releases this claim. */
  #waitsOf(claim: Claim): readonly Claim[] {
    const isOwn = isWaitOf(this.#claim, claim);
    if (isOwn && !this.#isOwnKept) return noClaims;
    const owner = ownerOf(claim);
    if (owner === undefined) return isOwn ? [this.#claim] : noClaims;
    const known = this.#waits.get(owner);
    if (known !== undefined) return known;
    const waits = [...owner.waits].filter((waiting) => waiting !== this.#rival && !this.#isDue(waiting));
    if (isOwn) waits.push(this.#claim);
    this.#waits.set(owner, waits);
    return waits;
  }

  /** Returns true if this claim's owner has a waiting claim that is stuck. */
  #isOwnerStuck(claim: Claim): boolean {
    const waits = this.#waitsOf(claim);
    let free = this.#free.get(waits) ?? 0;
    while (free < waits.length && !this.#stuck.has(waits[free] as Claim)) free++;
    // Once a claim is no longer stuck, it never becomes stuck again.
    if (waits.length > 1) this.#free.set(waits, free);
    return free < waits.length;
  }

  #isDue(waiting: Claim): boolean {
    return Math.min(waiting.session.expiresAt, ownDeadline(waiting)) <= this.#state.now;
  }

  /**
   * Returns true if the new claim remains after the wait-for graph is fully reduced. Each reduction step
   * treats the claims removed so far as granted, and removes the claims that then become grantable.
   */
  isStuck(resources: ReadonlySet<LiveResource>, isOwnKept: boolean): boolean {
    this.#isOwnKept = isOwnKept;
    this.#stuck.clear();
    this.#grantedToNamed.clear();
    this.#free.clear();
    for (const resource of resources)
      for (const waiting of this.#queueOf(resource)) if (!this.#isDue(waiting)) this.#stuck.add(waiting);
    for (let before = Infinity; this.#stuck.size < before; ) {
      before = this.#stuck.size;
      /** For each claim, the number of queues in which it is grantable. */
      const grantableCounts = new Map<Claim, number>();
      for (const resource of resources) this.#removeGrantable(resource, grantableCounts);
      if (!this.#stuck.has(this.#claim) || this.#visitsLeft < 0) return false;
    }
    return true;
  }

  #removeGrantable(resource: LiveResource, grantableCounts: Map<Claim, number>): void {
    let kept = this.#stuckHoldsOf(resource);
    let isAnyoneAhead = false;
    let isExclusiveAhead = false;
    for (const waiting of this.#queueOf(resource)) {
      if (!this.#stuck.has(waiting)) continue;
      const claimed = claimedPartOf(waiting, resource) as ClaimedResource;
      const isBehind =
        claimed.mode === "shared" ? isExclusiveAhead && !isJoined(claimed.resource, waiting) : isAnyoneAhead;
      if (!isBehind && fits(claimed, kept)) {
        const known = (grantableCounts.get(waiting) ?? 0) + 1;
        grantableCounts.set(waiting, known);
        if (known === waiting.resources.length) {
          this.#stuck.delete(waiting);
          if (waiting.session.isOneHolder) {
            this.#grantToNamedHolder(waiting);
            kept = this.#stuckHoldsOf(resource);
          }
          continue;
        }
      }
      isAnyoneAhead = true;
      if (claimed.mode === "exclusive") isExclusiveAhead = true;
    }
  }

  /**
   * Simulates granting the claim to its named holder. This also unblocks that holder's other claims for the
   * same resources.
   */
  #grantToNamedHolder(claim: Claim): void {
    for (const { resource } of claim.resources) {
      const got = this.#grantedToNamed.get(resource) ?? [];
      got.push(claim);
      this.#grantedToNamed.set(resource, got);
    }
    for (const waiting of servedBy(claim)) this.#stuck.delete(waiting);
    if (serves(claim, this.#claim)) this.#stuck.delete(this.#claim);
  }

  /** Yields the queue as it would be with the new claim in it. */
  *#queueOf(resource: LiveResource): Generator<Claim, void, undefined> {
    let isMissing = claimedPartOf(this.#claim, resource) !== undefined;
    for (const waiting of resource.queue) {
      if (--this.#visitsLeft < 0) return;
      if (waiting !== this.#rival) yield waiting;
      else {
        yield this.#claim;
        isMissing = false;
      }
    }
    if (isMissing) yield this.#claim;
  }

  #stuckHoldsOf(resource: LiveResource): StuckHolds {
    const holds: Claim[] = [];
    let permits = 0;
    let isExclusive = false;
    const add = (holder: Claim): void => {
      const claimed = claimedPartOf(holder, resource);
      if (claimed === undefined || !this.#isOwnerStuck(holder)) return;
      holds.push(holder);
      if (claimed.mode === "permits") permits += claimed.kept;
      isExclusive ||= claimed.mode === "exclusive";
    };
    for (const holder of this.#holdersOf(resource)) {
      if (--this.#visitsLeft < 0) break;
      add(holder);
    }
    for (const claim of this.#grantedToNamed.get(resource) ?? []) add(claim);
    return { holds, permits, isExclusive };
  }

  /** Returns the shortest path from the new claim back to its owner through stuck claims. */
  findCycle(): readonly Blocker[] | undefined {
    const edges = new Map<Claim, WaitEdge>();
    const reached = new Set([this.#claim]);
    // `reached` grows during this loop.
    for (const from of reached)
      for (const edge of this.#blockersOf(from)) {
        if (this.#visitsLeft < 0) return undefined;
        const { blocker } = edge;
        for (const next of this.#stuck.has(blocker) ? [blocker] : this.#waitsOf(blocker)) {
          if (next === this.#claim) return this.#pathTo(edge, edges);
          if (!this.#stuck.has(next) || reached.has(next)) continue;
          reached.add(next);
          edges.set(next, edge);
        }
      }
    return undefined;
  }

  *#blockersOf(from: Claim): Generator<WaitEdge, void, undefined> {
    for (const claimed of from.resources) {
      const { resource } = claimed;
      const { name } = resource;
      const kept = this.#stuckHoldsOf(resource);
      if (!fits(claimed, kept)) for (const blocker of kept.holds) yield { blocker, name, from };
      if (claimed.mode === "shared" && isJoined(claimed.resource, from)) continue;
      for (const blocker of this.#queueOf(resource)) {
        if (blocker === from) break;
        if (this.#stuck.has(blocker) && (claimed.mode !== "shared" || isExclusive(blocker, resource)))
          yield { blocker, name, from };
      }
    }
  }

  #pathTo(last: WaitEdge, edges: ReadonlyMap<Claim, WaitEdge>): readonly Blocker[] {
    const path: Blocker[] = [];
    for (let edge: WaitEdge | undefined = last; edge !== undefined; edge = edges.get(edge.from))
      path.unshift({ ...blockerOf(edge.blocker), name: edge.name });
    return path;
  }
}

/**
 * Returns true if the requested lock or permits could be granted once all holds except those in `kept` have
 * been released.
 */
function fits(claimed: ClaimedResource, kept: StuckHolds): boolean {
  if (claimed.mode === "permits") return claimed.resource.capacity - kept.permits >= claimed.permits;
  return claimed.mode === "shared" ? !kept.isExclusive : kept.holds.length === 0;
}
