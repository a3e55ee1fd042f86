/** Sums records by name, where a node's totals do not apply: with `--limit`, within a group, and on release 0.4.0. */
import { resourceNameOf } from "../../api/names.ts";
import type { HistoryClaimView, NameStatsView } from "../../api/types.ts";
import { verdictOf } from "../../base/job-outcomes.ts";
import { compareStrings } from "../../base/order.ts";

export type NameStats = Omit<NameStatsView, "kind" | "refusals" | "live" | "partial">;

export function namesOf({ resources }: Pick<HistoryClaimView, "resources">): readonly string[] {
  return resources.map(resourceNameOf);
}

export class RecordStats {
  readonly #isWanted: (name: string) => boolean;
  readonly #byName = new Map<string, ReturnType<typeof emptyTotals>>();

  constructor(isWanted: (name: string) => boolean) {
    this.#isWanted = isWanted;
  }

  add(claim: HistoryClaimView): void {
    const { heldMs, waitedMs, reason } = claim;
    const verdict = heldMs === undefined ? undefined : verdictOf(claim);
    for (const name of namesOf(claim).filter(this.#isWanted)) {
      const totals = this.#byName.get(name) ?? emptyTotals();
      this.#byName.set(name, totals);
      totals.waits.push(waitedMs);
      if (claim.standby !== true) totals.waitedMs += waitedMs;
      totals.heldMs += heldMs ?? 0;
      if (heldMs !== undefined) totals.holds++;
      if (verdict === "lost") totals.losses++;
      if (reason === "wait-timeout") totals.timeouts++;
      if (verdict === "failed") totals.failures++;
    }
  }

  /** Returns the summaries in name order. */
  summarize(): readonly NameStats[] {
    const all = Array.from(this.#byName, ([name, { waits, holds, heldMs, ...ends }]) => {
      const sorted = Float64Array.from(waits).sort();
      const middle = (sorted.length - 1) / 2;
      const medianWaitMs = Math.round(
        ((sorted[Math.floor(middle)] ?? 0) + (sorted[Math.ceil(middle)] ?? 0)) / 2,
      );
      return { name, holds, heldMs, medianWaitMs, longestWaitMs: sorted.at(-1) ?? 0, ...ends };
    });
    return all.sort((a, b) => compareStrings(a.name, b.name));
  }
}

function emptyTotals(): { waits: number[] } & Record<
  "holds" | "heldMs" | "timeouts" | "losses" | "failures" | "waitedMs",
  number
> {
  return { waits: [], holds: 0, heldMs: 0, timeouts: 0, losses: 0, failures: 0, waitedMs: 0 };
}
