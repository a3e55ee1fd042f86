/**
 * Decides over how many nodes clients rotate their keepalives. Rotation can triple the connections, so it stops
 * well before the limit. The leader decides for the cluster, because redirects make it the fullest node. Pure.
 */

export class KeepAliveNodes {
  /** Returns this node's open connections. Set once it listens. */
  countConnections = (): number => 0;
  readonly #connectionsMax: number;
  #isCrowded = false;

  constructor(connectionsMax: number) {
    this.#connectionsMax = connectionsMax;
  }

  current(liveSessions: number): number {
    const use = this.countConnections() / this.#connectionsMax;
    // The connections that clients then close must not start the rotation again. A new leader does not know
    // that they were closed, but sees the sessions.
    const wouldRefill = this.#isCrowded || liveSessions >= this.#connectionsMax / 2;
    this.#isCrowded = use >= (wouldRefill ? 1 / 8 : 1 / 2);
    return this.#isCrowded ? 1 : 3;
  }
}
