/**
 * One run of a library job under its hold: starts the attempt, works if the job is due, and reports the outcome.
 * A success is always recorded before the release, or the next holder would repeat the job.
 */
import type { AttemptStartView } from "../../../api/types.ts";
import { errorMessageOf } from "../../../base/error-message.ts";
import type { Hold } from "../acquire/hold.ts";
import type { LockOptions, Work, WorkOptions } from "../acquire/options.ts";
import { sendReport, type WorkFailure } from "../acquire/outcome.ts";
import type { HeldWork } from "../calls/held-work.ts";
import type { Claims } from "../protocol/claims.ts";
import type { SendRequest } from "../routing/try.ts";
import { retryUntilFinal } from "../session/finishing.ts";
import { sleep, untilAborted } from "../transport/abort.ts";
import { LockLostError, NotAcquiredError, NotRecordedError, RefusedError } from "../values/errors.ts";
import { type ApiResponse, problemOf } from "../values/responses.ts";
import { warnOnce } from "../values/warn-once.ts";
import { type AttemptPlan, JobAttempt, startJobTimeoutMs } from "./attempt.ts";
import { type JobEnd, jobDeliveryOf, jobOutcomeOf } from "./outcome.ts";

export type OnceResult<T> =
  | { readonly ran: true; readonly result: T }
  /** `note` is the lock's note. With `newer`, that is the highest number of any successful job. */
  | { readonly ran: false; readonly note: string };

export type StartPlan = Omit<AttemptPlan, "lock">;
type Started = Omit<AttemptStartView, "claimId">;

/** A new cluster raises its version only once its leader has connected to every member. */
const versionRetryMs = 5_000;
const versionPauseMs = 200;

export class JobRun {
  readonly hold: Hold;
  /** True while the job has not been granted its guard lock, so that there is no attempt to report. */
  lacksGuard = false;
  readonly #lock: string;
  readonly #options: WorkOptions & Pick<LockOptions, "signal">;
  readonly #attempt: JobAttempt;
  #isMonitored = false;
  /** The cluster has not said whether the job is due, so no work has run. */
  #hasStartFailed = false;
  /** The work has returned normally, but its caller had canceled it. */
  #isCanceled = false;
  #once: JobEnd["once"];

  constructor(hold: Hold, options: WorkOptions & Pick<LockOptions, "signal">) {
    this.hold = hold;
    this.#lock = hold.names[0] ?? "";
    this.#options = options;
    this.#attempt = new JobAttempt(hold.session, hold.claimId, hold.policy.releasedBy !== "caller");
  }

  /** Makes `run` the work of the hold's call. */
  asWork<T>(run: () => Promise<T>): HeldWork<T> {
    return {
      run,
      report: (failure) => (this.lacksGuard ? undefined : this.#report(failure)),
      omission: () => (this.#hasStartFailed ? "start-failed" : this.#once?.isSkipped ? "skipped" : undefined),
    };
  }

  /** Runs monitored work. If the cluster does not confirm its start, it runs unmonitored, with a warning. */
  async monitor<T>(overdueAfterMs: number, work: Work<T>): Promise<T> {
    await this.#start({ overdueAfterMs }).catch((error: unknown) => {
      if (error instanceof LockLostError) throw error;
      warnOnce(`the job ${this.hold.name} runs without monitoring: ${errorMessageOf(error)}`);
    });
    return this.#call(work);
  }

