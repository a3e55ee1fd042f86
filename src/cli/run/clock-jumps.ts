/** Tells a lease that has lapsed from one that only seems to, because the wall clock has jumped. */
import type { ClaimStatus, ClientSession } from "../../clients/typescript/session/index.ts";
import { age } from "../messages.ts";

/**
 * Measures wall clock jumps. The monotonic clock stops while the host is suspended, so a lease's age is the
 * larger of the elapsed monotonic and wall clock times (`transport/elapsed.ts`). A forward jump therefore
 * looks like a suspend, and only the cluster knows whether the session is still live.
 */
export function watchJumps(clock: ClientSession["clock"]) {
  const monotonicMs = (): number => clock.host.readClocks().monotonicMs;
  let goodMs = 0;
  /** Call this while the lease is valid. Jumps are measured from the last call. */
  const sawGood = (): void => {
    // On a busy host, time may pass between the two clock readings. With the clocks read in this order, the
    // delay can make a jump look smaller, but never larger.
    const beforeMs = monotonicMs();
    goodMs = clock.now() - beforeMs;
  };
  sawGood();
  /** Returns how far the lease clock has run ahead of the monotonic clock since `sawGood` was last called. */
  const jumpedMs = (): number => clock.now() - monotonicMs() - goodMs;
  return { sawGood, jumpedMs };
}

/** Formats a clock jump in whole seconds, because the two clocks are not read at the same instant. */
export function formatClockJump(jumpedMs: number): string {
  return `the system clock jumped by ${age(1000 * Math.round(jumpedMs / 1000))}`;
}

/**
 * Smaller jumps are ignored: they are rounding errors, or clock corrections too small to expire a lease on
 * their own.
 */
const jumpMsMin = 1000;

/** Returns true if the deadline has passed only because of the clock jump. */
export function isOverByJump(
  { over, knownUntilMs }: ClaimStatus & { readonly kind: "over" },
  { nowMs, jumpedMs }: { readonly nowMs: number; readonly jumpedMs: number },
): boolean {
  return over.kind === "lapsed" && jumpedMs >= jumpMsMin && nowMs - jumpedMs < knownUntilMs;
}
