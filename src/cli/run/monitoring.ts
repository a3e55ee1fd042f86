/** Reports a run's attempt to the cluster. Monitoring never keeps a command from running. */
import type { ClientSession } from "../../clients/typescript/cli-claims.ts";
import {
  type JobReport,
  releaseWithReport,
  reportStep,
  startJob,
} from "../../clients/typescript/cli-claims.ts";
import { detailOf } from "../api-failure.ts";
import { type HeldClaim, outlivesCommand } from "../claims.ts";
import { CliError } from "../exit-codes.ts";
import type { HttpClient } from "../http-client.ts";
import type { RunPlan } from "./plan.ts";
import type { RunReport } from "./report.ts";

interface MonitoringParts {
  readonly plan: RunPlan;
  readonly client: HttpClient;
  readonly report: RunReport;
}

const startMsMax = 5_000;

/** Starts an attempt of a monitored job, or warns. Rejects only if `signal` is aborted. */
export async function startAttempt(
  { plan, client, report }: MonitoringParts,
  session: ClientSession,
  { hold: { claimId } }: HeldClaim,
  signal: AbortSignal,
): Promise<void> {
  if (plan.overdueAfterMs === undefined) return;
  const limits = { timeoutMs: startMsMax, signal };
  const why = await startJob(
    client.request,
    { sessionId: session.id, claimId },
    plan.overdueAfterMs,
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

/** Sends the report once, with a release unless the hold outlives the command. Never rejects. */
export async function sendReport(
  { plan, client }: MonitoringParts,
  session: ClientSession,
  { hold: { claimId }, ownership }: HeldClaim,
  jobReport: JobReport,
  timeoutMs: number,
): Promise<void> {
  // An enclosing run reports its own outcome, which is not that of each command inside it.
  if (ownership === "enclosing-hold" && !session.isNamedHolder && plan.overdueAfterMs === undefined) return;
  const send = outlivesCommand(ownership) ? reportStep : releaseWithReport;
  const report = { ...jobReport, jobKey: plan.once?.note };
  await send(client.request, { sessionId: session.id, claimId }, report, { timeoutMs }).catch(() => {});
}
