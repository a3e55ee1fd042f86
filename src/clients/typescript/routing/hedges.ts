/** When a keepalive is duplicated, replaced or retried. Pure. See test/conformance/rules/keepalives.json. */
import { backoffMs } from "./backoff.ts";

const hedgesMax = 3;
/** Longer than a node holds a keepalive during an election. */
const stalledMs = 2_000;
/** Even with a long lease, a caller may be waiting for the response. */
const hedgeMsMax = 4_000;

/** Returns the time until `nextHedge` applies. */
export function hedgeMs(leftMs: number): number {
  return Math.min(Math.max(250, leftMs / 3), hedgeMsMax);
}

export type HedgeAction =
  | { readonly action: "add" | "wait" }
  | { readonly action: "replace"; readonly hedge: number };

/**
 * `pendingMs` is the age of each hedge's current try, or 0 between tries. `silentMs` is the time since any of them
 * got a response, and undefined if none has.
 */
export function nextHedge(pendingMs: readonly number[], silentMs = Infinity): HedgeAction {
  if (pendingMs.length < hedgesMax) return { action: "add" };
  // The oldest try is never replaced, because a slow response is not a lost one.
  const [[, oldestMs] = [0, 0], ...others] = [...pendingMs.entries()]
    .filter(([, ms]) => ms > 0)
    .sort(([, a], [, b]) => b - a);
  // If all nodes are silent, they may only be stalled, and then need the open connections of the older tries.
  const isSilent = silentMs >= stalledMs;
  const [hedge, ageMs] = others.at(isSilent ? -1 : 0) ?? [0, -1];
  const isStalled = ageMs >= (isSilent ? oldestMs / 6 : stalledMs);
  return isStalled ? { action: "replace", hedge } : { action: "wait" };
}

export interface HedgeFailure {
  /** The number of this hedge's earlier pauses. */
  readonly pauses: number;
  /** True if the keepalive has not yet been sent to every candidate. */
  readonly hasUntried?: boolean;
  readonly retryAfterMs?: number | undefined;
}

/** Returns the pause before a hedge's next try. */
export function retryMs({ pauses, hasUntried, retryAfterMs }: HedgeFailure): number {
  return hasUntried && retryAfterMs === undefined ? 0 : backoffMs({ pauses, ceilingMs: 200, retryAfterMs });
}
