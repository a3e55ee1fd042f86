/** Reports a run's attempt to the cluster. Monitoring never keeps a command from running. */
import type { JobsView } from "../../api/types.ts";
import { isUnsuccessful } from "../../base/job-outcomes.ts";
import type { Hold } from "../../clients/typescript/acquire/index.ts";
import {
  type JobReport,
  releaseWithReport,
  reportStep,
  startJob,
  startJobTimeoutMs,
} from "../../clients/typescript/protocol/index.ts";
import type { ClientSession } from "../../clients/typescript/session/index.ts";
import { viewOf } from "../../clients/typescript/values/index.ts";
import { detailOf } from "../api-failure.ts";
import { CliError } from "../exit-codes.ts";
import type { HttpClient } from "../http-client.ts";
import type { RunPlan } from "./plan.ts";
import type { RunReport } from "./report.ts";

interface MonitoringParts {
  readonly plan: RunPlan;
  readonly client: HttpClient;
  readonly report: RunReport;
}

/** Starts an attempt of a monitored job, or warns. Rejects only if `signal` is aborted. */
export async function startAttempt(
  { plan, client, report }: MonitoringParts,
  session: ClientSession,
  { claimId, policy }: Hold,
  signal: AbortSignal,
): Promise<void> {
  if (plan.overdueAfterMs === undefined || !policy.canStartAttempt) return;
  const limits = { timeoutMs: startJobTimeoutMs(), signal };
  const why = await startJob(
    client.request,
    { sessionId: session.id, claimId },
    { overdueAfterMs: plan.overdueAfterMs, step: policy.report !== "release" },
    limits,
  ).then(
    (response) => {
      if (response.status === 200) return undefined;
      return response.status === 404 ? "the cluster runs a release before 0.5.0" : detailOf(response);
    },
    (error: unknown) => {
      if (error instanceof CliError) return error.failure.detail;
      throw error;
    },
  );
  if (why !== undefined)
    report.warn("unmonitored", `warning: ${plan.name} runs without monitoring: ${why}`, { lock: plan.name });
}

/** Sends the report once, as the hold's policy requires. Never rejects, but returns false if a retry could help. */
export async function sendReport(
  { plan, client }: MonitoringParts,
  session: ClientSession,
  { claimId, name, policy }: Hold,
  jobReport: JobReport,
  timeoutMs: number,
): Promise<boolean> {
  const isMonitored = plan.overdueAfterMs !== undefined;
  if (policy.report === "none" || (policy.report === "step-if-monitored" && !isMonitored)) return true;
  // The report would end the attempt of a monitored step, which is still running or has been killed.
  const isOtherStep = policy.report === "step" && !isMonitored;
  if (isOtherStep && !isUnsuccessful(jobReport.outcome) && (await mayHaveAttempt(client, name, timeoutMs)))
    return true;
  const send = policy.report === "release" ? releaseWithReport : reportStep;
  const report = { ...jobReport, jobKey: plan.once?.note };
  return send(client.request, { sessionId: session.id, claimId }, report, { timeoutMs }).then(
    ({ status }) => status < 500,
    () => false,
  );
}

async function mayHaveAttempt(client: HttpClient, name: string, timeoutMs: number): Promise<boolean> {
  const path = `/v1/jobs?${new URLSearchParams({ prefix: name, limit: "1000" }).toString()}`;
  const response = await client.request({ method: "GET", path, timeoutMs }).catch(() => undefined);
  if (response === undefined) return true;
  const jobs = viewOf<JobsView>(response)?.items ?? [];
  return jobs.some((job) => job.name === name && job.runningSince !== undefined);
}
