/**
 * Combines the reports on a hold into one, for its history record. Also counts the runs of a job that no attempt
 * ID declares: the attempts of older clients, whose ends are inferred from the hold, and manual runs in old versions.
 */
import { isUnsuccessful } from "../../../base/job-outcomes.ts";
import type { JobReport } from "../commands.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { Claim, ClaimEndReason, MachineState } from "../records.ts";
import { attemptsOf } from "./attempt-store.ts";
import type { Attempt, Job, JobRun } from "./job-records.ts";
import { runOf, withRun } from "./job-runs.ts";

/** A plain release has no outcome. */
export const reportAfter: Readonly<Partial<Record<ClaimEndReason, JobReport>>> = {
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

/** Handles a report without an attempt ID. A retry of the report is not counted again. */
export function recordStep(state: MachineState, claim: Claim, report: JobReport): void {
  const job = jobOf(state, claim);
  if (job?.running?.claimId === claim.id) {
    const run = undeclaredRun(state, claim, report, { startedWallMs: job.running.wallMs, isManual: false });
    state.jobs.set(job.name, { ...withRun(job, run), running: undefined });
  } else countManualRun(state, claim, report);
  combineReport(state, claim.id, report);
}

/** Handles the end of a hold, and returns the report for its history record. */
export function recordHoldEnd(
  state: MachineState,
  claim: Claim,
  reason: ClaimEndReason,
  given: JobReport | undefined,
): JobReport | undefined {
  if (state.jobs.size + state.reports.size === 0) return given;
  const job = jobOf(state, claim);
  const isRunning = job?.running?.claimId === claim.id;
  const report = isRunning ? lastReportOf(job, reason, given) : given;
  if (isRunning && report === undefined) state.jobs.set(job.name, { ...job, running: undefined });
  if (report !== undefined) recordStep(state, claim, report);
  const combined = state.reports.get(claim.id);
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

function jobOf({ jobs }: MachineState, claim: Claim): Job | undefined {
  const name = jobNameOf(claim);
  return name === undefined ? undefined : jobs.get(name);
}

/**
 * Under the old rule, a hold's first report, or a failure that follows a success, counts for a job
 * without a schedule.
 */
export function countManualRun(
  state: MachineState,
  claim: Claim,
  report: JobReport,
  attempt?: Attempt,
): void {
  if (!oldRulesOf(state).undeclaredRunsCount) return;
  const job = jobOf(state, claim);
  if (job === undefined || job.schedule !== undefined) return;
  // Beside the job's own attempt, other work is not a rerun.
  const hasAttempt =
    job.running !== undefined || attemptsOf(state, claim).some((one) => one.jobName === job.name);
  const isFirst = !hasAttempt && !state.reports.has(claim.id);
  // A retry of the report finds the job already failing.
  const isNewFailure = job.failures === 0 && isUnsuccessful(report.outcome);
  if (!isFirst && !isNewFailure) return;
  const startedWallMs = attempt?.startedWallMs ?? claim.grant?.wallMs ?? state.wallMs;
  const run = undeclaredRun(state, claim, report, { startedWallMs, isManual: true, attemptId: attempt?.id });
  state.jobs.set(job.name, withRun(job, run));
}

function undeclaredRun(
  { version, wallMs }: MachineState,
  { session }: Claim,
  report: JobReport,
  run: {
    readonly startedWallMs: number;
    readonly isManual: boolean;
    readonly attemptId?: string | undefined;
  },
): JobRun {
  const { startedWallMs, isManual, attemptId } = run;
  const details = { attemptId, key: report.key, host: session.label, isManual, error: undefined };
  return runOf(report, startedWallMs, wallMs, oldRulesOf({ version }).runsOmitDetails ? undefined : details);
}

/** A later step hides no failure, and a skip hides nothing. */
export function combineReport(
  { reports }: MachineState,
  claimId: string,
  { error: _error, ...report }: JobReport,
): void {
  const earlier = reports.get(claimId);
  if (earlier === undefined || !(isUnsuccessful(earlier.outcome) || report.outcome === "skipped"))
    reports.set(claimId, report);
}
