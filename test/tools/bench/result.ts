/**
 * The JSON result file of one benchmark run. Result files are the only input to docs/reference/benchmarks.md.
 * An absent field was not measured or is unavailable on that system. A "pair" is one acquire-release cycle.
 */
import type { Connections, ContendedResult, PairsResult, Via } from "./spec.ts";
import type { Distribution } from "./stats.ts";

export const resultFormat = 1;

export interface BenchResult {
  readonly format: typeof resultFormat;
  readonly date: string;
  /** The arguments after `npm run bench --`. */
  readonly command: string;
  readonly isQuick: boolean;
  readonly version: string;
  /** Undefined if the benchmark was not run from a git checkout. */
  readonly commit?: string;
  /** True if tracked files differed from the commit. */
  readonly isDirty?: boolean;
  readonly machine: Machine;
  readonly disk: DiskResult;
  readonly windows: readonly WindowRow[];
  readonly beside: readonly BesideResult[];
  readonly failovers: readonly FailoverRow[];
  /** Faults that were requested but need network namespaces, which were unavailable. */
  readonly skippedFaults?: readonly Fault[];
  /** The average number of cores used by all nodes without clients. Measured only beside other systems. */
  readonly idleCores?: number;
  readonly breakdown?: Breakdown;
  readonly contended?: readonly ContendedRow[];
  readonly idle?: IdleResult;
  /** W9: consecutive windows on the same cluster. */
  readonly watched?: readonly WatchWindow[];
  readonly crowds?: readonly CrowdResult[];
  readonly million?: MillionResult;
  readonly years?: YearsResult;
  readonly sustained?: readonly SustainedRow[];
  readonly libraries?: readonly LibraryRow[];
}

/** One window of W11. */
export interface LibraryRow {
  readonly load: string;
  readonly system: string;
  readonly perSecond: number;
}

/** Resident memory during one minute, summed over the nodes and their child processes. */
export interface MinuteMemory {
  readonly medianBytes: number;
  readonly peakBytes: number;
}

/** One system in W10. */
export interface SustainedRow {
  readonly system: string;
  readonly clients: number;
  readonly pairsPerSecond: number;
  readonly memory: readonly MinuteMemory[];
}

export interface Machine {
  readonly node: string;
  readonly system: string;
  readonly cores: number;
  readonly cpu: string;
  readonly memoryGiB: number;
  /** True if the servers' CPU time and memory could be read from /proc. */
  readonly hasProc: boolean;
}

/**
 * Latency of sequential 256-byte appends, each followed by fdatasync, on the disk that held the data
 * directories.
 */
export interface DiskResult extends Distribution {
  readonly perSecond: number;
  readonly fileSystem: string;
}

/** One window of W1a. */
export interface WindowRow {
  readonly via: Via;
  readonly clients: number;
  /** Starts at 1. The other system's window for the same round ran immediately after this window. */
  readonly round: number;
  readonly windowMs: number;
  readonly pairsPerSecond: number;
  readonly acquireMs: Distribution;
  readonly pairMs: Distribution;
  readonly clientCpuMicrosPerPair: number;
  /** Summed over the three nodes. */
  readonly serverCpuMicrosPerPair?: number;
  readonly leaderCpuMicrosPerPair?: number;
  readonly leaderMainThreadMicrosPerPair?: number;
  readonly peakRssBytes?: number;
  /** Present if the window lasted a minute or more. */
  readonly memory?: readonly MinuteMemory[];
  readonly otherCores?: number;
}

/** One window of W2 or W3. */
export interface ContendedRow extends Omit<WindowRow, "via">, Omit<ContendedResult, keyof PairsResult> {
  readonly workload: ContendedWorkload;
  readonly connections: Connections;
  /** The capacity of the W3 semaphore. */
  readonly permits?: number;
}

export type ContendedWorkload = "W2" | "W3";

/** The results of another system, measured by its driver in the same run. */
export interface BesideResult {
  readonly name: string;
  readonly description: string;
  readonly version: string;
  readonly windows: readonly BesideRow[];
  readonly failovers?: readonly FailoverRow[];
  /** See `BenchResult.idleCores`. */
  readonly idleCores?: number;
}

export interface BesideRow {
  /** Absent for W1a. */
  readonly workload?: ContendedWorkload;
  readonly clients: number;
  readonly round: number;
  readonly pairsPerSecond: number;
  readonly acquireMs?: Omit<Distribution, "count">;
  readonly pairMs?: Omit<Distribution, "count">;
  readonly handOffMs?: Omit<Distribution, "count">;
  readonly serverCpuMicrosPerPair?: number;
  readonly clientCpuMicrosPerPair?: number;
  readonly peakRssBytes?: number;
  /** Present if the window lasted a minute or more. */
  readonly memory?: readonly MinuteMemory[];
  readonly otherCores?: number;
}

/** What happens to the leader: SIGKILL, SIGSTOP, or the loss of all its packets. */
export const faults = ["kill", "stop", "drop"] as const;
export type Fault = (typeof faults)[number];

