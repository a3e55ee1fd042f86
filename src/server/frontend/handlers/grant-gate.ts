/**
 * Decides whether a response may show a grant that the leader could still cancel (Guarantees §3). A response
 * shows a grant if it contains the grant's fencing token. The gate reads the serialized body just before it is
 * sent, so it does not matter which route built the response, or how long it was queued.
 */
import { unreachable } from "../../../base/assert.ts";
import type { Outcome } from "../../../core/locks/outcomes.ts";
import type {
  GrantReservation,
  HoldfastNode,
  NotLeading,
  PendingCancellation,
  View,
} from "../../node/contract.ts";

/** The part of an `Exchange` that the gate uses. */
interface GatedExchange {
  readonly node: HoldfastNode;
  readonly request: { readonly part?: { addReservation(reservation: GrantReservation): void } };
  respondInTurn(respond: () => void): void;
  onEnd(cleanUp: () => void): void;
  sendUnapplied(reply: { readonly kind: "indeterminate" }): void;
  sendTermEnded(reply: NotLeading): void;
}

/**
 * Canceling one grant can hand the lock to another disconnected waiter, so a response may have to wait
 * repeatedly. After this many waits, it goes ahead of new cancellations. It then reports such a grant, which
 * blocks the lock until the claim is released or its session ends.
 */
export const cancellationWaitsMax = 32;

const fenceKey = '"fence":';
/** The number of digits in the largest safe integer. */
const fenceDigitsMax = 16;

export class GrantGate {
  readonly #exchange: GatedExchange;
  /** Builds and sends a response in place of one that was withheld. */
  #respondAgain: (() => void) | undefined;
  #waits = 0;

  constructor(exchange: GatedExchange) {
    this.#exchange = exchange;
  }

  /** Sets what runs if the next response is withheld. It runs once the cancellation is applied. */
  onWithheld(respondAgain: () => void): void {
    this.#respondAgain = respondAgain;
  }

  /** If this returns true, the caller must send the response now. Otherwise the gate arranges another response. */
  admit(json: string): boolean {
    const fences = fencesIn(json);
    if (fences.length === 0) return true;
    const exchange = this.#exchange;
    const { part } = exchange.request;
    const result = exchange.node.reserveGrants(fences);
    switch (result.kind) {
      case "reserved":
        if (part === undefined) result.settle(true);
        else part.addReservation(result);
        return true;
      case "canceling":
        this.#waitFor(result);
        return false;
      case "not-leader":
        exchange.sendTermEnded(result);
        return false;
      default:
        return unreachable(result);
    }
  }

  /**
   * For a list, which must neither wait for cancellations nor prevent them. Returns the body without the fencing
   * tokens of undelivered grants, or undefined if the gate has sent another response.
   */
  withoutUndelivered(json: string): string | undefined {
    const fences = fencesIn(json);
    const undelivered = fences.length === 0 ? [] : this.#exchange.node.undeliveredAmong(fences);
    if ("kind" in undelivered) return void this.#exchange.sendTermEnded(undelivered);
    if (undelivered.length === 0) return json;
    const omitted = new Set(undelivered);
    return json.replace(/,"fence":(\d+)/g, (field, fence) => (omitted.has(Number(fence)) ? "" : field));
  }

  #waitFor(cancellation: PendingCancellation): void {
    const exchange = this.#exchange;
    const respondAgain = this.#respondAgain ?? (() => exchange.sendUnapplied({ kind: "indeterminate" }));
    const resume = (): void =>
      exchange.respondInTurn(() => {
        respondAgain();
        stop();
      });
    const stop = cancellation.wait(resume, ++this.#waits >= cancellationWaitsMax);
    exchange.onEnd(stop);
  }
}

/**
 * Returns the outcome to report for a write whose response was withheld, if the canceled claim is the request's
 * own. Otherwise returns undefined, and the client must retry as it would after a failover.
 */
export function outcomeAfterCancellation(outcome: Outcome, { state }: View): Outcome | undefined {
  if (outcome.kind !== "claim" && outcome.kind !== "shrunk") return undefined;
  // The record in the outcome goes stale once the hold is moved to packed storage.
  const claim = state.claims.get(outcome.claim.id) ?? outcome.claim;
  return claim.state === "ended" ? { kind: "claim-ended", claim } : undefined;
}

/** Users' text cannot match: its quotes are escaped, and metadata values are never numbers. */
function fencesIn(json: string): readonly number[] {
  const fences: number[] = [];
  for (let at = json.indexOf(fenceKey); at >= 0; at = json.indexOf(fenceKey, at)) {
    at += fenceKey.length;
    const fence = Number.parseInt(json.slice(at, at + fenceDigitsMax), 10);
    if (!Number.isNaN(fence)) fences.push(fence);
  }
  return fences;
}
