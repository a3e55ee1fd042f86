/**
 * The series that name a monitored job. They are rendered for each scrape, outside the shared registry, because
 * callers may read different names.
 */
import { Gauge, Registry } from "prom-client";
import { isOverdue, type JobStatus, runningSinceOf } from "../../core/locks/job-state.ts";
import { type MetricName, metricCatalog, metricPrefix } from "./catalog.ts";

/** Each returns undefined if the job has no such series yet. */
const values = {
  job_overdue: (job, nowWallMs) => Number(isOverdue(job, nowWallMs)),
  job_failures: ({ failures }) => failures,
  job_running: (job) => Number(runningSinceOf(job) !== undefined),
  job_last_success_timestamp_seconds: ({ lastSuccessWallMs }) =>
    lastSuccessWallMs && lastSuccessWallMs / 1_000,
  job_last_duration_seconds: ({ runs }) => {
    const last = runs.at(-1);
    return last && (last.endedWallMs - last.startedWallMs) / 1_000;
  },
} satisfies Partial<Record<MetricName, (job: JobStatus, nowWallMs: number) => number | undefined>>;

export function isJobMetric(name: MetricName): boolean {
  return Object.hasOwn(values, name);
}

export function renderJobMetrics(jobs: readonly JobStatus[], nowWallMs: number): Promise<string> {
  const registry = new Registry();
  for (const name of Object.keys(values) as (keyof typeof values)[]) {
    const { help } = metricCatalog[name];
    const gauge = new Gauge({ name: metricPrefix + name, help, labelNames: ["lock"], registers: [registry] });
    for (const job of jobs) {
      const value = values[name](job, nowWallMs);
      if (value !== undefined) gauge.set({ lock: job.name }, value);
    }
  }
  return registry.metrics();
}
