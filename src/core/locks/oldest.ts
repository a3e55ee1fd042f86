/**
 * Finds the longest holds and waits, to help operators locate stuck clients. Each resource contributes only
 * its first holder and its first waiter. Results are sorted longest first.
 */
import { TopK } from "../../base/top-k.ts";
import { barrierEnd } from "./barriers.ts";
import {
  type Barrier,
  type Claim,
  type ClaimSelector,
  isSortedSet,
  type ReadableState,
  type Resource,
} from "./records.ts";

export function oldestHolds({ claims, idleHolds }: ReadableState, wanted: ClaimSelector): readonly Claim[] {
  const found = new TopK<Claim>(wanted.count);
  collect(claims.busy(), "held", wanted, found);
  for (const claim of idleHolds.oldest(wanted)) found.add(sinceOf(claim), claim);
  return found.items();
}

export function oldestWaits({ claims }: ReadableState, wanted: ClaimSelector): readonly Claim[] {
  const found = new TopK<Claim>(wanted.count);
  collect(claims.busy(), "waiting", wanted, found);
  return found.items();
}

/**
 * Returns the resources that are not held but are unavailable, because their previous holder may still be
 * active.
 */
export function delayedResources(
  { barriers, claims, now }: ReadableState,
  { count, isWanted }: ClaimSelector,
): readonly Resource[] {
  const found = new Set<Resource>();
  for (const barrier of barriers.values()) {
    if (barrierEnd(barrier) <= now || wasReleased(barrier, claims)) continue;
    for (const { resource } of barrier.resources)
      if (resource.holders.size === 0 && isWanted(resource.name)) found.add(resource);
    if (found.size >= count) break;
  }
  return [...found].slice(0, count);
}

/**
 * Returns true if the holder released the claim. In that case, only the claim's `minHoldMs` keeps the
 * resource unavailable. Returns false if the claim is unknown.
 */
function wasReleased({ claimId, fence }: Barrier, claims: ReadableState["claims"]): boolean {
  const { grant, end } = (claimId !== undefined && claims.get(claimId)) || {};
  return grant?.fence === fence && (end?.reason === "released" || end?.reason === "session-closed");
}

function collect(
  claims: Iterable<Claim>,
  state: Claim["state"],
  { isWanted }: ClaimSelector,
  found: TopK<Claim>,
): void {
  for (const claim of claims) {
    if (claim.state !== state || sinceOf(claim) >= found.limit || isSortedSet(claim)) continue;
    if (isFirst(claim, isWanted)) found.add(sinceOf(claim), claim);
  }
}

/** Returns true if the claim is the first holder or first waiter of a resource that matches the filter. */
function isFirst(claim: Claim, isWanted: ClaimSelector["isWanted"]): boolean {
  return claim.resources.some(({ resource }) => {
    const { holders, queue, name } = resource;
    return (claim.state === "held" ? holders : queue).first() === claim && isWanted(name);
  });
}

/**
 * Returns the cluster time of the claim's grant. For a claim that has not been granted, returns the time at
 * which it was enqueued.
 */
export function sinceOf({ grant, enqueuedAt }: Claim): number {
  return grant?.at ?? enqueuedAt;
}
