/**
 * W10: memory under minutes of uninterrupted load. A short window shows only the warm-up, because heaps and logs
 * take minutes to reach their size. The systems run one after another, each on a new cluster.
 */
import type { BesideSystem } from "./beside.ts";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { formatWindow, measureWindow } from "./pairs-runs.ts";
import type { Progress, Step } from "./progress.ts";
import type { BesideRow, SustainedRow } from "./result.ts";

export interface SustainedPlan {
  readonly minutes: number;
  readonly warmupMs: number;
}

const clients = 64;

export function sustainedSteps({ minutes }: SustainedPlan, beside: readonly string[]): readonly Step[] {
  return ["Holdfast", ...beside].map((name) => ({
    title: `W10, ${name}: ${clients} clients for ${minutes} min`,
    seconds: 60 * minutes + 5,
  }));
}

export async function runSustained(
  { minutes, warmupMs }: SustainedPlan,
  options: ClusterOptions,
  { others, progress }: { readonly others: Iterable<BesideSystem>; readonly progress: Progress },
): Promise<readonly SustainedRow[]> {
  const window = { clients, warmupMs, windowMs: 60_000 * minutes };
  const rows: SustainedRow[] = [];
  const record = (system: string, row: BesideRow): void => {
    rows.push({ system, clients, pairsPerSecond: row.pairsPerSecond, memory: row.memory ?? [] });
    progress.note(formatWindow(row));
  };
  progress.begin();
  const cluster = await BenchCluster.start(options);
  record("Holdfast", await measureWindow(cluster, options, { ...window, via: "library-each", round: 1 }));
  await cluster.destroy();
  for (const other of others) {
    progress.begin();
    record(other.name, await other.measure({ ...window, workload: "W1a" }, 1));
  }
  return rows;
}
