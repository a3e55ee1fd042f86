/** What an event can use, and how it is declared. */
import type { Prng } from "../../../../src/base/prng.ts";
import type { Impact, Ledger } from "./ledger.ts";
import type { Replica, ReplicaOptions } from "./replica.ts";
import type { Site } from "./site.ts";
import type { Tenant } from "./tenant.ts";
import type { Workload } from "./workload.ts";

export interface World {
  readonly site: Site;
  readonly ledger: Ledger;
  readonly replicas: readonly Replica[];
  readonly workload: Workload;
  readonly tenant: Tenant;
  readonly violations: Readonly<Record<"events" | "missingAlerts" | "falseAlerts", string[]>>;
  createReplica(options: ReplicaOptions): Replica;
}

export interface ScheduledEvent {
  readonly name: string;
  readonly impact: Impact;
  /** Undoes its faults before it settles. It may resolve with a description. A rejection fails the run. */
  run(world: World, random: Prng): Promise<unknown>;
}
