/**
 * Benchmarks another system in the same run, through a built-in driver or a `--beside` command. It is started
 * once and keeps its servers warm until its stdin closes, then stops them. Each request runs one measurement
 * window. The benchmark and the command exchange JSON lines, as described in `npm run bench -- --help`. The
 * command runs in its own process group, so that leftover processes can be killed.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { pause } from "../../support/wait.ts";
import type { Command } from "./peers/system.ts";
import type { CleanUps } from "./processes.ts";
import type {
  BesideResult,
  BesideRow,
  ContendedWorkload,
  CrowdResult,
  FailoverRepetition,
  Fault,
} from "./result.ts";

export interface WindowRequest {
  readonly workload: "W1a" | ContendedWorkload;
  readonly clients: number;
  /** The capacity of the W3 semaphore. */
  readonly permits?: number;
  readonly warmupMs: number;
  readonly windowMs: number;
}

export interface LeaderLossRequest {
  readonly workload: "W8";
  readonly clients: number;
  readonly ttlMs: number;
  readonly busy: number;
}

/** One round of W4. Only built-in drivers receive this request. */
export interface FailoverRequest {
  readonly workload: "W4";
  readonly fault: Fault;
  readonly clients: number;
  readonly attemptMs: number;
  /** How long the clients run before the fault. */
  readonly warmupMs: number;
  readonly boundMs: number;
}

export interface IdleRequest {
  readonly workload: "idle";
  readonly windowMs: number;
}

export interface BesideSystem {
  readonly name: string;
  readonly description: string;
  readonly version: string;
  /** The workloads that the system supports. */
  readonly workloads: readonly unknown[];
  /**
   * Rejects if the command reports `error`, sends an invalid response, exits, or overruns the window by more
   * than a minute.
   */
  measure(request: WindowRequest, round: number): Promise<BesideRow>;
  /** Runs W8. Rejects if the command reports `error`, exits or times out. */
  loseLeader(request: LeaderLossRequest): Promise<LeaderLossResult>;
  failOver(request: FailoverRequest): Promise<FailoverRepetition>;
  /** Returns the cores used by the servers without clients, or undefined if the system does not report it. */
  measureIdleCores(windowMs: number): Promise<number | undefined>;
  stop(): Promise<void>;
}

/** The measurement windows completed so far, for each of the other systems. */
export type BesideWindows = ReadonlyMap<BesideSystem, BesideRow[]>;

/** Merges each system's results. A system has a separate driver for W4, and may have run only that workload. */
export function besideResults(
  theirs: BesideWindows,
  idleCores: ReadonlyMap<string, number>,
  failovers: readonly BesideResult[],
): readonly BesideResult[] {
  const results = new Map<string, BesideResult>();
  for (const [{ name, description, version }, windows] of theirs) {
    const cores = idleCores.get(name);
    results.set(name, {
      name,
      description,
      version,
      windows,
      ...(cores === undefined ? {} : { idleCores: cores }),
    });
  }
  for (const other of failovers) results.set(other.name, { ...other, ...results.get(other.name) });
  return [...results.values()];
}

/** Resolves once the system's servers are running and warmed up. */
export async function startBeside(
  name: string,
  [program, ...args]: Command,
  cleanUps: CleanUps,
): Promise<BesideSystem> {
  const child = spawn(program, args, { detached: true, stdio: ["pipe", "pipe", "inherit"] });
  const channel = new JsonLineChannel(name, child);
  const stop = cleanUps.add(() => channel.end());
  const ready = await channel.next(300_000);
  const workloads: readonly unknown[] = Array.isArray(ready["workloads"]) ? ready["workloads"] : ["W1a"];
  return {
    name,
    description: stringField(ready, "description"),
    version: stringField(ready, "version"),
    workloads,
    measure: async (request, round) => {
      channel.send(request);
      const response = await channel.next(request.warmupMs + request.windowMs + 60_000);
      const { workload, clients } = request;
      return { ...(workload === "W1a" ? {} : { workload }), ...readBesideRow(response, clients, round) };
    },
    async loseLeader(request) {
      channel.send(request);
      const response = await channel.next(300_000);
      const [openedMs, cutOff, halfBackMs, lastBackMs, lost] = lossFields.map((key) => Number(response[key]));
      return { openedMs, cutOff, halfBackMs, lastBackMs, lost } as LeaderLossResult;
    },
    async failOver(request) {
      channel.send(request);
      return (await channel.next(300_000)) as unknown as FailoverRepetition;
    },
    async measureIdleCores(windowMs) {
      if (!workloads.includes("idle")) return undefined;
      channel.send({ workload: "idle", windowMs });
      const { idleCores } = await channel.next(windowMs + 60_000);
      return typeof idleCores === "number" ? idleCores : undefined;
    },
    stop,
  };
}

