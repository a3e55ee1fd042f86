/**
 * A binary heap of deadline marks, ordered by time, kind and ID, so that deadlines fire in the same order on
 * every replica (Guarantees rule 4). A mark is only a hint: the deadline in the record may have moved since,
 * so renewing a session does not touch the heap. Marks are never part of the state hash. Invariant: every
 * deadline has a mark at or before it, so no deadline is due while the first mark is not.
 */
import { compareStrings } from "../../base/order.ts";
import { Heap } from "./heap.ts";

/** Deadlines with the same time are processed in this order of kinds. */
type DeadlineKind = "session" | "max-hold" | "barrier" | "wait";

const rank: Readonly<Record<DeadlineKind, number>> = { session: 0, "max-hold": 1, barrier: 2, wait: 3 };

export interface DeadlineMark {
  readonly at: number;
  readonly kind: DeadlineKind;
  /** A session ID, a claim ID, or the fencing token of the hold that left a barrier. */
  readonly id: string;
}

export class DeadlineQueue extends Heap<DeadlineMark> {
  constructor() {
    super((a, b) => a.at - b.at || rank[a.kind] - rank[b.kind] || compareStrings(a.id, b.id));
  }

  /**
   * Returns true if due deadlines may still be unprocessed, because a sweep is in progress or ran out of work
   * budget.
   */
  isBehind(now: number): boolean {
    const first = this.first();
    return first !== undefined && first.at <= now;
  }
}
