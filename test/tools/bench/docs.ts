/**
 * Generates the docs that contain measurements: docs/reference/benchmarks.md, its charts, and the sizing
 * table in docs/operations/sizing.md. The only inputs are the result files in test/tools/bench/results.
 * test/repo/docs/benchmarks.test.ts checks that the committed files are up to date.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { chartOf } from "./chart.ts";
import { failoverTable, latencyTable, resourceTable } from "./comparison.ts";
import { method } from "./method.ts";
import type { BenchResult, CrowdResult, NodeLoad } from "./result.ts";
import { resultFormat } from "./result.ts";
import { median } from "./stats.ts";
import { summaryOf } from "./summary.ts";
import { crowdTable, figure } from "./tables.ts";

interface NamedResult {
  readonly name: string;
  readonly result: BenchResult;
}

/** Throws if a result file has an unsupported format version. */
function resultsIn(root: string): readonly NamedResult[] {
  const folder = join(root, "test/tools/bench/results");
  const names = existsSync(folder) ? readdirSync(folder).filter((name) => name.endsWith(".json")) : [];
  return names.sort().map((name) => {
    const result = JSON.parse(readFileSync(join(folder, name), "utf8")) as BenchResult;
    if (result.format !== resultFormat)
      throw new Error(`test/tools/bench/results/${name} has an unsupported format version`);
    return { name, result };
  });
}

/** Returns the contents of each generated file, keyed by its path relative to `root`. */
export function benchmarkFiles(root: string): ReadonlyMap<string, string> {
  const results = resultsIn(root);
  const operations = readFileSync(join(root, "docs/operations/sizing.md"), "utf8");
  const marked = /(<!-- size -->\n)[^]*(<!-- \/size -->)/;
  const charts = results.flatMap(({ name, result }) => {
    const chart = chartOf(result);
    return chart === undefined ? [] : [[`docs/${chartPathOf(name)}`, chart] as const];
  });
  return new Map([
    ["docs/reference/benchmarks.md", benchmarksPage(results)],
    [
      "docs/operations/sizing.md",
      operations.replace(
        marked,
        (_, before: string, after: string) => `${before}${sizeTable(results)}\n${after}`,
      ),
    ],
    ...charts,
  ]);
}

function chartPathOf(name: string): string {
  return `pictures/${name.replace(/json$/, "svg")}`;
}

function benchmarksPage(results: readonly NamedResult[]): string {
  const parts = [
    "# Benchmarks",
    ...results.flatMap(({ name, result }) =>
      name === "latest.json"
        ? [...formatComparison(name, result), ...formatLatency(result), ...formatResources(result)]
        : [],
    ),
    ...results.flatMap(({ result }) => formatFailover(result)),
    ...results.flatMap(({ name, result }) => formatCrowds(name, result)),
    method,
  ];
  return `${parts.join("\n\n")}\n`;
}

/** Returns nothing if the run measured no other system. */
function formatComparison(name: string, result: BenchResult): readonly string[] {
  const summary = summaryOf(result);
  if (summary === undefined) return [];
  const { machine, beside, disk, date } = result;
  const systems = beside.map(
    ({ name: system, version, description }) => `- ${system} ${version}: ${description}`,
  );
  const chart = `![Throughput relative to Holdfast](../${chartPathOf(name)})`;
  return [
    "## Throughput\n\nA three-node Holdfast cluster compared with other systems, measured in alternating windows. The value in parentheses is Holdfast's\nthroughput as a multiple of the other system's.",
    ...(chartOf(result) !== undefined ? [chart] : []),
    summary,
    systems.join("\n"),
    `Commit ${commitOf(result)}, ${date.slice(0, 10)}, \`test/tools/bench/results/${name}\`:\n\`npm run bench -- ${result.command}\``,
    `Servers and clients shared ${machine.cores} cores (${machine.cpu}) and ${machine.memoryGiB} GiB of memory, on Node ${machine.node}. Median fdatasync latency was ${figure(disk.p50, 2)} ms.`,
    ...(result.isQuick
      ? ["This was a `--quick` run, which is only a smoke test. Do not draw conclusions from it."]
      : []),
  ];
}

function commitOf({ commit = "an unknown commit", isDirty }: BenchResult): string {
  return `${commit.slice(0, 12)}${isDirty ? " with uncommitted changes" : ""}`;
}

/** Returns nothing if the run did not measure uncontended locks over HTTP. */
function formatLatency(result: BenchResult): readonly string[] {
  const table = latencyTable(result);
  if (table === undefined) return [];
  return [
    "## Latency",
    "Time to acquire an uncontended lock in the run above, in milliseconds. Each client sends requests back to back.",
    table,
  ];
}

/** Returns nothing if the run measured no other system. */
function formatResources(result: BenchResult): readonly string[] {
  const table = resourceTable(result);
  if (table === undefined) return [];
  return [
    "## Memory and idle CPU",
    "Peak resident memory during the acquire-release windows of the same run, and CPU usage without clients, summed over each system's nodes.",
    table,
  ];
}

