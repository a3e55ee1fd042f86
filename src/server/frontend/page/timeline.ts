/** The timeline of a lock or prefix: a chart, the details of the selected claim, and the same claims as a table. Pure. */
import type { HistoryGapView, HistoryView } from "../../../api/types.ts";
import { counted, duration, number } from "../../../diagnosis/format.ts";
import { type Bar, finishedBars, liveBars, rowsOf } from "./bars.ts";
import { nameLink, type PageRow, table, tokenBadge, under } from "./components.ts";
import { hashOf, isInList, type TimelineLocation } from "./location.ts";
import { dayMs, hourMs, localTime, type Span } from "./time-axis.ts";
import { chartOf, legend } from "./timeline-chart.ts";
import { untrustedText } from "./untrusted-text.ts";
import { type Child, part, type VirtualElement, type VirtualNode } from "./vdom.ts";

export interface Timeline {
  readonly location: TimelineLocation;
  readonly history: HistoryView;
  readonly nowMs: number;
  readonly zone: string;
  /** The key of the bar that was last hovered or focused. */
  readonly selected: string | undefined;
}

const rowsMax = 20;
const liveMax = 200;
/** A healthy follower is current to within a heartbeat. */
const lagMsMax = 2_000;

const choices: readonly (readonly [title: string, lastMs: number | undefined])[] = [
  ["Latest", undefined],
  ["1 h", hourMs],
  ["24 h", dayMs],
  ["7 d", 7 * dayMs],
  ["30 d", 30 * dayMs],
];

export function timelineOf(timeline: Timeline): VirtualNode {
  const { location, zone } = timeline;
  const all = barsOf(timeline);
  const span = spanOf(timeline, all);
  const bars = all.filter(({ fromMs, toMs }) => toMs >= span.fromMs && fromMs <= span.toMs);
  const isPrefix = location.kind === "find";
  const keyOf = (bar: Bar): string => (isPrefix ? bar.name : JSON.stringify([bar.label, bar.token]));
  const rows = rowsOf(bars, keyOf, rowsMax);
  const selected = bars.find(({ key }) => key === timeline.selected);
  const gaps = timeline.history.gaps.filter(({ to }) => Date.parse(to) >= span.fromMs);
  const chart = { rows, span, zone, selected, gaps: gaps.filter(({ reason }) => reason !== "rotated-short") };
  const isCut = new Set(bars.map(keyOf)).size > rows.length;
  const caveats = [
    isCut
      ? `The chart shows the ${rowsMax} most recently active ${isPrefix ? "names" : "clients"}.`
      : undefined,
    ...caveatsOf(timeline.history, gaps, zone),
  ];
  return part(
    "div",
    { class: bars.length === 0 ? undefined : "timeline", "data-key": "timeline" },
    part(
      "section",
      { "aria-labelledby": "timeline" },
      part("div", { class: "title" }, part("h2", { id: "timeline" }, "Timeline"), rangeLinks(location)),
      bars.length === 0
        ? part("p", { class: "none" }, "No claims in this period.")
        : [
            under(`${localTime(span.fromMs, zone)} to ${localTime(span.toMs, zone)} (${zone})`),
            chartOf({
              ...chart,
              headingOf: isPrefix ? linkTo : clientOf,
              describe: (bar) => describe(bar, zone),
            }),
            legend,
            detailsOf(selected, timeline),
          ],
      periodControls(location, span, zone),
      caveats.map((text) => under(text)),
    ),
    bars.length === 0
      ? undefined
      : scrolling(
          table(
            "Claims",
            ["Client", "Waited", "Held"],
            bars.map((bar) => rowOf(bar, timeline)),
          ),
        ),
  );
}

/** Returns the bars of the location's names, newest first. */
function barsOf({ location, history, nowMs }: Timeline): readonly Bar[] {
  const { items, live = [], at } = history;
  const elapsedMs = isStale(history) ? 0 : Math.max(0, nowMs - Date.parse(at));
  const bars = [
    ...live.slice(-liveMax).flatMap((claim) => liveBars(claim, nowMs, elapsedMs)),
    ...items.flatMap(finishedBars),
  ];
  const isShown = ({ name }: Bar): boolean =>
    location.kind === "find" ? isInList(location, name) : name === location.name;
  return bars.filter(isShown).sort((a, b) => (b.grantedMs ?? b.fromMs) - (a.grantedMs ?? a.fromMs));
}

function isStale({ at, completeUntil = at }: HistoryView): boolean {
  return Date.parse(at) - Date.parse(completeUntil) > lagMsMax;
}

function spanOf({ location: { range }, nowMs }: Timeline, bars: readonly Bar[]): Span {
  if (range !== undefined) return "lastMs" in range ? { fromMs: nowMs - range.lastMs, toMs: nowMs } : range;
  if (bars.length === 0) return { fromMs: 0, toMs: nowMs };
  const fromMs = bars.reduce((ms, bar) => Math.min(ms, bar.fromMs), Infinity);
  return widened({ fromMs, toMs: bars.reduce((ms, bar) => Math.max(ms, bar.toMs), 0) }, 0.02);
}

/** Adds a fraction of the span's length to each end, and at least a second. */
function widened({ fromMs, toMs }: Span, fraction: number): Span {
  const marginMs = Math.max(1_000, (toMs - fromMs) * fraction);
  return { fromMs: Math.floor(fromMs - marginMs), toMs: Math.ceil(toMs + marginMs) };
}

