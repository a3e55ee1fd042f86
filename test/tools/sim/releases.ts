/**
 * Tells the first waiter of a lock when its holder sends a release, so that the waiter can disconnect just as its
 * turn comes, and the leader is busy then. That race lasts for one commit, so chance alone hits it too seldom.
 */
import { chosenClaimId } from "../../../src/server/frontend/handlers/request/session-ref.ts";
import type { SimMember } from "./member.ts";

export class Releases {
  readonly #members: readonly SimMember[];
  readonly #listeners = new Map<string, () => void>();

  constructor(members: readonly SimMember[]) {
    this.#members = members;
  }

  /** Returns a function that removes the listener. */
  listen(claimId: string, listener: () => void): () => void {
    this.#listeners.set(claimId, listener);
    return () => void this.#listeners.delete(claimId);
  }

  recordSent(name: string): void {
    if (this.#listeners.size === 0) return;
    const leader = this.#members.find(({ driver }) => driver?.isServing === true);
    const first = leader?.driver?.staleView().state.resources.get(name)?.queue.first();
    const listener = first && this.#listeners.get(chosenClaimId(first));
    if (listener === undefined) return;
    leader?.cpu?.startBurstWithin(3);
    listener();
  }
}
