/** Summarizes a result for docs/reference/benchmarks.md: one row per usage pattern and one column per system. Pure. */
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
