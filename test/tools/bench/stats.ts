/**
 * Pure functions for benchmark statistics: percentiles, the longest gap between events, and pairwise ratios.
 * Values are not rounded here; the tables do the rounding.
 */

/** Latencies in milliseconds, computed from every sample in a window. */
export interface Distribution {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/**
 * Returns the nearest-rank percentile for `share`, a fraction from 0 to 1. The result is always a measured
 * value: the smallest sample that is greater than or equal to at least that fraction of the samples. `sorted`
 * must be ascending and non-empty.
 */
export function percentile(sorted: readonly number[] | Float64Array, share: number): number {
  const rank = Math.min(sorted.length, Math.max(1, Math.ceil(share * sorted.length)));
  const value = sorted[rank - 1];
  if (value === undefined) throw new RangeError("cannot compute a percentile of no samples");
  return value;
}

/** Computes exact percentiles. Throws RangeError if there are no samples. */
export function distribution(samples: readonly number[]): Distribution {
  const sorted = Float64Array.from(samples).sort();
  return {
    count: sorted.length,
    p50: percentile(sorted, 0.5),
    p99: percentile(sorted, 0.99),
    max: percentile(sorted, 1),
  };
}

/** For an even count, returns the mean of the two middle values. Throws RangeError if there are no values. */
/** Summarizes memory samples by the minute since the first, omitting an incomplete last minute. */
export function memoryByMinute(
  samples: readonly { readonly atMs: number; readonly bytes: number }[],
): readonly { readonly medianBytes: number; readonly peakBytes: number }[] {
  const startMs = samples[0]?.atMs ?? 0;
  // The load process times the window, so it may close slightly early by this process's clock.
  const minutes = Math.floor(((samples.at(-1)?.atMs ?? 0) - startMs + 1_000) / 60_000);
  return Array.from({ length: minutes }, (_, minute) => {
    const within = samples.filter(({ atMs }) => Math.floor((atMs - startMs) / 60_000) === minute);
    const bytes = within.map((sample) => sample.bytes);
    return { medianBytes: median(bytes), peakBytes: Math.max(...bytes) };
  });
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const upper = sorted[sorted.length >> 1];
  const lower = sorted[(sorted.length - 1) >> 1];
  if (upper === undefined || lower === undefined)
    throw new RangeError("cannot compute the median of no values");
  return (upper + lower) / 2;
}

/** An interval without events. `from` and `to` use the same clock as the events. */
export interface Gap {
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

/** A Holdfast window and the other system's window that immediately followed it. */
export interface Pairing<A, B> {
  readonly ours: A;
  readonly theirs: B;
}

/**
 * Pairs rows that have the same client count and round, in the order of `ours`. Unmatched rows are dropped.
 */
export function pairRows<
  A extends { readonly clients: number; readonly round: number },
  B extends { readonly clients: number; readonly round: number },
>(ours: readonly A[], theirs: readonly B[]): readonly Pairing<A, B>[] {
  return ours.flatMap((own) => {
    const other = theirs.find(({ clients, round }) => clients === own.clients && round === own.round);
    return other === undefined ? [] : [{ ours: own, theirs: other }];
  });
}

/** Returns `ours / theirs` for each pair. Skips a pair if either value is unknown or `theirs` is zero. */
export function ratios<A, B>(
  pairs: readonly Pairing<A, B>[],
  ofOurs: (row: A) => number | undefined,
  ofTheirs: (row: B) => number | undefined,
): readonly number[] {
  return pairs.flatMap(({ ours, theirs }) => {
    const own = ofOurs(ours);
    const other = ofTheirs(theirs);
    return own === undefined || other === undefined || other === 0 ? [] : [own / other];
  });
}
