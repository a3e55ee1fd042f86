/** Collects what the pages of a history leave out, and reports it on stderr. */
import type { HistoryGapView, HistoryStatsView, HistoryView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import type { Output } from "../output.ts";
import { formatTime } from "../times.ts";
import { type Bounds, formatBounds } from "./period.ts";

const causes: Readonly<Record<string, string>> = {
  snapshot: "the node skipped that part of the log by loading a snapshot",
  restored: "the cluster was restored from a backup, which has no history",
  "write-error": "the node could not write its history",
  overload: "claims ended faster than the node could record them",
  damaged: "a history file is damaged",
  rotated: "they were removed to stay within node.historyBytes",
  "rotated-short": "they were removed to stay within node.historyBytes",
};

/** A healthy follower is current to within a heartbeat. */
const lagMsMax = 2_000;

export class Caveats {
  readonly #gaps = new Map<string, HistoryGapView & { readonly node: string }>();
  #omitted = 0;
  #mayOmitMore = false;
  readonly #bounds: Bounds;
  /** By event. */
  readonly #notes = new Map<string, string>();
  mayOmitLive = false;

  constructor(bounds: Bounds) {
    this.#bounds = bounds;
  }

  addStats(stats: HistoryStatsView): void {
    const {
      countedSince: since = this.#bounds.since,
      countedUntil: until = this.#bounds.until,
      more,
    } = stats;
    this.add(stats);
    if ((stats.countedSince ?? stats.countedUntil) !== undefined)
      this.#notes.set(
        "widened",
        `totals are kept by the minute or hour, so some cover ${formatBounds({ since, until })}`,
      );
    if (stats.mayOmitRefusals === true) this.#notes.set("refusals", "some failed try-locks may be uncounted");
    if (stats.items.some(({ partial }) => partial))
      this.#notes.set(
        "partial",
        "too many names to count each: a row that ends in ** may include claims of the other rows under its prefix",
      );
    if (more > 0) this.#notes.set("more", `${more} less contended rows are not shown; pass a longer prefix`);
  }

  add(view: HistoryView | HistoryStatsView): void {
    const { node, gaps, omitted, mayOmitMore = false, at, completeUntil = at } = view;
    if (Date.parse(at) - Date.parse(completeUntil) > lagMsMax)
      this.#notes.set(
        "stale",
        `${node} may not know what happened after ${formatTime(completeUntil)}: it is behind, or there is no leader`,
      );
    this.mayOmitLive ||= view.mayOmitLive === true;
    for (const gap of gaps) this.#gaps.set(`${gap.reason} ${gap.afterRevision}`, { ...gap, node });
    this.#omitted += omitted;
    this.#mayOmitMore ||= mayOmitMore;
  }

  report(output: Output): void {
    if (this.mayOmitLive || this.#notes.has("stale"))
      output.note(
        "live",
        `current holders may be missing${this.#notes.has("stale") ? "" : ": the node is not up to date, or too many of the names are in use"}`,
      );
    for (const [event, text] of this.#notes) output.note(event, printable(text));
    for (const gap of this.#gaps.values()) output.note("gap", printable(formatGap(gap)), gap);
    const omitted = this.#omitted;
    const mayOmitMore = this.#mayOmitMore;
    if (omitted === 0 && !mayOmitMore) return;
    const count = `${mayOmitMore ? "at least " : ""}${omitted.toLocaleString("en-US")}`;
    const text = `short, uneventful claims omitted by the rate limit: ${omitted === 0 ? "possibly some" : count}`;
    output.note("omitted", text, { omitted, mayOmitMore });
  }
}

function formatGap({ node, reason, from, to }: HistoryGapView & { readonly node: string }): string {
  const what = reason === "rotated-short" ? "short claims and those of busy locks" : "claims";
  const when =
    from === undefined ? `before ${formatTime(to)}` : `between ${formatTime(from)} and ${formatTime(to)}`;
  return `${node} lacks ${what} that ended ${when}: ${causes[reason] ?? reason}`;
}
