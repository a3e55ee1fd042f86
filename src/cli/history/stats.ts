/** `holdfast history --stats`. */
import type { HistoryStatsView, NameStatsView } from "../../api/types.ts";
import { compareStrings } from "../../base/order.ts";
import { trimName } from "../../base/trim-name.ts";
import { mustSucceed } from "../api-failure.ts";
import { pathWith } from "../http-client.ts";
import { age } from "../messages.ts";
import type { TableRow } from "../output.ts";
import { type HistoryRun, pageItems, readClaims, requestHistory } from "./pages.ts";
import { type NameStats, RecordStats } from "./record-stats.ts";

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

/** Returns the finished claims of each name, in name order, which is what scripts for release 0.4.0 expect. */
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

/** Returns undefined if the node runs release 0.4.0, or if none keeps a history. */
async function fetchTotals(
  { client, parameters }: HistoryRun,
  live: string,
): Promise<HistoryStatsView | undefined> {
  const path = pathWith("/v1/history/stats", { ...parameters, live, limit: String(pageItems) });
  const response = await requestHistory(client, { method: "GET", path, pollMs: searchMs });
  return response.status === 404 ? undefined : mustSucceed<HistoryStatsView>(response).body;
}

async function sumRecords(run: HistoryRun, limit = Infinity): Promise<readonly NameStats[]> {
  const { filter } = run;
  // A multi-lock claim also lists names that were not requested.
  const stats = new RecordStats((name) =>
    "name" in filter ? name === trimName(filter.name) : name.startsWith(filter.prefix),
  );
  await readClaims(run, limit, (claim) => stats.add(claim));
  return stats.summarize();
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
