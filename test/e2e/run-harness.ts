/**
 * Shared helpers for the `holdfast run` tests. They provide a cluster with short leases and direct HTTP
 * requests. They also track the commands' PIDs, so that nothing is left running.
 */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { type CliResult, endAll, type RunningProcess, type RunOptions, run, start } from "../cli/process.ts";
import { Cluster, type ClusterOptions } from "../support/cluster.ts";
import { until } from "../support/wait.ts";

/** A holder survives a stall of about half its TTL, and a busy machine can stall for two seconds. */
const shortTtl = "5s";

export function startShortCluster({
  defaultTtlMs = 15_000,
  ...options
}: Pick<ClusterOptions, "inProcess" | "size"> & { readonly defaultTtlMs?: number } = {}): Promise<Cluster> {
  const edit = (yaml: string): string =>
    yaml
      .replace("tickMs: 50", "tickMs: 25")
      .replace("heartbeatMs: 100", "heartbeatMs: 50")
      .replace("electionTimeoutMs: 750", "electionTimeoutMs: 250")
      .replace("defaultTtlMs: 15000", `defaultTtlMs: ${defaultTtlMs}`)
      .replace("lockDelayMs: 5000", "lockDelayMs: 1000");
  return Cluster.start({ ...options, edit });
}

export interface HarnessResponse {
  readonly status: number;
  readonly body: Record<string, unknown>;
}

/** One event printed by `run --json`. */
export type RunEvent = Readonly<Record<string, unknown>> & { readonly event: string };

export interface RunTools {
  /**
   * Starts `holdfast run --json` with the default TTL, because a process may stall for two seconds on a busy
   * machine.
   */
  run(args: readonly string[], options?: RunOptions): RunningProcess;
  /**
   * Like `run`, with a short TTL. For tests that wait for the lease to expire, or for a keepalive to report a
   * loss.
   */
  runShort(args: readonly string[], options?: RunOptions): RunningProcess;
  /**
   * Like `run`, but runs to completion inside the test process. Only for commands that do no I/O and receive
   * no signals.
   */
  runInProcess(args: readonly string[], options?: RunOptions): Promise<CliResult>;
  request(method: string, path: string, body?: unknown, sessionId?: string): Promise<HarnessResponse>;
  lock(name: string): Promise<Record<string, unknown>>;
  /** Holds a lock until `release` is called or its 60-second session expires. */
  hold(name: string): Promise<{ readonly sessionId: string; release(): Promise<void> }>;
  /** Opens a session that is never renewed. */
  session(ttlMs: number): Promise<string>;
  /** Kills, by PID, any processes that the test left running. */
  clean(): Promise<void>;
  /** Returns a name that no other test uses. */
  name(): string;
}

const strays = new Set<number>();
let names = 0;

export function createTools(cluster: () => Cluster): RunTools {
  const request: RunTools["request"] = async (method, path, body, sessionId) => {
    const response = await fetch(`${cluster().urls[0]}${path}`, {
      method,
      headers: {
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...(sessionId === undefined ? {} : { "holdfast-session": sessionId }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    return { status: response.status, body: (await response.json()) as Record<string, unknown> };
  };
  const session = async (ttlMs: number) => {
    const sessionId = randomBytes(16).toString("hex");
    const { status, body } = await request("POST", "/v1/sessions", { sessionId, ttlMs, label: "the test" });
    if (status !== 201) throw new Error(JSON.stringify(body));
    return sessionId;
  };
  const inCluster = ({ environment, ...options }: RunOptions = {}): RunOptions => ({
    ...options,
    environment: { HOLDFAST_ENDPOINTS: cluster().urls.join(","), ...environment },
  });
  const prefix = ["run", "--json"];
  return {
    request,
    session,
    run: (args, options) => start([...prefix, ...args], inCluster(options)),
    runShort: (args, options) => start([...prefix, "--ttl", shortTtl, ...args], inCluster(options)),
    runInProcess: (args, options) => run([...prefix, ...args], { ...inCluster(options), inProcess: true }),
    lock: async (name) => (await request("GET", `/v1/locks/${name}`)).body,
    hold: async (name) => {
      const sessionId = await session(60_000);
      const { status, body } = await request("POST", `/v1/locks/${name}:acquire`, { sessionId });
      if (status !== 200) throw new Error(JSON.stringify(body));
      return {
        sessionId,
        release: async () => void (await request("DELETE", `/v1/sessions/${sessionId}`)),
      };
    },
    clean: async () => {
      for (const pid of strays) {
        if (isRunning(pid)) process.kill(pid, "SIGKILL");
      }
      strays.clear();
      await endAll();
    },
    name: () => `t${process.pid}-${++names}`,
  };
}

/** Parses the JSON events in `text`, skipping lines that the command itself wrote to stderr. */
export function eventsOf(text: string): readonly RunEvent[] {
  return text
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as RunEvent);
}

export function eventNames(result: CliResult): readonly string[] {
  return eventsOf(result.stderr).map(({ event }) => event);
}

export function eventOf(result: CliResult | RunningProcess, name: string): RunEvent | undefined {
  const text = typeof result.stderr === "string" ? result.stderr : result.stderr();
  return eventsOf(text.slice(0, text.lastIndexOf("\n") + 1)).find(({ event }) => event === name);
}

export function waitForRunEvent(running: RunningProcess, event: string): Promise<string> {
  return running.waitForOutput("stderr", new RegExp(`"event":"${event}".*\n`));
}

/** Returns the PIDs that the command printed after `word`, and registers them for cleanup. */
export async function pidsAfter(running: RunningProcess, word: string): Promise<readonly number[]> {
  const text = await running.waitForOutput("stdout", new RegExp(`^${word} .*\n`, "m"));
  const line = text.split("\n").find((one) => one.startsWith(`${word} `)) ?? "";
  const pids = line.split(" ").slice(1).map(Number);
  for (const pid of pids) strays.add(pid);
  return pids;
}

/** Returns true if the process exists and is not a zombie. */
export function isRunning(pid: number): boolean {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    return !/^[ZX]/.test(stat.slice(stat.lastIndexOf(")") + 2));
  } catch {
    return false;
  }
}

export function waitForExit(pid: number): Promise<void> {
  return until(() => !isRunning(pid));
}

/** Sends a signal to a process that the test knows to be running. */
export function signal(pid: number, name: NodeJS.Signals): void {
  process.kill(pid, name);
}
