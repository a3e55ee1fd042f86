/**
 * W4: injects faults into the leader of each replicated system, in alternating rounds. Each system, including
 * Holdfast, runs under a driver (peers/main.ts). The other systems' clusters are healed between rounds.
 */
import { type BesideSystem, startBeside } from "./beside.ts";
import type { ClusterOptions } from "./cluster.ts";
import type { BuiltInName } from "./options.ts";
import { driverCommand } from "./peers/launch.ts";
import type { Command } from "./peers/system.ts";
import { type SystemName, systems } from "./peers/systems.ts";
import type { Progress, Step } from "./progress.ts";
import type { BesideResult, FailoverRepetition, FailoverRow, Fault } from "./result.ts";
import { faultLabels } from "./tables.ts";

export interface FailoverPlan {
  readonly repetitions: number;
  readonly isQuick: boolean;
  readonly faults: readonly Fault[];
  readonly others: readonly BuiltInName[];
  /** See `findIsolation`. Required for the `drop` fault. */
  readonly isolation: Command | undefined;
}

export interface FailoverRound {
  readonly name: SystemName;
  readonly fault: Fault;
  /** Starts at 1. */
  readonly round: number;
}

export interface Failovers {
  readonly ours: readonly FailoverRow[];
  readonly theirs: readonly BesideResult[];
}

const clients = 16;
const attemptMs = 250;
const boundMs = 30_000;
/** ZooKeeper needs 10 s or more to detect a silent leader. */
const zooKeeperRoundsMax = 3;

/** Returns the rounds in the order in which they run. */
export function failoverRounds({ repetitions, faults, others }: FailoverPlan): readonly FailoverRound[] {
  const names = (["Holdfast", ...others] as const).filter((name) => systems[name].workloads.includes("W4"));
  return Array.from({ length: repetitions }, (_, i) =>
    faults.flatMap((fault) => names.map((name) => ({ name, fault, round: i + 1 }))),
  )
    .flat()
    .filter(({ name, round }) => name !== "ZooKeeper" || round <= zooKeeperRoundsMax);
}

export function failoverSteps(plan: FailoverPlan): readonly Step[] {
  return failoverRounds(plan).map(({ name, fault, round }) => ({
    title: `W4, ${name}, leader ${faultLabels[fault]}, round ${round}`,
    seconds: name === "Holdfast" ? 6 : name === "ZooKeeper" ? (fault === "kill" ? 8 : 23) : 4.5,
  }));
}

export async function runFailovers(
  plan: FailoverPlan,
  { data, cleanUps }: ClusterOptions,
  progress: Progress,
): Promise<Failovers> {
  const drivers = new Map<SystemName, BesideSystem>();
  const measured: (FailoverRound & { readonly repetition: FailoverRepetition })[] = [];
  for (const each of failoverRounds(plan)) {
    const { name, fault } = each;
    progress.begin();
    const warmupMs = plan.isQuick ? 1_000 : 3_000;
    const driver =
      drivers.get(name) ?? (await startBeside(name, driverCommand({ name, data }, plan.isolation), cleanUps));
    drivers.set(name, driver);
    const repetition = await driver.failOver({
      workload: "W4",
      fault,
      clients,
      attemptMs,
      warmupMs,
      boundMs,
    });
    measured.push({ ...each, repetition });
    progress.note(formatRepetition(repetition));
    // For a few minutes after a failover, Holdfast waits longer before it suspects the new leader.
    if (name !== "Holdfast") continue;
    await driver.stop();
    drivers.delete(name);
  }
  for (const driver of drivers.values()) await driver.stop();
  const rowsOf = (system: string): readonly FailoverRow[] =>
    plan.faults.map((fault) => {
      const own = measured.filter((each) => each.name === system && each.fault === fault);
      return { fault, clients, attemptMs, boundMs, repetitions: own.map(({ repetition }) => repetition) };
    });
  const theirs = [...drivers.values()].map(({ name, description, version }) => ({
    name,
    description,
    version,
    windows: [],
    failovers: rowsOf(name),
  }));
  return { ours: rowsOf("Holdfast"), theirs };
}

function formatRepetition(repetition: FailoverRepetition): string {
  const { nobodyMs, medianClientMs, worstClientMs, unrecoveredClients = 0 } = repetition;
  const unrecovered = unrecoveredClients === 0 ? "" : `; ${unrecoveredClients} clients did not recover`;
  return `no grant for ${nobodyMs} ms, median client ${medianClientMs} ms, slowest client ${worstClientMs} ms${unrecovered}`;
}
