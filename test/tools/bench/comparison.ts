/**
 * Pure functions that put all systems of one run side by side: latency, resource usage and failover. Each
 * figure is the median over windows or rounds. Each function returns undefined if the run lacks its workload.
 */
import type { BenchResult, BesideRow, FailoverRepetition, FailoverRow, SustainedRow } from "./result.ts";
import { median } from "./stats.ts";
import { faultLabels, figure, markdownTable } from "./tables.ts";

interface SystemFigures {
  readonly name: string;
  /** The windows of W1a. */
  readonly windows: readonly BesideRow[];
  readonly failovers: readonly FailoverRow[];
  readonly idleCores: number | undefined;
}

/** Acquire latency in milliseconds, with one row per client count. */
export function latencyTable(result: BenchResult): string | undefined {
  const systems = systemsOf(result).filter(({ windows }) => windows.length > 0);
  const counts = [...new Set(systems[0]?.windows.map(({ clients }) => clients))];
  if (counts.length === 0) return undefined;
  const percentiles = ["p50", "p99"] as const;
  const cells = (system: SystemFigures, count: number): readonly string[] =>
    percentiles.map((key) =>
      figure(
        medianAt(system, count, (row) => row.acquireMs?.[key]),
        1,
      ),
    );
  return markdownTable(
    ["clients", ...systems.flatMap(({ name }) => [`${name} p50`, "p99"])],
    counts.map((count) => [figure(count), ...systems.flatMap((system) => cells(system, count))]),
  );
}

/** Memory and idle CPU usage, summed over each system's nodes. */
export function resourceTable(result: BenchResult): string | undefined {
  const systems = systemsOf(result).filter(({ windows }) => windows.length > 0);
  if (systems.length < 2) return undefined;
  const memory = (system: SystemFigures): string =>
    figure(medianAt(system, 1, ({ peakRssBytes }) => peakRssBytes && peakRssBytes / 2 ** 20));
  return markdownTable(
    ["all nodes", ...systems.map(({ name }) => name)],
    [
      ["memory with 1 client (MiB)", ...systems.map(memory)],
      [
        "CPU without clients (% of a core)",
        ...systems.map(({ idleCores }) => figure(idleCores && 100 * idleCores, 1)),
      ],
    ],
  );
}

/** Median memory in each minute of W10 and the overall peak, in MiB, with one row per system. */
export function sustainedTable(rows: readonly SustainedRow[]): string {
  const minutes = rows[0]?.memory.map((_, i) => i) ?? [];
  const mib = (bytes: number | undefined): string => figure(bytes && bytes / 2 ** 20);
  return markdownTable(
    ["system", "cycles per second", ...minutes.map((i) => `minute ${i + 1}`), "peak"],
    rows.map(({ system, pairsPerSecond, memory }) => [
      system,
      figure(pairsPerSecond),
      ...minutes.map((i) => mib(memory[i]?.medianBytes)),
      mib(memory.length === 0 ? undefined : Math.max(...memory.map(({ peakBytes }) => peakBytes))),
    ]),
  );
}

/** Failover times in milliseconds, with one row per fault and system, and a note on incomplete results. */
export function failoverTable(result: BenchResult): string | undefined {
  const rows = result.failovers.flatMap(({ fault }) =>
    systemsOf(result).flatMap(({ name, failovers }) =>
      failovers.filter((row) => row.fault === fault).map((row) => ({ name, ...row })),
    ),
  );
  if (rows.length === 0) return undefined;
  const table = markdownTable(
    ["leader", "system", "no grant", "range", "median client", "slowest client", "rounds"],
    rows.map(({ fault, name, repetitions }) => [faultLabels[fault], name, ...failoverCells(repetitions)]),
  );
  const notes = rows.flatMap(({ name, fault, repetitions, boundMs = 0 }) => {
    const count = repetitions.filter(hasUnrecovered).length;
    const bound = `${figure(boundMs / 1_000)} s`;
    const rounds = `${count} of ${repetitions.length} rounds`;
    if (count === 0) return [];
    return `† ${name}, leader ${faultLabels[fault]}: in ${rounds}, a client had not recovered after ${bound}, and counts as ${bound}.`;
  });
  const skipped = (result.skippedFaults ?? []).map(
    (fault) => `Not measured, because network namespaces were unavailable: leader ${faultLabels[fault]}.`,
  );
  return [table, ...notes, ...skipped].join("\n\n");
}

function systemsOf({ windows, failovers, idleCores, beside }: BenchResult): readonly SystemFigures[] {
  return [
    { name: "Holdfast", windows: windows.filter(({ via }) => via === "net"), failovers, idleCores },
    ...beside.map((other) => ({
      name: other.name,
      windows: other.windows.filter(({ workload }) => workload === undefined),
      failovers: other.failovers ?? [],
      idleCores: other.idleCores,
    })),
  ];
}

function failoverCells(repetitions: readonly FailoverRepetition[]): readonly string[] {
  const outages = repetitions.map(({ nobodyMs }) => nobodyMs);
  const slowest = figure(medianOf(repetitions, ({ worstClientMs }) => worstClientMs));
  return [
    figure(median(outages)),
    `${figure(Math.min(...outages))}–${figure(Math.max(...outages))}`,
    figure(medianOf(repetitions, ({ medianClientMs }) => medianClientMs)),
    repetitions.some(hasUnrecovered) ? `${slowest} †` : slowest,
    String(repetitions.length),
  ];
}

function hasUnrecovered({ unrecoveredClients = 0 }: FailoverRepetition): boolean {
  return unrecoveredClients > 0;
}

function medianAt(
  { windows }: SystemFigures,
  clients: number,
  pick: (row: BesideRow) => number | undefined,
): number | undefined {
  return medianOf(
    windows.filter((row) => row.clients === clients),
    pick,
  );
}

function medianOf<T>(rows: readonly T[], pick: (row: T) => number | undefined): number | undefined {
  const values = rows.flatMap((row) => pick(row) ?? []);
  return values.length === 0 ? undefined : median(values);
}
