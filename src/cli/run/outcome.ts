/**
 * Decides how an attempt ended. The exit code, `--once`, `elect` and the history all follow from this one
 * result. Pure.
 */
import type { JobOutcome, TerminationCause } from "../../base/job-outcomes.ts";
import { exitCodes } from "../exit-codes.ts";
import { signalExitCode } from "../signals.ts";

export interface AttemptFacts {
  /** The command's exit code, as a shell reports it. */
  readonly commandCode: number;
  /** Why the run terminated the command. Terminating leftovers by `--leftovers terminate` does not count. */
  readonly cause: "max-hold" | "revoked" | "lost" | undefined;
  /** The signal by which someone asked the run to stop. A HUP that the command survived is none. */
  readonly stopSignal: NodeJS.Signals | undefined;
  /** `once` stands for `--once` or `--newer`. A leader's `term` is expected to end by a signal. */
  readonly kind: "command" | "once" | "term";
  /** True if no node confirmed the record of a job that had succeeded. */
  readonly isUnrecorded: boolean;
  /** True if the hold turned out to have ended before the command did. */
  readonly wasUnprotected: boolean;
}

export interface AttemptResult {
  readonly outcome: JobOutcome;
  readonly cause?: TerminationCause;
  /** The run's exit code. */
  readonly exitCode: number;
}

export function outcomeOf(facts: AttemptFacts): AttemptResult {
  const { commandCode, cause, stopSignal, kind } = facts;
  if (facts.wasUnprotected || cause === "lost") return { outcome: "lost", exitCode: exitCodes.lost };
  if (cause !== undefined)
    return {
      outcome: "terminated",
      cause,
      exitCode: cause === "max-hold" ? exitCodes.maxHold : exitCodes.lost,
    };
  const isOk = commandCode === exitCodes.ok;
  // Exit code 0 does not prove that the work is complete. Many programs exit with 0 when asked to stop.
  if (stopSignal !== undefined && !(isOk && kind === "term")) {
    const exitCode = isOk && kind === "once" ? signalExitCode(stopSignal) : commandCode;
    return { outcome: "terminated", cause: "signal", exitCode };
  }
  if (!isOk) return { outcome: "failed", exitCode: commandCode };
  return facts.isUnrecorded
    ? { outcome: "failed", exitCode: exitCodes.unavailable }
    : { outcome: "succeeded", exitCode: exitCodes.ok };
}
