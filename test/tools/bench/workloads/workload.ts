/** What the runner (../compare.ts) needs to know about a workload. */
import type { Settings } from "../settings.ts";
import { clientOf } from "../testbed/build-clients.ts";
import type { Testbed } from "../testbed/testbed.ts";

/** The measurements of one round, by title. Warm-up continues until the first is steady. */
export type Figures = Readonly<Record<string, number>>;

export interface Workload {
  /**
   * - `load`: subjects take turns on warm clusters, which the next such workload reuses.
   * - `passive`: a round only observes, so all subjects are measured at the same time.
   * - `destructive`: every round gets a new cluster, which has the machine to itself.
   */
  readonly kind: "load" | "passive" | "destructive";
  /** The settings that the workload uses, with their defaults. */
  readonly defaults: string;
  readonly help: string;
  supports(settings: Settings): boolean;
  /** Called before the warm-up. */
  prepare?(bed: Testbed, settings: Settings): Promise<void>;
  measure(bed: Testbed, settings: Settings): Promise<Figures>;
}

/** True if the subject has a program in holders/, and the fault is one that its victims can have. */
export function canHold(settings: Settings): boolean {
  return clientOf(settings) !== "redis" && hasHostFault(settings);
}

/** True if the fault is one that makes its victims unavailable, and they can have it. */
export function hasHostFault({ fault, victims }: Settings): boolean {
  return fault === "drop" || (victims !== "clients" && (fault === "kill" || fault === "stop"));
}
