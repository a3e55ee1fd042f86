/** `--schedule`: validates it before the run acquires its lock, and derives the defaults that it implies. */
import { dueWithinMsDefault, overdueAfterMsMax, overdueAfterMsMin, punctualMsMax } from "../../api/names.ts";
import type { ScheduleBody } from "../../api/schemas.ts";
import type { JobsView } from "../../api/types.ts";
import { trimName } from "../../base/trim-name.ts";
import { zoneRulesOf } from "../../clients/typescript/jobs/index.ts";
import { namesIn } from "../../clients/typescript/values/index.ts";
import type { Schedule } from "../../server/schedules/schedule.ts";
import { mustSucceed } from "../api-failure.ts";
import { usageError } from "../exit-codes.ts";
import { type HttpClient, pathWith } from "../http-client.ts";
import type { RunHost } from "./host.ts";
import type { RunOptions, RunPlan } from "./plan.ts";

export interface ScheduledRun {
  readonly expression: string;
  /** Undefined without `--time-zone`. */
  readonly timeZone: string | undefined;
  readonly startedAtMs: number;
  readonly dueWithinMs: number;
  readonly rerun: boolean;
  /** The wall time until which to retry an unreachable cluster. */
  readonly retryUntilMs: number;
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
  const { expression, occurrenceAt } = await parse(given, zone ?? "UTC");
  const startedAtMs = Math.floor(host.readClocks().wallMs - 1_000 * host.process.uptime());
  const { wallMs, nextWallMs } = occurrenceAt(startedAtMs);
  // Until the zone is known, only the interval is.
  const nextMs = zone === undefined ? startedAtMs + nextWallMs - wallMs : nextWallMs;
  return {
    expression,
    // Node.js maps some names to old ones, such as Europe/Kiev, which the system may not have.
    timeZone: zone?.trim(),
    startedAtMs,
    dueWithinMs,
    rerun: rerun === true,
    retryUntilMs: Math.min(startedAtMs + dueWithinMs, nextMs),
  };
}

async function parse(expression: string, zone: string): Promise<Schedule> {
  // Other runs start faster without this module.
  const { parseSchedule } = await import("../../server/schedules/schedule.ts");
  const parsed = parseSchedule(expression, zone);
  if (!("message" in parsed)) return parsed;
  throw usageError(`${parsed.field === "timeZone" ? "--time-zone" : "--schedule"} ${parsed.message}`);
}

/** Returns the schedule to send. Without `--time-zone`, reads the job's stored zone. Rejects with CliError. */
export async function scheduleOf(
  { host, client, plan }: { readonly host: RunHost; readonly client: HttpClient; readonly plan: RunPlan },
  { expression, timeZone: given, startedAtMs, dueWithinMs, rerun }: ScheduledRun,
  signal: AbortSignal,
): Promise<ScheduleBody> {
  const timeZone = given ?? (await readStoredZone(client, plan, signal));
  const { wallMs } = (await parse(expression, timeZone)).occurrenceAt(startedAtMs);
  // The scheduler has the system's rules. A punctual start shows that those of Node.js agree with them.
  const isPunctual = Math.abs(startedAtMs - wallMs) <= punctualMsMax;
  const systemRules = isPunctual ? undefined : await host.readZoneRules(timeZone, startedAtMs);
  const rules = systemRules ?? zoneRulesOf(timeZone, startedAtMs);
  return { expression, timeZone, startedAtMs, ...rules, dueWithinMs, timeZoneDefaulted: !given, rerun };
}

async function readStoredZone(client: HttpClient, { wanted }: RunPlan, signal: AbortSignal): Promise<string> {
  const path = pathWith("/v1/jobs", { name: trimName(namesIn(wanted)[0] ?? "") });
  const [job] = mustSucceed<JobsView>(await client.request({ method: "GET", path, signal })).body.items;
  if (job?.schedule !== undefined) return job.schedule.timeZone;
  throw usageError(
    "a new scheduled job requires --time-zone: pass the zone of your scheduler, such as UTC or Europe/Berlin. For cron, `timedatectl` shows it",
  );
}
