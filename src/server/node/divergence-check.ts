/**
 * Checks that all members get the same results from the same entries (Guarantees rule 7, I12). Each member
 * hashes the effects of every span of entries and sends the hash to its peers. A member that disagrees with a
 * quorum has faulty memory or a faulty build. It must stop before serving incorrect data. This file only
 * detects divergence; the driver stops the process.
 *
 * The hash covers what a client could observe: outcomes, grants, ended claims and totals. Now and then
 * it also covers the whole of a small state, whose snapshots come from memory and so would preserve a fault. The
 * snapshots of a large state are rebuilt from the log.
 */
import { createHasher, type Hasher } from "../../base/hash.ts";
import type { TallyMessage } from "../../core/codec/message.ts";
import { oldRulesOf } from "../../core/locks/old-rules.ts";
import type { Outcome } from "../../core/locks/outcomes.ts";
import type { ClaimChange, MachineState } from "../../core/locks/records.ts";
import { stateHash } from "../../core/locks/snapshot/hash.ts";
import { smallWeightMax, weightWithin } from "../../core/locks/snapshot/weight.ts";
import { isQuorum } from "../../core/raft/configuration.ts";
import type { Configuration, LogIndex, MemberId } from "../../core/raft/types.ts";

/**
 * The number of entries in a span. Spans end at multiples of this number, so all members compare the same
 * entries.
 */
export const spanEntries = 256;

/** The number of entries between two hashes of a whole state. That is about the interval of its snapshots. */
export const wholeStateEntries = 128 * spanEntries;

/**
 * The number of recent spans kept per member. A member that lags further behind is compared once it catches
 * up.
 */
const spansKept = 8;

export interface Disagreement {
  readonly kind: "disagreement";
  /** The last entry of the span. */
  readonly index: LogIndex;
  /** The members whose hash differs from this member's. */
  readonly members: readonly MemberId[];
  /** True if a quorum agrees on a different hash, which means that this member has diverged. */
  readonly hasDiverged: boolean;
}

export class DivergenceCheck {
  readonly #self: MemberId;
  /** The hash of the current span. Undefined if this member did not apply the span's first entry. */
  #span: Hasher | undefined;
  /** The hashes reported by each member, including this one, oldest first. */
  readonly #reported = new Map<MemberId, TallyMessage[]>();

  constructor(self: MemberId) {
    this.#self = self;
  }

  /** Discards the current span, because installing a snapshot skipped some of the span's entries. */
  recordInstalled(): void {
    this.#span = undefined;
  }

  /**
   * Must be called immediately after each entry is applied. At the end of a span, returns the tally to send
   * to the other members.
   */
  recordApplied(
    index: LogIndex,
    outcome: Outcome,
    changes: readonly ClaimChange[],
    state: Readonly<MachineState>,
  ): TallyMessage | undefined {
    if (index % spanEntries === 1) this.#span = createHasher();
    const span = this.#span;
    if (span === undefined) return undefined;
    span.text(outcome.kind);
    if ("claim" in outcome) span.text(outcome.claim.state);
    for (const { claim, state: became } of changes)
      span
        .text(claim.id)
        .text(became)
        .uint(claim.grant?.fence ?? 0);
    if (index % spanEntries !== 0) return undefined;
    this.#span = undefined;
    if (index % wholeStateEntries === 0 && isWholeStateCompared(state)) span.text(stateHash(state));
    const tally: TallyMessage = { kind: "tally", index, hash: finishHash(span, state) };
    this.recordReported(this.#self, tally);
    return tally;
  }

  recordReported(member: MemberId, tally: TallyMessage): void {
    const reported = this.#reported.get(member) ?? [];
    this.#reported.set(
      member,
      [...reported.filter(({ index }) => index !== tally.index), tally].slice(-spansKept),
    );
  }

  /**
   * Compares the reported hashes of the span that ends at `index`. Returns undefined unless some member's
   * hash differs from this member's.
   */
  compare(index: LogIndex, configuration: Configuration): Disagreement | undefined {
    const own = this.#hashOf(this.#self, index);
    if (own === undefined) return undefined;
    const others = [...this.#reported.keys()].filter(
      (member) => (this.#hashOf(member, index) ?? own) !== own,
    );
    if (others.length === 0) return undefined;
    const hasDiverged = others.some((one) => {
      const hash = this.#hashOf(one, index);
      return isQuorum(configuration, (member) => this.#hashOf(member, index) === hash);
    });
    return { kind: "disagreement", index, members: others, hasDiverged };
  }

  #hashOf(member: MemberId, at: LogIndex): number | undefined {
    return this.#reported.get(member)?.find(({ index }) => index === at)?.hash;
  }

  /** Drops the reports of nodes that are no longer members. */
  keepOnly(isMember: (member: MemberId) => boolean): void {
    for (const member of this.#reported.keys()) if (!isMember(member)) this.#reported.delete(member);
  }
}

function isWholeStateCompared(state: Readonly<MachineState>): boolean {
  return !oldRulesOf(state).lacksWholeStateCheck && weightWithin(state, smallWeightMax) !== undefined;
}

function finishHash(span: Hasher, state: Readonly<MachineState>): number {
  const { fence, now, sessions, tombstones, claims, remembered, resources, barriers } = state;
  span.uint(fence).uint(now).uint(state.heldCount).uint(state.waitingCount);
  for (const { size } of [sessions, tombstones, claims, remembered, resources, barriers]) span.uint(size);
  return span.digest();
}
