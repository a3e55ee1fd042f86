/** Remembers when each other member's first certificate expires, which may be its CA or its `http.crt`. */
import type { PeerStatus } from "./transport/contract.ts";

/** Members report every few seconds. */
const reportAgeMsMax = 60_000;

export class PeerExpiries {
  readonly #reports = new Map<string | undefined, { readonly expiresAt: Date; readonly atMs: number }>();

  record(member: string, endMs: number | undefined): void {
    const expiresAt = new Date(endMs ?? Number.NaN);
    if (!Number.isNaN(expiresAt.getTime())) this.#reports.set(member, { expiresAt, atMs: performance.now() });
  }

  /** Replaces the expiry of the certificate from the peer's handshake, if it has reported an earlier one. */
  apply(peer: PeerStatus): PeerStatus {
    const report = this.#reports.get(peer.member);
    if (report === undefined || peer.certificateExpiresAt === undefined) return peer;
    const isCurrent = performance.now() - report.atMs < reportAgeMsMax;
    return isCurrent && report.expiresAt < peer.certificateExpiresAt
      ? { ...peer, certificateExpiresAt: report.expiresAt }
      : peer;
  }
}
