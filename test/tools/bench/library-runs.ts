/**
 * W11: what applications get. Every system uses its real client library, and keeps one cluster for the whole run,
 * so that its snapshots fall into the windows.
 */
import type { BesideSystem } from "./beside.ts";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { measureContendedWindow } from "./contended-runs.ts";
import { formatWindow, measureWindow, type PairsPlan } from "./pairs-runs.ts";
import type { Progress, Step } from "./progress.ts";
import type { BesideRow, LibraryRow } from "./result.ts";
import { figure, markdownTable } from "./tables.ts";

/** Only the first load writes enough for snapshots to matter, so its windows are longer. */
const loads = [
  { title: "Cycles, 64 clients", workload: "W1a", clients: 64, windows: 8 },
  { title: "Cycles, 1 client", workload: "W1a", clients: 1, windows: 1 },
  { title: "Hand-offs, 16 clients", workload: "W2", clients: 16, windows: 1 },
] as const;

type Load = (typeof loads)[number];

export function librarySteps(
  { rounds, warmupMs, windowMs, clusterWarmupMs }: PairsPlan,
  others: number,
): readonly Step[] {
  const seconds = (ms: number): number => ((1 + others) * (warmupMs + ms + 1_000)) / 1_000;
  return [
    { title: "W11, warming up", seconds: seconds(clusterWarmupMs) },
    ...loads.map(({ title, windows }) => ({
      title: `W11, ${title}`,
      seconds: rounds * seconds(windows * windowMs),
    })),
  ];
}

export async function runLibraries(
  plan: PairsPlan,
  options: ClusterOptions,
  { others, progress }: { readonly others: readonly BesideSystem[]; readonly progress: Progress },
): Promise<readonly LibraryRow[]> {
  progress.begin();
  const cluster = await BenchCluster.start(options);
  const { warmupMs } = plan;
  const measureAll = async (
    { title, workload, clients }: Load,
    windowMs: number,
    round: number,
  ): Promise<readonly LibraryRow[]> => {
    const rowOf = (system: string, row: Pick<BesideRow, "pairsPerSecond">): LibraryRow => {
      progress.note(`${system}: ${formatWindow(row)}`);
      return { load: title, system, perSecond: row.pairsPerSecond };
    };
    const window = { ...plan, clients, windowMs, round };
    const ours =
      workload === "W1a"
        ? measureWindow(cluster, options, { ...window, via: "library-each" })
        : measureContendedWindow(cluster, options, { ...window, workload, connections: "each" });
    const rows = [rowOf("Holdfast", await ours)];
    for (const other of others.filter(({ workloads }) => workloads.includes(workload)))
      rows.push(rowOf(other.name, await other.measure({ workload, clients, warmupMs, windowMs }, round)));
    return rows;
  };
  await measureAll(loads[0], plan.clusterWarmupMs, 0);
  const rows: LibraryRow[] = [];
  for (const load of loads) {
    progress.begin();
    for (let round = 1; round <= plan.rounds; round++)
      rows.push(...(await measureAll(load, load.windows * plan.windowMs, round)));
  }
  await cluster.destroy();
  return rows;
}

/** Shows means, because a median would drop the window that has a snapshot. `runs` maps a suffix of the title to its rows. */
export function libraryTable(runs: Readonly<Record<string, readonly LibraryRow[]>>): string {
  const systems = [
    ...new Set(
      Object.values(runs)
        .flat()
        .map(({ system }) => system),
    ),
  ];
  const lines = Object.entries(runs).flatMap(([suffix, rows]) =>
    loads.map(({ title }) => {
      const meanOf = (name: string): number | undefined => {
        const own = rows.filter(({ load, system }) => load === title && system === name);
        return own.length === 0
          ? undefined
          : own.reduce((sum, { perSecond }) => sum + perSecond, 0) / own.length;
      };
      return [title + suffix, ...systems.map((name) => figure(meanOf(name)))];
    }),
  );
  return markdownTable(["Per second", ...systems], lines);
}
