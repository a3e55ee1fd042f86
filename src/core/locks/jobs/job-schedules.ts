/** Tracks the scheduled times for which a job has succeeded and is due. The leader computes the times themselves. */
import type { Occurrence, ScheduledStart } from "../commands.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { MachineState } from "../records.ts";
import type { Job, JobSchedule } from "./job-records.ts";

/** A recorded time that is further ahead than this came from a wrong clock. */
export const futureMsMax = 600_000;

/** Returns the job's schedule once a run has started. */
export function scheduleAfterStart(
  known: JobSchedule | undefined,
  { expression, timeZone, wallMs, nextWallMs }: ScheduledStart,
  { wallMs: nowWallMs, version }: Pick<MachineState, "wallMs" | "version">,
): JobSchedule {
  // A success in the future would suppress every run until then.
  if (known === undefined || (known.doneWallMs ?? 0) > nowWallMs + futureMsMax)
    return { expression, timeZone, dueWallMs: nextWallMs, doneWallMs: undefined };
  const { doneWallMs = 0 } = known;
  // This run has waited so long that a later one has succeeded.
  if (nextWallMs <= doneWallMs) return known;
  // The due time moves only if the schedule has changed, and is never postponed while a run is owed.
  const dueWallMs = wallMs <= doneWallMs ? nextWallMs : Math.min(known.dueWallMs, nextWallMs);
  const next = { ...known, expression, timeZone, dueWallMs };
  const isChange = !oldRulesOf({ version }).staleRunsKeepWaiting && !isSameSchedule(known, next);
  return isChange ? { ...next, inheritedWallMs: doneWallMs } : next;
}

type ScheduleName = Pick<JobSchedule, "expression" | "timeZone">;

export function isSameSchedule(a: ScheduleName, b: ScheduleName): boolean {
  return a.expression === b.expression && a.timeZone === b.timeZone;
}

/** Records that a run for this scheduled time was superseded. Other hosts' runs for the same time count once. */
export function countSuperseded({ jobs }: MachineState, name: string, wallMs: number): void {
  const job = jobs.get(name);
  const known = job?.schedule?.superseded ?? { count: 0, wallMs: 0 };
  if (job?.schedule === undefined || wallMs <= known.wallMs) return;
  jobs.set(name, { ...job, schedule: { ...job.schedule, superseded: { count: known.count + 1, wallMs } } });
}

/** Records a success for a scheduled time. */
export function withDone(job: Job, occurrence: Occurrence | undefined): Job {
  const { schedule } = job;
  if (schedule === undefined || occurrence === undefined) return job;
  const { wallMs: doneWallMs, nextWallMs: dueWallMs } = occurrence;
  return doneWallMs <= (schedule.doneWallMs ?? 0)
    ? job
    : { ...job, schedule: { ...schedule, doneWallMs, dueWallMs } };
}
