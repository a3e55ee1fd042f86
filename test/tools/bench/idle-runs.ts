/**
 * W7: measures the cost of idle sessions that only send keep-alives. The baseline is the same cluster without
 * sessions.
 */
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { runLoad } from "./load-run.ts";
import { libraryUrl, withoutAbsent } from "./pairs-runs.ts";
import type { Progress, Step } from "./progress.ts";
import type { IdleResult, IdleWindow } from "./result.ts";

export interface IdlePlan {
  readonly sessions: number;
  readonly isQuick: boolean;
}

const ttlMs = 30_000;
/**
 * Each session is renewed once per interval, or twice if a renewal falls at the very start of the interval.
 */
const renewalMs = ttlMs / 3;

function windowMs({ isQuick }: IdlePlan): number {
  return isQuick ? renewalMs : 3 * renewalMs;
}

export function idleSteps(plan: IdlePlan): readonly Step[] {
  const seconds = (renewalMs + windowMs(plan)) / 1_000 + 1;
  return [
    { title: "W7, baseline without sessions", seconds: seconds + 3 },
    { title: `W7, ${plan.sessions} idle sessions`, seconds: seconds + plan.sessions / 1_000 },
  ];
}

export async function runIdleWindows(
  plan: IdlePlan,
  options: ClusterOptions,
  progress: Progress,
): Promise<IdleResult> {
  progress.begin();
  const cluster = await BenchCluster.start(options);
  const windows = [await measureWindow(cluster, options, { ...plan, sessions: 0 })];
  progress.begin();
  windows.push(await measureWindow(cluster, options, plan));
  await cluster.destroy();
  const [baseline, loaded] = windows.map(({ serverCores = Number.NaN }) => (100 * serverCores).toFixed(1));
  progress.note(`${loaded}% of a core, compared with ${baseline}% without sessions`);
  return { ttlMs, windows };
}

async function measureWindow(
  cluster: BenchCluster,
  { cleanUps }: ClusterOptions,
  plan: IdlePlan,
): Promise<IdleWindow> {
  const leader = await cluster.leader();
  const { sessions } = plan;
  const { usage } = await runLoad(
    {
      work: "idle",
      library: libraryUrl,
      endpoint: leader.endpoint,
      sessions,
      ttlMs,
      warmupMs: renewalMs,
      windowMs: windowMs(plan),
      prefix: "idle",
    },
    { cluster, leader, cleanUps },
  );
  const { elapsedMs, serverCpuMicros, leaderCpuMicros, peakRssBytes, otherCores } = usage;
  const cores = (micros: number | undefined) =>
    micros === undefined ? undefined : micros / 1_000 / elapsedMs;
  return withoutAbsent({
    sessions,
    windowMs: windowMs(plan),
    serverCores: cores(serverCpuMicros),
    leaderCores: cores(leaderCpuMicros),
    peakRssBytes,
    otherCores,
  });
}
