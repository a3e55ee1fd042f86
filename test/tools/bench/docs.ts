/**
 * Fills in the measurements of the manual from the result files in test/tools/bench/results: the chart, and
 * the text between `<!-- NAME -->` and `<!-- /NAME -->` in three pages. The rest of those pages is handwritten.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { present } from "../../../src/base/assert.ts";
import { chartOf } from "./chart.ts";
import { failoverTable, latencyTable, resourceTable, sustainedTable } from "./comparison.ts";
import { libraryTable } from "./library-runs.ts";
import { type BenchResult, type NodeLoad, resultFormat } from "./result.ts";
import { median } from "./stats.ts";
import { summaryOf } from "./summary.ts";
import { crowdTable, figure } from "./tables.ts";

const resultsFolder = "test/tools/bench/results";

/** Returns the contents of each file that has measurements, keyed by its path relative to `root`. */
export function benchmarkFiles(root: string): ReadonlyMap<string, string> {
  const results = resultsIn(root);
  const latest = present(results.get("latest.json"), `${resultsFolder}/latest.json`);
  const crowd = present(results.get("crowd.json"), `${resultsFolder}/crowd.json`);
  const crowds = present(crowd.crowds, "the results of W8");
  const sustained = present(results.get("sustained.json"), `${resultsFolder}/sustained.json`);
  const fast = present(results.get("libraries.json"), `${resultsFolder}/libraries.json`);
  const slow = present(results.get("libraries-2ms.json"), `${resultsFolder}/libraries-2ms.json`);
  const parts: Readonly<Record<string, string | undefined>> = {
    libraries: libraryTable({
      "": present(fast.libraries, "the results of W11"),
      ", 2 ms syncs": present(slow.libraries, "the results of W11 with slow syncs"),
    }),
    "libraries-run": formatRun(fast),
    throughput: summaryOf(latest),
    "latest-run": formatRun(latest),
    latency: latencyTable(latest),
    memory: sustainedTable(present(sustained.sustained, "the results of W10")),
    "memory-run": formatRun({ ...sustained, beside: [] }),
    resources: resourceTable(latest),
    failover: failoverTable(latest),
    crowd: crowdTable(crowds),
    "crowd-run": formatRun(crowd),
    size: sizeTable([...results.values()]),
  };
  const fill = (page: string): string =>
    readFileSync(join(root, page), "utf8").replace(
      /<!-- ([a-z-]+) -->\n[^]*?<!-- \/\1 -->/g,
      (_, name: string) => {
        return `<!-- ${name} -->\n${present(parts[name], `the results for "${name}" in ${page}`)}\n<!-- /${name} -->`;
      },
    );
  return new Map([
    ...["README.md", "docs/reference/benchmarks.md", "docs/operations/sizing.md"].map(
      (page) => [page, fill(page)] as const,
    ),
    ["docs/pictures/latest.svg", present(chartOf(latest), "the results for the chart")],
  ]);
}

/** Returns the results by file name. Throws if one has an unsupported format version. */
function resultsIn(root: string): ReadonlyMap<string, BenchResult> {
  const names = readdirSync(join(root, resultsFolder)).filter((name) => name.endsWith(".json"));
  return new Map(
    names.sort().map((name) => {
      const result = JSON.parse(readFileSync(join(root, resultsFolder, name), "utf8")) as BenchResult;
      if (result.format !== resultFormat)
        throw new Error(`${resultsFolder}/${name} has an unsupported format version`);
      if (result.isQuick)
        throw new Error(`${resultsFolder}/${name} is from a --quick run, which is only a smoke test`);
      return [name, result];
    }),
  );
}

/** Lists what was measured, where, and with which command. */
function formatRun({ beside, commit, isDirty, date, command, machine, disk }: BenchResult): string {
  return [
    ...beside.map(({ name, version, description }) => `- ${name} ${version}: ${description}`),
    `- Holdfast: commit ${commit?.slice(0, 12)}${isDirty ? " with uncommitted changes" : ""}, on Node.js ${machine.node}`,
    `- Machine, shared by servers and clients: ${machine.cores} cores (${machine.cpu}), ${machine.memoryGiB} GiB of memory, median fdatasync latency ${figure(disk.p50, 2)} ms`,
    `- Command, run on ${date.slice(0, 10)}: \`npm run bench -- ${command}\``,
  ].join("\n");
}

/**
 * Returns the sizing table for operators. Each row comes from the first result that includes its workload.
 */
function sizeTable(results: readonly BenchResult[]): string {
  const rows = [pairsSize, sustainedSize, idleSize, crowdSize, watchSize, millionSize, yearsSize].flatMap(
    (row) => results.flatMap(row).slice(0, 1),
  );
  return ["| Load | Resource usage | Reproduce with `npm run bench --` |", "|---|---|---|", ...rows].join(
    "\n",
  );
}

