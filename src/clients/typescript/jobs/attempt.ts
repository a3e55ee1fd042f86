/**
 * One attempt under a hold, for the library and the CLI: its start, its lease, and the fields that tie its report
 * to that start.
 */
import { jobErrorBytesMax } from "../../../api/names.ts";
import type { ScheduleBody } from "../../../api/schemas.ts";
import type { AttemptStartView } from "../../../api/types.ts";
import { present } from "../../../base/assert.ts";
import { isUnsuccessful } from "../../../base/job-outcomes.ts";
import type { OutcomeReport } from "../protocol/outcome-reports.ts";
import { defaultTimeoutMs } from "../routing/requests.ts";
import type { SendRequest } from "../routing/try.ts";
import type { ClientSession } from "../session/session.ts";
import { randomHex } from "../transport/host.ts";
import { type ApiResponse, problemOf, unknownFieldOf, viewOf } from "../values/responses.ts";

/** How often a monitored step shows that it is alive. */
const stepRenewalMs = 1_000;

export interface AttemptPlan {
  readonly lock: string | undefined;
  /** The cluster decides whether `jobKey`, `jobNumber` or the scheduled time is due. */
  readonly once?: true | undefined;
  readonly jobKey?: string | undefined;
  readonly jobNumber?: number | undefined;
  readonly overdueAfterMs?: number | undefined;
  readonly schedule?: ScheduleBody | undefined;
}

export type AttemptStart =
  | ({ readonly kind: "started" } & Omit<AttemptStartView, "claimId">)
  /** `once` needs lock machine version 15, and so every member on 0.9.0 or later. */
  | { readonly kind: "unsupported" }
  | { readonly kind: "rejected"; readonly response: ApiResponse };

/** Limits how long monitoring can delay a job. */
export function startJobTimeoutMs(clientTimeoutMs = defaultTimeoutMs): number {
  return Math.max(clientTimeoutMs, 3_000);
}

export class JobAttempt {
  readonly #session: ClientSession;
  readonly #claimId: string;
  readonly #isStep: boolean;
  #id: string | undefined;
  #isConfirmed = false;
  /** The fields with which a report records the job as done. */
  #marker: Pick<AttemptPlan, "lock" | "once" | "jobKey" | "jobNumber"> | undefined;
  #lease: ClientSession | undefined;
  #cancelRenewal: (() => void) | undefined;

  constructor(session: ClientSession, claimId: string, isStep: boolean) {
    this.#session = session;
    this.#claimId = claimId;
    this.#isStep = isStep;
  }

  /** True if the cluster has, or may have, recorded the start under an ID. */
  get hasId(): boolean {
    return this.#id !== undefined;
  }

  /** The ID, once the cluster has confirmed the start. */
  get confirmedId(): string | undefined {
    return this.#isConfirmed ? this.#id : undefined;
  }

  /** Rejects if `send` does. May be repeated. The caller must call `close` in any case. */
  async start(send: SendRequest, plan: AttemptPlan, signal?: AbortSignal): Promise<AttemptStart> {
    const { lock, once, jobKey, jobNumber, overdueAfterMs, schedule } = plan;
    const [sessionId, claimId, step] = [this.#session.id, this.#claimId, this.#isStep];
    this.#id ??= randomHex(this.#session.clock.host, 8);
    // Without a lease, a killed step is noticed only when the hold ends.
    if (step && (overdueAfterMs ?? schedule) !== undefined && this.#lease === undefined) {
      this.#lease = await this.#session.openSibling(signal).catch(() => undefined);
      this.#scheduleRenewal();
    }
    const body = { ...plan, attemptId: this.#id, step, leaseRef: this.#lease?.ref };
    const response = await send({
      method: "POST",
      path: `/v1/claims/${claimId}:start-attempt`,
      sessionId,
      body,
    });
    const view = viewOf<AttemptStartView>(response);
    this.#isConfirmed = view !== undefined;
    if (view !== undefined) {
      this.#marker = once && { lock, once, jobKey: view.jobKey ?? jobKey, jobNumber };
      return { kind: "started", ...view };
    }
    const problem = problemOf(response);
    const isUnsupported = once && (problem.reason === "version" || unknownFieldOf(problem) !== undefined);
    return isUnsupported ? { kind: "unsupported" } : { kind: "rejected", response };
  }

  /** Reports the success of a job that was due, which records it as done. Idempotent. */
  record(send: SendRequest, exitCode?: number): Promise<ApiResponse> {
    const marker = present(this.#marker, "start of a run-once job");
    return send({
      method: "POST",
      path: `/v1/claims/${this.#claimId}:report`,
      sessionId: this.#session.id,
      body: { outcome: "succeeded", attemptId: this.#id, exitCode, ...marker },
    });
  }

  /** Adds the ID, and the reason for a failure if the cluster can store it. */
  ownReport(report: OutcomeReport, error?: string): OutcomeReport {
    const isKept = this.#isConfirmed && isUnsuccessful(report.outcome) && error !== undefined;
    return { ...report, attemptId: this.#id, ...(isKept && { error: error.slice(-jobErrorBytesMax) }) };
  }

  /** Renews the lease early. The cluster tells a parallel step from a retry by this sign of life. */
  #scheduleRenewal(): void {
    const lease = this.#lease;
    if (lease === undefined || lease.isOver) return;
    const renew = (): void => void lease.verify().then(() => this.#scheduleRenewal());
    this.#cancelRenewal = lease.clock.host.after(stepRenewalMs, renew, true);
  }

  /** Ends the lease. An attempt that has not reported by now is lost. */
  async close(): Promise<void> {
    this.#cancelRenewal?.();
    await this.#lease?.close();
  }
}
