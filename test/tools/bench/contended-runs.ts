/**
 * W2 and W3: library clients contend for one lock, or for the permits of one semaphore. Each workload gets a
 * fresh cluster, and each round has two windows. In the first window, each client has its own connection. In
 * the second, all callers share one client.
 */
import type { BesideWindows } from "./beside.ts";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { runLoad } from "./load-run.ts";
import { figuresOf, formatWindow, libraryUrl } from "./pairs-runs.ts";
import type { Progress, Step } from "./progress.ts";
import type { ContendedRow, ContendedWorkload } from "./result.ts";
import type { Connections, ContendedSpec } from "./spec.ts";

export interface ContendedPlan {
  readonly rounds: number;
  readonly warmupMs: number;
  readonly windowMs: number;
  readonly clusterWarmupMs: number;
}

const parameters = {
  W2: { clients: 16 },
  W3: { clients: 32, permits: 5 },
} as const satisfies Readonly<Record<ContendedWorkload, Pick<ContendedSpec, "clients" | "permits">>>;

const titles: Readonly<Record<Connections, string>> = {
  each: "one connection each",
  one: "one shared connection",
};

export function contendedSteps(
  workload: ContendedWorkload,
  { rounds, warmupMs, windowMs, clusterWarmupMs }: ContendedPlan,
  besideCount: number,
): readonly Step[] {
  const { clients } = parameters[workload];
  const seconds = (warmupMs + windowMs) / 1_000 + 1;
  return [
    {
      title: `${workload}, starting and warming up the cluster`,
      seconds: 3 + ((1 + besideCount) * (warmupMs + clusterWarmupMs)) / 1_000,
    },
    ...Array.from({ length: rounds }, (_, round) =>
      (["each", "one"] as const).map((connections) => ({
        title: `${workload}, ${clients} clients, ${titles[connections]}, window ${round + 1} of ${rounds}`,
        seconds: seconds + (connections === "each" ? besideCount * seconds : 0),
      })),
    ).flat(),
  ];
}

/** Appends the other systems' windows to `theirs`. Skips systems that do not support the workload. */
export async function runContendedWindows(
  workload: ContendedWorkload,
  plan: ContendedPlan,
  options: ClusterOptions & {
    readonly theirs: BesideWindows;
    readonly progress: Progress;
  },
): Promise<readonly ContendedRow[]> {
  const { theirs, progress } = options;
  const { warmupMs, windowMs } = plan;
  const rows: ContendedRow[] = [];
  progress.begin();
  const cluster = await BenchCluster.start(options);
  const measure = async (connections: Connections, round: number): Promise<ContendedRow> => {
    const window = { ...plan, windowMs: round === 0 ? plan.clusterWarmupMs : windowMs };
    const row = await measureContendedWindow(cluster, options, { ...window, workload, connections, round });
    progress.note(formatWindow(row));
    return row;
  };
  await measure("each", 0);
  const supported = [...theirs].filter(([{ workloads }]) => workloads.includes(workload));
  for (const [system] of supported)
    await system.measure({ workload, ...parameters[workload], warmupMs, windowMs: plan.clusterWarmupMs }, 0);
  for (const [system] of theirs)
    if (!system.workloads.includes(workload)) progress.note(`${system.name} does not support ${workload}`);
  for (let round = 1; round <= plan.rounds; round++) {
    progress.begin();
    const row = await measure("each", round);
    rows.push(row);
    for (const [system, own] of supported) {
      const other = await system.measure({ workload, ...parameters[workload], warmupMs, windowMs }, round);
      own.push(other);
      const ratio = (row.pairsPerSecond / other.pairsPerSecond).toFixed(2);
      progress.note(`${system.name}: ${formatWindow(other)}; ratio ${ratio}`);
    }
    progress.begin();
    rows.push(await measure("one", round));
  }
  await cluster.destroy();
  return rows;
}

interface WindowPlan extends ContendedPlan {
  readonly workload: ContendedWorkload;
  readonly connections: Connections;
  readonly round: number;
}

let serial = 0;

export async function measureContendedWindow(
  cluster: BenchCluster,
  { cleanUps }: ClusterOptions,
  { workload, connections, round, warmupMs, windowMs }: WindowPlan,
): Promise<ContendedRow> {
  const leader = await cluster.leader();
  const { contended, usage } = await runLoad(
    {
      work: "contended",
      connections,
      library: libraryUrl,
      endpoint: leader.endpoint,
      ...parameters[workload],
      warmupMs,
      windowMs,
      prefix: `contended-${++serial}`,
    },
    { cluster, leader, cleanUps },
  );
  if (contended === undefined) throw new Error("the load process returned no result");
  const { handOffMs, longestWaitMs, grantsMin, grantsMax, holdersMax } = contended;
  return {
    workload,
    connections,
    ...parameters[workload],
    round,
    windowMs,
    ...figuresOf(contended, usage),
    ...(handOffMs === undefined ? {} : { handOffMs }),
    longestWaitMs,
    grantsMin,
    grantsMax,
    holdersMax,
  };
}
