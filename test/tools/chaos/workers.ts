/**
 * Manages the client processes for the controller. This module starts the processes, hosts the lock-protected
 * resource, resumes the paused writers, and assembles the history. It kills only the processes that it
 * forked.
 */
import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { pause } from "../../support/wait.ts";
import type { Healthy, History, Operation, Use } from "../check/history.ts";
import { Resource } from "../check/resource.ts";
import type { Records } from "../check/writer.ts";
import { nowMs } from "./clock.ts";
import type { Injection } from "./faults.ts";
import type { FromWorkload, ToWorkload, WorkloadReport, WorkloadSpec } from "./messages.ts";
import type { Timeline } from "./timeline.ts";

/**
 * Two processes run the workload. Two more act as paused holders, and a fifth takes over the paused holders'
 * locks.
 */
const players = 2;
const clientsEach = 12;
export const unfencedName = "control/unfenced";
export const fencedName = "control/fenced";

export interface WorkersOptions {
  readonly spec: Omit<WorkloadSpec, "clients">;
  readonly timeline: Timeline;
}

export interface PauseResult {
  /** Undefined if the client never attempted the stale write. */
  readonly staleAccepted: boolean | undefined;
  readonly reason: string;
}

type Kind = FromWorkload["kind"];
type MessageOf<K extends Kind> = Extract<FromWorkload, { kind: K }>;

class Worker {
  readonly name: string;
  readonly child: ChildProcess;
  isBusy = false;
  completed = 0;
  readonly #waiting = new Set<(message: FromWorkload) => void>();

