/**
 * Decides whether a rejection is fatal for this node. A foreign node at one member's address must not be able
 * to shut down a member of a running cluster. If the other side may be at fault, a rejection is therefore
 * fatal only under two conditions. This node must have no known leader, and a majority of the other members
 * must reject it for the same reason. A node that does not belong to a cluster yet can safely exit.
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
 * Rejection reasons that can be resolved without a restart. For example, a certificate may need to be
 * replaced. Or another node may have taken the address of a long-offline member.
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
