/** Reports how the work under a hold has ended. */
import type { JobOutcome, TerminationCause } from "../../../base/job-outcomes.ts";
import type { SendRequest } from "../routing/try.ts";
import type { ApiResponse } from "../values/responses.ts";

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
  const body = { ...report, attemptId: undefined };
  return send({ method: "DELETE", path: `/v1/claims/${claimId}`, sessionId, body, ...limits });
}
