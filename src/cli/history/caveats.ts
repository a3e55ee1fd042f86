/** Collects what the pages of a history leave out, and reports it on stderr. */
import type { HistoryGapView, HistoryView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import type { Output } from "../output.ts";
import { formatTime } from "../times.ts";

const causes: Readonly<Record<string, string>> = {
  snapshot: "the node skipped that part of the log by loading a snapshot",
  "write-error": "the node could not write its history",
  overload: "claims ended faster than the node could record them",
  damaged: "a history file is damaged",
  rotated: "they were removed to stay within node.historyBytes",
  "rotated-short": "they were removed to stay within node.historyBytes",
};

export class Caveats {
  readonly #gaps = new Map<string, HistoryGapView & { readonly node: string }>();
  #omitted = 0;
  #mayOmitMore = false;

  add({ node, gaps, omitted, mayOmitMore = false }: HistoryView): void {
    for (const gap of gaps) this.#gaps.set(`${gap.reason} ${gap.afterRevision}`, { ...gap, node });
    this.#omitted += omitted;
    this.#mayOmitMore ||= mayOmitMore;
  }

  report(output: Output): void {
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
