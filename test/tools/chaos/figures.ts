/** Pure functions that compute the statistics of a chaos run. */
import type { History } from "../check/history.ts";

export interface Figures {
  readonly operations: number;
  readonly unknown: number;
  /**
   * Number of operations completed before the first fault, including the warm-up. Never less than the
   * clients' own count at that point.
   */
  readonly operationsBefore: number;
  readonly perSecondBefore: number;
  /** Throughput during faults that leave a quorum reachable by clients. */
  readonly perSecondDuring: number;
  readonly safeSeconds: number;
  /**
   * The longest gap between two consecutive responses across all clients. Covers the period from the start of
   * the first fault until the last fault healed.
   */
  readonly longestOutageMs: number;
  readonly recoveryMs: number | undefined;
  readonly grants: number;
  /** The number of injected faults that hit the leader. */
  readonly leaderHits: number;
  readonly uses: number;
  readonly refusedUses: number;
  readonly seconds: number;
}

export interface FaultWindow {
  readonly from: number;
  readonly to: number;
  readonly isQuorumSafe: boolean;
}

export function figuresOf(
  { operations, leaseIntervals, uses }: Pick<History, "operations" | "leaseIntervals" | "uses">,
  known: {
    readonly leaderHits: number;
    readonly quiet: FaultWindow;
    readonly windows: readonly FaultWindow[];
    readonly recoveryMs: number | undefined;
    readonly tookMs: number;
  },
): Figures {
  const { leaderHits, quiet, windows, recoveryMs, tookMs } = known;
  const responseTimes = operations.flatMap(({ respondedAt }) => respondedAt ?? []).sort((a, b) => a - b);
  const within = ({ from, to }: FaultWindow) => responseTimes.filter((at) => at >= from && at < to).length;
  const lengthOf = (of: readonly FaultWindow[]) =>
    of.reduce((sum, { from, to }) => sum + to - from, 0) / 1_000;
  const safe = windows.filter(({ isQuorumSafe }) => isQuorumSafe);
  const completedWithQuorum = safe.reduce((sum, window) => sum + within(window), 0);
  const first = windows[0]?.from ?? quiet.from;
  const last = windows.at(-1)?.to ?? quiet.to;
  const during = responseTimes.filter((at) => at >= first && at <= last);
  const gaps = [...during, last].map((at, i) => at - (during[i - 1] ?? first));
  return {
    operations: operations.length,
    unknown: operations.length - responseTimes.length,
    operationsBefore: responseTimes.filter((at) => at < quiet.to).length,
    perSecondBefore: within(quiet) / lengthOf([quiet]),
    perSecondDuring: completedWithQuorum / Math.max(0.001, lengthOf(safe)),
    safeSeconds: lengthOf(safe),
    longestOutageMs: Math.round(gaps.reduce((most, gap) => Math.max(most, gap), 0)),
    recoveryMs: recoveryMs === undefined ? undefined : Math.round(recoveryMs),
    grants: new Set(leaseIntervals.map(({ fence }) => fence)).size,
    leaderHits,
    uses: uses.length,
    refusedUses: uses.filter(({ accepted }) => !accepted).length,
    seconds: Math.round(tookMs / 1_000),
  };
}
