/** Starts a run's attempt, learns whether its job is due, and reports the outcome. */
import { assert, present } from "../../base/assert.ts";
import type { Hold } from "../../clients/typescript/acquire/index.ts";
import {
  type AttemptPlan,
  type AttemptStart,
  type EnclosingClaims,
  JobAttempt,
  type JobPolicy,
  jobPolicyOf,
  startJobTimeoutMs,
} from "../../clients/typescript/jobs/index.ts";
import {
  type OutcomeReport,
  type ReportLimits,
  releaseWithReport,
  reportStep,
} from "../../clients/typescript/protocol/index.ts";
import type { ClientSession } from "../../clients/typescript/session/index.ts";
import { type ApiResponse } from "../../clients/typescript/values/index.ts";
import { apiFailure } from "../api-failure.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import type { HttpClient } from "../http-client.ts";
import { recordOnce } from "./note-markers.ts";
import { checkByNote, noteHoldOf, notStarted, reportSkip, type Skip } from "./once.ts";
import type { OnceMarker, RunPlan } from "./plan.ts";
import type { RunReport } from "./report.ts";

interface MonitoringParts {
  readonly plan: RunPlan;
  readonly enclosing: EnclosingClaims;
  readonly client: HttpClient;
  readonly report: RunReport;
}

export class Monitoring {
  readonly #parts: MonitoringParts;
  readonly #session: ClientSession;
  readonly #hold: Hold;
  readonly #policy: JobPolicy;
  readonly attempt: JobAttempt;
  /** What a success records. A scheduled job gets it from `start`. */
  #marker: OnceMarker | undefined;
  /** True if the cluster is below lock machine version 15. */
  #usesNotes = false;
  /** The lock's note when the job was found due. Another step may have written it since the grant. */
  note: string | undefined;
  /** True once the job's record has reported its success. */
  hasReported = false;
  /** The end of the command's stderr, or why it did not start. */
  error: string | undefined;

  constructor(parts: MonitoringParts, session: ClientSession, hold: Hold) {
    this.#parts = parts;
    this.#session = session;
    this.#hold = hold;
    this.#policy = jobPolicyOf(hold.facts, hold.claimId, parts.enclosing);
    this.#marker = parts.plan.once;
    this.attempt = new JobAttempt(
      session,
      hold.claimId,
      this.#policy.report !== "release" && this.#isAnnounced,
    );
  }

  get marker(): OnceMarker | undefined {
    return this.#marker;
  }

  get isMonitored(): boolean {
    const { overdueAfterMs, schedule } = this.#parts.plan;
    return schedule !== undefined || (overdueAfterMs !== undefined && this.#policy.canStartAttempt);
  }

  get #isAnnounced(): boolean {
    return this.isMonitored || this.#policy.report === "step";
  }

  /**
   * Starts the attempt, and returns false if the job is done. Unless the run has a key, a number or a schedule,
   * rejects only if `signal` is aborted.
   */
  async start(signal: AbortSignal, isShared: boolean): Promise<boolean> {
    const { plan, client, report } = this.#parts;
    const { name, once: marker, schedule } = plan;
    const request: HttpClient["request"] = (apiRequest) => client.request({ ...apiRequest, signal });
    const overdueAfterMs = this.isMonitored ? plan.overdueAfterMs : undefined;
    const [lock = ""] = this.#hold.names;
    const common = { lock, overdueAfterMs, schedule };
    let skip: Skip | undefined;
    if ((marker ?? schedule) === undefined) await this.#announce(common, signal);
    else {
      const key = marker?.number === undefined ? { jobKey: marker?.note } : { jobNumber: marker.number };
      const start = await this.attempt.start(request, { ...common, ...key, once: true }, signal);
      this.#usesNotes = start.kind === "unsupported";
      skip = this.#usesNotes ? await this.#startByNote(common, request, signal) : this.#handleStart(start);
    }
    if (skip === undefined) return true;
    if (schedule === undefined) reportSkip(report, skip, isShared);
    else {
      const text = `skipped: ${skip.marker.note} is already done; --rerun runs it anyway`;
      report.hint("skipped", text, { lock: name, note: skip.note });
    }
    return false;
  }

