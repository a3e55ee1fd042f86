/**
 * Decides when peer connections are replaced after a certificate change. A replacement loses the messages in flight,
 * including proxied keepalives. Just after an outage, leases have no time to spare for that, so it waits, unless the
 * change can exclude the peer.
 */
import { X509Certificate } from "node:crypto";
import { buildChain, isIssuedBy } from "../certs/chain.ts";
import type { NodeCertificates } from "../certs/folder.ts";
import { certificateBlock } from "../certs/pem.ts";
import type { PeerConnection } from "./connection.ts";

/** How long the cluster is left to recover from a stall. */
const recoveryMs = 15_000;
/** Peers learn a certificate's new expiry only from a handshake, so repeated stalls must not prevent one. */
const postponedMsMax = 60_000;
/** Longer than the interval between pings. */
const stallMs = 3_000;

export class ConnectionRenewal {
  #certificates: NodeCertificates | undefined;
  #changedAtMs = Number.NEGATIVE_INFINITY;
  #identityChangedAtMs = Number.NEGATIVE_INFINITY;
  #stalledAtMs = Number.NEGATIVE_INFINITY;
  #tickedAtMs = Number.POSITIVE_INFINITY;

  recordChange(certificates: NodeCertificates, nowMs: number): void {
    if (certificates.memberIdentity !== this.#certificates?.memberIdentity) this.#identityChangedAtMs = nowMs;
    this.#certificates = certificates;
    this.#changedAtMs = nowMs;
  }

  /** `silentMs` is the longest current silence of any connection. */
  tick(nowMs: number, silentMs: number): void {
    if (Math.max(silentMs, nowMs - this.#tickedAtMs) > stallMs) this.#stalledAtMs = nowMs;
    this.#tickedAtMs = nowMs;
  }

  /** Returns true if the connection is to be replaced in the current tick. */
  isDue({ certificate, openedAtMs }: Pick<PeerConnection, "certificate" | "openedAtMs">): boolean {
    if (!this.#certificates || !certificate || openedAtMs >= this.#changedAtMs) return false;
    return (
      this.#tickedAtMs >= Math.min(this.#stalledAtMs + recoveryMs, this.#changedAtMs + postponedMsMax) ||
      openedAtMs < this.#identityChangedAtMs ||
      !isTrusted(certificate, this.#certificates)
    );
  }
}

/** Returns false for a peer with an intermediate CA that this node lacks, which leaves the decision to a handshake. */
function isTrusted(peer: X509Certificate, { ca, member }: NodeCertificates): boolean {
  const trusted = parse(ca);
  const roots = trusted.filter((one) => isIssuedBy(one, one));
  const chain = buildChain(peer, [...trusted, ...parse(member.certificate)], roots, new Date());
  return roots.includes(chain.at(-1) ?? peer);
}

function parse(pem: string): readonly X509Certificate[] {
  return (pem.match(certificateBlock) ?? []).map((block) => new X509Certificate(block));
}