/** Returns nothing if the run did not measure failover. */
function formatFailover(result: BenchResult): readonly string[] {
  const table = failoverTable(result);
  if (table === undefined) return [];
  return [
    "## Failover",
    'The leader fails while 16 clients acquire and release locks. Times are in milliseconds, and each is the median over the rounds. "No grant"\nis the longest time in which no client acquired a lock, followed by its range. The client columns show the longest time that the median\nand the slowest client went without a grant. Redis is a single node and has no failover.',
    table,
    "When the process of Holdfast's leader is killed, its host refuses connections, so the followers start an election immediately. When the\nleader hangs or is cut off, they suspect it after a few missed heartbeats.",
  ];
}

/** Returns nothing if the run did not include W8. */
function formatCrowds(name: string, result: BenchResult): readonly string[] {
  const { crowds, beside, machine, command } = result;
  const [first] = crowds ?? [];
  if (crowds === undefined || first === undefined) return [];
  const systems = beside.map((one) => `${one.name} ${one.version}: ${one.description}.`);
  return [
    `## Failover with ${figure(first.clients)} clients`,
    `The leader is killed while each client has one connection and holds one lock, with a TTL of ${figure(first.ttlMs / 1_000)} s. Clients connected to a follower keep\ntheir connection, except for the earliest ones, which had been redirected to the leader.`,
    crowdTable(crowds.filter(({ busy }) => busy === 0)),
    `${systems.join("\n")}\nThe clients shared ${machine.cores} cores with the three nodes.${formatBusySlowdown(crowds)}`.trim(),
    `Commit ${commitOf(result)}, ${result.date.slice(0, 10)}, \`test/tools/bench/results/${name}\`:\n\`npm run bench -- ${command}\``,
  ];
}

/**
 * Describes how much slower recovery was under CPU contention. Returns an empty string if that was not
 * measured.
 */
function formatBusySlowdown(crowds: readonly CrowdResult[]): string {
  const longer = crowds.flatMap(({ busy, system, at, lastBackMs }) => {
    const idle = crowds.find((one) => one.busy === 0 && one.system === system && one.at === at)?.lastBackMs;
    return busy === 0 || lastBackMs === undefined || idle === undefined ? [] : [lastBackMs / idle];
  });
  const processes = Math.max(0, ...crowds.map(({ busy }) => busy));
  if (longer.length === 0) return "";
  const lost = Math.max(...crowds.map((crowd) => (crowd.busy === 0 ? 0 : crowd.lost)));
  const times = figure(Math.max(...longer), 1);
  return `\nWith ${processes} additional CPU-bound processes, recovery took up to ${times} times as long, and ${lost === 0 ? "no" : figure(lost)} locks were lost.`;
}

/**
 * Returns the sizing table for operators. Each row comes from the first result that includes its workload.
 */
function sizeTable(results: readonly NamedResult[]): string {
  const all = results.map(({ result }) => result);
  const rows = [pairsSize, idleSize, crowdSize, watchSize, millionSize, yearsSize].flatMap((row) =>
    all.flatMap(row).slice(0, 1),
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
      `${figure(of((row) => row.leaderMainThreadMicrosPerPair) / 1_000, 2)} ms on the leader's main thread; ` +
      `${mib(of((row) => row.peakRssBytes))} of memory | \`--only W1a\` |`,
  ];
}

function crowdSize({ crowds = [] }: BenchResult): readonly string[] {
  const at = (target: string) => crowds.find((crowd) => crowd.at === target && crowd.busy === 0);
  const cost = (load: NodeLoad | undefined) =>
    `${figure(100 * (load?.cores ?? 0))}% of a core and ${mib(load?.bytes ?? 0)}`;
  const [direct, proxied] = [at("the leader"), at("another node")];
  if (direct?.leader === undefined || proxied?.other === undefined) return [];
  return [
    `| ${figure(direct.clients)} idle clients holding one lock each, with a TTL of ${figure(direct.ttlMs / 1_000)} s | connected to the leader: ${cost(direct.leader)} on the leader; ` +
      `connected to a follower: ${cost(proxied.other)} on the follower, plus ${cost(proxied.leader)} on the leader | \`--only W8 --sessions ${direct.clients}\` |`,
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
  return [
    `| ${figure(locks)} held locks | a ${mib(snapshot)} snapshot; a node is ready ${figure(median(start.readyMs) / 1_000, 1)} s after ` +
      `startup; the longest event loop pause is ${figure(pause)} ms | \`--only W5 --locks ${locks}\` |`,
  ];
}

function yearsSize({ years }: BenchResult): readonly string[] {
  if (years === undefined) return [];
  return [
    `| ${figure(years.operations)} changes on one node | a data directory of at most ${mib(years.peakBytes)} | ` +
      `\`--only W6 --operations ${years.operations}\` |`,
  ];
}
