/**
 * Chooses the node for a request's next try: the leader that a redirect points to, a follower that proxies
 * to an unreachable leader, or the next endpoint in round-robin order.
 */

import type { TryFailure, TryResult } from "../transport/classify.ts";
import type { Addresses } from "./addresses.ts";

export const redirectsMax = 5;

export class RequestRoute {
  /** The node that the current try is sent to. */
  origin: string;
  /** True if the current try should ask a follower to proxy the request. */
  passOn: boolean;
  /** Set for a redirect's target: true if the redirecting node has not yet been asked to proxy. */
  canFallBack: boolean | undefined;
  readonly tried = new Set<string>();
  /** The last node that was chosen by round-robin rather than by a redirect. */
  #turn: string;
  /** The nodes that have redirected the request since the last failure, in order. */
  #redirectedBy: string[] = [];

  constructor(origin: string, passOn = false) {
    this.passOn = passOn;
    this.origin = origin;
    this.#turn = origin;
  }

  /** Follows a redirect, or asks its sender to proxy. Returns a failure if neither is possible. */
  follow(
    { origin: leader, clusterId }: Extract<TryResult, { readonly kind: "redirect" }>,
    addresses: Pick<Addresses, "checkTarget">,
  ): TryFailure | undefined {
    const { origin, passOn } = this;
    const isDowngrade = isLessSecure(leader, origin);
    const target = isDowngrade ? "down" : addresses.checkTarget(leader);
    if (target !== "open" && !passOn) {
      this.passOn = true;
      return undefined;
    }
    // A node that reports its cluster proxies every route, so it redirects only if it cannot reach the leader.
    // With an older node, the direct route is the only one.
    if (target === "down" && clusterId !== undefined) return noRoute(origin, leader);
    if (isDowngrade) return downgrade(origin, leader);
    if (this.#redirectedBy.length >= redirectsMax) return redirectLoop(origin);
    this.#redirectedBy.push(origin);
    this.origin = leader;
    this.passOn = false;
    this.canFallBack = !passOn;
    return undefined;
  }

  /** Adds the redirect that led to a failed try, if any. */
  explain(failure: TryFailure): TryFailure {
    const via = this.#redirectedBy.at(-1);
    if (via === undefined || failure.isUnsent !== true) return failure;
    const text = `${via} redirected to the leader at ${this.origin}, which failed: ${failure.text}`;
    return { ...failure, via, text };
  }

  /** After a failure at an unreachable redirect target, returns to the redirecting node to have it proxy. */
  maybeFallBack(addresses: Pick<Addresses, "checkTarget">): boolean {
    const via = this.#redirectedBy.at(-1);
    if (via === undefined || this.canFallBack !== true || addresses.checkTarget(this.origin) === "open")
      return false;
    this.origin = via;
    this.passOn = true;
    this.canFallBack = undefined;
    this.#redirectedBy = [];
    return true;
  }

  /**
   * Moves to the next endpoint, so that a request eventually tries all of them. Skips the endpoint that was
   * just tried, unless it is the only one.
   */
  rotate(endpoints: readonly string[]): void {
    const first = endpoints.indexOf(this.#turn) + 1;
    const following = [...endpoints.slice(first), ...endpoints.slice(0, first)];
    this.moveTo(following.find((each) => each !== this.origin) ?? this.origin);
  }

  /** Moves to an endpoint that has not been tried yet. Returns false if there is none. */
  moveToUntried(endpoints: readonly string[]): boolean {
    const other = endpoints.find((each) => !this.tried.has(each));
    if (other !== undefined) this.moveTo(other);
    return other !== undefined;
  }

  moveTo(origin: string, passOn = false): void {
    this.origin = origin;
    this.#turn = origin;
    this.passOn = passOn;
    this.canFallBack = undefined;
    this.#redirectedBy = [];
  }
}

/** Returns true for a redirect from https to http, which would expose the client's IDs in cleartext. */
export function isLessSecure(to: string, from: string): boolean {
  return from.startsWith("https:") && !to.startsWith("https:");
}

function downgrade(from: string, to: string): TryFailure {
  const text = `${from} redirected to the leader at ${to}, which does not use TLS: the redirect was not followed`;
  return {
    kind: "foreign",
    text,
    code: undefined,
    retryAfterMs: undefined,
    isUnsent: true,
    isPermanent: true,
  };
}

function noRoute(origin: string, leader: string): TryFailure {
  const text = `Neither ${origin} nor this client can reach the leader at ${leader}.`;
  return { kind: "responded", text, code: "no-leader", retryAfterMs: undefined };
}

function redirectLoop(origin: string): TryFailure {
  const text = `redirect loop between ${origin} and other nodes`;
  return { kind: "responded", text, code: "no-leader", retryAfterMs: undefined };
}
