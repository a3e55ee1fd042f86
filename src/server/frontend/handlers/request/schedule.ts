/** Validates the `schedule` of an acquire or of an attempt's start, and computes its scheduled time. */
import type { ScheduleBody } from "../../../../api/schemas.ts";
import { createHasher, hashHex } from "../../../../base/hash.ts";
import { utcOffsetSecondsOf } from "../../../../base/utc-offset.ts";
import type { AcquireCommand, Occurrence, ScheduledStart } from "../../../../core/locks/commands.ts";
import { clockErrorOf, zoneRulesErrorOf } from "../../../schedules/host-errors.ts";
import { parseSchedule } from "../../../schedules/schedule.ts";
import { invalid } from "../render/problems.ts";

/** Starts the `latest` key of a scheduled run. */
export const scheduleRankPrefix = "holdfast-schedule ";

interface Evaluation extends Occurrence, Pick<ScheduledStart, "expression" | "timeZone"> {
  readonly offsetSeconds: number;
}

/** An evaluation takes about a millisecond. Each run needs it twice, and many runs start in the same second. */
const evaluations = new Map<string, Evaluation>();
const evaluationsMax = 2_000;

export function scheduledStartOf(given: ScheduleBody, noteBytesMax?: number): ScheduledStart {
  const { startedAtMs, utcOffsetSeconds, timeZoneDefaulted = false, rerun = false } = given;
  const clockError = clockErrorOf(startedAtMs, Date.now());
  if (clockError !== undefined) throw invalid("/schedule/startedAtMs", clockError);
  const key = JSON.stringify([given.expression, given.timeZone, Math.floor(startedAtMs / 1_000)]);
  const evaluation = evaluations.get(key) ?? evaluate(given);
  if (evaluations.size >= evaluationsMax) evaluations.clear();
  evaluations.set(key, evaluation);
  const { offsetSeconds, ...start } = evaluation;
  const host = { offsetSeconds: utcOffsetSeconds ?? offsetSeconds, rules: given.timeZoneRules };
  const rulesError = zoneRulesErrorOf(start.timeZone, host, { offsetSeconds, rules: process.versions["tz"] });
  if (rulesError !== undefined) throw invalid("/schedule/utcOffsetSeconds", rulesError);
  return { ...start, isZoneDefaulted: timeZoneDefaulted, isRerun: rerun, noteBytesMax };
}

function evaluate({ startedAtMs, ...given }: ScheduleBody): Evaluation {
  const schedule = parseSchedule(given.expression, given.timeZone);
  if ("message" in schedule) throw invalid(`/schedule/${schedule.field}`, schedule.message);
  const { expression, timeZone } = schedule;
  const offsetSeconds = utcOffsetSecondsOf(timeZone, startedAtMs);
  try {
    return { expression, timeZone, ...schedule.occurrenceAt(startedAtMs), offsetSeconds };
  } catch {
    // Whatever the cron library makes of a caller's input must not stop the node.
    throw invalid("/schedule/expression", "has no scheduled time before or after this start");
  }
}

/** Returns the terms by which a scheduled run supersedes earlier ones. */
export function scheduleRankOf({
  expression,
  timeZone,
  wallMs,
}: ScheduledStart): Pick<AcquireCommand, "latest" | "latestNumber" | "isScheduled"> {
  const latest = scheduleRankPrefix + hashHex(createHasher().text(expression).text(timeZone).digest());
  return { latest, latestNumber: wallMs, isScheduled: true };
}
