/** How one attempt at a job ends. The order of both lists is stored, so append new values at the end. */

export const jobOutcomes = ["succeeded", "failed", "terminated", "skipped", "lost"] as const;

export type JobOutcome = (typeof jobOutcomes)[number];

/** Why a job was `terminated`. */
export const terminationCauses = ["max-hold", "revoked", "signal", "shutdown"] as const;

export type TerminationCause = (typeof terminationCauses)[number];

/**
 * Why a run-once job is not due: it was the last to succeed, it succeeded before another key did, or a higher
 * number or a later scheduled time has succeeded.
 */
export const skipReasons = ["done", "done-earlier", "superseded"] as const;

export type SkipReason = (typeof skipReasons)[number];

/** Returns true if the job ran, and did not succeed. */
export function isUnsuccessful(outcome: string | undefined): boolean {
  return outcome === "failed" || outcome === "terminated" || outcome === "lost";
}

/** The ways in which a hold ends without having been taken from its holder. */
const cleanEnds: ReadonlySet<string> = new Set(["released", "session-closed", "cancelled"]);

/** The parts of a finished hold's history record that tell how it went. */
export interface HoldEnd {
  readonly reason: string;
  readonly outcome?: JobOutcome | undefined;
  readonly exitCode?: number | undefined;
}

/** Classifies a finished hold. A release may report only an exit code. */
export function verdictOf({ reason, outcome, exitCode = 0 }: HoldEnd): "lost" | "failed" | "clean" {
  if (outcome === "lost" || !cleanEnds.has(reason)) return "lost";
  return isUnsuccessful(outcome) || (outcome === undefined && exitCode !== 0) ? "failed" : "clean";
}
