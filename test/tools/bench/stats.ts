/** The benchmark's statistics. Pure functions. */

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

/** Uses the nearest rank, so the result is a measured value. `share` is a fraction. */
export function percentile(samples: readonly number[], share: number): number {
  const value = Float64Array.from(samples).sort()[Math.ceil(share * samples.length) - 1];
  if (value === undefined) throw new RangeError("cannot compute a percentile of no samples");
  return value;
}

/**
 * True if the mean of the last `span` windows is within 5% of that of the span before. It takes three spans, because
 * noise can hide the trend of a runtime that is still compiling.
 */
export function isSteady(windows: readonly number[], span: number): boolean {
  const change = mean(windows.slice(-span)) / mean(windows.slice(-2 * span, -span)) - 1;
  return windows.length >= 3 * span && Math.abs(change) <= 0.05;
}

/** The 97.5th percentile of Student's t distribution, from one degree of freedom upward. */
const tValues = [12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23, 2.2, 2.18, 2.16, 2.14];

/**
 * Returns the ratio of the means, and half the width of its 95% confidence interval (by the delta method). Drift
 * that affects both values of a round cancels out. A median would drop the windows that have a snapshot.
 */
export function pairedRatio(
  own: readonly number[],
  other: readonly number[],
): { readonly ratio: number; readonly margin: number } | undefined {
  const rounds = own.length;
  if (rounds < 2 || other.length !== rounds || mean(other) === 0) return undefined;
  const ratio = mean(own) / mean(other);
  const variance = sum(own.map((value, i) => (value - ratio * Number(other[i])) ** 2)) / (rounds - 1);
  return { ratio, margin: ((tValues[rounds - 2] ?? 2.13) * Math.sqrt(variance / rounds)) / mean(other) };
}
