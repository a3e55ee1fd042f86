/** Compares the members' records of monitored jobs with what the simulated work really did. */
import type { SimMember } from "./member.ts";
import { Violation } from "./recorder.ts";

/** What one call's work has done so far. */
export interface WorkTruth {
  hasSucceeded: boolean;
  /** True once the call has returned its work's result. */
  isRecorded: boolean;
}

export class AttemptLedger {
  readonly #truths = new Map<string, WorkTruth>();

  add(attemptId: string, truth: WorkTruth): void {
    this.#truths.set(attemptId, truth);
  }

  /** Throws Violation. Returns the outcomes that it has checked. */
  check(members: readonly SimMember[]): ReadonlySet<string> {
    const outcomes = new Set<string>();
    for (const { runs } of members.flatMap(({ driver }) => [
      ...(driver?.staleView().state.jobs.values() ?? []),
    ])) {
      const ended = new Set<string>();
      for (const { outcome, details } of runs) {
        const id = details?.attemptId;
        if (id === undefined) continue;
        const truth = this.#truths.get(id);
        if (ended.has(id)) throw new Violation("attempt-ends-once", id);
        if (outcome === "succeeded" ? !truth?.hasSucceeded : outcome === "failed" && truth?.isRecorded)
          throw new Violation("attempt-outcome", `${id} is recorded as ${outcome}`);
        ended.add(id);
        outcomes.add(outcome);
      }
    }
    return outcomes;
  }
}
