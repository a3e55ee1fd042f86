/**
 * Decides between reporting a grant and canceling it. The leader may release a grant whose client has
 * disconnected, without a lock-delay, only if no response has shown it (Guarantees §3). Every response and every
 * such cancellation therefore goes through this class, and the first of them wins:
 *
 *     granted ─▶ undelivered ─ a response is sent ─▶ reported, and never canceled
 *                     └─ `cancel` ─▶ canceling; responses wait ─▶ ended
 *
 * There is one instance per leader term. It tracks only that term's grants, because another leader may have
 * reported an older one.
 */
import { SlotMap } from "../../base/slot-map.ts";
import type { Claim, ClaimChange } from "../../core/locks/records.ts";
import type { GrantReservation, PendingCancellation } from "./contract.ts";

export interface UndeliveredGrantsDeps {
  /** Proposes a cancel command, and calls `done` once it is applied or the term has ended. */
  proposeCancel(claimId: string, fence: number, done: () => void): void;
  /** Called when a postponed cancellation is possible again. Its client may have returned by then. */
  reconsider(claimId: string): void;
}

interface UndeliveredGrant {
  readonly claimId: string;
  readonly fence: number;
  /** The number of responses that show the grant and are not sent yet. */
  reservations: number;
  /** Set once the cancel command is proposed. Holds the responses that wait for it. */
  waiting: Set<() => void> | undefined;
}

const nothingReserved: GrantReservation = { kind: "reserved", settle: () => undefined };

export class UndeliveredGrants {
  readonly #deps: UndeliveredGrantsDeps;
  readonly #byFence = new SlotMap<number, UndeliveredGrant>();
  /** The number of overdue responses. While there are any, no cancellation starts. */
  #overdueCount = 0;
  /** The claims whose cancellation waits for the overdue responses. */
  readonly #postponed = new Set<string>();

  constructor(deps: UndeliveredGrantsDeps) {
    this.#deps = deps;
  }

  /** Must be called for each change of this term's entry at `revision`, before any response shows that entry. */
  recordChange({ claim, state }: ClaimChange, revision: number): void {
    const { grant, id: claimId } = claim;
    if (grant === undefined || !claim.terms.cancelOnDisconnect) return;
    const { fence } = grant;
    if (state === "ended") {
      this.#byFence.delete(fence);
      this.#postponed.delete(claimId);
    } else if (state === "held" && grant.revision === revision)
      this.#byFence.set(fence, { claimId, fence, reservations: 0, waiting: undefined });
  }

  /** See `HoldfastNode.reserveGrants`. */
  reserve(fences: readonly number[]): GrantReservation | PendingCancellation {
    const grants: UndeliveredGrant[] = [];
    for (const fence of fences) {
      const grant = this.#byFence.get(fence);
      if (grant?.waiting !== undefined) return this.#pendingCancellation(grant.waiting);
      if (grant !== undefined) grants.push(grant);
    }
    if (grants.length === 0) return nothingReserved;
    for (const grant of grants) grant.reservations++;
    return { kind: "reserved", settle: (isSent) => this.#settle(grants, isSent) };
  }

  /** See `HoldfastNode.undeliveredAmong`. */
  among(fences: readonly number[]): readonly number[] {
    return fences.filter((fence) => this.#byFence.get(fence) !== undefined);
  }

  #settle(grants: readonly UndeliveredGrant[], isSent: boolean): void {
    for (const grant of grants) {
      grant.reservations--;
      if (isSent) this.#byFence.delete(grant.fence);
      else this.#deps.reconsider(grant.claimId);
    }
  }

  #pendingCancellation(waiting: Set<() => void>): PendingCancellation {
    const wait: PendingCancellation["wait"] = (resume, isOverdue) => {
      waiting.add(resume);
      if (isOverdue) this.#overdueCount++;
      return () => {
        if (waiting.delete(resume) && isOverdue) this.#endOverdue();
      };
    };
    return { kind: "canceling", wait };
  }

  #endOverdue(): void {
    if (--this.#overdueCount > 0) return;
    const claimIds = [...this.#postponed];
    this.#postponed.clear();
    for (const claimId of claimIds) this.#deps.reconsider(claimId);
  }

  /** Releases the claim's grant, unless a response has shown it or is about to. */
  maybeCancel(claim: Claim): void {
    const grant = claim.grant && this.#byFence.get(claim.grant.fence);
    if (grant === undefined || grant.waiting !== undefined || grant.reservations > 0) return;
    if (this.#overdueCount > 0) return void this.#postponed.add(claim.id);
    const waiting = new Set<() => void>();
    grant.waiting = waiting;
    this.#deps.proposeCancel(claim.id, grant.fence, () => {
      for (const resume of waiting) resume();
    });
  }

  /** Exempts the claim's grant from cancellation, unless that has already started. */
  keep(claim: Claim): void {
    const result = this.reserve(claim.grant === undefined ? [] : [claim.grant.fence]);
    if (result.kind === "reserved") result.settle(true);
  }
}
