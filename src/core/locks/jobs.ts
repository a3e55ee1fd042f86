/**
 * Monitored jobs: locks whose recent outcomes are replicated, so that an operator can be alerted when a job
 * fails or stops running. A job's record never affects who holds its lock.
 */
import { assert } from "../../base/assert.ts";
import { ownLiveClaim } from "./claims.ts";
import type { RemoveJobCommand, ReportJobCommand, StartJobCommand } from "./commands.ts";
import { jobNameOf, recordStep } from "./job-runs.ts";
import type { Outcome } from "./outcomes.ts";
import { type LockState, tokenNameIn } from "./records.ts";

/** Creates or updates the job's record, and marks the claim as its attempt. Idempotent. */
export function startJob(state: LockState, command: StartJobCommand): Outcome {
  const claim = ownLiveClaim(state, command);
  if ("kind" in claim) return claim;
  const name = jobNameOf(claim);
  if (claim.state !== "held" || name === undefined) return { kind: "not-a-job", claim };
  const { realm } = claim.session;
  const { wallMs } = state;
  const known = state.jobs.get(name);
  const quota = known === undefined ? jobsQuota(state, realm, command.jobsMax) : undefined;
  if (quota !== undefined) return quota;
  const job = {
    ...(known ?? { name, realm, createdWallMs: wallMs, lastSuccessWallMs: undefined, failures: 0, runs: [] }),
    overdueAfterMs: command.overdueAfterMs,
    running: known?.running ?? { claimId: claim.id, wallMs, isStep: command.isStep },
  };
  state.jobs.set(name, job);
  return { kind: "job", job };
}

/** One token may use half of the records. */
function jobsQuota({ jobs }: LockState, realm: string | undefined, max: number): Outcome | undefined {
  if (jobs.size >= max) return { kind: "quota", limit: "jobs", max };
  if (realm === undefined) return undefined;
  const share = Math.ceil(max / 2);
  let own = 0;
  for (const job of jobs.values()) if (job.realm === realm) own++;
  return own < share ? undefined : { kind: "quota", limit: "jobs", max: share, token: tokenNameIn(realm) };
}

export function reportJob(state: LockState, command: ReportJobCommand): Outcome {
  const claim = ownLiveClaim(state, command);
  if ("kind" in claim) return claim;
  if (claim.state !== "held") return { kind: "not-a-job", claim };
  recordStep(state, claim, command.report);
  return { kind: "job-reported", claim };
}

export function removeJob({ jobs }: LockState, { name }: RemoveJobCommand): Outcome {
  return { kind: "job-removed", wasKnown: jobs.delete(name) };
}

/** Throws InvariantError unless every attempt, report and standby belongs to a live claim. */
export function checkJobs({ jobs, reports, standbys, claims }: LockState): void {
  for (const { name, running } of jobs.values()) {
    const claim = running && claims.get(running.claimId);
    const isHeld = claim?.state === "held" && jobNameOf(claim) === name;
    assert(running === undefined || isHeld, "a running job must hold its lock", { name });
  }
  for (const id of reports.keys())
    assert(claims.get(id)?.state === "held", "a report must belong to a hold", { id });
  for (const id of standbys) assert(claims.get(id)?.state === "waiting", "a standby must be waiting", { id });
}
