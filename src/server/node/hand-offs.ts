/**
 * Saves one write per hand-off of a busy lock. The old holder's next acquire would start a write, and the new
 * holder's release would wait behind it. That acquire can only join the queue, so it may share the release's write.
 */
import type { ClaimChange, ReadableState } from "../../core/locks/records.ts";
import type { Proposal } from "./contract.ts";

/** A wait starts when its entry is appended. For a shorter one, a delay of one tick would be noticeable. */
const waitMsMin = 1_000;

export class HandOffs {
  /** The resources that were granted to a waiter during this tick, and so may be released again soon. */
  readonly #names = new Set<string>();

  record(changes: readonly ClaimChange[]): void {
    for (const { claim, state } of changes) {
      if (state !== "held" || claim.waitDeadline === undefined) continue;
      for (const { name } of claim.requested) this.#names.add(name);
    }
  }

  tick(): void {
    this.#names.clear();
  }

  /** Each of the `inFlight` entries may shorten the queue before this one is applied. */
  mayDefer({ resources }: ReadableState, proposal: Proposal, inFlight: number): boolean {
    if (proposal.kind !== "acquire" || proposal.waitMs < waitMsMin) return false;
    return proposal.resources.some(
      ({ name }) => this.#names.has(name) && (resources.get(name)?.queue.size ?? 0) > inFlight,
    );
  }
}
