/** The table of the most contended locks. Pure. */
import type { HistoryStatsView, NameStatsView } from "../../../api/types.ts";
import { counted, duration, number } from "../../../diagnosis/format.ts";
import { type PageRow, table, under } from "./components.ts";
import { hashOf, type TimeRange } from "./location.ts";
import { dayMs } from "./time-axis.ts";
import { untrustedText } from "./untrusted-text.ts";
import { type Child, part } from "./vdom.ts";

/** The period for a location that has none. */
export const contentionRange: TimeRange = { lastMs: dayMs };

export function contentionTable(stats: HistoryStatsView, range: TimeRange | undefined): Child {
  const { items, gaps, omitted, mayOmitMore, mayOmitLive, mayOmitRefusals } = stats;
  const contended = items.filter(({ waitedMs, refusals }) => waitedMs + refusals > 0);
  const isPartial =
    gaps.length + omitted > 0 ||
    (mayOmitMore ?? mayOmitLive ?? mayOmitRefusals) ||
    contended.some(({ partial }) => partial);
  return [
    table(
      `Most contended ${range === undefined ? "in the last 24 h" : "in this period"}`,
      ["Name", "Total wait", "Holds"],
      contended.map((item) => rowOf(item, range ?? contentionRange)),
      "No waits or failed try-locks to show.",
    ),
    isPartial ? under("Some claims may be uncounted. For details, run holdfast history --stats.") : undefined,
    range !== undefined && (stats.countedSince ?? stats.countedUntil) !== undefined
      ? under("The totals include the whole minute or hour in which the period begins or ends.")
      : undefined,
  ];
}

function rowOf(
  { name, kind, waitedMs, longestWaitMs, holds, timeouts, refusals }: NameStatsView,
  range: TimeRange,
): PageRow {
  const text = kind === "name" ? name : name.slice(0, name.indexOf("*"));
  const facts = [
    `longest wait ${duration(longestWaitMs)}`,
    ...(timeouts > 0 ? [counted(timeouts, "timeout")] : []),
    ...(refusals > 0 ? [counted(refusals, "failed try-lock")] : []),
  ];
  const link = part("a", { class: "name", href: hashOf({ kind: "find", text, range }) }, untrustedText(name));
  return {
    key: `${kind} ${name}`,
    cells: [[link, under(facts.join(", "))], duration(waitedMs), number(holds)],
  };
}
