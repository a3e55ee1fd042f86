/**
 * W8: many clients hold one lock each, and the leader is killed. Measures how quickly the
 * clients renew their leases, and whether any lock is lost.
 */
import { spawn } from "node:child_process";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { ClusterNode } from "../../support/cluster.ts";
import { root } from "../../support/root.ts";
import type { BesideSystem } from "./beside.ts";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { runLoad } from "./load-run.ts";
import type { CrowdCase } from "./options.ts";
import { withoutAbsent } from "./pairs-runs.ts";
import { cpuTimeOf, residentBytesOf } from "./processes.ts";
import type { Progress, Step } from "./progress.ts";
import type { CrowdResult, NodeLoad } from "./result.ts";
import { hostClockMs } from "./spec.ts";

export interface CrowdPlan {
  readonly sessions: number;
  readonly isQuick: boolean;
  readonly speaksTls: boolean;
  readonly cases: readonly CrowdCase[];
  readonly checkout: string | undefined;
}

/** The cluster's default TTL. */
const ttlMs = 15_000;
/** A client that has not reconnected by this time has lost its lock. */
const afterMs = ttlMs + 5_000;
/** Number of clients per load process, limited because each client needs up to three file descriptors. */
const clientsPerProcess = 5_000;
/** The highest rate at which clients start. */
const startsPerSecond = 600;

function windowMs({ isQuick }: CrowdPlan): number {
  return isQuick ? 3_000 : 10_000;
}

function isSpread({ at }: CrowdCase): boolean {
  return at === "all nodes";
}

function titleOf({ at, busy }: CrowdCase, { sessions }: CrowdPlan): string {
  return `W8, leader killed: ${sessions} clients connected to ${at}${busy === 0 ? "" : `, ${busy} CPU-bound processes`}`;
}

/** Returns the steps for another system if `isBeside` is set, and for Holdfast otherwise. */
export function crowdSteps(plan: CrowdPlan, isBeside = false): readonly Step[] {
  const cases = isBeside ? plan.cases.filter(isSpread) : plan.cases;
  const seconds = plan.sessions / startsPerSecond + (windowMs(plan) + afterMs) / 1_000 + 5;
  return cases.map((each) => ({ title: titleOf(each, plan), seconds }));
}

async function runEach(
  cases: readonly CrowdCase[],
  progress: Progress,
  run: (each: CrowdCase) => Promise<CrowdResult>,
): Promise<readonly CrowdResult[]> {
  const results: CrowdResult[] = [];
  for (const each of cases) {
    progress.begin();
    const result = await run(each);
    progress.note(noteOf(result));
    results.push(result);
  }
  return results;
}

export function runCrowds(
  plan: CrowdPlan,
  options: ClusterOptions,
  progress: Progress,
): Promise<readonly CrowdResult[]> {
  return runEach(plan.cases, progress, (each) => runCrowd(each, plan, options, progress));
}

/** Runs W8 on another system, with its clients spread across all nodes. */
export function runCrowdsBeside(
  plan: CrowdPlan,
  system: BesideSystem,
  progress: Progress,
): Promise<readonly CrowdResult[]> {
  const { sessions: clients } = plan;
  return runEach(plan.cases.filter(isSpread), progress, async (each) => {
    const response = await system.loseLeader({ workload: "W8", clients, ttlMs, busy: each.busy });
    return { system: system.name, ttlMs, clients, ...each, ...response };
  });
}

function noteOf({ cutOff, lastBackMs = Number.NaN, lost, elections }: CrowdResult): string {
  return `${cutOff} disconnected, all recovered after ${Math.round(lastBackMs)} ms, ${lost} locks lost, ${elections ?? "?"} elections`;
}

