/** Renders a monitored job. */
import type { JobRunView, JobView } from "../../../../api/types.ts";
import type { JobRun } from "../../../../core/locks/jobs/job-records.ts";
import {
  type JobStatus,
  jobStateOf,
  overdueAtOf,
  runningSinceOf,
} from "../../../../core/locks/jobs/job-state.ts";
import { scheduleKeyOf } from "../../../schedules/schedule.ts";
import { wallTime } from "./views.ts";

const runningMax = 14;

export function jobView(job: JobStatus, nowWallMs: number): JobView {
  const { name, overdueAfterMs, failures, lastSuccessWallMs, schedule } = job;
  const runs = job.runs.toReversed().map(runView);
  const [last] = runs;
  const runningSince = runningSinceOf(job);
  const running = job.attempts.slice(-runningMax).map(({ id, host, key, startedWallMs }) => ({
    attemptId: id,
    host,
    ...(key !== undefined && { jobKey: key }),
    startedAt: wallTime(startedWallMs),
  }));
  return {
    name,
    state: jobStateOf(job, nowWallMs),
    overdueAfterMs,
    overdueAt: wallTime(overdueAtOf(job)),
    ...(schedule && {
      schedule: {
        expression: schedule.expression,
        timeZone: schedule.timeZone,
        dueAt: wallTime(schedule.dueWallMs),
        ...(schedule.doneWallMs !== undefined && { doneKey: scheduleKeyOf(schedule.doneWallMs) }),
        ...(schedule.superseded && {
          superseded: schedule.superseded.count,
          supersededKey: scheduleKeyOf(schedule.superseded.wallMs),
        }),
      },
    }),
    ...(lastSuccessWallMs !== undefined && { lastSuccessAt: wallTime(lastSuccessWallMs) }),
    ...(last && { lastOutcome: last.outcome, lastDurationMs: last.durationMs }),
    failures,
    ...(runningSince !== undefined && { runningSince: wallTime(runningSince) }),
    ...(running.length > 0 && { running: running.toReversed() }),
    runs,
  };
}

function runView({ outcome, cause, exitCode, startedWallMs, endedWallMs, details }: JobRun): JobRunView {
  const { attemptId, key, host, isManual, error } = details ?? {};
  return {
    outcome,
    ...(cause !== undefined && { cause }),
    ...(exitCode !== undefined && { exitCode }),
    startedAt: wallTime(startedWallMs),
    durationMs: endedWallMs - startedWallMs,
    ...(attemptId !== undefined && { attemptId }),
    ...(key !== undefined && { jobKey: key }),
    ...(host !== undefined && { host }),
    ...(isManual && { manual: true }),
    ...(error !== undefined && { error }),
  };
}
