/**
 * The commands that start an attempt and report on it. An attempt is one execution of some work under a hold. Its
 * ID ties the report to the start, so that one step's success cannot stand for another's. Both are idempotent.
 */

import { ownLiveClaim } from "../claims.ts";
import type { ReportJobCommand, StartAttemptCommand } from "../commands.ts";
import { exclusiveLockOf } from "../names.ts";
import { noteNameOf } from "../notes/note-store.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { Outcome } from "../outcomes.ts";
import type { Claim, MachineState } from "../records.ts";
import { endAttempt, endReleased } from "./attempt-ends.ts";
import { attemptsOf, isOpen, maybeAddAttempt } from "./attempt-store.ts";
import { combineReport, countManualRun, recordStep } from "./hold-reports.ts";
import type { Attempt } from "./job-records.ts";
import { countSuperseded, isSameSchedule, scheduleAfterStart } from "./job-schedules.ts";
import { jobRecordFor } from "./jobs.ts";
import { checkMarker, recordMarker, type Verdict } from "./markers.ts";
import { hasKey } from "./once-keys.ts";

export function startAttempt(state: MachineState, command: StartAttemptCommand): Outcome {
  const claim = ownLiveClaim(state, command);
  if ("kind" in claim) return claim;
  const { overdueAfterMs, schedule, marker } = command;
  const name = exclusiveLockOf(state, claim, command.name)?.name;
  if (claim.state !== "held") return { kind: "not-a-job", claim };
  if (overdueAfterMs === undefined && marker === undefined)
    return { kind: "attempt", claim, isDue: true, unmonitored: open(state, claim, command, undefined) };
  if (name === undefined) return { kind: "not-a-job", claim };
  const known = state.jobs.get(name);
  const previous = known?.schedule;
  if (previous !== undefined && schedule?.isZoneDefaulted === true && schedule.timeZone !== previous.timeZone)
    return { kind: "time-zone-conflict", stored: previous.timeZone, given: schedule.timeZone };
  const isMonitored = overdueAfterMs !== undefined;
  const rejection = isMonitored ? declareJob(state, claim, name, { ...command, overdueAfterMs }) : undefined;
  const verdict = checkDue(state, name, command);
  if (verdict !== "due" && typeof verdict === "string") {
    if (known !== undefined && schedule !== undefined && !oldRulesOf(state).staleRunsKeepWaiting) {
      // The leader rejects this run, so it must leave no trace.
      if (previous !== undefined && !isSameSchedule(previous, schedule)) state.jobs.set(name, known);
      else if (verdict === "superseded") countSuperseded(state, name, schedule.wallMs);
    }
    return { kind: "attempt", claim, name, isDue: false, skip: verdict, unmonitored: rejection, previous };
  }
  // An attempt that cannot reserve its record starts too, so that its client can report the failure. If it is
  // neither monitored nor a step, the end of its hold says all about it.
  const jobName = isMonitored && rejection === undefined ? name : undefined;
  const quota = isMonitored || command.isStep ? open(state, claim, command, jobName) : undefined;
  if (verdict !== "due") return verdict;
  return { kind: "attempt", claim, name, isDue: true, unmonitored: rejection ?? quota, previous };
}

/** Creates or updates the job's record. Returns the reason if the attempt cannot count for it. */
function declareJob(
  state: MachineState,
  claim: Claim,
  name: string,
  command: StartAttemptCommand & { readonly overdueAfterMs: number },
): Outcome | undefined {
  const job = jobRecordFor(state, claim, name, command);
  if ("kind" in job) return job;
  if (command.schedule === undefined && job.schedule !== undefined) return { kind: "job-scheduled" };
  const schedule = command.schedule && scheduleAfterStart(job.schedule, command.schedule, state);
  state.jobs.set(name, schedule === undefined ? job : { ...job, schedule, running: undefined });
  return undefined;
}

/** The lock remembers a schedule's keys too, so a job without a record still runs once per key. */
function checkDue(state: MachineState, name: string, command: StartAttemptCommand): Verdict {
  const { sessionId, claimId, key = "", schedule, marker } = command;
  const hold = { sessionId, claimId, name };
  if (schedule === undefined) return marker === undefined ? "due" : checkMarker(state, hold, marker);
  const { wallMs, isRerun, noteBytesMax: bytesMax } = schedule;
  const { doneWallMs = 0 } = state.jobs.get(name)?.schedule ?? {};
  if (isRerun || wallMs > doneWallMs)
    return checkMarker(state, hold, { text: key, isKey: true, bytesMax }, isRerun);
  if (wallMs === doneWallMs) return "done";
  return hasKey(state.notes.get(noteNameOf(state, name))?.keys, key) ? "done-earlier" : "superseded";
}

/** Records the attempt's start, unless it is known. Returns the quota that prevents this, if any. */
function open(
  state: MachineState,
  claim: Claim,
  start: Pick<StartAttemptCommand, "attemptId" | "isStep" | "key" | "leaseRef" | "schedule">,
  jobName: string | undefined,
): Outcome | undefined {
  const { attemptId: id, isStep, key, leaseRef, schedule } = start;
  if (attemptsOf(state, claim).some((known) => known.id === id)) return undefined;
  endReleased(state, claim.id);
  const session = leaseRef === undefined ? undefined : state.sessionsByRef.get(leaseRef);
  const lease = session?.end === undefined && session?.realm === claim.session.realm ? session : undefined;
  const attempt: Attempt = {
    id,
    jobName,
    key,
    occurrence: schedule && { wallMs: schedule.wallMs, nextWallMs: schedule.nextWallMs },
    host: (lease ?? claim.session).label,
    startedWallMs: state.wallMs,
    startedRevision: state.revision,
    isStep,
    leaseRef: lease?.ref,
    isRecorded: false,
    end: undefined,
  };
  return maybeAddAttempt(state, claim, attempt) ? undefined : { kind: "attempts-full" };
}

export function reportJob(state: MachineState, command: ReportJobCommand): Outcome {
  const claim = ownLiveClaim(state, command);
  if ("kind" in claim) return claim;
  if (claim.state !== "held") return { kind: "not-a-job", claim };
  const { sessionId, claimId, attemptId, report, name, marker } = command;
  if (attemptId === undefined) {
    recordStep(state, claim, report);
    return { kind: "job-reported", claim };
  }
  // If the start is still in flight, it must find the attempt ended.
  open(
    state,
    claim,
    { attemptId, isStep: true, key: report.key, leaseRef: undefined, schedule: undefined },
    undefined,
  );
  const findAttempt = (): Attempt | undefined => attemptsOf(state, claim).find(({ id }) => id === attemptId);
  // A delayed duplicate must not undo a rollback of the number.
  if (marker !== undefined && findAttempt()?.isRecorded !== true) {
    const rejection = recordMarker(state, { sessionId, claimId, name }, marker, attemptId);
    if (rejection !== undefined) return rejection;
  }
  const attempt = findAttempt();
  if (attempt === undefined || isOpen(attempt)) {
    if (attempt?.jobName === undefined) countManualRun(state, claim, report, attempt);
    if (attempt === undefined) combineReport(state, claim.id, report);
    else endAttempt(state, claim.id, attempt, report);
  }
  return { kind: "job-reported", claim };
}
