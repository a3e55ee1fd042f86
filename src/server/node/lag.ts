/**
 * Decides whether a node has caught up, and how stale its state is. Under load, a healthy node always trails the commit
 * index by a few entries. Lag therefore counts only if it is large, has persisted, or already existed when
 * the node connected to its peers.
 */
import type { LogIndex } from "../../core/raft/types.ts";

/** A node may trail the commit index by this many entries. */
const lagEntriesMax = 1_000;
/** Sampling period. A committed entry becomes overdue if it remains unapplied for one to two periods. */
const periodMs = 1_000;

export class Lag {
  /** The highest commit index that a leader has reported. */
  #committed: LogIndex = 0;
  /** The highest known commit index at the start of the current period. */
  #sampled: LogIndex = 0;
  /** The node is not ready until it has applied this entry. */
  #required: LogIndex = 0;
  /** True from a snapshot offer until the next report of a commit index. */
  #isOffered = false;
  #elapsedMs = 0;
  /** The latest time at which the applied state is known to have included every committed entry. */
  #currentAtMs: number | undefined;
  /** The oldest report of a commit index that is not applied yet. Applying it advances `#currentAtMs`. */
  #pending: { readonly index: LogIndex; readonly atMs: number } | undefined;

  /** Records that the current leader reported this commit index. */
  recordCommitted(index: LogIndex): void {
    this.#committed = Math.max(this.#committed, index);
    this.#isOffered = false;
  }

  /** Records that the reported commit index covered every committed entry at `atMs`. */
  recordComplete(atMs: number, applied: LogIndex): void {
    this.recordApplied(applied);
    if (applied >= this.#committed) this.#currentAtMs = atMs;
    else this.#pending ??= { index: this.#committed, atMs };
  }

  recordApplied(applied: LogIndex): void {
    if (this.#pending === undefined || applied < this.#pending.index) return;
    this.#currentAtMs = this.#pending.atMs;
    this.#pending = undefined;
  }

  /** Returns an upper bound on the age of the applied state, or undefined if it has never been current. */
  stalenessMs(nowMs: number): number | undefined {
    return this.#currentAtMs === undefined ? undefined : nowMs - this.#currentAtMs;
  }

  /**
   * Records that the current leader offered a snapshot. Offers replace heartbeats and carry no commit index, so
   * the node cannot tell that it has caught up until they stop, even after it has installed the snapshot.
   */
  recordOffer(index: LogIndex): void {
    this.#isOffered = true;
    this.#require(index);
  }

  /** Marks the node as not ready until it has applied `index`. */
  #require(index: LogIndex): void {
    this.#required = Math.max(this.#required, index);
  }

  /**
   * Advances time by `ms`. Time is counted in ticks, so a pause of the whole process does not make entries
   * overdue.
   */
  advance(ms: number, commitIndex: () => LogIndex): void {
    this.#elapsedMs += ms;
    if (this.#elapsedMs < periodMs) return;
    this.#elapsedMs = 0;
    this.#require(this.#sampled);
    this.#sampled = Math.max(this.#committed, commitIndex());
  }

  /**
   * Returns the number of committed but unapplied entries, or 0 if the node has caught up. `peers` supplies
   * the revisions that the peers reported in their handshakes. A restarted node needs those to tell
   * immediately that it is behind, before any reported commit index has become overdue.
   */
  missing(
    applied: LogIndex,
    commitIndex: LogIndex,
    peers: readonly { readonly revision: LogIndex }[],
  ): number {
    const required = Math.max(this.#required, ...peers.map(({ revision }) => revision));
    const behind = Math.max(required, commitIndex, this.#committed) - applied;
    if (this.#isOffered) return Math.max(behind, 1);
    return applied < required || behind > lagEntriesMax ? behind : 0;
  }
}
