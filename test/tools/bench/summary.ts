/**
 * Pure functions that summarize a result for the docs. They produce the README's headline figures and the
 * first table in docs/reference/benchmarks.md. That table has one row per usage pattern and one column per
 * system.
 */
import type { BenchResult, BesideResult, BesideRow } from "./result.ts";
import { median, pairRows, ratios } from "./stats.ts";
import { figure, markdownTable } from "./tables.ts";

interface Line {
  readonly title: string;
  /** Absent for W1a. */
  readonly workload: BesideRow["workload"];
  readonly ours: readonly OwnRow[];
}

interface OwnRow {
  readonly clients: number;
  readonly round: number;
  readonly pairsPerSecond: number;
}

/** Returns true for Redis. It is measured as a single node, so each lock is stored on only one disk. */
export function isUnreplicated(name: string): boolean {
  return name.startsWith("Redis");
}

/** Returns the summary table, or undefined if the run compared no throughput with another system. */
export function summaryOf(result: BenchResult): string | undefined {
  const { beside } = result;
  const lines = [...pairLines(result), ...contendedLines(result)];
  if (beside.length === 0 || lines.length === 0) return undefined;
  return markdownTable(
    ["per second", "Holdfast", ...beside.map(({ name }) => name)],
    lines.map((line) => [
      line.title,
      figure(median(line.ours.map(({ pairsPerSecond }) => pairsPerSecond))),
      ...beside.map((other) => {
        const compared = compare(line, other);
        return compared === undefined ? "–" : `${figure(compared.rate)} (${figure(compared.times, 2)}×)`;
      }),
    ]),
  );
}

/**
 * Returns each other system's relative throughput for each usage pattern. The baseline is Holdfast's
 * throughput in the preceding window.
 */
export function comparisonsOf(result: BenchResult): readonly {
  readonly title: string;
  readonly others: readonly { readonly name: string; readonly share: number }[];
}[] {
  return [...pairLines(result), ...contendedLines(result)].map((line) => ({
    title: line.title,
    others: result.beside.flatMap((other) => {
      const compared = compare(line, other);
      return compared === undefined ? [] : [{ name: other.name, share: 1 / compared.times }];
    }),
  }));
}

const transportLabels = {
  net: (clients: number) => (clients === 1 ? "1 client, HTTP" : `${clients} clients, HTTP`),
  library: (clients: number) => `${clients} callers sharing one library client`,
  redis: (clients: number) => `${clients} Redis clients`,
  "redis-shared": (clients: number) => `${clients} callers sharing one Redis client`,
} as const;

function pairLines({ windows }: BenchResult): readonly Line[] {
  return (["net", "library", "redis", "redis-shared"] as const).flatMap((via) => {
    const rows = windows.filter((row) => row.via === via);
    return [...new Set(rows.map(({ clients }) => clients))].map((clients) => ({
      title: `acquire-release cycles: ${transportLabels[via](clients)}`,
      workload: undefined,
      ours: rows.filter((row) => row.clients === clients),
    }));
  });
}

const connectionLabels = { each: "one connection each", one: "one shared connection" } as const;

function contendedLines({ contended = [] }: BenchResult): readonly Line[] {
  return (["W2", "W3"] as const).flatMap((workload) =>
    (["each", "one"] as const).flatMap((connections) => {
      const ours = contended.filter((row) => row.workload === workload && row.connections === connections);
      const [first] = ours;
      if (first === undefined) return [];
      const label =
        workload === "W2" ? "hand-offs of one lock" : `grants of a ${first.permits}-permit semaphore`;
      return [
        { title: `${label}: ${first.clients} clients, ${connectionLabels[connections]}`, workload, ours },
      ];
    }),
  );
}

/**
 * Returns the README's headline figures and the measured version. Returns undefined if the run lacks any of
 * the figures.
 */
export function headlinesOf(result: BenchResult): string | undefined {
  const many = pairLines(result).find(({ ours }) => ours[0]?.clients === 64);
  const [killedMs, stoppedMs] = ["kill", "stop"].map((kind) => {
    const failover = result.failovers.find(({ fault }) => fault === kind);
    return failover && median(failover.repetitions.map(({ nobodyMs: outageMs }) => outageMs));
  });
  const replicated = result.beside.filter(({ name }) => !isUnreplicated(name));
  if (many === undefined || killedMs === undefined || stoppedMs === undefined || replicated.length === 0)
    return undefined;
  const rate = median(many.ours.map(({ pairsPerSecond }) => pairsPerSecond));
  const rounded = rate.toLocaleString("en-US", { maximumSignificantDigits: 2 });
  const others = replicated.map(
    (other) =>
      `${figure(compare(many, other)?.times, 1)}× ${other.name} ${/\d+\.\d+/.exec(other.version)?.[0]}`,
  );
  const etcd = result.beside
    .find(({ name }) => name === "etcd")
    ?.failovers?.find(({ fault }) => fault === "stop");
  const etcdMs = etcd && median(etcd.repetitions.map(({ nobodyMs: outageMs }) => outageMs));
  return [
    `Version ${result.version}:`,
    "",
    `- **Throughput:** about ${rounded} acquire-release cycles per second with 64 clients: ${others.join(" and ")}.`,
    `- **Failover:** a median of ${figure(killedMs)} ms if the leader's process is killed, and ${figure(stoppedMs)} ms if it stops responding${etcdMs === undefined ? "" : ` (etcd: ${figure(etcdMs)} ms)`}.`,
  ].join("\n");
}

/** Returns the README's line on memory, from W10. */
export function memoryHeadlineOf({ sustained = [] }: BenchResult): string {
  const [ours, ...others] = sustained
    .filter(({ system }) => !isUnreplicated(system))
    .map(({ system, memory }) => ({
      system,
      mib: figure(Math.max(...memory.map(({ peakBytes }) => peakBytes)) / 2 ** 20),
    }));
  const theirs = others.map(({ system, mib }) => `${system}: ${mib}`).join(", ");
  return `- **Memory:** a peak of ${ours?.mib} MiB for all three nodes in ${sustained[0]?.memory.length} minutes with 64 clients (${theirs}).`;
}

/**
 * Returns the ratio of Holdfast's throughput to the other system's in the paired windows. Also returns the
 * other system's own throughput.
 */
function compare(
  { ours, workload }: Line,
  { windows }: BesideResult,
): { readonly times: number; readonly rate: number } | undefined {
  const rate = ({ pairsPerSecond }: { readonly pairsPerSecond: number }) => pairsPerSecond;
  const pairs = pairRows<OwnRow, BesideRow>(
    ours,
    windows.filter((row) => row.workload === workload),
  );
  if (pairs.length === 0) return undefined;
  return { times: median(ratios(pairs, rate, rate)), rate: median(pairs.map(({ theirs }) => rate(theirs))) };
}
