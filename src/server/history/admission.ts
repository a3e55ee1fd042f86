/**
 * Decides where a finished claim is recorded, so that a busy lock cannot evict the deploys. The journal has
 * two lanes, each with its own share of the space and its own quotas per minute:
 *
 *   claim                               main lane       short lane       otherwise
 *   long, lost, timed out or failed     within quota    always
 *   short jobs and failed callbacks     within quota    within quota     omitted
 *   other short claims                                  within quota     omitted
 */
import { isUnsuccessful } from "../../base/job-outcomes.ts";
import type { JobReport } from "../../core/locks/commands.ts";
import type { Claim, ClaimEnd, ClaimEndReason } from "../../core/locks/records.ts";
import { familyOf } from "./families.ts";
import type { Lane } from "./manifest.ts";

/** A claim is short if its wait and its hold together took less than this. */
const shortMs = 1_000;
const quotaPeriodMs = 60_000;
const ordinaryEnds: ReadonlySet<ClaimEndReason> = new Set(["released", "session-closed", "cancelled"]);

export class Admission {
  readonly #main = new Quota({ name: 10, family: 100, total: 2_000 });
  readonly #short = new Quota({ name: 60, family: 300, total: 1_000 });
  #period = 0;

  /** Resets the quotas and returns true if a new period has begun. */
  maybeReset(clusterTimeMs: number): boolean {
    const period = Math.floor(clusterTimeMs / quotaPeriodMs);
    if (period === this.#period) return false;
    this.#period = period;
    this.#main.reset();
    this.#short.reset();
    return true;
  }

  /** Returns undefined if the claim is omitted. */
  laneOf(
    { requested, enqueuedAt }: Claim,
    end: ClaimEnd,
    exitCode: number | undefined,
    report?: JobReport,
  ): Lane | undefined {
    // Charging a multi-lock claim to one of its names keeps the cost per claim constant.
    const name = requested[0]?.name ?? "";
    const isEventful = end.at - enqueuedAt >= shortMs || !ordinaryEnds.has(end.reason) || (exitCode ?? 0) > 0;
    // A library's callback can fail as often as it can succeed, so a short failure stays within the quotas.
    const isJob =
      (exitCode ?? report?.exitCode ?? report?.key) !== undefined || isUnsuccessful(report?.outcome);
    if ((isEventful || isJob) && this.#main.take(name)) return "main";
    return isEventful || this.#short.take(name) ? "short" : undefined;
  }
}

interface QuotaLimits {
  readonly name: number;
  readonly family: number;
  readonly total: number;
}

/** Counts only admitted claims, so `total` also bounds the size of the maps. */
class Quota {
  readonly #limits: QuotaLimits;
  readonly #names = new Map<string, number>();
  readonly #families = new Map<string, number>();
  #total = 0;

  constructor(limits: QuotaLimits) {
    this.#limits = limits;
  }

  take(name: string): boolean {
    const ofName = this.#names.get(name) ?? 0;
    if (ofName >= this.#limits.name || this.#total >= this.#limits.total) return false;
    const family = familyOf(name);
    const ofFamily = this.#families.get(family) ?? 0;
    if (ofFamily >= this.#limits.family) return false;
    this.#names.set(name, ofName + 1);
    this.#families.set(family, ofFamily + 1);
    this.#total++;
    return true;
  }

  reset(): void {
    this.#names.clear();
    this.#families.clear();
    this.#total = 0;
  }
}
