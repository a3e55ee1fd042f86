/**
 * The protocol of the load processes: one spec per line of stdin, and one event per line of stdout, as JSON. They
 * report raw samples, so that the statistics of all systems come from the same code.
 */
import type { Settings } from "../settings.ts";

interface Target {
  /** `host:port`. Clients from an earlier spec keep their endpoints. */
  readonly endpoints: readonly string[];
  readonly clients: number;
  readonly ttlMs: number;
}

/**
 * Its events are `start` and `end` around the window, and then `samples`. With `tls`, the CA and any access token are
 * in HOLDFAST_CA and HOLDFAST_TOKEN.
 */
export interface CyclesSpec
  extends Target,
    Pick<Settings, "tls" | "shared" | "contended" | "permits" | "rate" | "watchers"> {
  readonly work: "cycles";
  readonly rampUpMs: number;
  readonly windowMs: number;
}

/** Its events are `grants`, every 100 ms until the process is killed. */
export interface FailoverSpec extends Target {
  readonly work: "failover";
  /** An acquire times out after this long, and is retried `pauseMs` later under a new lock name. */
  readonly attemptMs: number;
  readonly pauseMs: number;
}

export type LoadSpec = CyclesSpec | FailoverSpec;

export type GrantTime = readonly [client: number, wallMs: number];

export type LoadEvent =
  | { readonly kind: "start" }
  | { readonly kind: "end" }
  /** One sample for each cycle that completed within the window. */
  | { readonly kind: "samples"; readonly elapsedMs: number; readonly acquireMs: readonly number[] }
  | { readonly kind: "grants"; readonly grants: readonly GrantTime[]; readonly atMs: number }
  | { readonly kind: "failed"; readonly text: string };

/** What the TypeScript programs use of the library. They load the built package, as an application would. */
export interface LockClient {
  lock(name: string, options?: { readonly signal: AbortSignal }): Promise<AcquiredLock>;
  semaphore?(name: string): { acquire(options: { readonly capacity: number }): Promise<AcquiredLock> };
}

export interface AcquiredLock {
  readonly fence?: number;
  release(): Promise<void>;
}
