/** `--schedule`: validates it before the run acquires its lock, and derives the defaults that it implies. */
import { dueWithinMsDefault, overdueAfterMsMax, overdueAfterMsMin } from "../../api/names.ts";
import type { JobsView } from "../../api/types.ts";
import { namesIn, viewOf } from "../../clients/typescript/values/index.ts";
import { clockErrorOf, formatZoneConflict } from "../../server/schedules/host-errors.ts";
import type { ScheduleWarning } from "../../server/schedules/schedule.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import type { HttpClient } from "../http-client.ts";
import type { RunHost } from "./host.ts";
import type { RunOptions, RunPlan } from "./plan.ts";

/** Long enough to outlast a restart of the whole cluster. */
export const scheduledTtlMs = 120_000;
const checkHostMsMax = 5_000;

export interface ScheduledRun {
  readonly schedule: NonNullable<RunPlan["schedule"]>;
  /** The wall time until which to retry an unreachable cluster. */
  readonly retryUntilMs: number;
  readonly warnings: readonly ScheduleWarning[];
}

const flags: Readonly<Record<string, string>> = {
  "/schedule/expression": "--schedule",
  "/schedule/timeZone": "--time-zone",
  "/schedule/startedAtMs": "this host's time",
};

export function scheduleFlagOf(path: string): string {
  return flags[path] ?? path;
}

/** Returns undefined without `--schedule`. Throws a usage error. */
export async function scheduledRunOf(options: RunOptions, host: RunHost): Promise<ScheduledRun | undefined> {
  const { schedule: given, timeZone: zone, dueWithin, maxHold = dueWithinMsDefault, rerun } = options;
  if (given === undefined) {
    if ((zone ?? dueWithin ?? rerun) === undefined) return undefined;
    throw usageError("--time-zone, --due-within and --rerun require --schedule");
  }
  if ((options.once ?? options.newer ?? options.overdueAfter) !== undefined)
    throw usageError("--schedule sets the key and the deadline: remove --once, --newer and --overdue-after");
  if (options.shared === true || (options.permits ?? options.slots) !== undefined)
    throw usageError("--schedule requires an exclusive lock: remove -s, --permits and --slots");
  const dueWithinMs = Math.min(Math.max(dueWithin ?? maxHold, overdueAfterMsMin), overdueAfterMsMax);
  if (dueWithin !== undefined && dueWithin !== dueWithinMs)
    throw usageError("--due-within must be between 1s and 400d");
  // Other runs start faster without these modules.
  const { hostZoneWarningsOf, readHostZone } = await import("./host-zone.ts");
  const { abbreviationWarningsOf, parseSchedule } = await import("../../server/schedules/schedule.ts");
  const parsed = parseSchedule(given, zone ?? readHostZone(host.process.env));
  if ("message" in parsed) {
    const why =
      parsed.field === "timeZone" && zone === undefined ? "this host's time zone is unknown, so " : "";
    throw usageError(`${why}${scheduleFlagOf(`/schedule/${parsed.field}`)} ${parsed.message}`);
  }
  const { expression, timeZone } = parsed;
  const startedAtMs = Math.floor(host.readClocks().wallMs - 1_000 * host.process.uptime());
  return {
    schedule: {
      expression,
      timeZone,
      startedAtMs,
      dueWithinMs,
      timeZoneDefaulted: zone === undefined,
      rerun: rerun === true,
    },
    retryUntilMs: Math.min(startedAtMs + dueWithinMs, parsed.occurrenceAt(startedAtMs).nextWallMs),
    // The leader gets the canonical name, so it cannot warn of an abbreviation.
    warnings:
      zone === undefined
        ? await hostZoneWarningsOf(host, parsed, startedAtMs)
        : abbreviationWarningsOf(zone, timeZone),
  };
}

/**
 * Throws if the leader would reject this host's clock or default time zone. The leader checks them only after the
 * grant, when hosts that do not wait may already have skipped the job. If the job cannot be read, the run continues.
 */
export async function checkHost(
  client: HttpClient,
  { schedule, wanted, waitMs, minHoldMs }: RunPlan,
  signal: AbortSignal,
): Promise<void> {
  if (schedule === undefined || (waitMs ?? minHoldMs) === undefined) return;
  const [name = ""] = namesIn(wanted);
  const path = `/v1/jobs?${new URLSearchParams({ name }).toString()}`;
  const timeoutMs = Math.min(client.timeoutMs, checkHostMsMax);
  const jobs = await client
    .request({ method: "GET", path, timeoutMs, signal })
    .then(viewOf<JobsView>, () => undefined);
  signal.throwIfAborted();
  if (jobs === undefined) return;
  const { startedAtMs, timeZone, timeZoneDefaulted } = schedule;
  const clockError = clockErrorOf(startedAtMs, Date.parse(jobs.at));
  if (clockError !== undefined) throw invalid("/schedule/startedAtMs", clockError);
  const stored = jobs.items[0]?.schedule?.timeZone ?? timeZone;
  if (timeZoneDefaulted === true && stored !== timeZone)
    throw invalid("/schedule/timeZone", formatZoneConflict(stored, timeZone));
}

function invalid(path: string, message: string): CliError {
  return new CliError({
    exitCode: exitCodes.usage,
    code: "invalid",
    detail: `${scheduleFlagOf(path)} ${message}`,
  });
}
