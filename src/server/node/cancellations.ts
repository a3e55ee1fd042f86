/**
 * Paces the cancellation of waiters whose clients have gone. One closed connection can leave ten thousand of them.
 * Proposed together, they would delay every later entry, and could stall the leader until it is deposed.
 */
import { RoundRobinQueue } from "../../base/round-robin-queue.ts";
import type { Claim } from "../../core/locks/records.ts";

/** The maximum number of these cancellations that are proposed but not yet applied. */
export const cancellationsInFlightMax = 128;

export interface CancellationsDeps {
  /** Proposes a cancel command, and calls `applied` once it is applied. */
  proposeCancel(claimId: string, applied: () => void): void;
  isAbandoned(claim: Claim): boolean;
}

export class Cancellations {
  readonly #deps: CancellationsDeps;
  /** Sessions take turns, so that a large backlog does not keep another session's waiter in its queue. */
  readonly #backlog = new RoundRobinQueue<Claim>();
  #inFlight = 0;

  constructor(deps: CancellationsDeps) {
    this.#deps = deps;
  }

  add(claim: Claim): void {
    this.#backlog.add(claim.session.id, claim);
    this.#maybePropose();
  }

  #maybePropose(): void {
    while (this.#inFlight < cancellationsInFlightMax) {
      const claim = this.#backlog.next();
      if (claim === undefined) return;
      // The client may have returned while the claim was in the backlog.
      if (claim.state !== "waiting" || !this.#deps.isAbandoned(claim)) continue;
      this.#inFlight++;
      this.#deps.proposeCancel(claim.id, () => {
        this.#inFlight--;
        this.#maybePropose();
      });
    }
  }
}
