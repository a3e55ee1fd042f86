/**
 * Runs W1a and produces its CPU profile breakdown. Starts, warms up, measures and destroys the clusters. Each
 * client count gets a fresh cluster. Otherwise, log entries from earlier measurements would affect memory
 * usage.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { root } from "../../support/root.ts";
import { pause } from "../../support/wait.ts";
import type { BesideWindows } from "./beside.ts";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { runLoad, type Usage } from "./load-run.ts";
import { measureIdleCores } from "./processes.ts";
import { bucketTimes, type CpuProfile, idleBucket } from "./profile.ts";
import type { Progress, Step } from "./progress.ts";
import type { Breakdown, BucketRow, WindowRow } from "./result.ts";
import { hostClockMs, type PairsResult, type PairsSpec, type Via } from "./spec.ts";

export interface PairsPlan {
  readonly clients: readonly number[];
  readonly rounds: number;
  readonly warmupMs: number;
  readonly windowMs: number;
  /** How long each system runs under load before its first window of a workload. */
  readonly clusterWarmupMs: number;
}

export interface PairsWindows {
  readonly windows: readonly WindowRow[];
  /** The cores used without clients, by system name. Empty if no other system is measured. */
  readonly idleCores: ReadonlyMap<string, number>;
}

/** The client count used for the CPU profile and for measuring the other transports. */
export const fetchClients = 64;
const otherTransports = (clients: number): readonly Via[] =>
  clients === fetchClients ? ["redis", "redis-shared", "fetch", "library"] : [];

const warmingClients = 16;

/** The URL of the built client library. */
export const libraryUrl = pathToFileURL(join(root, "lib/index.js")).href;

export function pairsSteps(plan: PairsPlan, beside: readonly string[]): readonly Step[] {
  const windowSeconds = (plan.warmupMs + plan.windowMs) / 1_000 + 1;
  return plan.clients.flatMap((clients) => [
    {
      title: `W1a, ${clients} clients: starting and warming up the cluster`,
      seconds: 3 + ((1 + beside.length) * (plan.warmupMs + plan.clusterWarmupMs)) / 1_000,
    },
    ...Array.from({ length: plan.rounds }, (_, round) => [
      { title: `W1a, ${clients} clients, window ${round + 1} of ${plan.rounds}`, seconds: windowSeconds },
      ...beside.map((name) => ({
        title: `${name}, ${clients} clients, window ${round + 1} of ${plan.rounds}`,
        seconds: windowSeconds,
      })),
    ]).flat(),
    ...Array.from({ length: plan.rounds }, (_, round) =>
      otherTransports(clients).map((via) => ({
        title: `W1a, ${clients} clients through ${via}, window ${round + 1} of ${plan.rounds}`,
        seconds: windowSeconds,
      })),
    ).flat(),
  ]);
}

export async function runPairsWindows(
  plan: PairsPlan,
  options: ClusterOptions,
  { theirs, progress }: { readonly theirs: BesideWindows; readonly progress: Progress },
): Promise<PairsWindows> {
  const windows: WindowRow[] = [];
  let idleCores: PairsWindows["idleCores"] | undefined;
  for (const clients of plan.clients) {
    progress.begin();
    const cluster = await BenchCluster.start(options);
    const warmup = { clients: warmingClients, warmupMs: plan.warmupMs, windowMs: plan.clusterWarmupMs };
    await measureWindow(cluster, options, { ...warmup, via: "net", round: 0 });
    for (const system of theirs.keys()) await system.measure({ ...warmup, workload: "W1a" }, 0);
    for (let round = 1; round <= plan.rounds; round++) {
      progress.begin();
      const row = await measureWindow(cluster, options, { ...plan, clients, via: "net", round });
      windows.push(row);
      progress.note(formatWindow(row));
      for (const [system, rows] of theirs) {
        progress.begin();
        const { warmupMs, windowMs } = plan;
        const other = await system.measure({ workload: "W1a", clients, warmupMs, windowMs }, round);
        rows.push(other);
        progress.note(
          `${formatWindow(other)}; ratio ${(row.pairsPerSecond / other.pairsPerSecond).toFixed(2)}`,
        );
      }
    }
    idleCores ??= await measureIdle(cluster, theirs, plan);
    // The other transports run last, because they write enough to trigger snapshots. A snapshot would disturb
    // any later windows.
    for (let round = 1; round <= plan.rounds; round++)
      for (const via of otherTransports(clients)) {
        progress.begin();
        const row = await measureWindow(cluster, options, { ...plan, clients, via, round });
        windows.push(row);
        progress.note(formatWindow(row));
      }
    await cluster.destroy();
  }
  return { windows, idleCores: idleCores ?? new Map() };
}

/** Measures all systems at the same time, because idle servers do not compete for CPU time. */
async function measureIdle(
  cluster: BenchCluster,
  theirs: BesideWindows,
  plan: PairsPlan,
): Promise<ReadonlyMap<string, number>> {
  if (theirs.size === 0) return new Map();
  const windowMs = 2 * plan.windowMs;
  // Lets garbage collection and compilation from the last window finish.
  await pause(2 * plan.warmupMs);
  const others = [...theirs.keys()];
  const cores = await Promise.all([
    measureIdleCores(cluster.pids, windowMs),
    ...others.map((system) => system.measureIdleCores(windowMs)),
  ]);
  const names = ["Holdfast", ...others.map(({ name }) => name)];
  return new Map(names.flatMap((name, i) => (cores[i] === undefined ? [] : [[name, cores[i]]])));
}

