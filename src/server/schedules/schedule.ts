/**
 * Evaluates cron expressions, for the leader and the CLI. Accepts only what cron daemons agree on, because the
 * user's scheduler starts the job, and any disagreement would cause a false alert or suppress a run.
 */
import { Cron, CronPattern } from "croner";
import { scheduleLengthMax } from "../../api/names.ts";
import { present } from "../../base/assert.ts";
import type { Occurrence } from "../../core/locks/commands.ts";

export interface Schedule {
  /** Five fields, in lower case. */
  readonly expression: string;
  /** The zone's canonical name. */
  readonly timeZone: string;
  /** Returns the scheduled time to which a run belongs. */
  occurrenceAt(startedWallMs: number): Occurrence;
}

export interface ScheduleError {
  readonly field: "expression" | "timeZone";
  /** Continues a sentence that begins with the field's name. */
  readonly message: string;
}

const earlyMsMax = 60_000;

const nicknames: ReadonlyMap<string, string> = new Map([
  ["@hourly", "0 * * * *"],
  ["@daily", "0 0 * * *"],
  ["@midnight", "0 0 * * *"],
  ["@weekly", "0 0 * * 0"],
  ["@monthly", "0 0 1 * *"],
  ["@yearly", "0 0 1 1 *"],
  ["@annually", "0 0 1 1 *"],
]);

const names = [
  ..."sunday monday tuesday wednesday thursday friday saturday".split(" "),
  ..."january february march april may june july august september october november december".split(" "),
];

const daysPerMonthMax = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

const valuesPerField = [60, 24, 31, 12, 7];

/** Node.js accepts these, but each has several meanings, or is often meant to include daylight saving time. */
const ambiguousZones = /^(ACT|ART|ECT|[ABCEIMNPS]ST)$/i;

/** A clock change neither skips nor repeats a job whose minute and hour have no wildcard. */
const dialect = { mode: "5-part", sloppyRanges: true, fixedTimeRule: "no-wildcard" } as const;

export function parseSchedule(given: string, zone: string): Schedule | ScheduleError {
  if (given.length > scheduleLengthMax)
    return { field: "expression", message: `must be at most ${scheduleLengthMax} characters` };
  const expression = normalize(given);
  const message = syntaxErrorOf(expression) ?? valueErrorOf(expression);
  if (message !== undefined) return { field: "expression", message };
  if (ambiguousZones.test(zone.trim()))
    return {
      field: "timeZone",
      message: `${zone.trim()} is ambiguous: use a full name, such as Europe/London or America/New_York`,
    };
  const timeZone = canonicalZoneOf(zone.trim());
  if (timeZone === undefined)
    return {
      field: "timeZone",
      message: `must be an IANA time zone, such as Europe/Berlin or UTC, but is ${JSON.stringify(zone)}`,
    };
  const cron = new Cron(withSteppedRangesListed(expression), { ...dialect, timezone: timeZone });
  return { expression, timeZone, occurrenceAt: (startedWallMs) => occurrenceAt(cron, startedWallMs) };
}

/** Returns the key of a scheduled time, such as `2027-01-04T03:00:00Z`. */
export function scheduleKeyOf(wallMs: number): string {
  return new Date(wallMs).toISOString().replace(".000", "");
}

/** Returns a time such as `2027-01-04 03:00`, which is the Swedish format. */
export function localTimeOf(timeZone: string, wallMs: number): string {
  return new Date(wallMs).toLocaleString("sv", { timeZone, dateStyle: "short", timeStyle: "short" });
}

function normalize(given: string): string {
  const text = given.trim().toLowerCase().replaceAll("?", "*");
  return nicknames.get(text) ?? text.split(/\s+/).map(normalizeField).join(" ");
}

/** In cron, a step beyond the field's range selects only the first value. Croner would reject it. */
function normalizeField(field: string, index: number): string {
  const stepMax = valuesPerField[index] ?? Infinity;
  return field
    .replace(/[a-z]{4,}/g, (word) => (isName(word) ? word.slice(0, 3) : word))
    .replace(/(?<=\/)\d+/g, (step) => (Number(step) > stepMax ? `${stepMax}` : step));
}

function isName(word: string): boolean {
  return word.length >= 3 && names.some((name) => name.startsWith(word));
}

function syntaxErrorOf(expression: string): string | undefined {
  const fields = expression === "" ? [] : expression.split(" ");
  if (/^(cron_)?tz=/.test(expression))
    return "must not contain the time zone, which has an option of its own";
  if (expression.startsWith("@"))
    return `names no fixed times: use five fields, or one of ${[...nicknames.keys()].join(", ")}`;
  if (fields.length !== 5)
    return `must have five fields (minute, hour, day of month, month, day of week), but has ${fields.length}. Leave out seconds, years, the user and the command`;
  const unknown = expression.match(/[^\d*,/ -]+/g)?.find((word) => !isName(word));
  if (unknown !== undefined)
    return `contains ${JSON.stringify(unknown)}, but may contain only numbers, English names of months and days, and * , - /`;
  const [, , day = "", , weekday = ""] = fields;
  if (day !== "*" && weekday !== "*" && `${day}${weekday}`.includes("*"))
    return "is ambiguous: schedulers disagree on whether both day fields must match. Set one of them to *";
  return undefined;
}

function valueErrorOf(expression: string): string | undefined {
  try {
    const { day, month } = new CronPattern(expression, undefined, dialect);
    // Croner would search thousands of years before giving up.
    const firstDay = day.findIndex(Boolean) + 1;
    const hasDay = daysPerMonthMax.some((days, i) => month[i] && firstDay <= days);
    return hasDay || !expression.endsWith(" *")
      ? undefined
      : `never fires: none of its months has ${firstDay} days`;
  } catch (error) {
    return `is invalid: ${(error as Error).message.replace(/^CronPattern: /, "")}`;
  }
}

/** At a clock change, cron treats a stepped range such as `0-23/2` as fixed times, but Croner as a wildcard. */
function withSteppedRangesListed(expression: string): string {
  const { minute, hour } = new CronPattern(expression, undefined, dialect);
  const listed = (field: string, index: number): string => {
    const values = [minute, hour][index];
    if (values === undefined || field.startsWith("*")) return field;
    return values.flatMap((isSet, value) => (isSet ? [value] : [])).join(",");
  };
  return expression.split(" ").map(listed).join(" ");
}

function canonicalZoneOf(timeZone: string): string | undefined {
  // Only some releases of Node.js accept an offset.
  if (!/^[a-z]/i.test(timeZone)) return undefined;
  try {
    return new Intl.DateTimeFormat("en", { timeZone }).resolvedOptions().timeZone;
  } catch {
    return undefined;
  }
}

function occurrenceAt(cron: Cron, startedWallMs: number): Occurrence {
  const after = (wallMs: number): number =>
    present(cron.nextRun(new Date(wallMs)) ?? undefined, "next scheduled time").getTime();
  const nextWallMs = after(startedWallMs);
  const wallMs = present(cron.previousRuns(1, new Date(nextWallMs))[0], "last scheduled time").getTime();
  const isEarly = nextWallMs - startedWallMs <= Math.min(earlyMsMax, (nextWallMs - wallMs) / 10);
  return isEarly ? { wallMs: nextWallMs, nextWallMs: after(nextWallMs) } : { wallMs, nextWallMs };
}
