/** Lists the names that are not in use, but have a history or a note. Pure. */

import { itemName } from "../../../diagnosis/facts.ts";
import { type Bar, finishedBars } from "./bars.ts";
import { nameLink, type PageRow, table, under } from "./components.ts";
import { isInList, type ListLocation } from "./location.ts";
import type { NamesContent } from "./model.ts";
import { localTime } from "./time-axis.ts";
import { clientOf, endingOf } from "./timeline.ts";
import { untrustedText } from "./untrusted-text.ts";
import type { VirtualElement } from "./vdom.ts";

export function idleTable(
  { items, cursor, isAll, noted = [], latest = [] }: NamesContent,
  location: ListLocation,
  zone: string,
): VirtualElement {
  const inUse = new Set(items.map(itemName));
  const notes = new Map(noted.map(({ lock, note }) => [lock, note]));
  const lastBars = new Map(
    latest
      .toReversed()
      .flatMap(finishedBars)
      .map((bar) => [bar.name, bar]),
  );
  const names = [...new Set([...lastBars.keys(), ...notes.keys()])];
  // If the list of locks in use is truncated, a name beyond its end may be in use.
  const lastListed = cursor && items.findLast((item) => "lock" in item)?.lock;
  const isIdle = (name: string): boolean =>
    !inUse.has(name) && (lastListed === undefined || name < lastListed);
  const idle = names.filter((name) => isInList(location, name) && isIdle(name)).sort();
  const rows = idle.map((name) => rowOf(name, lastBars.get(name), notes.get(name), zone));
  const none = isAll ? "No idle names to show." : "Narrow the list to see its idle names.";
  return table(isAll ? "Idle" : "Idle (incomplete)", ["Name", "Last used"], rows, none);
}

function rowOf(name: string, last: Bar | undefined, note: string | undefined, zone: string): PageRow {
  const time = localTime(last?.toMs ?? 0, zone);
  return {
    key: name,
    cells: [
      [
        nameLink(last?.kind ?? "lock", name),
        last && under(clientOf(last), ", ", endingOf(last)),
        note === undefined ? undefined : under("Note: ", untrustedText(note)),
      ],
      last === undefined ? "–" : [time.slice(0, 10), under(time.slice(11))],
    ],
  };
}