export type LeaderLossResult = Pick<CrowdResult, (typeof lossFields)[number]>;
const lossFields = ["openedMs", "cutOff", "halfBackMs", "lastBackMs", "lost"] as const;

/** Extracts the known fields from a response. Throws if `pairsPerSecond` is missing or not positive. */
export function readBesideRow(
  response: Readonly<Record<string, unknown>>,
  clients: number,
  round: number,
): BesideRow {
  const { pairsPerSecond } = response;
  if (typeof pairsPerSecond !== "number" || !(pairsPerSecond > 0))
    throw new Error(`the response has no valid pairsPerSecond: ${JSON.stringify(response).slice(0, 300)}`);
  const numbers = ["serverCpuMicrosPerPair", "clientCpuMicrosPerPair", "peakRssBytes", "otherCores"] as const;
  const optional = numbers.flatMap((key) =>
    typeof response[key] === "number" ? [[key, response[key]]] : [],
  );
  const latencies = (["acquireMs", "pairMs", "handOffMs"] as const).flatMap((key) => {
    const { p50, p99, max } = (response[key] ?? {}) as Record<string, unknown>;
    const isComplete = [p50, p99, max].every((value) => typeof value === "number");
    return isComplete ? [[key, { p50, p99, max }]] : [];
  });
  const memory = Array.isArray(response["memory"]) ? [["memory", response["memory"]]] : [];
  return { clients, round, pairsPerSecond, ...Object.fromEntries([...latencies, ...optional, ...memory]) };
}

function stringField(response: Readonly<Record<string, unknown>>, key: string): string {
  const value = response[key];
  return typeof value === "string" ? value : "";
}

/** Exchanges JSON lines with a child process over its stdin and stdout. */
class JsonLineChannel {
  readonly #name: string;
  readonly #child: ChildProcess;
  readonly #lines: Record<string, unknown>[] = [];
  #wake: () => void = () => {};
  #ended: string | undefined;

  constructor(name: string, child: ChildProcess) {
    this.#name = name;
    this.#child = child;
    child.stdin?.on("error", () => {});
    if (child.stdout !== null)
      createInterface({ input: child.stdout }).on("line", (line) => {
        // Lines that are not JSON objects are ordinary output, not responses.
        if (!line.startsWith("{")) return;
        this.#lines.push(JSON.parse(line) as Record<string, unknown>);
        this.#wake();
      });
    child.once("exit", (code, signal) => {
      this.#ended = `${signal ?? `exit code ${code}`}`;
      this.#wake();
    });
  }

  send(request: WindowRequest | LeaderLossRequest | FailoverRequest | IdleRequest): void {
    this.#child.stdin?.write(`${JSON.stringify(request)}\n`);
  }

  async next(limitMs: number): Promise<Record<string, unknown>> {
    const until = performance.now() + limitMs;
    for (;;) {
      const response = this.#lines.shift();
      if (response !== undefined) {
        if (typeof response["error"] === "string") throw new Error(`${this.#name}: ${response["error"]}`);
        return response;
      }
      if (this.#ended !== undefined) throw new Error(`${this.#name} exited with ${this.#ended}`);
      const leftMs = until - performance.now();
      if (leftMs <= 0) throw new Error(`${this.#name} did not respond within ${limitMs / 1_000} s`);
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, leftMs);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }

  async end(): Promise<void> {
    this.#child.stdin?.end();
    for (let waited = 0; waited < 15_000 && this.#ended === undefined; waited += 50) await pause(50);
    if (this.#ended !== undefined || this.#child.pid === undefined) return;
    try {
      // Kill only the process group that was created for this command.
      process.kill(-this.#child.pid, "SIGKILL");
    } catch {
      // The process has already exited.
    }
  }
}
