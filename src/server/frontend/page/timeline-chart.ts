/**
 * Draws rows of bars on a time axis. The chart is SVG with horizontal positions in percent, so it fits any
 * width without script or inline styles, which the content security policy forbids. Pure.
 */
import type { HistoryGapView } from "../../../api/types.ts";
import type { Bar, BarRow } from "./bars.ts";
import { type Span, type Tick, ticksOf } from "./time-axis.ts";
import { type Child, part, type VirtualNode } from "./vdom.ts";

export interface Chart {
  readonly rows: readonly BarRow[];
  readonly span: Span;
  readonly zone: string;
  readonly gaps: readonly HistoryGapView[];
  readonly selected: Bar | undefined;
  readonly headingOf: (bar: Bar) => Child;
  /** The bar's text alternative. */
  readonly describe: (bar: Bar) => string;
}

/** In pixels. */
const trackHeight = 22;

/** Outcomes differ by shape as well as by color. */
const marks: Readonly<Partial<Record<Bar["outcome"], string>>> = { failed: "!", lost: "×", timeout: "" };

export function chartOf(chart: Chart): VirtualNode {
  const { rows, span, zone, selected, headingOf } = chart;
  const ticks = ticksOf(span, zone);
  const bars = rows.flatMap((row) => row.bars.map(({ bar }) => bar));
  // The chart is one tab stop. The arrow keys move within it.
  const tabStop = bars.find((bar) => bar === selected) ?? bars[0];
  const labels = ticks.map(({ wallMs, label }) => part("text", { x: xOf(wallMs, span), y: "14" }, label));
  return part(
    "div",
    { class: "chart", role: "group", "aria-label": "Holds and waits over time. Use the arrow keys to move." },
    part("svg", { class: "axis", height: "20", "aria-hidden": "true" }, labels),
    rows.map((row) => [
      part("div", { class: "row-name" }, headingOf(row.first)),
      rowOf(row, ticks, chart, tabStop),
    ]),
  );
}

function rowOf(
  { bars, tracks }: BarRow,
  ticks: readonly Tick[],
  chart: Chart,
  tabStop: Bar | undefined,
): VirtualNode {
  const { span, gaps, selected, describe } = chart;
  const shade = ({ from, to }: HistoryGapView): VirtualNode => {
    const gap = { fromMs: from === undefined ? 0 : Date.parse(from), toMs: Date.parse(to) };
    return part("rect", { class: "gap", ...extentOf(gap, span), height: "100%" });
  };
  return part(
    "svg",
    { class: "row", height: String(tracks * trackHeight + 6) },
    gaps.map(shade),
    ticks.map(({ wallMs }) => part("line", { x1: xOf(wallMs, span), x2: xOf(wallMs, span), y2: "100%" })),
    bars.map(({ bar, track }) =>
      part(
        "g",
        {
          "data-key": bar.key,
          "data-bar": bar.key,
          class: `bar ${bar.outcome}${bar === selected ? " selected" : ""}`,
          role: "img",
          "aria-label": describe(bar),
          tabindex: bar === tabStop ? "0" : "-1",
        },
        shapesOf(bar, span, 3 + track * trackHeight),
      ),
    ),
  );
}

function shapesOf(bar: Bar, span: Span, top: number): Child {
  const { fromMs, grantedMs, toMs, outcome } = bar;
  const box = (name: string, of: Span, height: number): VirtualNode => {
    const y = String(top + (trackHeight - height) / 2);
    return part("rect", { class: name, ...extentOf(of, span), y, height: String(height), rx: "2" });
  };
  const mark = marks[outcome];
  const x = xOf(toMs, span);
  const y = String(top + trackHeight / 2);
  return [
    box("target", bar, trackHeight - 8),
    grantedMs === fromMs ? undefined : box("wait", { fromMs, toMs: grantedMs ?? toMs }, 4),
    grantedMs === undefined ? undefined : box("hold", { fromMs: grantedMs, toMs }, 14),
    mark === undefined || toMs > span.toMs
      ? undefined
      : [part("circle", { cx: x, cy: y, r: "7" }), part("text", { x, y }, mark)],
  ];
}

export const legend: VirtualNode = part(
  "p",
  { class: "legend small" },
  [
    ["hold", "", "held"],
    ["live", "", "held now"],
    ["wait", "", "waiting"],
    ["failed", "!", "command failed"],
    ["lost", "×", "lost"],
    ["timeout", "", "timed out"],
  ].map(([name, mark, meaning]) =>
    part("span", {}, part("i", { class: name, "aria-hidden": "true" }, mark), meaning),
  ),
);

function fractionOf(wallMs: number, { fromMs, toMs }: Span): number {
  return Math.min(1, Math.max(0, (wallMs - fromMs) / (toMs - fromMs)));
}

function xOf(wallMs: number, span: Span): string {
  return `${(100 * fractionOf(wallMs, span)).toFixed(3)}%`;
}

/** A rectangle of width 0 is not drawn. With any other width, its stroke keeps it visible. */
function extentOf({ fromMs, toMs }: Span, span: Span): { readonly x: string; readonly width: string } {
  const width = Math.max(0.001, 100 * (fractionOf(toMs, span) - fractionOf(fromMs, span)));
  return { x: xOf(fromMs, span), width: `${width.toFixed(3)}%` };
}
