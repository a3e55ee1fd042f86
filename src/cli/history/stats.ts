/** `holdfast history --stats`. */
import type { HistoryStatsView, NameStatsView } from "../../api/types.ts";
import { verdictOf } from "../../base/job-outcomes.ts";
import { compareStrings } from "../../base/order.ts";
import { trimName } from "../../base/trim-name.ts";
import { namesIn } from "../../clients/typescript/values/index.ts";
import { mustSucceed } from "../api-failure.ts";
import { pathWith } from "../http-client.ts";
import { age } from "../messages.ts";
import type { TableRow } from "../output.ts";
import { type HistoryRun, pageItems, readClaims, requestHistory } from "./pages.ts";

type NameStats = Omit<NameStatsView, "kind" | "refusals" | "live" | "partial">;
type StatsItem = NameStats & Partial<NameStatsView>;

/** A filter such as `--token` can make the node read its whole journal. */
const searchMs = 60_000;

/** Returns names and groups with their live claims, most contended first. */
export async function rankedStats(run: HistoryRun, limit: number | undefined): Promise<readonly StatsItem[]> {
  const totals = limit === undefined ? await fetchTotals(run, "true") : undefined;
  if (totals === undefined) return (await sumRecords(run, limit)).toSorted((a, b) => b.waitedMs - a.waitedMs);
  run.caveats.addStats(totals);
  return totals.items;
}

/** Returns the finished claims of each name, in name order. */
export async function statsByName(run: HistoryRun, limit: number | undefined): Promise<readonly StatsItem[]> {
  const totals = limit === undefined ? await fetchTotals(run, "false") : undefined;
  if (totals === undefined) return sumRecords(run, limit);
  const exact = totals.items.filter(({ kind, partial }) => kind === "name" && partial !== true);
  const isAll = exact.length === totals.items.length + totals.more;
  run.caveats.addStats({ ...totals, items: exact, more: 0, omitted: isAll ? totals.omitted : 0 });
  const all = [...(isAll ? [] : await sumRecords(run)), ...exact];
  return [...new Map(all.map((item) => [item.name, item])).values()].sort((a, b) =>
    compareStrings(a.name, b.name),
  );
}

/** Returns undefined if no node keeps a history. */
async function fetchTotals(
  { client, parameters }: HistoryRun,
  live: string,
): Promise<HistoryStatsView | undefined> {
  const path = pathWith("/v1/history/stats", { ...parameters, live, limit: String(pageItems) });
  const response = await requestHistory(client, { method: "GET", path, pollMs: searchMs });
  return response.status === 404 ? undefined : mustSucceed<HistoryStatsView>(response).body;
}

/**
 * Sums records by name, where a node's totals do not apply: with `--limit`, and within a group.
 * Returns the summaries in name order.
 */
async function sumRecords(run: HistoryRun, limit = Infinity): Promise<readonly NameStats[]> {
  const { filter } = run;
  // A multi-lock claim also lists names that were not requested.
  const isWanted = (name: string): boolean =>
    "name" in filter ? name === trimName(filter.name) : name.startsWith(filter.prefix);
  const byName = new Map<string, Totals>();
  await readClaims(run, limit, (claim) => {
    const { heldMs, waitedMs, reason } = claim;
    const verdict = heldMs === undefined ? undefined : verdictOf(claim);
    for (const name of namesIn(claim).filter(isWanted)) {
      const totals = byName.get(name) ?? emptyTotals();
      byName.set(name, totals);
      totals.waits.push(waitedMs);
      if (claim.standby !== true) totals.waitedMs += waitedMs;
      totals.heldMs += heldMs ?? 0;
      if (heldMs !== undefined) totals.holds++;
      if (verdict === "lost") totals.losses++;
      if (reason === "wait-timeout") totals.timeouts++;
      if (verdict === "failed") totals.failures++;
    }
  });
  return Array.from(byName, summarize).sort((a, b) => compareStrings(a.name, b.name));
}

type Totals = ReturnType<typeof emptyTotals>;

function emptyTotals() {
  return { waits: [] as number[], holds: 0, heldMs: 0, timeouts: 0, losses: 0, failures: 0, waitedMs: 0 };
}

function summarize([name, { waits, holds, heldMs, ...ends }]: [string, Totals]): NameStats {
  const sorted = Float64Array.from(waits).sort();
  const middle = (sorted.length - 1) / 2;
  const medianWaitMs = Math.round(((sorted[Math.floor(middle)] ?? 0) + (sorted[Math.ceil(middle)] ?? 0)) / 2);
  return { name, holds, heldMs, medianWaitMs, longestWaitMs: sorted.at(-1) ?? 0, ...ends };
}

export function statsRow(item: StatsItem): TableRow {
  const { name, holds, timeouts, losses, failures, refusals, live } = item;
  const waits = { "median wait": age(item.medianWaitMs), "longest wait": age(item.longestWaitMs) };
  return {
    name,
    holds,
    held: age(item.heldMs),
    ...waits,
    timeouts,
    losses,
    failures,
    "total wait": age(item.waitedMs),
    refusals,
    live,
  };
}
