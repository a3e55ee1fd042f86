/**
 * The definitions behind the failover figures, shared by all systems: when a client has recovered, and how
 * long the clients went without a grant. Pure functions. All times are in milliseconds on one clock.
 */
import type { FailoverRepetition } from "./result.ts";
import { longestGap, median } from "./stats.ts";

export interface RoundTimes {
  readonly faultMs: number;
  /** When the round ended. */
  readonly endedMs: number;
  /** How long after the fault a client may take to recover. */
  readonly boundMs: number;
}

export type Gaps = Required<
  Pick<FailoverRepetition, "nobodyMs" | "medianClientMs" | "worstClientMs" | "unrecoveredClients">
>;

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
): Gaps {
  const gapOf = (grants: readonly number[]): number =>
    Math.min(boundMs, longestGap(grants, { after: faultMs, until: endedMs }).ms);
  const gaps = times.map((own) => (hasRecovered(own, faultMs) ? gapOf(own) : boundMs));
  return {
    nobodyMs: gapOf(times.flat()),
    medianClientMs: median(gaps),
    worstClientMs: Math.max(...gaps),
    unrecoveredClients: times.filter((own) => !hasRecovered(own, faultMs)).length,
  };
}
