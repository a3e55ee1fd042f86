/**
 * Paces the cancellation of waiters whose clients have gone. One closed connection can leave ten thousand of them.
 * Proposed together, they would delay every later entry, and could stall the leader until it is deposed.
 */
import { RoundRobinQueue } from "../../base/round-robin-queue.ts";
import type { Claim } from "../../core/locks/records.ts";

/** The maximum number of these cancellations that are proposed but not yet applied. */
export const cancellationsInFlightMax = 128;

/** Proposes a cancel command, and calls `applied` once it is applied. */
type ProposeCancel = (claimId: string, applied: () => void) => void;

export class Cancellations {
  readonly #propose: ProposeCancel;
  /** Sessions take turns, so that a large backlog does not keep another session's waiter in its queue. */
  readonly #backlog = new RoundRobinQueue<Claim>();
  #inFlight = 0;

  constructor(propose: ProposeCancel) {
    this.#propose = propose;
  }

  add(claim: Claim): void {
    this.#backlog.add(claim.session.id, claim);
    this.#maybePropose();
  }

  #maybePropose(): void {
    while (this.#inFlight < cancellationsInFlightMax) {
      const claim = this.#backlog.next();
      if (claim === undefined) return;
      if (claim.state !== "waiting") continue;
      this.#inFlight++;
      this.#propose(claim.id, () => {
        this.#inFlight--;
        this.#maybePropose();
      });
    }
  }
}
