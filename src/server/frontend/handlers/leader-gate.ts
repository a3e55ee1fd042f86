/**
 * Holds requests while a new leader catches up. Until then, its version, settings and access tokens may be as old as
 * its last snapshot, so nothing may be decided from them. The wait is the same that a write or a confirmed read would
 * have had anyway.
 */
import { routeResponses } from "../../../api/route-responses.ts";
import type { RequestClass, RouteId } from "../../../api/routes.ts";
import type { HoldfastNode } from "../../node/contract.ts";
import { FairShare, perClass } from "../listener/fair-share.ts";

/** Per class, except renewals. Held requests resume in one turn, so that no later request can overtake them. */
export const heldRequestsMax = 4_096;

/** Any node serves these, although it may ask the leader about a caller. A WebSocket's frames are held one by one. */
const localReads: ReadonlySet<RouteId> = new Set([
  "get-changes",
  "get-history",
  "get-history-stats",
  "connect",
]);

export class LeaderGate {
  readonly #renewals = new Set<() => void>();
  readonly #others = new Set<() => void>();
  readonly #slots = perClass((each) => new FairShare(each === "renewal" ? Infinity : heldRequestsMax));
  #isWaiting = false;

  isClosed(node: HoldfastNode, id: RouteId): boolean {
    if (!this.#isWaiting && (node.isServing || node.notLeading() !== undefined)) return false;
    return routeResponses[id].by !== "node" && !localReads.has(id);
  }

  /**
   * Calls `resume` once the node serves or is deposed. Returns a function that must be called when the request ends or
   * resumes, or undefined if the caller has too many held requests.
   */
  hold(
    node: HoldfastNode,
    requestClass: RequestClass,
    realm: string,
    resume: () => void,
  ): (() => void) | undefined {
    if (!this.#slots[requestClass].take(realm)) return undefined;
    const held = (requestClass === "renewal" ? this.#renewals : this.#others).add(resume);
    if (!this.#isWaiting) node.afterTakeover(() => this.#open());
    this.#isWaiting = true;
    return () => {
      held.delete(resume);
      this.#slots[requestClass].release(realm);
    };
  }

  #open(): void {
    this.#isWaiting = false;
    for (const resume of [...this.#renewals, ...this.#others]) resume();
  }
}