export function formatWindow(row: {
  readonly pairsPerSecond: number;
  readonly serverCpuMicrosPerPair?: number;
  readonly pairMs?: { readonly p50: number; readonly p99: number };
}): string {
  const { pairsPerSecond, serverCpuMicrosPerPair, pairMs } = row;
  const latency =
    pairMs === undefined ? "" : `, cycle p50 ${pairMs.p50.toFixed(2)} p99 ${pairMs.p99.toFixed(2)} ms`;
  return `${Math.round(pairsPerSecond)} cycles/s${latency}, ${serverCpuMicrosPerPair?.toFixed(0) ?? "?"} µs of server CPU per cycle`;
}

export interface WindowPlan {
  readonly clients: number;
  readonly via: Via;
  /** Defaults to this build's. */
  readonly library?: string | undefined;
  readonly round: number;
  readonly warmupMs: number;
  readonly windowMs: number;
}

let serial = 0;

export async function measureWindow(
  cluster: BenchCluster,
  { cleanUps }: ClusterOptions,
  plan: WindowPlan,
  edges: { readonly onStart?: () => void; readonly onEnd?: () => void } = {},
): Promise<WindowRow> {
  const { clients, via, round, warmupMs, windowMs } = plan;
  const leader = await cluster.leader();
  const prefix = `bench-${++serial}`;
  const { endpoint } = cluster.entryBeside(leader);
  const spec: PairsSpec = {
    work: "pairs",
    via,
    library: plan.library ?? libraryUrl,
    endpoint,
    clients,
    warmupMs,
    windowMs,
    prefix,
  };
  const { pairs, usage } = await runLoad(spec, { cluster, leader, cleanUps, ...edges });
  return { via, clients, round, windowMs, ...figuresOf(pairs, usage) };
}

/**
 * Throws if the load process exited successfully without a result. Such an exit is a bug in the benchmark.
 */
export function figuresOf(
  result: PairsResult | undefined,
  usage: Usage,
): Omit<WindowRow, "via" | "clients" | "round" | "windowMs"> {
  if (result === undefined) throw new Error("the load process returned no result");
  const { pairs, elapsedMs, acquireMs, pairMs, cpuMicros } = result;
  const each = (micros: number | undefined) => (micros === undefined ? undefined : micros / pairs);
  return withoutAbsent({
    pairsPerSecond: (pairs / elapsedMs) * 1_000,
    acquireMs,
    pairMs,
    clientCpuMicrosPerPair: cpuMicros / pairs,
    serverCpuMicrosPerPair: each(usage.serverCpuMicros),
    leaderCpuMicrosPerPair: each(usage.leaderCpuMicros),
    leaderMainThreadMicrosPerPair: each(usage.leaderMainThreadMicros),
    peakRssBytes: usage.peakRssBytes,
    memory: usage.memory,
    otherCores: usage.otherCores,
  });
}

type WithoutAbsent<T> = { [K in keyof T as undefined extends T[K] ? never : K]: T[K] } & {
  [K in keyof T as undefined extends T[K] ? K : never]?: Exclude<T[K], undefined>;
};

/** Returns a copy without the undefined fields. */
export function withoutAbsent<T extends object>(fields: T): WithoutAbsent<T> {
  return Object.fromEntries(
    Object.entries(fields).filter(([, value]) => value !== undefined),
  ) as WithoutAbsent<T>;
}

export const breakdownStep: Step = { title: "W1a, CPU profile", seconds: 14 };

/**
 * Uses a separate cluster, because profiling adds overhead. The profile covers only the main thread, and only
 * samples within the window are counted.
 */
export async function runBreakdown(plan: PairsPlan, options: ClusterOptions): Promise<Breakdown> {
  const cluster = await BenchCluster.start({ ...options, isProfiled: true });
  const window = { ...plan, clients: fetchClients, via: "net" as const, round: 1 };
  await measureWindow(cluster, options, { ...window, clients: warmingClients, round: 0 });
  let fromMicros = 0;
  let toMicros = 0;
  const row = await measureWindow(cluster, options, window, {
    onStart: () => {
      fromMicros = hostClockMs() * 1_000;
    },
    onEnd: () => {
      toMicros = hostClockMs() * 1_000;
    },
  });
  const leader = await cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader) ?? leader;
  await Promise.all(cluster.nodes.map((node) => cluster.stop(node)));
  const pairs = (row.pairsPerSecond * (toMicros - fromMicros)) / 1e6;
  const [leaderTimes, followerTimes] = [leader, follower].map((node) =>
    bucketTimes(JSON.parse(cluster.profileOf(node)) as CpuProfile, { fromMicros, toMicros }),
  );
  await cluster.destroy();
  const { clients, windowMs, pairsPerSecond } = row;
  return { clients, windowMs, pairsPerSecond, buckets: bucketRows(leaderTimes, followerTimes, pairs) };
}

function bucketRows(
  leader: ReadonlyMap<string, number> = new Map(),
  follower: ReadonlyMap<string, number> = new Map(),
  pairs: number,
): readonly BucketRow[] {
  return [...new Set([...leader.keys(), ...follower.keys()])]
    .map((bucket) => ({
      bucket,
      leader: (leader.get(bucket) ?? 0) / pairs,
      follower: (follower.get(bucket) ?? 0) / pairs,
    }))
    .sort((a, b) => Number(a.bucket === idleBucket) - Number(b.bucket === idleBucket) || b.leader - a.leader);
}
