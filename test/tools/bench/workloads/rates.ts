/** Rates of completed calls, from a traffic process's running totals. Pure functions. */

interface Total {
  readonly atMs: number;
  readonly completed: number;
}

export const windowMs = 5_000;

/** Calls per second between two times. The totals are in the order of their times. */
export function rateOf(totals: readonly Total[], fromMs: number, toMs: number): number {
  return (1_000 * (completedAt(totals, toMs) - completedAt(totals, fromMs))) / (toMs - fromMs);
}

/** The rates of consecutive windows. The last ends at `toMs`, so it may overlap the one before. */
export function windowRatesOf(totals: readonly Total[], fromMs: number, toMs: number): readonly number[] {
  return Array.from({ length: Math.ceil((toMs - fromMs) / windowMs) }, (_, i) => {
    const endMs = Math.min(toMs, fromMs + (i + 1) * windowMs);
    return rateOf(totals, Math.max(fromMs, endMs - windowMs), endMs);
  });
}

/** Interpolates, because a busy process may report seconds late. */
function completedAt(totals: readonly Total[], atMs: number): number {
  const next = totals.findIndex((total) => total.atMs >= atMs);
  const [before, after] = [totals[next - 1], totals[next]];
  if (before === undefined || after === undefined) return (after ?? totals.at(-1))?.completed ?? 0;
  const share = (atMs - before.atMs) / (after.atMs - before.atMs);
  return before.completed + share * (after.completed - before.completed);
}