async function runCrowd(
  { at, busy }: CrowdCase,
  plan: CrowdPlan,
  options: ClusterOptions,
  progress: Progress,
): Promise<CrowdResult> {
  const { sessions: clients, speaksTls } = plan;
  const checkout = plan.checkout ?? root;
  const program = resolve(checkout, "bin/holdfast.js");
  const cluster = await BenchCluster.start({ ...options, program, speaksTls, connections: clients + 900 });
  const leader = await cluster.leader();
  const firstTerm = await termOf(leader);
  const others = cluster.nodes.filter((node) => node !== leader);
  const nodes = at === "another node" ? [...others, leader] : [leader, ...others];
  const endpoints = nodes.map(({ endpoint }) => endpoint);
  const processes = Math.ceil(clients / clientsPerProcess);
  let opening = processes;
  let waiting = processes;
  let killedAtMs = Number.NaN;
  let stopBusy = async (): Promise<void> => undefined;
  const meters = new Map(cluster.nodes.map((node) => [node, new NodeMeter(node.pid ?? 0)]));
  const onStart = (): void => {
    if (--opening > 0) return;
    for (const meter of meters.values()) meter.start();
    stopBusy = startBusy(busy, options);
  };
  const onEnd = (): void => {
    if (--waiting > 0) return;
    for (const meter of meters.values()) meter.end();
    killedAtMs = hostClockMs();
    void cluster.kill(leader);
  };
  const runs = await Promise.all(
    Array.from({ length: processes }, (_, i) =>
      runLoad(
        {
          work: "crowd",
          library: pathToFileURL(resolve(checkout, "lib/index.js")).href,
          leader: { endpoint: leader.endpoint, pid: leader.pid ?? 0 },
          endpoints,
          clients: Math.floor((clients + i) / processes),
          isSpread: at === "all nodes",
          ttlMs,
          warmupMs: (1_000 * clients) / startsPerSecond,
          windowMs: windowMs(plan),
          afterMs,
          prefix: `crowd-${i}`,
          ...(speaksTls && { ca: cluster.authority }),
        },
        { cluster, leader, cleanUps: options.cleanUps, onStart, onEnd },
      ),
    ),
  );
  await stopBusy();
  const elections = (await termOf(await cluster.leader())) - firstTerm;
  await cluster.destroy();
  const outcomes = runs.flatMap(({ crowd }) => crowd ?? []);
  for (const reason of outcomes.flatMap(({ reasons }) => reasons)) progress.note(reason);
  const sum = (pick: (outcome: (typeof outcomes)[number]) => number): number =>
    outcomes.reduce((total, outcome) => total + pick(outcome), 0);
  const backMs = outcomes
    .flatMap(({ backAtMs }) => backAtMs.map((atMs) => atMs - killedAtMs))
    .sort((a, b) => a - b);
  const loads = others.flatMap((node) => meters.get(node)?.load ?? []);
  return withoutAbsent({
    ttlMs,
    clients,
    speaksTls: speaksTls || undefined,
    at,
    busy,
    openedMs: Math.max(...outcomes.map(({ openedMs }) => openedMs)),
    leader: meters.get(leader)?.load,
    other: loads.sort((a, b) => b.cores - a.cores)[0],
    cutOff: sum(({ cutOff }) => cutOff),
    halfBackMs: backMs[Math.floor(backMs.length / 2)],
    lastBackMs: backMs.at(-1),
    lost: sum(({ lost }) => lost),
    elections,
  });
}

async function termOf({ url }: ClusterNode): Promise<number> {
  const { term } = (await (await fetch(`${url}/v1/cluster`)).json()) as { readonly term: number };
  return term;
}

/** Measures a node's CPU and memory usage between `start` and `end`. */
class NodeMeter {
  readonly #pid: number;
  readonly #bytesBefore: number | undefined;
  #begun: readonly [atMs: number, cpuMicros: number | undefined] = [0, undefined];
  load: NodeLoad | undefined;

  constructor(pid: number) {
    this.#pid = pid;
    this.#bytesBefore = residentBytesOf(pid);
  }

  start(): void {
    this.#begun = [hostClockMs(), cpuTimeOf(this.#pid)?.allMicros];
  }

  end(): void {
    const [atMs, before] = this.#begun;
    const now = cpuTimeOf(this.#pid)?.allMicros;
    const bytes = residentBytesOf(this.#pid);
    if (before === undefined || now === undefined || bytes === undefined) return;
    const cores = (now - before) / 1_000 / (hostClockMs() - atMs);
    this.load = { cores, bytes: bytes - (this.#bytesBefore ?? 0) };
  }
}

/** Starts CPU-bound processes. Returns a function that kills them. */
function startBusy(count: number, { cleanUps }: ClusterOptions): () => Promise<void> {
  const children = Array.from({ length: count }, () => spawn(process.execPath, ["-e", "for (;;);"]));
  return cleanUps.add(async () => {
    for (const child of children) child.kill("SIGKILL");
  });
}
