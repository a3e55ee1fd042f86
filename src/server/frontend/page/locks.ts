/** Renders the list of locks and semaphores. Pure. */

import { itemName, kindOf, type NamedView } from "../../../diagnosis/facts.ts";
import { duration, number } from "../../../diagnosis/format.ts";
import { manyHolders, nameLink, type PageRow, sessionLink, stateOf, table, under } from "./components.ts";
import { idleTable } from "./idle-names.ts";
import { firstJobs } from "./jobs.ts";
import { groupedRows, listHeading, pager } from "./lists.ts";
import type { ListLocation } from "./location.ts";
import type { NamesContent } from "./model.ts";
import { scrolling } from "./timeline.ts";
import { type Child, part, type VirtualElement } from "./vdom.ts";

export function locksPage(found: NamesContent, location: ListLocation, zone: string, nowMs: number): Child {
  const { text, contains, state } = location;
  const rows = groupedRows(
    found.items.map((item) => nameRow(item, "held")),
    location,
  );
  const none = text || contains || state ? "Nothing in use matches." : "No locks or semaphores to show.";
  return [
    listHeading("Locks", location, { held: undefined, delayed: undefined }),
    found.isAll
      ? undefined
      : part("p", { class: "small" }, "Not all results are shown. Search, or open a directory."),
    firstJobs(found.jobs, { kind: "jobs", text, contains }, nowMs),
    part(
      "div",
      { class: "dense" },
      table(
        "In use",
        ["Name", "Held for", "Waiting"],
        rows,
        location.cursor ? "No locks or semaphores on this page." : none,
      ),
      pager(location, found.cursor, "More locks in use"),
      found.latest && scrolling(idleTable(found, location, zone)),
    ),
  ];
}

/**
 * Renders a table of resources. The first column after the name shows the duration by which the resources are
 * sorted.
 */
export function resourceTable(
  title: string,
  by: "held" | "waited",
  items: readonly NamedView[],
  none: string,
): VirtualElement {
  const columns = by === "held" ? ["Name", "Held for", "Waiting"] : ["Name", "Waited", "Waiting"];
  return table(
    title,
    columns,
    items.map((item) => nameRow(item, by)),
    none,
  );
}

function nameRow(item: NamedView, by: "held" | "waited"): PageRow {
  const { holders, queueLength, waitedMs } = item;
  const [first] = holders;
  const heldMs = first && duration(holders.reduce((ms, holder) => Math.max(ms, holder.heldMs), 0));
  const isHeld = by === "held";
  return {
    key: itemName(item),
    cells: [
      [
        nameLink(kindOf(item), itemName(item)),
        under(
          stateOf(item),
          first && [" by ", sessionLink(first)],
          andMore(item),
          isHeld || heldMs === undefined ? undefined : ` for ${heldMs}`,
        ),
      ],
      (isHeld ? heldMs : waitedMs === undefined ? undefined : duration(waitedMs)) ?? "–",
      number(queueLength),
    ],
  };
}

function andMore(item: NamedView): string {
  const many = manyHolders(item);
  if (many !== undefined) return ` and others, ${many} in total`;
  const { length } = item.holders;
  return length > 1 ? ` and ${length - 1} more` : "";
}
