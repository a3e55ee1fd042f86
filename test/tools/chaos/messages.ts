/** The messages between the controller and its client processes. Types only. */

import type { FencedAccess } from "../check/resource.ts";
import type { Records } from "../check/writer.ts";

/** The cluster that an application connects to, and the workload that it runs. */
export interface ApplicationSpec {
  readonly seed: number;
  /** The API URL of each member, as seen by clients. */
  readonly urls: readonly string[];
  readonly ttlMs: number;
  readonly lockDelayMs: number;
  readonly locks: readonly string[];
  /** Semaphores and their capacities. The first client to request permits creates the semaphore. */
  readonly semaphores: readonly (readonly [name: string, capacity: number])[];
  /** The mean think time between an application's operations. */
  readonly thinkMs: number;
}

export interface WorkloadSpec extends ApplicationSpec {
  /**
   * The names of the applications that this process runs. If the list is empty, the process only handles
   * `sleep` and `rival` requests.
   */
  readonly clients: readonly string[];
  /**
   * Locks that the Python and Go clients also acquire. Requests for these locks are not recorded in the
   * history.
   */
  readonly commonLocks: readonly string[];
}

export type ToWorkload =
  | { readonly kind: "begin"; readonly spec: WorkloadSpec }
  /**
   * Acquire the lock, then pause this process between the lease check and the write. Perform the write when
   * resumed.
   */
  | { readonly kind: "sleep"; readonly name: string; readonly client: string }
  /** Acquire the lock once it is available, use it, and release it. */
  | { readonly kind: "rival"; readonly name: string; readonly client: string }
  | { readonly kind: "used"; readonly id: number; readonly value: number | undefined }
  /** Finish the operations in flight and start no new ones. */
  | { readonly kind: "drain" }
  /** Send back everything that was recorded. */
  | { readonly kind: "report" };

export type FromWorkload =
  | { readonly kind: "ready" }
  /** A call to `Resource.use`. */
  | {
      readonly kind: "use";
      readonly id: number;
      readonly grip: FencedAccess;
      readonly read: number | undefined;
    }
  /** The number of operations completed so far, sent twice per second. */
  | { readonly kind: "count"; readonly completed: number }
  /** The client holds the lock with a valid lease, and pauses itself right after sending this message. */
  | { readonly kind: "asleep"; readonly name: string; readonly fence: number }
  | { readonly kind: "slept"; readonly name: string; readonly outcome: SleepOutcome }
  | { readonly kind: "rivalled"; readonly name: string; readonly fence: number | undefined }
  | { readonly kind: "drained" }
  | { readonly kind: "report"; readonly report: WorkloadReport };

export type SleepOutcome =
  /** The cluster did not grant the lock in time. */
  | { readonly kind: "no-hold" }
  | { readonly kind: "wrote"; readonly accepted: boolean; readonly wasValidAfter: boolean };

export interface WorkloadReport extends Records {
  /** Violations of the API's or the client library's contract. */
  readonly complaints: readonly string[];
}
