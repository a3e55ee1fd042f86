/**
 * Holds `GET /v1/cluster?afterTerm=…` open until this node knows the leader of a later term, or until a given
 * follower goes silent. Clients use it to leave a dead node, which refuses nothing. One timer serves all polls,
 * and runs only while there are any.
 */
import { isSilentFollower } from "../../../../api/silence.ts";
import type { HoldfastNode, NodeStatus } from "../../../node/contract.ts";
import { FairShare, ownerOf } from "../../listener/fair-share.ts";
import type { Exchange, HttpHost } from "../exchange.ts";

/** Each poll occupies a connection. Most of `node.connections` must stay free for the clients of a failed node. */
const connectionsShare = 0.1;
const checkEveryMs = 25;

export interface FailoverQuery {
  readonly afterTerm: number;
  /** The name of the node that the client uses. */
  readonly member: string | undefined;
  readonly pollMs: number;
}

interface PendingPoll extends FailoverQuery {
  readonly respond: () => void;
}

export class FailoverPolls {
  readonly #host: HttpHost;
  readonly #max: number;
  readonly #slots: FairShare;
  readonly #pending = new Set<PendingPoll>();
  #cancelCheck: (() => void) | undefined;

  constructor(host: HttpHost, connectionsMax: number) {
    this.#host = host;
    this.#max = Math.ceil(connectionsShare * connectionsMax);
    this.#slots = new FairShare(this.#max);
  }

  /** Calls `respond` once the client should fail over, or after `pollMs`. */
  hold(exchange: Exchange, query: FailoverQuery, respond: () => void): void {
    const { node, request } = exchange;
    if (query.pollMs === 0 || shouldFailOver(node.status(), query)) return respond();
    const owner = ownerOf(request.caller);
    if (!this.#slots.take(owner)) {
      exchange.setHeader("connection", "close");
      const detail = `Your long polls for a failover have used up their share of this node's ${this.#max} slots. Try another node.`;
      return exchange.reject("overloaded", detail, { reason: "watchers", max: this.#max });
    }
    const poll = { ...query, respond: () => exchange.guard(respond) };
    this.#pending.add(poll);
    exchange.onEnd(this.#host.after(query.pollMs, poll.respond));
    exchange.onEnd(() => {
      this.#slots.release(owner);
      this.#pending.delete(poll);
      if (this.#pending.size > 0) return;
      this.#cancelCheck?.();
      this.#cancelCheck = undefined;
    });
    if (this.#cancelCheck === undefined) this.#checkRepeatedly(node);
  }

  #checkRepeatedly(node: HoldfastNode): void {
    this.#cancelCheck = this.#host.after(checkEveryMs, () => {
      this.#checkRepeatedly(node);
      const status = node.status();
      for (const poll of this.#pending) if (shouldFailOver(status, poll)) poll.respond();
    });
  }
}

function shouldFailOver(
  { leader, term, members }: NodeStatus,
  { afterTerm, member }: FailoverQuery,
): boolean {
  // A node without a leader may itself be the one that is cut off.
  if (leader === undefined) return false;
  return term > afterTerm || members.some((one) => one.name === member && isSilentFollower(one));
}
