/** Tells a client how long its lease lasts, and when to renew it. Pure. */
import type { Session } from "../../../../core/locks/records.ts";
import { marginMs } from "../../../../core/locks/settings.ts";

/**
 * Upper bound on the renewal interval. When several clients share a named holder's session, one of them may
 * close and reopen it. The others must renew, and so notice the change, before the cluster discards its
 * record of the ended session (after one hour by default).
 */
const renewalMsMax = 20 * 60_000;

/**
 * A holder survives an outage of its lease minus the renewal interval. So the interval is a tenth of the TTL up
 * to this rate of keepalives in the cluster, and then grows to a third.
 */
const cheapRenewalsPerSecond = 100;

/**
 * Returns the lease from the client's point of view. The renewal interval is jittered to keep clients from
 * renewing in lockstep after a simultaneous start.
 */
export function leaseView(
  { ttlMs, ref }: Pick<Session, "ttlMs" | "ref">,
  revision: number,
  liveSessions: number,
): {
  readonly ttlMs: number;
  readonly leaseMs: number;
  readonly renewAfterMs: number;
} {
  const affordableMs = (1_000 * liveSessions) / cheapRenewalsPerSecond;
  const intervalMs = Math.min(Math.max(ttlMs / 10, affordableMs), ttlMs / 3, renewalMsMax);
  const renewAfterMs = Math.floor(intervalMs * (0.85 + 0.15 * jitterOf(ref, revision)));
  return { ttlMs, leaseMs: Math.max(0, ttlMs - marginMs(ttlMs)), renewAfterMs };
}

/**
 * Returns a jitter value between 0 and 1 that varies by session and by renewal. The value is derived from a
 * hash, so no random source is needed.
 */
function jitterOf(ref: string, revision: number): number {
  let bits = Math.imul(Number.parseInt(ref.slice(0, 8), 16) ^ revision, 0x9e3779b1);
  bits = Math.imul(bits ^ (bits >>> 15), 0x85ebca6b);
  return ((bits ^ (bits >>> 13)) >>> 0) / 0x100000000;
}
