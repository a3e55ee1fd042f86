/**
 * Decides when peer connections are replaced after a certificate change. A replacement loses the messages in flight,
 * including proxied keepalives. Just after an outage, leases have no time to spare for that, so it waits, unless the
 * change can exclude a member.
 */
import type { NodeCertificates } from "../certs/folder.ts";

type Trust = Pick<NodeCertificates, "ca" | "memberIdentity">;

/** How long the cluster is left to recover from a stall. */
const recoveryMs = 15_000;
/** Peers learn a certificate's new expiry only from a handshake, so repeated stalls must not prevent one. */
const postponedMsMax = 60_000;
/** Longer than the interval between pings. */
const stallMs = 3_000;

export class Renewal {
  #trust: Trust | undefined;
  #changedAtMs = Number.NEGATIVE_INFINITY;
  #restrictedAtMs = Number.NEGATIVE_INFINITY;
  #stalledAtMs = Number.NEGATIVE_INFINITY;
  #tickedAtMs = Number.POSITIVE_INFINITY;

  recordChange(trust: Trust, nowMs: number): void {
    if (this.#trust !== undefined && isRestricted(this.#trust, trust)) this.#restrictedAtMs = nowMs;
    this.#trust = trust;
    this.#changedAtMs = nowMs;
  }

  /**
   * Returns the time before which a connection must have been opened to be replaced now. `silentMs` is the longest
   * current silence of any connection.
   */
  tick(nowMs: number, silentMs: number): number {
    if (Math.max(silentMs, nowMs - this.#tickedAtMs) > stallMs) this.#stalledAtMs = nowMs;
    this.#tickedAtMs = nowMs;
    const dueAtMs = Math.min(this.#stalledAtMs + recoveryMs, this.#changedAtMs + postponedMsMax);
    return nowMs < dueAtMs ? this.#restrictedAtMs : this.#changedAtMs;
  }
}

function isRestricted(before: Trust, after: Trust): boolean {
  const authorities = before.ca.split(/(?=-----BEGIN )/);
  return before.memberIdentity !== after.memberIdentity || authorities.some((pem) => !after.ca.includes(pem));
}
