/**
 * Runs one load process against a cluster and measures the servers' resource usage during the measurement
 * window. The load process signals when the window opens and closes. The servers are sampled at those two
 * points. Sampling takes well under a millisecond.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { ClusterNode } from "../../support/cluster.ts";
import type { BenchCluster } from "./cluster.ts";
import { type CleanUps, cpuTimeOf, machineBusyMicros, processTreeOf, residentBytesOf } from "./processes.ts";
import type { MinuteMemory } from "./result.ts";
import {
  type ContendedResult,
  type CrowdOutcome,
  hostClockMs,
  type LoadEvent,
  type PairsResult,
  type TimedSpec,
} from "./spec.ts";
import { memoryByMinute } from "./stats.ts";

/** A field is undefined if the operating system does not report it. */
export interface Usage {
  /** The time between the two CPU samples. */
  readonly elapsedMs: number;
  /** User and system time, summed over the three nodes. */
  readonly serverCpuMicros: number | undefined;
  readonly leaderCpuMicros: number | undefined;
  readonly leaderMainThreadMicros: number | undefined;
  readonly loadCpuMicros: number | undefined;
  /** The peak total resident memory of the nodes and their child processes, sampled four times per second. */
  readonly peakRssBytes: number | undefined;
  readonly memory: readonly MinuteMemory[] | undefined;
  /** Background noise: the average number of cores used by unrelated processes. */
  readonly otherCores: number | undefined;
}

export interface LoadRun {
  readonly pairs: PairsResult | undefined;
  readonly contended: ContendedResult | undefined;
  readonly crowd: CrowdOutcome | undefined;
  readonly usage: Usage;
}

export interface LoadOptions {
  readonly cluster: BenchCluster;
  readonly leader: ClusterNode;
  readonly cleanUps: CleanUps;
  /** Called when the window opens. */
  readonly onStart?: () => void;
  /** Called when the window closes. */
  readonly onEnd?: () => void;
}

const program = fileURLToPath(new URL("./load/main.js", import.meta.url));

/** Rejects if a response is invalid, a node exits, or the load process overruns the window by two minutes. */
export async function runLoad(spec: TimedSpec, options: LoadOptions): Promise<LoadRun> {
  const child = spawn(process.execPath, [program, JSON.stringify(spec)], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  const undo = options.cleanUps.add(() => killChild(child));
  const timer = setTimeout(() => child.kill("SIGKILL"), spec.warmupMs + spec.windowMs + 120_000);
  try {
    return await Promise.race([listen(child, options), options.cluster.failure]);
  } finally {
    clearTimeout(timer);
    await undo();
  }
}

async function killChild(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise((resolve) => child.once("exit", resolve));
  child.kill("SIGKILL");
  await ended;
}

function listen(child: ChildProcess, options: LoadOptions): Promise<LoadRun> {
  const meter = new Meter(options, child.pid ?? 0);
  let pairs: PairsResult | undefined;
  let contended: ContendedResult | undefined;
  let crowd: CrowdOutcome | undefined;
  let errorOutput = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    errorOutput = (errorOutput + text).slice(-4_000);
  });
  if (child.stdout === null) throw new Error("the load process has no stdout pipe");
  createInterface({ input: child.stdout }).on("line", (line) => {
    const event = JSON.parse(line) as LoadEvent;
    switch (event.kind) {
      case "start":
        meter.start();
        options.onStart?.();
        break;
      case "end":
        options.onEnd?.();
        meter.end();
        break;
      case "pairs":
        pairs = event.result;
        break;
      case "contended":
        contended = event.result;
        break;
      case "crowd":
        crowd = event.result;
        break;
      case "failed":
        errorOutput = event.text;
        break;
    }
  });
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code, signal) => {
      meter.end();
      if (code === 0) return resolve({ pairs, contended, crowd, usage: meter.usage() });
      const logs = options.cluster.nodes.map((node) => `${node.id}: ${node.stderr}`).join("\n");
      reject(new Error(`the load process failed (${signal ?? code}): ${errorOutput}\n${logs}`));
    });
  });
}

interface Sample {
  readonly atMs: number;
  readonly server: number | undefined;
  readonly leader: number | undefined;
  readonly leaderMain: number | undefined;
  readonly load: number | undefined;
  readonly self: number | undefined;
  readonly machine: number | undefined;
}

interface MeteredServers {
  readonly cluster: { readonly pids: readonly number[] };
  readonly leader?: ClusterNode;
}

/** Samples CPU time when the window opens and closes, and memory periodically in between. */
export class Meter {
  readonly #options: MeteredServers;
  readonly #loadPid: number;
  #before: Sample | undefined;
  #after: Sample | undefined;
  readonly #memory: { readonly atMs: number; readonly bytes: number }[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(options: MeteredServers, loadPid: number) {
    this.#options = options;
    this.#loadPid = loadPid;
  }

  start(): void {
    this.#before = this.#sample();
    this.#sampleMemory();
    this.#timer = setInterval(() => this.#sampleMemory(), 250);
  }

  end(): void {
    clearInterval(this.#timer);
    if (this.#after !== undefined || this.#before === undefined) return;
    this.#after = this.#sample();
    this.#sampleMemory();
  }

  usage(): Usage {
    const between = (key: Exclude<keyof Sample, "atMs">): number | undefined => {
      const from = this.#before?.[key];
      const to = this.#after?.[key];
      return from === undefined || to === undefined ? undefined : to - from;
    };
    const elapsedMs = (this.#after?.atMs ?? 0) - (this.#before?.atMs ?? 0);
    const [machine, server, load, self] = (["machine", "server", "load", "self"] as const).map(between);
    const others =
      machine === undefined || server === undefined
        ? undefined
        : machine - server - (load ?? 0) - (self ?? 0);
    const minutes = memoryByMinute(this.#memory);
    return {
      elapsedMs,
      serverCpuMicros: server,
      leaderCpuMicros: between("leader"),
      leaderMainThreadMicros: between("leaderMain"),
      loadCpuMicros: load,
      peakRssBytes:
        this.#memory.length === 0 ? undefined : Math.max(...this.#memory.map(({ bytes }) => bytes)),
      memory: minutes.length === 0 ? undefined : minutes,
      otherCores: others === undefined ? undefined : Math.max(0, others / 1_000 / elapsedMs),
    };
  }

  #sample(): Sample {
    const { cluster, leader } = this.#options;
    const servers = cluster.pids.map((pid) => cpuTimeOf(pid)?.allMicros);
    const leaderTime = leader?.pid === undefined ? undefined : cpuTimeOf(leader.pid);
    return {
      atMs: hostClockMs(),
      server: sumOf(servers),
      leader: leaderTime?.allMicros,
      leaderMain: leaderTime?.mainThreadMicros,
      load: cpuTimeOf(this.#loadPid)?.allMicros,
      self: cpuTimeOf(process.pid)?.allMicros,
      machine: machineBusyMicros(),
    };
  }

  #sampleMemory(): void {
    const pids = this.#options.cluster.pids.flatMap(processTreeOf);
    const bytes = sumOf(pids.map(residentBytesOf));
    if (bytes !== undefined) this.#memory.push({ atMs: hostClockMs(), bytes });
  }
}

/** Returns undefined if any value is undefined. */
function sumOf(values: readonly (number | undefined)[]): number | undefined {
  let sum = 0;
  for (const value of values) {
    if (value === undefined) return undefined;
    sum += value;
  }
  return sum;
}
