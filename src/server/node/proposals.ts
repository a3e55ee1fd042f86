/**
 * Tracks a leader's proposals. A proposal is queued until it is appended, and then pending until its entry is
 * applied. Keepalives are batched into shared entries. A request completes only when its entry is *applied*
 * at its (index, term). If leadership is lost first, the response reports the outcome as unknown (L6).
 */
import { assert } from "../../base/assert.ts";
import { LinkedList } from "../../base/linked-list.ts";
import type { Command, KeepAliveItem } from "../../core/locks/commands.ts";
import type { KeepAliveOutcome, Outcome } from "../../core/locks/outcomes.ts";
import type { Proposal } from "./contract.ts";

/** The result of a proposal. */
export type ProposalResult =
  | { readonly kind: "applied"; readonly outcome: Outcome; readonly revision: number }
  /** Appended, but leadership was lost afterwards. The entry may or may not commit. */
  | { readonly kind: "unknown" }
  /** Never appended, so it did not and will not take effect. */
  | { readonly kind: "never" }
  /** Never appended, because replication was behind. */
  | { readonly kind: "shed" }
  /**
   * Never appended, because members would be unable to receive or decode the entry. Request validation should
   * have rejected the command.
   */
  | { readonly kind: "unwritable" };

/** Receives the result of a proposal. Called exactly once. */
export type ProposalCallback = (result: ProposalResult) => void;

export interface QueuedProposal {
  readonly proposal: Proposal;
  readonly waiter: ProposalCallback;
  /** True for a client's proposal of the ordinary class. */
  readonly isSheddable?: boolean;
  /** True if it precedes even renewals. */
  readonly isFirst?: boolean;
}

/** The result of one session's renewal. */
export type RenewalResult =
  | { readonly kind: "applied"; readonly outcome: KeepAliveOutcome; readonly revision: number }
  | Exclude<ProposalResult, { kind: "applied" }>;

interface QueuedKeepAlive {
  readonly item: KeepAliveItem;
  readonly waiter: (result: RenewalResult) => void;
}

/** The maximum number of sessions renewed by one entry. */
const keepAliveItemsMax = 1_000;

/**
 * The minimum number of ticks between two entries that contain only renewals. Batching pays off because an
 * entry that renews a thousand sessions costs about as much as one that renews a single session. The
 * resulting delay is only 1/24 of the minimum TTL.
 */
const keepAliveEveryTicks = 5;

export class ProposalQueue {
  #proposals: QueuedProposal[] = [];
  #keepAlives: QueuedKeepAlive[] = [];
  /** Ticks since the oldest queued keepalive arrived. */
  #ticksWaited = 0;
  #ticksSinceRenewal = keepAliveEveryTicks;
  /** True if a queued keepalive must not be delayed for batching. */
  #isUrgent = false;
  /** The number of queued proposals that do not start a write by themselves. */
  #deferred = 0;

  /** The number of queued proposals, excluding keepalives. */
  get size(): number {
    return this.#proposals.length;
  }

  add(proposal: Proposal, waiter: ProposalCallback, isSheddable = false): void {
    this.#proposals.push({ proposal, waiter, isSheddable });
  }

  /** Queues a proposal that goes with the next one, with a keepalive, or on the next tick. It keeps its order. */
  addDeferred(proposal: Proposal, waiter: ProposalCallback): void {
    this.#deferred++;
    this.add(proposal, waiter, true);
  }

  /** For the start of a term, when no lease is about to end. It precedes renewals, because they too can grant claims. */
  addFirst(proposal: Proposal, waiter: ProposalCallback): void {
    this.#proposals.unshift({ proposal, waiter, isFirst: true });
  }

  /**
   * Queues a keepalive. It is proposed on the next tick, or earlier together with any other entry (Guarantees
   * rule 3). When many sessions are renewing, the keepalive waits a few more ticks to share an entry with
   * their renewals.
   */
  addKeepAlive(item: KeepAliveItem, waiter: (result: RenewalResult) => void): void {
    if (this.#keepAlives.length === 0) {
      this.#ticksWaited = 0;
      this.#isUrgent = false;
    }
    this.#keepAlives.push({ item, waiter });
  }

  /** Makes the queued keepalives due on the next tick. */
  hurryKeepAlives(): void {
    this.#isUrgent = true;
  }

  recordTick(): void {
    this.#deferred = 0;
    this.#ticksWaited++;
    this.#ticksSinceRenewal++;
  }