  /** Runs the work if the cluster says that it is due, and records its success. */
  async runIfDue<T>(plan: StartPlan, work: Work<T>): Promise<OnceResult<T>> {
    const { hold } = this;
    hold.jobKey = plan.jobKey ?? plan.jobNumber?.toString();
    const start = await this.#start({ ...plan, once: true }).catch((error: unknown) => {
      this.#hasStartFailed = true;
      this.#once = { isSkipped: error instanceof NotAcquiredError };
      throw error;
    });
    hold.jobKey ??= start.jobKey;
    this.#once = { isSkipped: !start.due };
    hold.updateNote(this.#lock, start.note ?? "");
    if (!start.due) return { ran: false, note: hold.note };
    const result = await this.#call(work);
    hold.assertHeld();
    if (this.#isCanceled) throw new NotRecordedError(hold.name, canceledError(this.#options.signal));
    await this.#record().catch((error: Error) => {
      throw new NotRecordedError(hold.name, error);
    });
    return { ran: true, result };
  }

  async #start(plan: StartPlan): Promise<Started> {
    const { hold } = this;
    const { claims, clock } = hold.session;
    this.#isMonitored = (plan.overdueAfterMs ?? plan.schedule) !== undefined;
    const send = startSenderOf(claims, plan.once === true);
    const untilMs = clock.now() + versionRetryMs;
    for (;;) {
      const start = await this.#attempt.start(send, { ...plan, lock: this.#lock });
      if (start.kind === "rejected") throw await startFailureOf(hold, start.response);
      if (start.kind === "started") {
        for (const { code, message } of start.warnings) warnOnce(message, `${code} ${hold.name}`);
        return start;
      }
      if (clock.now() >= untilMs) throw unsupportedError();
      await sleep(versionPauseMs, undefined, clock.host);
    }
  }

  async #call<T>(work: Work<T>): Promise<T> {
    // The lease may have expired during the start.
    this.hold.assertHeld();
    const { signal } = this.#options;
    signal?.throwIfAborted();
    const result = await work(this.hold);
    this.#isCanceled = signal?.aborted === true;
    return result;
  }

  /** Retries for as long as the hold is valid, and again before a late release. */
  #record(): Promise<void> {
    const { hold } = this;
    const { claims, clock } = hold.session;
    hold.beforeLateRelease = () => this.#maybeRecordLate();
    const recorded = hold.writeInOrder(this.#lock, async () => {
      const last = await retryUntilFinal(clock.host, {
        send: () => this.#attempt.record(claims.send),
        mayRetry: ({ kind }) => kind === "transient" && hold.isHeld,
      });
      if (last.kind !== "transient") return last.response;
      throw hold.checkLoss() ?? new LockLostError(hold.name, { reason: "released", certain: true });
    });
    return untilAborted(recorded, hold.signal);
  }

  /** After a lapse, the cluster may still have the hold. The record is then retried until a node responds. */
  #maybeRecordLate(): Promise<void> | undefined {
    const { hold } = this;
    const { session } = hold;
    if (hold.outcome?.outcome === "succeeded" || !session.hasLapsed || !session.mayLive) return undefined;
    return retryUntilFinal(session.clock.host, {
      send: () => this.#attempt.record(session.claims.send),
      mayRetry: (last) => session.mayLive && last.response === undefined,
      isIdle: () => true,
    }).then(({ response }) => {
      if (response?.status === 200) hold.outcome = { outcome: "succeeded", jobKey: hold.jobKey };
    });
  }

  #report(failure: WorkFailure): Promise<unknown> | undefined {
    const [{ hold }, attempt, isMonitored] = [this, this.#attempt, this.#isMonitored];
    if (hold.releasing !== undefined && !attempt.hasId) return undefined;
    const loss = hold.checkLoss();
    const end = { once: this.#once, isCanceled: this.#isCanceled, failure, loss };
    const message = this.#options.keepError === true && failure ? keptMessageOf(failure.error) : undefined;
    const report = attempt.ownReport({ ...jobOutcomeOf(end), jobKey: hold.jobKey }, message);
    const delivery = jobDeliveryOf(report, hold.policy, { loss, isMonitored });
    if (delivery === "none") return attempt.close();
    // A monitored step that stays unreported counts as lost.
    if (delivery === "request") return sendReport(hold, report, isMonitored).finally(() => attempt.close());
    hold.outcome = report;
    // If the callback has released the hold itself, a second release carries the report.
    const { claims, id: sessionId } = hold.session;
    return hold.releasing
      ?.then(() => claims.end({ claimId: hold.claimId, sessionId }, report))
      .catch(() => undefined);
  }
}

/** Returns the function that sends an attempt's start. Only a required one is retried after an internal error. */
export function startSenderOf({ send, sendOnce, timeoutMs }: Claims, isRequired = false): SendRequest {
  return (request) => (isRequired ? send : sendOnce)({ ...request, timeoutMs: startJobTimeoutMs(timeoutMs) });
}

async function startFailureOf(hold: Hold, response: ApiResponse): Promise<Error> {
  const { code, detail } = problemOf(response);
  if (code !== "superseded") return hold.failureIn(response);
  return new NotAcquiredError(hold.name, {
    code: "locked",
    reason: code,
    ...(detail !== undefined && { detail }),
  });
}

function unsupportedError(): RefusedError {
  const detail = "This call requires nodes of 0.9.0 or later. Upgrade every member.";
  return new RefusedError({ code: "config-conflict", reason: "version", detail });
}

function canceledError(signal: AbortSignal | undefined): Error {
  const message = "its signal was aborted, so it may be incomplete. To limit only the wait, use deadlineMs";
  return new Error(message, { cause: signal?.reason });
}

/** A callback can throw anything. Its outcome must be reported even if that value has no message. */
function keptMessageOf(error: unknown): string | undefined {
  try {
    const message: unknown = errorMessageOf(error);
    return typeof message === "string" ? message : JSON.stringify(message);
  } catch {
    return undefined;
  }
}