  /** Returns undefined if the job is due. Throws CliError unless the cluster has decided that. */
  #handleStart(start: AttemptStart): Skip | undefined {
    const { plan, report } = this.#parts;
    if (start.kind === "rejected") throw notStarted(apiFailure(start.response));
    assert(start.kind === "started", "only a start with `once` can be unsupported");
    const { due, jobKey, reason = "done", note = "", warnings } = start;
    for (const { code, message } of warnings) report.warn(code, `warning: ${message}`, { lock: plan.name });
    if (jobKey !== undefined) this.#marker = { note: jobKey, number: undefined };
    this.note = start.note;
    if (due) return undefined;
    return { lock: this.#hold.names[0] ?? "", marker: present(this.#marker, "skipped job"), reason, note };
  }

  /** Starts an attempt that decides nothing. If that fails, the command runs unmonitored. */
  async #announce(attemptPlan: AttemptPlan, signal: AbortSignal): Promise<void> {
    if (!this.#isAnnounced) return;
    const { plan, client, report } = this.#parts;
    const timeoutMs = startJobTimeoutMs();
    const send: HttpClient["request"] = (request) => client.request({ ...request, timeoutMs, signal });
    try {
      this.#handleStart(await this.attempt.start(send, attemptPlan, signal));
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      const text = `warning: ${plan.name} runs without monitoring: ${error.failure.detail}`;
      if (this.isMonitored) report.warn("unmonitored", text, { lock: plan.name });
    }
  }

  /** Below lock machine version 15, the cluster decides only for a schedule, and compares no zone rules. */
  async #startByNote(
    { schedule: given, ...common }: AttemptPlan,
    request: HttpClient["request"],
    signal: AbortSignal,
  ): Promise<Skip | undefined> {
    if (given !== undefined) {
      const { utcOffsetSeconds: _offset, timeZoneRules: _rules, ...schedule } = given;
      return this.#handleStart(await this.attempt.start(request, { ...common, schedule }, signal));
    }
    const marker = present(this.#marker, "key or number");
    await this.#announce({ ...common, jobKey: marker.note }, signal);
    return checkByNote(request, noteHoldOf(this.#session, this.#hold), marker);
  }

  /** Records a job that was due as done. Idempotent. */
  async record(limits: ReportLimits): Promise<ApiResponse> {
    const send: HttpClient["request"] = (request) => this.#parts.client.request({ ...request, ...limits });
    const marker = present(this.#marker, "key or number");
    if (this.#usesNotes)
      return recordOnce(send, noteHoldOf(this.#session, this.#hold), marker, this.attempt.confirmedId);
    const response = await this.attempt.record(send, exitCodes.ok);
    this.hasReported = response.status === 200;
    return response;
  }

  /** Adds what identifies the attempt. */
  complete(report: OutcomeReport): OutcomeReport {
    const error = this.#parts.plan.keepsStderr ? this.error : undefined;
    return this.attempt.ownReport({ ...report, jobKey: this.#marker?.note }, error);
  }

  /** Sends the report once, in the release if the run owns the hold. */
  send(report: OutcomeReport, limits: ReportLimits): Promise<ApiResponse> {
    const { claimId } = this.#hold;
    const send = this.#policy.report === "release" ? releaseWithReport : reportStep;
    return send(
      this.#parts.client.request,
      { sessionId: this.#session.id, claimId },
      this.complete(report),
      limits,
    );
  }

  /** Like `send`, but only if the hold's policy calls for a report. Never rejects. */
  async maybeSend(report: OutcomeReport, timeoutMs: number): Promise<void> {
    if (this.#policy.report !== "release" && !this.#isAnnounced) return;
    await this.send(report, { timeoutMs }).catch(() => undefined);
  }
}
