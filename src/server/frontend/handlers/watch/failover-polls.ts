/**
 * Holds `GET /v1/cluster?afterTerm=…` open until this node knows the leader of a later term, or until a given
 * follower stops responding. Clients use this long poll to fail over from a dead node, whose connections hang
 * instead of being refused. One timer serves all polls, and runs only while any are pending.
 */
import { isSilentFollower } from "../../../../api/silence.ts";
import type { HoldfastNode, NodeStatus } from "../../../node/contract.ts";
import { FairShare } from "../../listener/fair-share.ts";

/**
 * The fraction of `node.connections` that these polls may occupy. Most connections must stay free for clients
 * that fail over from another node.
 */
const connectionsShare = 0.1;
const checkEveryMs = 25;

export interface FailoverQuery {
  readonly afterTerm: number;
  /** The name of the node that the client is connected to and wants monitored. */
  readonly member: string | undefined;
  readonly pollMs: number;
}

interface PendingPoll extends FailoverQuery {
  readonly respond: () => void;
}

/** Schedules `run`, and returns a function that cancels it. */
type After = (ms: number, run: () => void) => () => void;

export class FailoverPolls {
  readonly max: number;
  readonly #after: After;
  readonly #slots: FairShare;
  readonly #pending = new Set<PendingPoll>();
  #cancelCheck: (() => void) | undefined;

  constructor(after: After, connectionsMax: number) {
    this.#after = after;
    this.max = Math.ceil(connectionsShare * connectionsMax);
    this.#slots = new FairShare(this.max);
  }

  /**
   * Calls `poll.respond` once the client should fail over, or after `pollMs`. Returns a function that removes the
   * poll, or undefined if `realm` has used up its share of the slots.
   */
  add(node: HoldfastNode, realm: string, poll: PendingPoll): (() => void) | undefined {
    if (!this.#slots.take(realm)) return undefined;
    this.#pending.add(poll);
    const cancelTimeout = this.#after(poll.pollMs, poll.respond);
    if (this.#cancelCheck === undefined) this.#checkRepeatedly(node);
    return () => {
      cancelTimeout();
      this.#slots.release(realm);
      this.#pending.delete(poll);
      if (this.#pending.size > 0) return;
      this.#cancelCheck?.();
      this.#cancelCheck = undefined;
    };
  }

  #checkRepeatedly(node: HoldfastNode): void {
    this.#cancelCheck = this.#after(checkEveryMs, () => {
      this.#checkRepeatedly(node);
      const status = node.status();
      for (const poll of this.#pending) if (shouldFailOver(status, poll)) poll.respond();
    });
  }
}

export function shouldFailOver(
  { leader, term, members }: NodeStatus,
  { afterTerm, member }: FailoverQuery,
): boolean {
  // A node without a leader may itself be partitioned, so its view of the other members cannot be trusted.
  if (leader === undefined) return false;
  return term > afterTerm || members.some((one) => one.name === member && isSilentFollower(one));
}
