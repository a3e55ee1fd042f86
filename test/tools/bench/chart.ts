/**
 * Renders the chart at the top of docs/reference/benchmarks.md: the throughput of other systems relative to
 * Holdfast's. This module does no I/O.
 */
import type { BenchResult } from "./result.ts";
import { comparisonsOf, isUnreplicated } from "./summary.ts";
import { figure } from "./tables.ts";

const width = 760;
const left = 390;
const right = 80;
const barHeight = 14;
const gap = 14;

/**
 * Returns an SVG, or undefined if there is nothing to compare. Redis is omitted, because its bars would dwarf
 * the other systems' bars.
 */
export function chartOf(result: BenchResult): string | undefined {
  const groups = comparisonsOf(result)
    .map(({ title, others }) => ({ title, others: others.filter(({ name }) => !isUnreplicated(name)) }))
    .filter(({ others }) => others.length > 0);
  if (groups.length === 0) return undefined;
  const names = [...new Set(groups.flatMap(({ others }) => others.map(({ name }) => name)))];
  const longest = Math.max(1, ...groups.flatMap(({ others }) => others.map(({ share }) => share)));
  const unit = (width - left - right) / longest;
  const parts: string[] = [];
  let y = 34;
  for (const { title, others } of groups) {
    const bars = [{ name: "Holdfast", share: 1 }, ...others];
    const middle = y + (bars.length * barHeight) / 2 + 4;
    parts.push(`<text x="${left - 10}" y="${middle}" text-anchor="end">${escapeXml(title)}</text>`);
    for (const { name, share } of bars) {
      const length = Math.max(1, Math.round(unit * share));
      const kind = name === "Holdfast" ? "ours" : `other${names.indexOf(name)}`;
      parts.push(`<rect class="${kind}" x="${left}" y="${y}" width="${length}" height="${barHeight - 2}"/>`);
      const text = name === "Holdfast" ? "1" : figure(share, 2);
      parts.push(`<text class="small" x="${left + length + 5}" y="${y + 10}">${text}</text>`);
      y += barHeight;
    }
    y += gap;
  }
  const legend = ["Holdfast", ...names].map((name, i) => {
    const kind = i === 0 ? "ours" : `other${i - 1}`;
    const x = left + i * 110;
    return `<rect class="${kind}" x="${x}" y="8" width="12" height="12"/><text x="${x + 17}" y="18">${escapeXml(name)}</text>`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${y}" width="${width}" height="${y}" role="img">
<title>Throughput relative to Holdfast, measured in the same run</title>
<style>
text { font: 12px system-ui, sans-serif; fill: #24292f } .small { font-size: 10px }
.ours { fill: #0a7d55 } .other0 { fill: #8a94a3 } .other1 { fill: #c3cad4 } .other2 { fill: #dfe3e8 }
@media (prefers-color-scheme: dark) { text { fill: #d6dde6 } .ours { fill: #35c08e } .other0 { fill: #7d8897 } .other1 { fill: #4f5966 } }
</style>
${[...legend, ...parts].join("\n")}
</svg>
`;
}

function escapeXml(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
