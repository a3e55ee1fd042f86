/** Guesses the scheduler's time zone for a run without `--time-zone`, and looks for signs that the guess is wrong. */
import {
  punctualMsMax,
  type Schedule,
  type ScheduleWarning,
  utcOffsetOf,
} from "../../server/schedules/schedule.ts";
import type { RunHost } from "./host.ts";

/** The result may not be the name of a zone. */
export function readHostZone(env: NodeJS.ProcessEnv): string {
  const { TZ = "" } = env;
  const named = zoneNameOf(TZ);
  if (TZ !== "" && named === "") return readSystemZone(env);
  // Node.js misreads paths and whitespace. It ignores a POSIX rule such as `CET-1CEST`, which always has a digit.
  return /[\d/\s]/.test(TZ) ? named : readNodeZone();
}

/** Returns "" if the variable refers to the system's zone. */
function zoneNameOf(variable = ""): string {
  return variable.trim().replace(/^:?(\/etc\/localtime$|.*\/zoneinfo\/)?(posix\/)?/, "");
}

function readNodeZone(): string {
  return Intl.DateTimeFormat().resolvedOptions().timeZone ?? "";
}

/** Node.js detects its zone again whenever TZ changes. */
function readSystemZone(env: NodeJS.ProcessEnv): string {
  const { TZ } = env;
  delete env["TZ"];
  const zone = readNodeZone();
  env["TZ"] = TZ;
  return zone;
}

export async function hostZoneWarningsOf(
  host: RunHost,
  schedule: Schedule,
  startedAtMs: number,
): Promise<readonly ScheduleWarning[]> {
  const { expression, timeZone } = schedule;
  const isPunctual = startedAtMs - schedule.occurrenceAt(startedAtMs).wallMs <= punctualMsMax;
  // Every hour has the same scheduled times, so the zone does not matter.
  if (isPunctual && expression.endsWith(" * * * *")) return [];
  const { wallMs } = host.readClocks();
  const offset = utcOffsetOf(timeZone, wallMs);
  const warningOf = (evidence: string): ScheduleWarning => ({
    code: "zone-mismatch",
    message: `--schedule is read in ${timeZone} (${offset}), but ${evidence}. Pass the scheduler's zone with --time-zone.`,
  });
  const { TZ, CRON_TZ } = host.process.env;
  const cronZone = zoneNameOf(CRON_TZ);
  if ((utcOffsetOf(cronZone, wallMs) ?? offset) !== offset) return [warningOf(`CRON_TZ is ${cronZone}`)];
  // Some schedulers obey these variables.
  if (isPunctual && (cronZone || zoneNameOf(TZ))) return [];
  const systemOffset = (await host.readUtcOffset()) ?? offset;
  return systemOffset === offset ? [] : [warningOf(`the system's UTC offset is ${systemOffset}`)];
}