/** The W4 results for one kind of fault. */
export interface FailoverRow {
  readonly fault: Fault;
  readonly clients: number;
  readonly attemptMs: number;
  /** A round ends this long after the fault at the latest. */
  readonly boundMs?: number;
  readonly repetitions: readonly FailoverRepetition[];
}

export interface FailoverRepetition {
  /** The longest interval in which no client acquired a lock. */
  readonly nobodyMs: number;
  /** The longest interval that any single client went without acquiring a lock. */
  readonly worstClientMs: number;
  /** The median over the clients of each client's longest interval without acquiring a lock. */
  readonly medianClientMs?: number;
  /** The number of clients that had not recovered at the bound. Each counts with the bound as its interval. */
  readonly unrecoveredClients?: number;
  readonly failedAttempts: number;
  readonly acquires: number;
}

/** The CPU time of W1a by component, from a separate profiled run. */
export interface Breakdown {
  readonly clients: number;
  readonly windowMs: number;
  readonly pairsPerSecond: number;
  readonly buckets: readonly BucketRow[];
}

/** Self time of the main thread, in µs per acquire-release cycle. */
export interface BucketRow {
  readonly bucket: string;
  readonly leader: number;
  readonly follower: number;
}

/** W7: consecutive windows on the same cluster. */
export interface IdleResult {
  readonly ttlMs: number;
  readonly windows: readonly IdleWindow[];
}

export interface IdleWindow {
  readonly sessions: number;
  readonly windowMs: number;
  /** The average number of cores used by all three nodes. */
  readonly serverCores?: number;
  readonly leaderCores?: number;
  readonly peakRssBytes?: number;
  readonly otherCores?: number;
}

export interface WatchWindow {
  readonly watchers: number;
  readonly pairsPerSecond: number;
  readonly pairP99Ms?: number;
  readonly leaderCores?: number;
  readonly leaderMainCores?: number;
  readonly otherCores?: number;
}

export interface NodeLoad {
  /** The average number of cores used. */
  readonly cores: number;
  /** The increase in resident memory, relative to the node's usage without clients. */
  readonly bytes: number;
}

/** W8: the leader is killed while many clients are connected. */
export interface CrowdResult {
  /** The name of the other system. Absent for Holdfast. */
  readonly system?: string;
  readonly ttlMs: number;
  readonly clients: number;
  readonly speaksTls?: boolean;
  /**
   * Which nodes the clients were connected to. `all nodes` spreads the clients evenly, as a load balancer
   * would.
   */
  readonly at: "all nodes" | "another node" | "the leader";
  /** The number of additional CPU-bound processes. */
  readonly busy: number;
  readonly openedMs: number;
  /** Resource usage of the busiest follower, and of the leader before it was killed. */
  readonly leader?: NodeLoad;
  readonly other?: NodeLoad;
  /** The number of connections to the killed leader. */
  readonly cutOff: number;
  /**
   * The times until half, and until all, of the surviving clients had renewed their leases. Both are
   * measured from when the leader was killed.
   */
  readonly halfBackMs?: number;
  readonly lastBackMs?: number;
  readonly lost: number;
  /** The increase of the Raft term during the whole run. 1 means that only the killed leader was replaced. */
  readonly elections?: number;
}

/** The results of W5. */
export interface MillionResult {
  readonly locks: number;
  readonly sessions: number;
  /** Rounds with three nodes on the machine. */
  readonly rounds: readonly MillionRound[];
  /** Rounds with only the leader, which approximates each node having its own machine. */
  readonly alone: readonly MillionRound[];
  /** For each restart of a follower, the time from process start until the follower reported ready. */
  readonly start: { readonly readyMs: readonly number[]; readonly entriesBehind: number };
}

/** Two consecutive windows of equal length. */
export interface MillionRound {
  readonly without: MillionWindow;
  /** The window in which the leader took a snapshot. The snapshot finished before the window closed. */
  readonly during: MillionWindow;
  readonly snapshot: { readonly ms: number; readonly bytes: number };
}

export interface MillionWindow {
  /** Summed over the running nodes and their snapshot processes. */
  readonly peakRssBytes?: number | undefined;
  readonly operationsPerSecond: number;
  readonly pairMs: Distribution;
  /** The leader's maximum event loop delay. */
  readonly worstTurnMs: number;
}

/** The results of W6. */
export interface YearsResult {
  readonly operations: number;
  readonly seconds: number;
  /** Throughput in the first and last 10% of the operations. */
  readonly firstPerSecond: number;
  readonly lastPerSecond: number;
  /** The peak size of the data directory, sampled four times per second. */
  readonly peakBytes: number;
  /** The size of the largest snapshot. */
  readonly snapshotBytes: number;
  /** The documented size limit of the data directory: three snapshots plus 256 MiB. */
  readonly boundBytes: number;
  readonly snapshots: number;
}
