/**
 * W4: injects a fault into the leader under load, and measures how long clients are unable to acquire any
 * lock. All repetitions of a fault share one cluster. Between repetitions, the failed node rejoins and
 * catches up.
 */
import type { ClusterNode } from "../../e2e/cluster.ts";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { runLoad } from "./load-run.ts";
import type { Progress, Step } from "./progress.ts";
import type { FailoverRepetition, FailoverRow } from "./result.ts";
import { type FailoverSpec, hostClockMs, pause } from "./spec.ts";
import { longestGap } from "./stats.ts";

export interface FailoverPlan {
  readonly repetitions: number;
  readonly isQuick: boolean;
}

const clients = 16;
const attemptMs = 250;
const pauseMs = 10;
const faults = ["kill", "stop"] as const;

/**
 * The fault is injected `beforeMs` after the window opens, and the window stays open for another `afterMs`.
 */
function timing({ isQuick }: FailoverPlan) {
  return isQuick
    ? { warmupMs: 500, beforeMs: 500, afterMs: 3_500 }
    : { warmupMs: 1_000, beforeMs: 1_000, afterMs: 5_000 };
}

export function failoverSteps(plan: FailoverPlan): readonly Step[] {
  const { warmupMs, beforeMs, afterMs } = timing(plan);
  const seconds = (warmupMs + beforeMs + afterMs) / 1_000 + 2;
  return faults.flatMap((fault) =>
    Array.from({ length: plan.repetitions }, (_, i) => ({
      title: `W4, the leader ${fault === "kill" ? "is killed" : "hangs"}, ${i + 1} of ${plan.repetitions}`,
      seconds,
    })),
  );
}

export async function runFailovers(
  plan: FailoverPlan,
  options: ClusterOptions,
  progress: Progress,
): Promise<readonly FailoverRow[]> {
  const rows: FailoverRow[] = [];
  for (const fault of faults) {
    const repetitions: FailoverRepetition[] = [];
    const cluster = await BenchCluster.start(options);
    for (let i = 0; i < plan.repetitions; i++) {
      progress.begin();
      const repetition = await runRepetition(fault, plan, cluster, options);
      repetitions.push(repetition);
      progress.note(
        `unavailable for ${repetition.nobodyMs.toFixed(0)} ms, worst client ${repetition.worstClientMs.toFixed(0)} ms`,
      );
    }
    await cluster.destroy();
    rows.push({ fault, clients, attemptMs, repetitions });
  }
  return rows;
}

let serial = 0;

async function runRepetition(
  fault: FailoverRow["fault"],
  plan: FailoverPlan,
  cluster: BenchCluster,
  { cleanUps }: ClusterOptions,
): Promise<FailoverRepetition> {
  const { warmupMs, beforeMs, afterMs } = timing(plan);
  const leader = await cluster.leader();
  const spec: FailoverSpec = {
    work: "failover",
    endpoints: [leader, ...cluster.nodes.filter((node) => node !== leader)].map(({ endpoint }) => endpoint),
    clients,
    warmupMs,
    windowMs: beforeMs + afterMs,
    prefix: `failover-${++serial}`,
    attemptMs,
    pauseMs,
  };
  let faultMs = 0;
  let timer: NodeJS.Timeout | undefined;
  const onStart = () => {
    timer = setTimeout(() => {
      faultMs = hostClockMs();
      if (fault === "kill") void cluster.kill(leader);
      else leader.signal("SIGSTOP");
    }, beforeMs);
  };
  const { failover } = await runLoad(spec, { cluster, leader, cleanUps, onStart }).finally(() =>
    clearTimeout(timer),
  );
  if (failover === undefined || faultMs === 0) throw new Error("the load process returned no result");
  await recoverNode(fault, leader, cluster);
  const span = { after: faultMs, until: failover.endedMs };
  const times = failover.acquired;
  return {
    nobodyMs: longestGap(times.flat(), span).ms,
    worstClientMs: Math.max(...times.map((own) => longestGap(own, span).ms)),
    failedAttempts: failover.failedAttempts,
    acquires: times.reduce((sum, own) => sum + own.length, 0),
  };
}

async function recoverNode(
  fault: FailoverRow["fault"],
  node: ClusterNode,
  cluster: BenchCluster,
): Promise<void> {
  if (fault === "kill") cluster.startNode(node);
  else node.signal("SIGCONT");
  await cluster.ready(node);
  await cluster.leader();
  // Let the cluster settle, so that the next fault does not overlap this recovery. Every node already knows
  // the leader and has caught up with the leader's log.
  await pause(500);
}
