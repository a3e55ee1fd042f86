/**
 * The definitions behind the failover figures, shared by all systems: when a client has recovered, and how
 * long the clients went without a grant. Pure functions. All times are in milliseconds on one clock.
 */
import { percentile } from "../stats.ts";
import type { Figures } from "./workload.ts";

interface RoundTimes {
  readonly faultMs: number;
  /** When the round ended. */
  readonly endedMs: number;
  /** How long after the fault a client may take to recover. */
  readonly boundMs: number;
}

/** One grant proves nothing, because its response may have been in flight when the leader failed. */
const grantsToRecover = 3;

/** `times` are one client's grants, in ascending order. */
export function hasRecovered(times: readonly number[], faultMs: number): boolean {
  return (times.at(-grantsToRecover) ?? faultMs) > faultMs;
}

/** `times` has the grants of each client. A client that has not recovered counts with the bound. */
export function gapsOf(
  times: readonly (readonly number[])[],
  { faultMs, endedMs, boundMs }: RoundTimes,
): Figures {
  const gapOf = (grants: readonly number[]): number =>
    Math.min(boundMs, longestGap(grants, { after: faultMs, until: endedMs }).ms);
  const gaps = times.map((own) => (hasRecovered(own, faultMs) ? gapOf(own) : boundMs));
  return {
    "no grant (ms)": gapOf(times.flat()),
    "median client (ms)": percentile(gaps, 0.5),
    "slowest client (ms)": Math.max(...gaps),
    "unrecovered clients": times.filter((own) => !hasRecovered(own, faultMs)).length,
  };
}

/** An interval without events. `from` and `to` use the same clock as the events. */
interface Gap {
  readonly from: number;
  readonly to: number;
  readonly ms: number;
}

/**
 * Returns the longest event-free interval that ends later than `after`. The interval from the last event to
 * `until` also counts. Otherwise, a client that never recovers could be reported with a short gap. Times are
 * in milliseconds, may be in any order, and are clamped to `until`.
 */
export function longestGap(
  times: readonly number[],
  { after, until }: { readonly after: number; readonly until: number },
): Gap {
  const sorted = Float64Array.from(times, (time) => Math.min(time, until)).sort();
  let longest: Gap = { from: until, to: until, ms: 0 };
  let from = sorted[0] ?? after;
  // If no event precedes the fault, the gap starts at the fault.
  if (from > after) from = after;
  for (let i = 0; i <= sorted.length; i++) {
    const to = sorted[i] ?? until;
    if (to > after && to - from > longest.ms) longest = { from, to, ms: to - from };
    from = to;
  }
  return longest;
}