  #isKeepAliveDue(): boolean {
    return this.#ticksWaited > 0 && (this.#isUrgent || this.#ticksSinceRenewal >= keepAliveEveryTicks);
  }

  /**
   * Takes at most `max` proposals. Renewals go first (rule 5). Otherwise another entry could expire a session
   * whose renewal has already arrived. With `isHeld`, takes only the renewals that are due.
   */
  takeBatch(max: number, isHeld = false): readonly QueuedProposal[] {
    if (this.#deferred === this.#proposals.length && this.#keepAlives.length === 0) return [];
    this.#deferred = 0;
    const first = !isHeld && this.#proposals[0]?.isFirst === true ? this.#proposals.splice(0, 1) : [];
    const isRenewing = (!isHeld && first.length + this.#proposals.length > 0) || this.#isKeepAliveDue();
    while (isRenewing && this.#keepAlives.length > 0 && first.length < max) {
      first.push(batchRenewals(this.#keepAlives.splice(0, keepAliveItemsMax)));
      this.#ticksSinceRenewal = 0;
    }
    return isHeld ? first : [...first, ...this.#proposals.splice(0, max - first.length)];
  }

  /** Fails the sheddable proposals. The others keep their order. */
  shed(): void {
    const shed = this.#proposals.filter(({ isSheddable }) => isSheddable === true);
    this.#proposals = this.#proposals.filter(({ isSheddable }) => isSheddable !== true);
    this.#deferred = 0;
    for (const { waiter } of shed) waiter({ kind: "shed" });
  }

  /** Takes only the proposals of this kind, leaving the rest queued. */
  takeOnly(kind: "found" | "advance-time"): readonly QueuedProposal[] {
    const taken = this.#proposals.filter(({ proposal }) => proposal.kind === kind);
    this.#proposals = this.#proposals.filter(({ proposal }) => proposal.kind !== kind);
    return taken;
  }

  /** Puts proposals that could not be appended back at the front of the queue. */
  putBack(batch: readonly QueuedProposal[]): void {
    if (batch.length > 0) this.#proposals = [...batch, ...this.#proposals];
  }

  /** Fails all queued proposals when the leader term ends. None of them was appended. */
  dropAll(): void {
    const proposals = this.#proposals;
    const keepAlives = this.#keepAlives;
    this.#proposals = [];
    this.#keepAlives = [];
    for (const { waiter } of keepAlives) waiter({ kind: "never" });
    for (const { waiter } of proposals) waiter({ kind: "never" });
  }
}

/** Combines many renewals into one proposal, and dispatches each outcome to its own waiter. */
function batchRenewals(batch: readonly QueuedKeepAlive[]): QueuedProposal {
  return {
    proposal: { kind: "keep-alive", items: batch.map(({ item }) => item) },
    waiter: (result) => {
      for (const [i, { waiter }] of batch.entries()) {
        waiter(result.kind === "applied" ? { ...result, outcome: outcomeAt(result.outcome, i) } : result);
      }
    },
  };
}

function outcomeAt(outcome: Outcome, i: number): KeepAliveOutcome {
  assert(outcome.kind === "keep-alive", "a keep-alive command has a keep-alive outcome", {
    kind: outcome.kind,
  });
  const item = outcome.items[i];
  assert(item !== undefined, "every keepalive has an outcome");
  return item;
}

interface PendingProposal {
  readonly index: number;
  readonly term: number;
  /** The decoded command of the entry. */
  readonly command: Command;
  readonly waiter: ProposalCallback;
}

export class PendingProposals {
  /** Kept in log order, which is also the order in which entries are applied. */
  #awaited = new LinkedList<PendingProposal>();

  get size(): number {
    return this.#awaited.size;
  }

  add(awaited: PendingProposal): void {
    const { index } = awaited;
    const before = this.#awaited.newest?.index ?? 0;
    assert(index > before, "pending proposals have increasing indexes", { before, index });
    this.#awaited.add(awaited);
  }

  /**
   * Returns the command of the next entry to apply, if this node proposed it. An index and a term together
   * identify an entry.
   */
  commandOf(index: number, term: number): Command | undefined {
    const first = this.#awaited.oldest;
    return first?.index === index && first.term === term ? first.command : undefined;
  }

  /**
   * Completes the proposals up to the applied entry at `index`. A proposal whose entry was overwritten
   * completes with the result `unknown`.
   */
  settle(index: number, term: number, outcome: Outcome): void {
    for (;;) {
      const first = this.#awaited.oldest;
      if (first === undefined || first.index > index) return;
      this.#awaited.removeOldest();
      const isOwnEntry = first.index === index && first.term === term;
      first.waiter(isOwnEntry ? { kind: "applied", outcome, revision: index } : { kind: "unknown" });
    }
  }

  /**
   * Completes all pending proposals as unknown when the leader term ends. The next leader decides whether
   * their entries commit.
   */
  dropAll(): void {
    const awaited = this.#awaited;
    this.#awaited = new LinkedList();
    for (const { waiter } of awaited) waiter({ kind: "unknown" });
  }
}
