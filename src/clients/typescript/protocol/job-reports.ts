/** Reports that a job's attempt has started, and how it ended. Older nodes get what they understand. */
import type { JobOutcome, TerminationCause } from "../../../base/job-outcomes.ts";
import { defaultTimeoutMs } from "../routing/requests.ts";
import type { SendRequest } from "../routing/try.ts";
import type { ApiResponse } from "../values/responses.ts";
import { sendWithFallback } from "./older-nodes.ts";

export interface OutcomeReport {
  readonly outcome: JobOutcome;
  readonly cause?: TerminationCause | undefined;
  readonly jobKey?: string | undefined;
  /** The command's own exit code. */
  readonly exitCode?: number | undefined;
  /** Not sent in a release, which ends the attempt of the hold's owner. */
  readonly attemptId?: string | undefined;
  readonly error?: string | undefined;
}

export interface ReportedHold {
  readonly sessionId: string;
  readonly claimId: string;
}

export interface ReportLimits {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

/** Limits how long monitoring can delay a job. */
export function startJobTimeoutMs(clientTimeoutMs = defaultTimeoutMs): number {
  return Math.max(clientTimeoutMs, 3_000);
}

export function startJob(
  send: SendRequest,
  { sessionId, claimId }: ReportedHold,
  attempt: { readonly overdueAfterMs: number; readonly step?: boolean },
): Promise<ApiResponse> {
  const path = `/v1/claims/${claimId}:start-job`;
  return send({ method: "POST", path, sessionId, body: attempt });
}

/** Reports on a hold that continues. */
export function reportStep(
  send: SendRequest,
  { sessionId, claimId }: ReportedHold,
  report: OutcomeReport,
  limits: ReportLimits,
): Promise<ApiResponse> {
  const path = `/v1/claims/${claimId}:report`;
  return send({ method: "POST", path, sessionId, body: { ...report }, ...limits });
}

export function releaseWithReport(
  send: SendRequest,
  { sessionId, claimId }: ReportedHold,
  report: OutcomeReport,
  limits: ReportLimits,
): Promise<ApiResponse> {
  const request = { method: "DELETE", path: `/v1/claims/${claimId}`, sessionId, ...limits } as const;
  // Release 0.4.0 accepts only the exit code, and earlier ones accept neither.
  return sendWithFallback(
    send,
    { ...request, body: { ...report, attemptId: undefined } },
    { ...request, body: { exitCode: report.exitCode } },
    request,
  );
}
