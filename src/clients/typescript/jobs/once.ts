/**
 * The library's `once`: runs work under a lock unless the same job has already succeeded. The protocol is in
 * `once-keys.ts`.
 */

import { guardNameOf } from "../../../api/names.ts";
import { checkOptions, type OptionTypes } from "../../../base/check-options.ts";
import type { LockOptions, Work, WorkOptions } from "../acquire/options.ts";
import type { WorkFactory } from "../calls/held-work.ts";
import type { CallRunner } from "../calls/runner.ts";
import type { ElapsedClock } from "../transport/elapsed-clock.ts";
import { NotRecordedError, RefusedError } from "../values/errors.ts";
import { omitUndefined } from "../values/omit-undefined.ts";
import { requestedResources } from "../values/resources.ts";
import type { AttemptPlan } from "./attempt.ts";
import { JobRun } from "./job-run.ts";
import { checkMonitoring } from "./monitored.ts";
import type { OnceMarker } from "./once-keys.ts";

/** Identifies a job: either a key such as a date, or an increasing number such as a build number. */
export type OnceKey = string | { readonly newer: number };

/** Runs a job once per scheduled time, and monitors it. Your scheduler makes the calls. */
export interface OnceSchedule {
  /** A cron expression with five fields, or a nickname such as `@daily`. */
  readonly schedule: string;
  /** An IANA time zone, such as `Europe/Berlin`. */
  readonly timeZone: string;
  /** The job is overdue this long after a scheduled time without a success. Default: `maxHoldMs`, or an hour. */
  readonly dueWithinMs?: number | undefined;
  /** Runs the job even if its scheduled time is done. */
  readonly rerun?: boolean | undefined;
}

/** A scheduled job gets its marker from the cluster. */
interface OnceJob extends Pick<AttemptPlan, "overdueAfterMs" | "schedule"> {
  readonly marker?: OnceMarker;
}

export type OnceOptions = Omit<LockOptions, "mode"> & WorkOptions;

export type OnceResult<T> =
  | { readonly ran: true; readonly result: T }
  /**
   * `note` is the lock's note: the key of the last successful job, or the highest number of any successful
   * job.
   */
  | { readonly ran: false; readonly note: string };

export interface OnceContext {
  readonly clock: ElapsedClock;
  readonly runner: CallRunner;
  /**
   * Returns the runner for guard locks, which has a private session. Set only for a named holder, whose holds are
   * shared by all clients that use the name.
   */
  readonly guardRunner: (() => CallRunner) | undefined;
}

const scheduleFields: OptionTypes<OnceSchedule> = {
  schedule: ["string"],
  timeZone: ["string"],
  dueWithinMs: ["number"],
  rerun: ["boolean"],
};

function jobOf(key: OnceKey | OnceSchedule, options: OnceOptions, { host }: ElapsedClock): OnceJob {
  const overdueAfterMs = options.overdueAfterMs ?? undefined;
  const { schedule: expression, timeZone, dueWithinMs, rerun } = Object(key) as Partial<OnceSchedule>;
  if (expression === undefined) return { marker: markerOf(key), overdueAfterMs };
  if (typeof expression !== "string" || typeof timeZone !== "string")
    throw new TypeError(
      'once: a schedule needs a time zone, as in { schedule: "0 3 * * *", timeZone: "UTC" }',
    );
  checkOptions("once", Object(key), scheduleFields);
  if (overdueAfterMs !== undefined)
    throw new TypeError("once: with a schedule, use dueWithinMs instead of overdueAfterMs");
  // The cluster validates a schedule after the grant, so a rejected host's minimum hold would block the others.
  if ((options.minHoldMs ?? 0) > 0)
    throw new TypeError("once: a schedule already skips a job that has succeeded, so remove minHoldMs");
  const startedAtMs = Math.floor(host.readClocks().wallMs);
  return {
    schedule: {
      expression,
      timeZone,
      startedAtMs,
      rerun: rerun === true,
      ...(dueWithinMs !== undefined && { dueWithinMs }),
    },
  };
}

function markerOf(key: OnceKey | OnceSchedule): OnceMarker {
  if (typeof key === "string" && key !== "") return { note: key, number: undefined };
  const { newer } = Object(key) as { readonly newer?: number };
  if (newer !== undefined && Number.isSafeInteger(newer) && newer >= 0) {
    checkOptions("once", Object(key), { newer: ["number"] });
    return { note: String(newer), number: newer };
  }
  throw new TypeError("once: the key must be a non-empty string, or { newer: n } with an integer n >= 0");
}

export function once<T>(
  { clock, runner, guardRunner }: OnceContext,
  {
    name,
    key,
    options,
  }: { readonly name: string; readonly key: OnceKey | OnceSchedule; readonly options: OnceOptions },
  work: Work<T>,
): Promise<OnceResult<T>> {
  const job = jobOf(key, options, clock);
  const startedMs = clock.now();
  const wanted = requestedResources(name);
  checkMonitoring(wanted, options);
  // Every host of a monitored job waits for its lock.
  const isStandby = (job.schedule ?? job.overdueAfterMs) !== undefined;
  const runGuarded = (run: JobRun): Promise<OnceResult<T>> => {
    if (guardRunner === undefined) return runIfDue(run, job, work);
    run.lacksGuard = true;
    return guardRunner().withHold(
      requestedResources(guardNameOf(run.hold.name)),
      guardOptionsOf(options, clock.now() - startedMs),
      (guard) => ({
        run() {
          run.lacksGuard = false;
          run.hold.dependOn(guard);
          return runIfDue(run, job, work);
        },
        report: () => undefined,
      }),
      { isStandby, isUnmeasured: true },
    );
  };
  const createWork: WorkFactory<OnceResult<T>> = (hold) => {
    const run = new JobRun(hold, options.keepError === true);
    return run.asWork(() => runGuarded(run));
  };
  return runner.withHold(wanted, options, createWork, { isStandby });
}

/** The guard lock gets what is left of the call's time limits. */
function guardOptionsOf(
  { waitMs, deadlineMs, signal, lockDelayMs }: OnceOptions,
  usedMs: number,
): LockOptions {
  const leftOf = (ms: number | undefined): number | undefined => ms && Math.max(0, Math.floor(ms - usedMs));
  return omitUndefined({ waitMs: leftOf(waitMs), deadlineMs: leftOf(deadlineMs), signal, lockDelayMs });
}

async function runIfDue<T>(
  run: JobRun,
  { marker: given, ...monitoring }: OnceJob,
  work: Work<T>,
): Promise<OnceResult<T>> {
  const { hold } = run;
  const start = await run.start({ ...monitoring, jobKey: given?.note });
  const marker = given ?? { note: start?.jobKey ?? "", number: undefined };
  const check =
    given === undefined
      ? ({ kind: start?.due === true ? "due" : "done", note: start?.note ?? "" } as const)
      : await run.check(marker);
  if (check.kind === "not-a-number") {
    const detail = `The note on ${hold.name} is ${JSON.stringify(check.note)}, which is not a number. Remove it with lock.write("").`;
    throw new RefusedError({ code: "invalid", detail });
  }
  if (check.kind !== "due") return { ran: false, note: check.note };
  // The lease may have expired during the check.
  hold.assertHeld();
  const result = await work(hold);
  hold.assertHeld();
  await run.record(marker).catch((error: Error) => {
    throw new NotRecordedError(hold.name, error);
  });
  return { ran: true, result };
}
