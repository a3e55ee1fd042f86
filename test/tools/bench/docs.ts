/**
 * Fills in the manual's measurements. The text between `<!-- NAME -->` and `<!-- /NAME -->` comes from
 * results/NAME.json. The README's table is a selection from results/peers.json.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { present } from "../../../src/base/assert.ts";
import { type BenchResult, formatComparison, formatTable, type Ratio, type Series } from "./report.ts";

/** The workload and the figure of each row. */
const headlines = {
  "Cycles per second, 64 clients": ["cycles", "per second"],
  "Cycles per second, 1 client": ["cycles:clients=1", "per second"],
  "Cycles per second, 256 callers on one client": ["callers", "per second"],
  "Hand-offs per second, 16 clients": ["hand-offs", "per second"],
  "Overload: completed calls per second": ["overload:rounds=3", "completed per second"],
  "Leader killed: ms without a grant": ["failover", "no grant (ms)"],
  "1,000 clients start: seconds to the last grant": ["fleet", "last grant (s)"],
  "1,000 idle holders: millicores": ["idle", "CPU (millicores)"],
  "1,000 idle holders: MiB": ["idle", "memory (MiB)"],
} as const;

/** Returns the contents of each file that has measurements, keyed by its path relative to `root`. */
export function benchmarkFiles(root: string): ReadonlyMap<string, string> {
  const read = (path: string): string => readFileSync(join(root, path), "utf8");
  const resultOf = (name: string): BenchResult => JSON.parse(read(`test/tools/bench/results/${name}.json`));
  const peers = resultOf("peers");
  const rows = Object.entries(headlines).map(([row, [title, figure]]): [string, Series] => [
    row,
    present(
      peers.comparisons.find((each) => each.title === title)?.figures[figure],
      `the result for "${row}"`,
    ),
  ]);
  const textOf = (name: string): string =>
    name === "headlines"
      ? formatTable("Three nodes", Object.fromEntries(rows), formatInWords)
      : formatResult(
          name === "peers" ? peers : onMachineOf(peers, resultOf(name)),
          new Set(rows.map(([, series]) => series)),
        );
  return new Map(
    ["README.md", "docs/reference/benchmarks.md"].map((page) => [
      page,
      read(page).replace(
        /<!-- ([a-z-]+) -->\n[^]*?<!-- \/\1 -->/g,
        (_, name: string) => `<!-- ${name} -->\n${textOf(name)}\n<!-- /${name} -->`,
      ),
    ]),
  );
}

/** Higher is better for a rate, and lower for any other figure. */
function formatInWords({ ratio, margin }: Ratio, row: string): string {
  if (Math.abs(ratio - 1) <= margin) return "level";
  const isBetter = ratio > 1 === row.includes("per second");
  return `${Number(Math.max(ratio, 1 / ratio).toPrecision(2))}× ${isBetter ? "better" : "worse"}`;
}

/** Describes a machine only once. The latency of its disk differs between runs. */
function onMachineOf(first: BenchResult, result: BenchResult): BenchResult {
  const [hardware = ""] = first.machine.split(", median fdatasync");
  return { ...result, machine: result.machine.replace(hardware, "the same") };
}

function formatResult(
  { command, machine, subjects, comparisons }: BenchResult,
  omitted: ReadonlySet<Series>,
): string {
  const tables = comparisons.map((comparison) => {
    const figures = Object.entries(comparison.figures).filter(([, series]) => !omitted.has(series));
    return formatComparison({ ...comparison, figures: Object.fromEntries(figures) });
  });
  const facts = [
    `Command: \`npm run bench -- ${command}\``,
    ...new Set(Object.values(subjects)),
    `Machine: ${machine}`,
  ];
  return [...tables, facts.map((fact) => `- ${fact}`).join("\n")].join("\n\n");
}
