/**
 * Holds `GET /v1/cluster?afterTerm=…` open until this node knows the leader of a later term. Clients use it to
 * notice that a silent leader has been replaced. One timer serves all polls, and runs only while there are any.
 */
import type { HoldfastNode } from "../../../node/contract.ts";
import { FairShare, ownerOf } from "../../listener/fair-share.ts";
import type { Exchange, HttpContext } from "../exchange.ts";

/** Each poll occupies a connection. Most of `node.connections` must stay free for the clients of a failed node. */
const connectionsShare = 0.1;
const checkEveryMs = 25;

interface TermPoll {
  readonly afterTerm: number;
  readonly respond: () => void;
}

interface TermPolls {
  readonly slots: FairShare;
  readonly pending: Set<TermPoll>;
  cancelCheck: (() => void) | undefined;
}

/** Keyed by an object that a server's TLS and plain contexts share. */
const instances = new WeakMap<object, TermPolls>();

/** Calls `respond` once a leader of a term after `afterTerm` is known, or after `pollMs`. */
export function awaitLaterTerm(
  exchange: Exchange,
  { afterTerm, pollMs }: { readonly afterTerm: number; readonly pollMs: number },
  respond: () => void,
): void {
  const { context, node, request } = exchange;
  if (pollMs === 0 || leaderTermOf(node) > afterTerm) return respond();
  const max = Math.ceil(connectionsShare * context.options.connections);
  const polls = instances.get(context.connections) ?? {
    slots: new FairShare(max),
    pending: new Set(),
    cancelCheck: undefined,
  };
  instances.set(context.connections, polls);
  const owner = ownerOf(request.caller);
  if (!polls.slots.take(owner)) {
    exchange.setHeader("connection", "close");
    const detail = `Your long polls for a new leader have used up their share of this node's ${max} slots. Try another node.`;
    return exchange.reject("overloaded", detail, { reason: "watchers", max });
  }
  const poll = { afterTerm, respond: () => exchange.guard(respond) };
  polls.pending.add(poll);
  exchange.onEnd(context.host.after(pollMs, poll.respond));
  exchange.onEnd(() => {
    polls.slots.release(owner);
    polls.pending.delete(poll);
    if (polls.pending.size > 0) return;
    polls.cancelCheck?.();
    polls.cancelCheck = undefined;
  });
  if (polls.cancelCheck === undefined) checkRepeatedly(context, node, polls);
}

function checkRepeatedly(context: HttpContext, node: HoldfastNode, polls: TermPolls): void {
  polls.cancelCheck = context.host.after(checkEveryMs, () => {
    checkRepeatedly(context, node, polls);
    const term = leaderTermOf(node);
    for (const { afterTerm, respond } of polls.pending) if (term > afterTerm) respond();
  });
}

/** Returns the current term if its leader is known, and otherwise -1. */
function leaderTermOf(node: HoldfastNode): number {
  const notLeading = node.notLeading();
  return notLeading === undefined || notLeading.leader !== undefined ? node.term : -1;
}