function rangeLinks(location: TimelineLocation): VirtualNode {
  return part(
    "nav",
    { "aria-label": "Period" },
    choices.map(([title, lastMs]) => {
      const href = hashOf({ ...location, range: lastMs === undefined ? undefined : { lastMs } });
      return part("a", { href, "aria-current": href === hashOf(location) ? "true" : undefined }, title);
    }),
  );
}

/** Unlike the links above, these lead to an address that shows the same period tomorrow. */
function periodControls(location: TimelineLocation, { fromMs, toMs }: Span, zone: string): VirtualNode {
  const { range } = location;
  const isFixed = range !== undefined && "fromMs" in range;
  const linkOf = (title: string, lengths: number): VirtualNode => {
    const shifted = (ms: number): number => Math.max(0, Math.round(ms + lengths * (toMs - fromMs)));
    return part(
      "a",
      { href: hashOf({ ...location, range: { fromMs: shifted(fromMs), toMs: shifted(toMs) } }) },
      title,
    );
  };
  const value = isFixed ? localTime(fromMs, zone).slice(0, 10) : undefined;
  return part(
    "form",
    { id: "period", class: "period" },
    // The key replaces the input when the period changes, because an edited input ignores its `value` attribute.
    part("input", {
      id: "day",
      type: "date",
      "aria-label": "Day",
      required: "",
      value,
      "data-key": `day ${value}`,
    }),
    part("button", {}, "Show day"),
    isFixed ? [linkOf("Earlier", -1), linkOf("Later", 1)] : linkOf("Link to this period", 0),
  );
}

function caveatsOf(history: HistoryView, gaps: readonly HistoryGapView[], zone: string): readonly string[] {
  const {
    node,
    items,
    cursor,
    omitted,
    mayOmitMore = false,
    live = [],
    mayOmitLive = false,
    completeUntil = "",
  } = history;
  const timeOf = (timestamp: string): string => localTime(Date.parse(timestamp), zone);
  const omissions = `${mayOmitMore ? "At least " : ""}${counted(omitted, "short, uneventful claim")}`;
  return [
    ...(isStale(history) ? [`${node} may not know what happened after ${timeOf(completeUntil)}.`] : []),
    ...(mayOmitLive || live.length > liveMax ? ["Some current holders and waiters may be missing."] : []),
    ...(cursor === undefined
      ? []
      : [`Showing the latest ${number(items.length)} finished claims. There may be earlier ones.`]),
    ...(omitted > 0 ? [`${omissions} went unrecorded because of the rate limit.`] : []),
    ...(omitted === 0 && mayOmitMore
      ? ["Short, uneventful claims may have gone unrecorded because of the rate limit."]
      : []),
    ...gaps.map(({ reason, from, to }) => {
      const when = from === undefined ? `before ${timeOf(to)}` : `between ${timeOf(from)} and ${timeOf(to)}`;
      const what = reason === "rotated-short" ? "short claims and those of busy locks" : "claims";
      return `${node} lacks ${what} that ended ${when} (${reason}).`;
    }),
  ];
}

function linkTo({ kind, name }: Bar): Child {
  return nameLink(kind, name);
}

export function clientOf(bar: Bar): Child {
  return [bar.label === "" ? `session ${bar.sessionRef}` : untrustedText(bar.label), tokenBadge(bar)];
}

export function endingOf({ outcome, ending }: Bar): Child {
  return part("span", { class: outcome === "failed" || outcome === "lost" ? "alarm" : undefined }, ending);
}

function factsOf({ fromMs, grantedMs, waitedMs, heldMs, fence }: Bar, zone: string): string {
  const waited = `Waited ${duration(waitedMs)} from ${localTime(fromMs, zone)}`;
  if (grantedMs === undefined) return waited;
  const held = `Held for ${duration(heldMs ?? 0)} from ${localTime(grantedMs, zone)}`;
  return `${held}${waitedMs > 0 ? ` after waiting ${duration(waitedMs)}` : ""}, fencing token ${fence}`;
}

function describe(bar: Bar, zone: string): string {
  const token = bar.token === undefined ? "" : `, token ${bar.token}`;
  return `${bar.name}: ${bar.label || bar.sessionRef}${token}. ${factsOf(bar, zone)}; ${bar.ending}.`;
}

function detailsOf(bar: Bar | undefined, { location, zone }: Timeline): VirtualNode {
  if (bar === undefined)
    return part(
      "div",
      { class: "details none" },
      "Point at or click a bar for details, or tab to the chart and use the arrow keys.",
    );
  return part(
    "div",
    { class: "details" },
    part("b", {}, untrustedText(bar.name)),
    ": ",
    clientOf(bar),
    ", ",
    endingOf(bar),
    under(
      factsOf(bar, zone),
      ". ",
      part("a", { href: hashOf({ ...location, range: widened(bar, 1) }) }, "Zoom in"),
    ),
  );
}

function rowOf(bar: Bar, { location, zone, selected }: Timeline): PageRow {
  const { key, fromMs, grantedMs, waitedMs, heldMs } = bar;
  return {
    key,
    isSelected: key === selected,
    cells: [
      [
        location.kind === "find" ? linkTo(bar) : undefined,
        clientOf(bar),
        under(localTime(grantedMs ?? fromMs, zone), ", ", endingOf(bar)),
      ],
      duration(waitedMs),
      heldMs === undefined ? "–" : duration(heldMs),
    ],
  };
}

/** Limits the height of a long table. The keyboard can scroll only what it can focus. */
export function scrolling(section: VirtualElement): VirtualNode {
  return part(
    "div",
    { class: "scrolling" },
    { ...section, attributes: { ...section.attributes, tabindex: "0" } },
  );
}
