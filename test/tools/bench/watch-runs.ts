/**
 * W9: measures the leader's overhead from watchers that follow all changes. The baseline is the same load
 * without watchers.
 */
import { watchersMax } from "../../../src/server/frontend/handlers/watch/watchers.ts";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { runLoad } from "./load-run.ts";
import { libraryUrl, withoutAbsent } from "./pairs-runs.ts";
import type { Progress, Step } from "./progress.ts";
import type { WatchWindow } from "./result.ts";

export interface WatchPlan {
  readonly isQuick: boolean;
}

/** They all count as one caller, which gets only a share of a node's watch slots. */
const watchers = 0.8 * watchersMax;
/** Each cycle produces two changes: an acquire and a release. */
const pairsPerSecond = 250;
const clients = 64;
const warmupMs = 4_000;

function windowsOf({ isQuick }: WatchPlan): readonly number[] {
  return isQuick ? [0, watchers] : [0, watchers, 0, watchers, 0, watchers];
}

const windowMs = 8_000;

export function watchSteps(plan: WatchPlan): readonly Step[] {
  const seconds = (warmupMs + windowMs) / 1_000 + 1;
  return windowsOf(plan).map((count) => ({ title: `W9, ${count} watchers`, seconds }));
}

export async function runWatchWindows(
  plan: WatchPlan,
  options: ClusterOptions,
  progress: Progress,
): Promise<readonly WatchWindow[]> {
  const cluster = await BenchCluster.start(options);
  const windows: WatchWindow[] = [];
  for (const [i, count] of windowsOf(plan).entries()) {
    progress.begin();
    const window = await measureWindow(cluster, options, count, `watched-${i}`);
    windows.push(window);
    const { leaderCores = Number.NaN } = window;
    progress.note(`${count} watchers: the leader uses ${(100 * leaderCores).toFixed(1)}% of a core`);
  }
  await cluster.destroy();
  return windows;
}

async function measureWindow(
  cluster: BenchCluster,
  { cleanUps }: ClusterOptions,
  count: number,
  prefix: string,
): Promise<WatchWindow> {
  const leader = await cluster.leader();
  const { endpoint } = leader;
  const load = { cluster, leader, cleanUps };
  const common = { endpoint, warmupMs, windowMs };
  const [{ pairs, usage }] = await Promise.all([
    runLoad(
      { ...common, work: "pairs", via: "net", library: libraryUrl, clients, prefix, pairsPerSecond },
      load,
    ),
    count > 0 && runLoad({ ...common, work: "watch", watchers: count }, load),
  ]);
  const { elapsedMs, leaderCpuMicros, leaderMainThreadMicros, otherCores } = usage;
  const cores = (micros: number | undefined) =>
    micros === undefined ? undefined : micros / 1_000 / elapsedMs;
  return withoutAbsent({
    watchers: count,
    pairsPerSecond: pairs === undefined ? 0 : (1_000 * pairs.pairs) / pairs.elapsedMs,
    pairP99Ms: pairs?.pairMs.p99,
    leaderCores: cores(leaderCpuMicros),
    leaderMainCores: cores(leaderMainThreadMicros),
    otherCores,
  });
}
