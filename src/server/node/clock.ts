/**
 * The leader's cluster clock, which timestamps log entries (Guarantees rule 2). It advances in capped steps,
 * and only on a leader that is in contact with a quorum. As a result, pauses, partitions and leaderless
 * periods never count toward cluster time, and cluster time never runs faster than real time. Wall clocks are
 * never used.
 */

export interface ClusterClock {
  /**
   * Returns the current cluster time in whole milliseconds, never less than `lastStampMs`. If `mayRun` is
   * set, first advances the clock by the time since the last call, capped at `stepMaxMs`. Skipped time is
   * never made up.
   */
  stamp(now: {
    readonly monotonicMs: number;
    readonly lastStampMs: number;
    readonly mayRun: boolean;
  }): number;
}

/**
 * Creates the clock for one term, continuing from the last entry's timestamp. `monotonicMs` must be read
 * after Raft reported that this node is the leader. `stepMaxMs` is two ticks: a longer gap between calls
 * means that the process was stalled.
 */
export function createClusterClock(from: {
  readonly stepMaxMs: number;
  readonly lastStampMs: number;
  readonly monotonicMs: number;
}): ClusterClock {
  const { stepMaxMs } = from;
  let value = from.lastStampMs;
  let base = from.monotonicMs;
  return {
    stamp({ monotonicMs, lastStampMs, mayRun }) {
      const elapsed = Math.max(0, monotonicMs - base);
      base = monotonicMs;
      if (mayRun) value += Math.min(elapsed, stepMaxMs);
      value = Math.max(value, lastStampMs);
      return Math.floor(value);
    },
  };
}
