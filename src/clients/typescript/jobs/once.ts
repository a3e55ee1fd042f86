/** The library's `once`: runs work under a lock unless the cluster says that the same job has already succeeded. */

import { guardNameOf } from "../../../api/names.ts";
import { checkOptions, type OptionTypes } from "../../../base/check-options.ts";
import type { LockOptions, Work, WorkOptions } from "../acquire/options.ts";
import type { WorkFactory } from "../calls/held-work.ts";
import type { CallRunner } from "../calls/runner.ts";
import type { ElapsedClock } from "../transport/elapsed-clock.ts";
import { omitUndefined } from "../values/omit-undefined.ts";
import { requestedResources } from "../values/resources.ts";
import { JobRun, type OnceResult, type StartPlan } from "./job-run.ts";
import { checkMonitoring } from "./monitored.ts";
import { zoneRulesOf } from "./zone-rules.ts";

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

export type { OnceResult };

export type OnceOptions = Omit<LockOptions, "mode"> & WorkOptions;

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

function jobOf(key: OnceKey | OnceSchedule, options: OnceOptions, { host }: ElapsedClock): StartPlan {
  const overdueAfterMs = options.overdueAfterMs ?? undefined;
  const { schedule: expression, timeZone, dueWithinMs, rerun } = Object(key) as Partial<OnceSchedule>;
  if (expression === undefined) return { ...markerOf(key), overdueAfterMs };
  if (typeof expression !== "string" || typeof timeZone !== "string")
    throw new TypeError(
      'once: a schedule needs a time zone, as in { schedule: "0 3 * * *", timeZone: "UTC" }',
    );
  checkOptions("once", Object(key), scheduleFields);
  if (overdueAfterMs !== undefined)
    throw new TypeError("once: with a schedule, use dueWithinMs instead of overdueAfterMs");
  // A start that is rejected after the grant would block the other hosts for its minimum hold.
  if ((options.minHoldMs ?? 0) > 0)
    throw new TypeError("once: a schedule already skips a job that has succeeded, so remove minHoldMs");
  const startedAtMs = Math.floor(host.readClocks().wallMs);
  return {
    schedule: {
      expression,
      timeZone,
      startedAtMs,
      ...zoneRulesOf(timeZone, startedAtMs),
      rerun: rerun === true,
      ...(dueWithinMs !== undefined && { dueWithinMs }),
    },
  };
}

function markerOf(key: OnceKey | OnceSchedule): Pick<StartPlan, "jobKey" | "jobNumber"> {
  if (typeof key === "string" && key !== "") return { jobKey: key };
  const { newer } = Object(key) as { readonly newer?: number };
  if (newer !== undefined && Number.isSafeInteger(newer) && newer >= 0) {
    checkOptions("once", Object(key), { newer: ["number"] });
    return { jobNumber: newer };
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
    if (guardRunner === undefined) return run.runIfDue(job, work);
    run.lacksGuard = true;
    return guardRunner().withHold(
      requestedResources(guardNameOf(run.hold.name)),
      guardOptionsOf(options, clock.now() - startedMs),
      (guard) => ({
        run() {
          run.lacksGuard = false;
          run.hold.dependOn(guard);
          return run.runIfDue(job, work);
        },
        report: () => undefined,
      }),
      { isStandby, isUnmeasured: true },
    );
  };
  const createWork: WorkFactory<OnceResult<T>> = (hold) => {
    const run = new JobRun(hold, options);
    return run.asWork(() => runGuarded(run));
  };
  return runner.withHold(wanted, options, createWork, { isStandby, schedule: job.schedule });
}

/** The guard lock gets what is left of the call's time limits. */
function guardOptionsOf(
  { waitMs, deadlineMs, signal, lockDelayMs }: OnceOptions,
  usedMs: number,
): LockOptions {
  const leftOf = (ms: number | undefined): number | undefined => ms && Math.max(0, Math.floor(ms - usedMs));
  return omitUndefined({ waitMs: leftOf(waitMs), deadlineMs: leftOf(deadlineMs), signal, lockDelayMs });
}