  constructor(name: string, use: (message: MessageOf<"use">) => Extract<ToWorkload, { kind: "used" }>) {
    this.name = name;
    this.child = fork(fileURLToPath(new URL("./workload.js", import.meta.url)), [], {
      serialization: "advanced",
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    this.child.on("message", (message: FromWorkload) => {
      if (message.kind === "use") this.send(use(message));
      if (message.kind === "count") this.completed = message.completed;
      for (const waiting of this.#waiting) waiting(message);
    });
    this.child.on("error", () => {});
  }

  send(message: ToWorkload): void {
    if (this.child.connected) this.child.send(message, () => {});
  }

  /**
   * Waits for the next message of one of these kinds. If `name` is given, the message must also be about that
   * name. Returns undefined on timeout.
   */
  next<K extends Kind>(
    kinds: readonly K[],
    limitMs: number,
    name?: string,
  ): Promise<MessageOf<K> | undefined> {
    return new Promise((resolve) => {
      const end = (message: MessageOf<K> | undefined) => {
        clearTimeout(timer);
        this.#waiting.delete(onMessage);
        resolve(message);
      };
      const onMessage = (message: FromWorkload) => {
        const matchesName = name === undefined || ("name" in message && message.name === name);
        if (matchesName && (kinds as readonly Kind[]).includes(message.kind)) end(message as MessageOf<K>);
      };
      const timer = setTimeout(() => end(undefined), limitMs);
      this.#waiting.add(onMessage);
    });
  }

  async end(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    const ended = new Promise((resolve) => {
      this.child.once("exit", resolve);
    });
    this.child.kill("SIGKILL");
    await ended;
  }
}

export class Workers {
  readonly uses: Use[] = [];
  readonly resource = new Resource({
    isFenced: (name) => name !== unfencedName,
    now: nowMs,
    used: (use) => this.uses.push(use),
  });
  readonly #options: WorkersOptions;
  readonly #players: readonly Worker[];
  readonly #sleepers: readonly Worker[];
  readonly #rival: Worker;
  #pauses = 0;

  constructor(options: WorkersOptions) {
    this.#options = options;
    const use = ({ id, grip, read }: MessageOf<"use">) =>
      ({ kind: "used", id, value: this.resource.use(grip, read) }) as const;
    this.#players = Array.from({ length: players }, (_, i) => new Worker(`players ${i + 1}`, use));
    this.#sleepers = [1, 2].map((i) => new Worker(`sleeper ${i}`, use));
    this.#rival = new Worker("rival", use);
  }

  get #all(): readonly Worker[] {
    return [...this.#players, ...this.#sleepers, this.#rival];
  }

  /** Resolves once all processes are running. */
  async begin(): Promise<void> {
    await Promise.all(
      this.#all.map(async (worker, at) => {
        const isPlayer = at < players;
        const clients = isPlayer ? Array.from({ length: clientsEach }, (_, i) => `c${at + 1}-${i + 1}`) : [];
        const ready = worker.next(["ready"], 20_000);
        worker.send({ kind: "begin", spec: { ...this.#options.spec, clients } });
        if ((await ready) === undefined) throw new Error(`${worker.name} is not ready`);
      }),
    );
  }

  get completed(): number {
    return this.#all.reduce((sum, { completed }) => sum + completed, 0);
  }

  /**
   * Makes a client acquire a lock and pause for longer than its TTL. Another client takes over the lock in
   * the meantime. The first client writes when resumed.
   */
  async pauseClient(name: string): Promise<PauseResult> {
    const sleeper = this.#sleepers.find(({ isBusy }) => !isBusy);
    if (sleeper === undefined) return { staleAccepted: undefined, reason: "both sleepers are busy" };
    sleeper.isBusy = true;
    const number = ++this.#pauses;
    const { timeline, spec } = this.#options;
    try {
      const began = sleeper.next(["asleep", "slept"], 25_000, name);
      sleeper.send({ kind: "sleep", name, client: `sleeper${number}` });
      if ((await began)?.kind !== "asleep")
        return { staleAccepted: undefined, reason: "the client did not acquire the lock" };
      const since = nowMs();
      timeline.add("clients", `the holder of ${name} is paused`);
      const rivalled = this.#rival.next(["rivalled"], 30_000, name);
      this.#rival.send({ kind: "rival", name, client: `rival${number}` });
      const rival = await rivalled;
      await pause(Math.max(0, since + spec.ttlMs + 100 - nowMs()));
      const woken = sleeper.next(["slept"], 10_000, name);
      sleeper.child.kill("SIGCONT");
      timeline.add("clients", `the holder of ${name} is resumed after ${Math.round(nowMs() - since)} ms`);
      const slept = await woken;
      if (rival?.fence === undefined)
        return { staleAccepted: undefined, reason: "no other client acquired the lock during the pause" };
      if (slept?.outcome.kind !== "wrote")
        return { staleAccepted: undefined, reason: "the client did not resume" };
      const { accepted, wasValidAfter } = slept.outcome;
      const reason = wasValidAfter
        ? "the client still considered its lock valid"
        : `the client's write was ${accepted ? "accepted" : "rejected"}`;
      return { staleAccepted: wasValidAfter ? true : accepted, reason };
    } finally {
      sleeper.child.kill("SIGCONT");
      sleeper.isBusy = false;
    }
  }

  /** Runs `pauseClient` as a fault, on a fenced resource that must reject the stale write. */
  async pauseAsFault(reportViolation: (text: string) => void): Promise<Injection> {
    const { staleAccepted, reason } = await this.pauseClient(`paused/${this.#pauses + 1}`);
    if (staleAccepted === undefined) return { kind: "indeterminate", reason };
    if (staleAccepted) reportViolation(`a client was paused for longer than its TTL, and ${reason}`);
    return { kind: "installed", detail: `a holder was paused for longer than its TTL, and ${reason}` };
  }

  /**
   * Returns how many milliseconds it took for all in-flight operations to finish, or undefined on timeout.
   */
  async drain(limitMs: number): Promise<number | undefined> {
    const since = nowMs();
    const drained = this.#players.map((worker) => worker.next(["drained"], limitMs));
    for (const worker of this.#players) worker.send({ kind: "drain" });
    const all = await Promise.all(drained);
    return all.includes(undefined) ? undefined : nowMs() - since;
  }

  async reports(): Promise<readonly WorkloadReport[]> {
    const reports = await Promise.all(
      this.#all.map(async (worker) => {
        const report = worker.next(["report"], 20_000);
        worker.send({ kind: "report" });
        return (await report)?.report;
      }),
    );
    if (reports.includes(undefined)) throw new Error("a client process did not send its report");
    return reports.flatMap((report) => report ?? []);
  }

  async end(): Promise<void> {
    await Promise.all(this.#all.map((worker) => worker.end()));
  }
}

/** Merges the records of all processes into one history, excluding uses of the unfenced resource. */
export function historyOf(input: {
  readonly reports: readonly Records[];
  readonly uses: readonly Use[];
  readonly healthy: readonly Healthy[];
  readonly spec: Pick<WorkloadSpec, "semaphores" | "lockDelayMs">;
}): History {
  const { reports, uses, healthy, spec } = input;
  const operations = reports.flatMap((report) => report.operations).sort((a, b) => a.sentAt - b.sentAt);
  return {
    operations: operations.map((operation, id): Operation => ({ ...operation, id })),
    leaseIntervals: reports.flatMap((report) => report.leaseIntervals),
    uses: uses.filter(({ name }) => name !== unfencedName),
    abandoned: reports.flatMap((report) => report.abandoned),
    unattended: [],
    notes: reports.flatMap((report) => report.notes ?? []),
    healthy,
    capacities: new Map(spec.semaphores),
    // All processes share one clock, so the only drift comes from tick rounding.
    drift: 0.01,
    lockDelayMs: spec.lockDelayMs,
  };
}

/** Returns the history of the control experiment, which contains only the uses of the unfenced resource. */
export function controlHistory(uses: readonly Use[]): History {
  const spec = { semaphores: [], lockDelayMs: 0 };
  const history = historyOf({ reports: [], uses: [], healthy: [], spec });
  return { ...history, uses: uses.filter(({ name }) => name === unfencedName) };
}
