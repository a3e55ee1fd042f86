/**
 * Decides whether this node must exit when a peer rejects its handshake. A foreign node at one member's
 * address must not be able to shut down a member of a running cluster. So if the peer may be at fault, a
 * rejection is fatal only when this node knows of no leader and a majority of the other members reject it for
 * the same reason. A node that does not belong to a cluster yet can safely exit.
 */
import type { HandshakeRejectionCode } from "./contract.ts";

export interface ReceivedRejection {
  readonly from: string;
  readonly code: HandshakeRejectionCode;
  /** True if this node belongs to a cluster. */
  readonly isMember: boolean;
  /** The names of the other members. Rejections from any other node never count toward the majority. */
  readonly others: readonly string[];
  readonly knowsLeader: boolean;
}

/**
 * Rejection reasons that can be resolved without restarting this node, such as a certificate that needs
 * replacing, or another node using the address of a member that has long been offline.
 */
const transientCodes: ReadonlySet<HandshakeRejectionCode> = new Set<HandshakeRejectionCode>([
  "other-incarnation",
  "certificate",
  "tls-required",
]);

const mayBeTheirMistake: ReadonlySet<HandshakeRejectionCode> = new Set<HandshakeRejectionCode>([
  "protocol",
  "wrong-name",
  "wrong-target",
  "wrong-cluster",
  "outgrown",
]);

export class RejectionPolicy {
  /** The latest rejection from each member. */
  readonly #lastRejections = new Map<string, HandshakeRejectionCode>();

  /**
   * Returns `final` if the node must exit with the rejection's exit code, or `warn` if it should log the
   * rejection and keep dialing.
   */
  classify({ from, code, isMember, others, knowsLeader }: ReceivedRejection): "final" | "warn" {
    if (transientCodes.has(code)) return "warn";
    if (!isMember || !mayBeTheirMistake.has(code)) return "final";
    if (others.includes(from)) this.#lastRejections.set(from, code);
    const same = others.filter((other) => this.#lastRejections.get(other) === code).length;
    return !knowsLeader && same * 2 > others.length ? "final" : "warn";
  }

  /** Forgets the previous rejection from `from`, which has now accepted this node. */
  clear(from: string): void {
    this.#lastRejections.delete(from);
  }
}
