/**
 * Records how the work under a hold ended. The holder normally reports that. If the hold of a monitored job's
 * attempt ends without a report, the way in which it ended decides, so a job whose host dies is failing.
 */
import { isUnsuccessful } from "../../base/job-outcomes.ts";
import type { JobReport } from "./commands.ts";
import type { Claim, ClaimEndReason, Job, LockState } from "./records.ts";

/** The number of recent runs in a job's record. */
const runsMax = 14;

/** A plain release has no outcome. */
const reportAfter: Readonly<Partial<Record<ClaimEndReason, JobReport>>> = {
  "max-hold": { outcome: "terminated", cause: "max-hold" },
  revoked: { outcome: "terminated", cause: "revoked" },
  "session-closed": { outcome: "terminated", cause: "shutdown" },
  "session-expired": { outcome: "lost" },
  "session-killed": { outcome: "lost" },
};

/** Returns the name of the claim's lock, if the claim is for just one lock, in exclusive mode. */
export function jobNameOf({ requested }: Claim): string | undefined {
  const [first] = requested;
  return requested.length === 1 && first?.kind === "lock" && first.mode === "exclusive"
    ? first.name
    : undefined;
}

/** Handles a report on a hold that continues. A retry of the report is not counted again. */
export function recordStep(state: LockState, claim: Claim, report: JobReport): void {
  state.reports.set(claim.id, countAndCombine(state, claim, report));
}

/** Handles the end of a hold, and returns the report for its history record. */
export function recordHoldEnd(
  state: LockState,
  claim: Claim,
  reason: ClaimEndReason,
  given: JobReport | undefined,
): JobReport | undefined {
  if (state.jobs.size + state.reports.size === 0) return given;
  const job = jobOf(state, claim);
  const isRunning = job?.running?.claimId === claim.id;
  const report = isRunning ? lastReportOf(job, reason, given) : given;
  if (isRunning && report === undefined) state.jobs.set(job.name, { ...job, running: undefined });
  const combined = report === undefined ? state.reports.get(claim.id) : countAndCombine(state, claim, report);
  state.reports.delete(claim.id);
  return combined;
}

/** A step that has not reported was killed or is still running, so the releaser's success is not its own. */
function lastReportOf(
  { running }: Job,
  reason: ClaimEndReason,
  given: JobReport | undefined,
): JobReport | undefined {
  const report = given ?? reportAfter[reason];
  return running?.isStep === true && !isUnsuccessful(report?.outcome)
    ? { outcome: "terminated", cause: "shutdown" }
    : report;
}

function jobOf({ jobs }: LockState, claim: Claim): Job | undefined {
  const name = jobNameOf(claim);
  return name === undefined ? undefined : jobs.get(name);
}

/**
 * Counts the report if it ends an attempt or is the hold's first, so that a manual rerun counts too. Returns
 * the report for the whole hold, in which a later step does not hide an earlier failure or success.
 */
function countAndCombine(state: LockState, claim: Claim, report: JobReport): JobReport {
  const earlier = state.reports.get(claim.id);
  const job = jobOf(state, claim);
  // Parallel steps share one attempt, which the first report ends. A retry finds the job already failing.
  const isNewFailure = job?.failures === 0 && isUnsuccessful(report.outcome);
  if (job !== undefined && (job.running?.claimId === claim.id || earlier === undefined || isNewFailure))
    state.jobs.set(job.name, withRun(job, report, claim.grant?.wallMs ?? state.wallMs, state.wallMs));
  return earlier !== undefined && (isUnsuccessful(earlier.outcome) || report.outcome === "skipped")
    ? earlier
    : report;
}

function withRun(
  job: Job,
  { outcome, cause, exitCode }: JobReport,
  grantedWallMs: number,
  nowWallMs: number,
): Job {
  if (outcome === "skipped") return { ...job, running: undefined };
  const startedWallMs = job.running?.wallMs ?? grantedWallMs;
  // A new leader's wall clock can be behind.
  const endedWallMs = Math.max(startedWallMs, nowWallMs);
  const runs = [...job.runs, { outcome, cause, exitCode, startedWallMs, endedWallMs }].slice(-runsMax);
  return outcome === "succeeded"
    ? { ...job, running: undefined, runs, failures: 0, lastSuccessWallMs: endedWallMs }
    : { ...job, running: undefined, runs, failures: job.failures + 1 };
}
