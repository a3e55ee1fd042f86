/**
 * The protocol between the benchmark and its load processes. The workload is passed as JSON in the last
 * argument, or as a line on stdin to a driver's load process. Events come back as JSON lines on stdout. This
 * module contains only types and the shared clock.
 */
import type { Distribution } from "./stats.ts";

/**
 * The transport. `net`: the benchmark's own HTTP client. `fetch`: Node's built-in client, which most
 * applications would use. `library`: one Holdfast client shared by all callers. `redis`: the Redis protocol,
 * with one connection per client. `redis-shared`: the Redis protocol, with one connection shared by all
 * clients. `library-each`: one Holdfast client per caller.
 */
export type Via = "net" | "fetch" | "library" | "library-each" | "redis" | "redis-shared";

/** W1a: acquire and release in a closed loop, with one lock and one session per client. */
export interface PairsSpec {
  readonly work: "pairs";
  readonly via: Via;
  /** URL of the built client library. */
  readonly library: string;
  /** The leader's `host:port`. A redirect counts as an invalid response. */
  readonly endpoint: string;
  readonly clients: number;
  readonly warmupMs: number;
  readonly windowMs: number;
  /** The prefix of lock names, session IDs and claim IDs. Must be unique within the cluster. */
  readonly prefix: string;
  /**
   * The target rate across all clients. If absent, each cycle starts as soon as the previous one completes.
   */
  readonly pairsPerSecond?: number;
}

/** W1a, W2 or W3 for the load processes in Go and Java. */
export interface CyclesSpec {
  readonly work: "cycles";
  readonly endpoints: readonly string[];
  readonly clients: number;
  /** If true, all clients use the same lock or semaphore. */
  readonly isContended: boolean;
  /** See `ContendedSpec.permits`. */
  readonly permits?: number;
  readonly ttlMs: number;
  readonly warmupMs: number;
  readonly windowMs: number;
  readonly prefix: string;
}

/**
 * W4: like W1a, but through the system's client library and with retries. Runs until the next line on stdin.
 * After a failed attempt, a client switches to a new lock name, so that it never waits for a lock that the
 * abandoned attempt acquired.
 */
export interface FailoverSpec {
  readonly work: "failover";
  /** URL of Holdfast's built client library. */
  readonly library: string;
  readonly endpoints: readonly string[];
  readonly clients: number;
  readonly ttlMs: number;
  readonly prefix: string;
  /** The timeout of one attempt. */
  readonly attemptMs: number;
  /** The delay after a failed attempt. */
  readonly pauseMs: number;
}

/** `each`: every caller has its own library client and connection. `one`: all callers share one client. */
export type Connections = "each" | "one";

/** W2 and W3: all clients contend for one resource through the client library, in a closed loop. */
export interface ContendedSpec {
  readonly work: "contended";
  readonly connections: Connections;
  /** URL of the built client library. */
  readonly library: string;
  readonly endpoint: string;
  readonly clients: number;
  /**
   * The capacity of the semaphore. Each client acquires one permit. If this field is absent, an exclusive
   * lock is used.
   */
  readonly permits?: number;
  readonly warmupMs: number;
  readonly windowMs: number;
  readonly prefix: string;
}

/** W7: library clients that hold one lock each and are otherwise idle. */
export interface IdleSpec {
  readonly work: "idle";
  readonly library: string;
  readonly endpoint: string;
  /** May be 0. */
  readonly sessions: number;
  readonly ttlMs: number;
  /**
   * Sessions are opened evenly over this period, so that their renewals are spread out like those of
   * independent applications.
   */
  readonly warmupMs: number;
  readonly windowMs: number;
  readonly prefix: string;
}

/**
 * W8: clients of the library, each with one session and one lock. After the window, the leader
 * is killed and the clients must find the new leader.
 */
export interface CrowdSpec {
  readonly work: "crowd";
  /** The URL of the built library. */
  readonly library: string;
  readonly leader: { readonly endpoint: string; readonly pid: number };
  readonly endpoints: readonly string[];
  readonly clients: number;
  /** If true, the clients are spread across all endpoints instead of starting at the first. */
  readonly isSpread: boolean;
  readonly ttlMs: number;
  /** Client startup is spread evenly over this period. */
  readonly warmupMs: number;
  readonly windowMs: number;
  /** How long the clients keep running after the leader is killed. */
  readonly afterMs: number;
  readonly prefix: string;
  /** If set, the clients use TLS and trust this CA certificate. */
  readonly ca?: string;
}

/** W9: watchers follow all changes while another process acquires and releases locks. */
export interface WatchSpec {
  readonly work: "watch";
  readonly endpoint: string;
  readonly watchers: number;
  readonly warmupMs: number;
  readonly windowMs: number;
}

/** A workload that ends by itself. */
export type TimedSpec = PairsSpec | ContendedSpec | IdleSpec | CrowdSpec | WatchSpec;

export type LoadSpec = TimedSpec | FailoverSpec;

export interface PairsResult {
  readonly pairs: number;
  readonly elapsedMs: number;
  readonly acquireMs: Distribution;
  readonly pairMs: Distribution;
  /** User and system time of the load process within the window. */
  readonly cpuMicros: number;
}

/** A successful acquire. The time is Unix time, the only clock that Node.js, Go and Java all expose. */
export type Grant = readonly [client: number, atMs: number];

/** Covers the operations that completed within the window. */
export interface ContendedResult extends PairsResult {
  /** Locks only: the time from one holder's `release` call to the next holder's grant. */
  readonly handOffMs?: Distribution;
  /** The longest wait for a single grant. A pending wait is measured up to the end of the window. */
  readonly longestWaitMs: number;
  /** The minimum and maximum number of grants per client. */
  readonly grantsMin: number;
  readonly grantsMax: number;
  /** The maximum number of concurrent holders. */
  readonly holdersMax: number;
}

export interface CrowdOutcome {
  /** The number of connections to the leader when the window closed. */
  readonly cutOff: number;
  /** The time from the first connection until all clients held their lock. */
  readonly openedMs: number;
  /**
   * The time (`hostClockMs`) of each client's first lease renewal after the kill. Includes only clients
   * that kept their lock.
   */
  readonly backAtMs: readonly number[];
  /** The number of clients whose lease expired or whose session the cluster ended. */
  readonly lost: number;
  /** The error messages of a few of those clients. */
  readonly reasons: readonly string[];
}

export type LoadEvent =
  /** The warm-up has ended and the window has opened. */
  | { readonly kind: "start" }
  /** The window has closed. */
  | { readonly kind: "end" }
  | { readonly kind: "pairs"; readonly result: PairsResult }
  /** The result of a `CyclesSpec`: the latencies of every cycle that completed within the window. */
  | {
      readonly kind: "samples";
      readonly elapsedMs: number;
      readonly acquireMs: readonly number[];
      readonly pairMs: readonly number[];
    }
  /** W4, every 100 ms: the grants since the last event, and the total number of failed attempts. */
  | {
      readonly kind: "grants";
      readonly grants: readonly Grant[];
      readonly atMs: number;
      readonly failedAttempts: number;
    }
  /** The clients of a spec from stdin have closed their sessions. */
  | { readonly kind: "done" }
  | { readonly kind: "contended"; readonly result: ContendedResult }
  | { readonly kind: "crowd"; readonly result: CrowdOutcome }
  /** A response was invalid or missing. The benchmark fails with this message. */
  | { readonly kind: "failed"; readonly text: string };

/** Returns milliseconds on a monotonic clock that all processes on this host share. */
export function hostClockMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}
