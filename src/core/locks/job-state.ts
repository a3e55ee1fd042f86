/** Derives a monitored job's state. The caller supplies the wall clock, because an outage counts as time. */
import type { Job } from "./records.ts";

/** Most urgent first. */
export const jobStates = ["overdue", "failing", "running", "ok"] as const;

export type JobState = (typeof jobStates)[number];

/** Returns the time after which the job is overdue, unless it succeeds before then. */
export function overdueAtOf({ lastSuccessWallMs, createdWallMs, overdueAfterMs }: Job): number {
  return (lastSuccessWallMs ?? createdWallMs) + overdueAfterMs;
}

export function jobStateOf(job: Job, nowWallMs: number): JobState {
  if (nowWallMs > overdueAtOf(job)) return "overdue";
  if (job.failures > 0) return "failing";
  return job.running === undefined ? "ok" : "running";
}
