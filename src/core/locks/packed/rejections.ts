/**
 * Interns the blockers in remembered rejections. This affects only memory usage. A rejection lists up to
 * eight blocking claims with their labels. Clients that retry a try-lock keep seeing the same holders, so
 * their rejections can share those records.
 */
import { isSameMetadata } from "../commands.ts";
import type { Blocker, ClaimEnd, ClaimRejection } from "../records.ts";

/** Additional details about why a claim ended, beyond the `reason` field. */
export type ClaimEndCause = Pick<ClaimEnd, "rejection" | "denial">;

/** Cache of recently seen blockers, by claim ID. */
export class BlockerCache {
  readonly #known = new Map<string, Blocker>();

  /**
   * Returns the rejection with its blockers replaced by equal cached records. `max` limits the cache size.
   */
  share(rejection: ClaimRejection, max: number): ClaimRejection {
    if (this.#known.size > max) this.#known.clear();
    return { ...rejection, blockedBy: rejection.blockedBy.map((blocker) => this.#shared(blocker)) };
  }

  #shared(blocker: Blocker): Blocker {
    const known = this.#known.get(blocker.claimId);
    if (known !== undefined && isSameBlocker(known, blocker)) return known;
    this.#known.set(blocker.claimId, blocker);
    return blocker;
  }
}

function isSameBlocker(a: Blocker, b: Blocker): boolean {
  return (
    a.claimId === b.claimId &&
    a.sessionRef === b.sessionRef &&
    a.label === b.label &&
    a.owner === b.owner &&
    a.heldAt === b.heldAt &&
    a.name === b.name &&
    isSameMetadata(a.metadata, b.metadata)
  );
}

/** Compares two causes. Blockers are compared by identity, so they must have been interned. */
export function isSameCause(a: ClaimEndCause, b: ClaimEndCause): boolean {
  return isSameRejection(a.rejection, b.rejection) && JSON.stringify(a.denial) === JSON.stringify(b.denial);
}

function isSameRejection(a: ClaimRejection | undefined, b: ClaimRejection | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (
    a.reason === b.reason &&
    a.queueLength === b.queueLength &&
    a.availableAt === b.availableAt &&
    a.name === b.name &&
    a.blockedBy.length === b.blockedBy.length &&
    a.blockedBy.every((blocker, i) => blocker === b.blockedBy[i])
  );
}
