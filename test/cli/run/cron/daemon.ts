/**
 * The oracle: a cron daemon that wakes up every minute and reads the local clock, by the rules in Debian's cron(8).
 * It shares no code with `src/server/schedules`, and never searches for a scheduled time.
 */

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

/** Returns a zone's offset from UTC at an instant, in milliseconds. */
export type ZoneRules = (utcMs: number) => number;

export interface DaemonHost {
  readonly rules: ZoneRules;
  /** How far the host's clock is ahead at a true time, in whole minutes. */
  readonly aheadMsAt: (trueMs: number) => number;
}

export interface CronStart {
  readonly trueMs: number;
  /** The instant for which the line starts. It is the same on every host, however wrong its clock is. */
  readonly dueMs: number;
  /** Why the start is not at a minute that the line names, if it is not. */
  readonly catchUp: "skipped-hour" | "clock-step" | undefined;
  /** True if the daemon starts the line for a later minute in the same wake-up. */
  readonly isCoalesced: boolean;
}

export function zoneRulesOf(timeZone: string): ZoneRules {
  const clock = new Intl.DateTimeFormat("sv", { timeZone, dateStyle: "short", timeStyle: "short" });
  const offsets = new Map<number, number>();
  return (utcMs) => {
    // The generated zones change their clocks only on the hour or half hour.
    const ms = utcMs - (utcMs % (hourMs / 2));
    const offsetMs = offsets.get(ms) ?? Date.parse(`${clock.format(ms).replace(" ", "T")}Z`) - ms;
    offsets.set(ms, offsetMs);
    return offsetMs;
  };
}

/** Returns the starts of one crontab line between two true times, which must be whole minutes. */
export function startsOf(expression: string, host: DaemonHost, fromMs: number, toMs: number): CronStart[] {
  const matches = matcherOf(expression);
  const isWildcard = expression.split(" ", 2).some((field) => field.startsWith("*"));
  const starts: CronStart[] = [];
  let passedMs: number | undefined;
  for (let trueMs = fromMs; trueMs <= toMs; trueMs += minuteMs) {
    const clockMs = trueMs + host.aheadMsAt(trueMs);
    const localMs = clockMs + host.rules(clockMs);
    // A change of more than three hours is a correction, after which the daemon starts afresh.
    if (passedMs === undefined || Math.abs(localMs - passedMs) > 3 * hourMs) passedMs = localMs - minuteMs;
    const stepMs = localMs - passedMs;
    // Up to five missed minutes are made up for every line. Otherwise, a wildcard follows the clock's face.
    const followsFace = isWildcard && (stepMs <= 0 || stepMs > 5 * minuteMs);
    const minutes: number[] = [];
    for (let ms = followsFace ? localMs : passedMs + minuteMs; ms <= localMs; ms += minuteMs)
      if (matches(ms)) minutes.push(ms);
    passedMs = Math.max(passedMs, localMs);
    for (const [i, ms] of minutes.entries()) {
      const dueMs = ms === localMs ? clockMs : instantOf(ms, clockMs, host.rules);
      const cause = dueMs + host.rules(dueMs) === ms ? "clock-step" : "skipped-hour";
      const catchUp = ms === localMs ? undefined : cause;
      starts.push({ trueMs, dueMs, catchUp, isCoalesced: i < minutes.length - 1 });
    }
  }
  return starts;
}

/** Returns when the local clock reached or passed a minute, which was no later than `untilMs`. */
function instantOf(localMs: number, untilMs: number, rules: ZoneRules): number {
  let ms = untilMs;
  while (ms - minuteMs + rules(ms - minuteMs) >= localMs) ms -= minuteMs;
  return ms;
}

function matcherOf(expression: string): (localMs: number) => boolean {
  const [minute = "", hour = "", day = "", month = "", weekday = ""] = expression.split(" ");
  const [minutes, hours] = [valuesOf(minute, 0, 59), valuesOf(hour, 0, 23)];
  const [days, months, weekdays] = [valuesOf(day, 1, 31), valuesOf(month, 1, 12), valuesOf(weekday, 0, 7)];
  return (localMs) => {
    if (!minutes.has((localMs / minuteMs) % 60) || !hours.has(Math.floor(localMs / hourMs) % 24))
      return false;
    const date = new Date(localMs);
    const isDay = days.has(date.getUTCDate());
    const isWeekday = weekdays.has(date.getUTCDay()) || weekdays.has(date.getUTCDay() || 7);
    const needsBoth = day.startsWith("*") || weekday.startsWith("*");
    return months.has(date.getUTCMonth() + 1) && (needsBoth ? isDay && isWeekday : isDay || isWeekday);
  };
}

function valuesOf(field: string, min: number, max: number): ReadonlySet<number> {
  const values = new Set<number>();
  for (const part of field.split(",")) {
    const [range = "", step = "1"] = part.split("/");
    const [first = min, last = first] = range === "*" ? [min, max] : range.split("-").map(Number);
    for (let value = first; value <= last; value += Number(step)) values.add(value);
  }
  return values;
}