const mib = (bytes: number) => `${figure(bytes / 2 ** 20)} MiB`;

function pairsSize({ windows }: BenchResult): readonly string[] {
  const clients = 64;
  const rows = windows.filter((row) => row.via === "net" && row.clients === clients);
  const of = (pick: (row: (typeof rows)[number]) => number | undefined) =>
    median(rows.flatMap((row) => pick(row) ?? []));
  if (rows.length === 0) return [];
  return [
    `| ${clients} clients, ${figure(of((row) => row.pairsPerSecond))} acquire-release cycles per second | ` +
      `${figure(of((row) => row.serverCpuMicrosPerPair) / 1_000, 2)} ms of CPU time per cycle, including ` +
      `${figure(of((row) => row.leaderMainThreadMicrosPerPair) / 1_000, 2)} ms on the leader's main thread | \`--only W1a\` |`,
  ];
}

function sustainedSize({ sustained = [] }: BenchResult): readonly string[] {
  const ours = sustained.find(({ system }) => system === "Holdfast");
  if (ours === undefined) return [];
  const peak = Math.max(...ours.memory.map(({ peakBytes }) => peakBytes));
  return [
    `| ${ours.clients} clients for ${ours.memory.length} minutes | a peak of ${mib(peak)} of memory | \`--only W10\` |`,
  ];
}

function crowdSize({ crowds = [] }: BenchResult): readonly string[] {
  const cost = ({ cores, bytes }: NodeLoad) => `${figure(100 * cores)}% of a core and ${mib(bytes)}`;
  const [first] = crowds.toSorted((a, b) => a.busy - b.busy);
  const costs = crowds.flatMap(({ at, busy, leader, other }) =>
    busy !== first?.busy || leader === undefined || other === undefined
      ? []
      : `connected to ${at}: ${cost(leader)} on the leader, plus ${cost(other)} on the busiest follower`,
  );
  if (first === undefined || costs.length === 0) return [];
  return [
    `| ${figure(first.clients)} idle clients holding one lock each, with a TTL of ${figure(first.ttlMs / 1_000)} s | ` +
      `${costs.join("; ")} | \`--only W8 --sessions ${first.clients}\` |`,
  ];
}

function idleSize({ idle }: BenchResult): readonly string[] {
  const none = idle?.windows.find(({ sessions }) => sessions === 0);
  const many = idle?.windows.find(({ sessions }) => sessions > 0);
  const cost = (window: typeof many) =>
    `${figure(100 * (window?.serverCores ?? 0))}% of a core and ${mib(window?.peakRssBytes ?? 0)} of memory`;
  if (many?.serverCores === undefined || many.peakRssBytes === undefined) return [];
  return [
    `| ${figure(many.sessions)} idle sessions holding one lock each | ${cost(many)}; with no sessions, ${cost(none)} | ` +
      `\`--only W7 --sessions ${many.sessions}\` |`,
  ];
}

function watchSize({ watched = [] }: BenchResult): readonly string[] {
  const count = Math.max(0, ...watched.map(({ watchers }) => watchers));
  // Compare each window that has watchers with the preceding window, which has none.
  const more = watched.flatMap(({ watchers, leaderCores = 0 }, i) =>
    watchers === 0 ? [] : [leaderCores - (watched[i - 1]?.leaderCores ?? 0)],
  );
  if (count === 0) return [];
  return [
    `| ${figure(count)} watchers of all changes, at 500 changes per second | an additional ${figure(100 * median(more))}% of a core on the node that ` +
      "they poll | `--only W9` |",
  ];
}

function millionSize({ million }: BenchResult): readonly string[] {
  if (million === undefined) return [];
  const { locks, start, rounds, alone } = million;
  const both = [...rounds, ...alone];
  const snapshot = Math.max(...both.map((round) => round.snapshot.bytes));
  const pause = Math.max(...both.flatMap(({ without, during }) => [without.worstTurnMs, during.worstTurnMs]));
  const memory = (window: "without" | "during"): string =>
    figure(median(alone.map((round) => round[window].peakRssBytes ?? 0)) / 2 ** 20 || undefined);
  return [
    `| ${figure(locks)} held locks | a ${mib(snapshot)} snapshot; a node is ready ${figure(median(start.readyMs) / 1_000, 1)} s after ` +
      `startup; the longest event loop pause is ${figure(pause)} ms; one node takes ${memory("without")} MiB, and ${memory("during")} MiB during a snapshot | \`--only W5 --locks ${locks}\` |`,
  ];
}

function yearsSize({ years }: BenchResult): readonly string[] {
  if (years === undefined) return [];
  return [
    `| ${figure(years.operations)} changes on one node | a data directory of at most ${mib(years.peakBytes)} | ` +
      `\`--only W6 --operations ${years.operations}\` |`,
  ];
}
