/**
 * Parses times as people type them, and as `journalctl`, `date`, syslog and Prometheus write them. It never
 * guesses, because a misread time gives a plausible but wrong history. Times without a zone are local (`TZ`).
 */
import { localOffsetMs, twoDigits } from "../times.ts";

/** The period that a time denotes, inclusive: `02:30` is a whole minute, and `yesterday` a whole day. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
  /** Set if a daylight saving change repeats or skips the time. The period covers both occurrences. */
  readonly doubt?: string;
}

/** Why a time is rejected. It continues a sentence that begins with the option's name. */
type Rejection = string;

type Fields = Readonly<Record<string, string | undefined>>;

const dayMs = 86_400_000;
const unreadable =
  'must be a time such as 12h, "2 days ago", 02:30, "yesterday 23:00", "Jan 31 02:30" or 2027-01-31T02:30Z';

/**
 * A time without a day, or a day without a year, means its most recent occurrence. If that ends before
 * `notBeforeMs`, it means the first one that does not.
 */
export function parseTime(written: string, nowMs: number, notBeforeMs = 0): Period | Rejection {
  const text = written.trim().toLowerCase().replace(/\s+/g, " ");
  if (/\d ?M\b/.test(written) && !/\d[dh]/.test(text))
    return "is ambiguous: M can mean months or minutes. Write month or min";
  const instantMs = unixMsOf(text) ?? relativeMsOf(text, nowMs);
  if (instantMs !== undefined) return instantMs < 1e14 ? { fromMs: instantMs, toMs: instantMs } : unreadable;
  if (/^[\d.]+$/.test(text)) return "is ambiguous: a number needs a unit, as in 12h, or minutes, as in 12:00";
  if (/^\d\d?\/\d\d?\b/.test(text))
    return "is ambiguous: either the day or the month can come first. Write 2027-01-31";
  if (/^\d\d?:\d\d ?- \d|^\d\d?:\d\d-\d/.test(text))
    return "is ambiguous: for a range, use --since and --until; for a zone, put a space before the offset";
  const fields = layouts.map((layout) => layout.exec(text)?.groups).find(Boolean);
  return fields === undefined ? unreadable : resolve(fields, nowMs, notBeforeMs);
}

function unixMsOf(text: string): number | undefined {
  if (/^@?\d{13}$/.test(text)) return Number(text.replace("@", ""));
  return /^(@\d+|\d{10})(\.\d+)?$/.test(text) ? Math.round(Number(text.replace("@", "")) * 1_000) : undefined;
}

const units: readonly (readonly [RegExp, number])[] = [
  [/^(ms|msec)$/, 1],
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, dayMs],
  [/^(w|weeks?)$/, 7 * dayMs],
  [/^months?$/, (365 / 12) * dayMs],
  [/^(y|years?)$/, 365 * dayMs],
];

function relativeMsOf(text: string, nowMs: number): number | undefined {
  if (text === "now") return nowMs;
  const span = text.replace(/^([\d.]+) ago$/, "$1s").replace(/^(now ?)?- ?| ago$/, "");
  let agoMs = 0;
  const rest = span.replace(/(\d+(?:\.\d+)?) ?([a-z]+) ?/g, (_, count: string, unit: string) => {
    agoMs += Number(count) * (units.find(([names]) => names.test(unit))?.[1] ?? Number.NaN);
    return "";
  });
  return span === "" || rest !== "" || Number.isNaN(agoMs)
    ? undefined
    : Math.max(0, nowMs - Math.round(agoMs));
}

const weekdays = "sunday monday tuesday wednesday thursday friday saturday".split(" ");
const months = "january february march april may june july august september october november december".split(
  " ",
);
const nearDays = ["yesterday", "today", "tomorrow"];
const anyOf = (words: readonly string[]): string =>
  words.flatMap((word) => [word, word.slice(0, 3)]).join("|");

const weekdayPart = `(?:(?<weekday>${anyOf(weekdays)}),? )?`;
const monthPart = `(?<monthName>${anyOf(months)})`;
const dayPart = String.raw`(?<day>\d\d?)`;
const yearPart = String.raw`(?<year>\d{4})`;
const clockPart = String.raw`(?<hour>\d\d?)(?::(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?)?(?: ?(?<half>am|pm))?`;
const zonePart = String.raw`(?: ?(?<zone>(?:utc|gmt)?[+-][\d:]+(?: [a-z]+)?|[a-z][a-z/_]*))?`;

const layouts: readonly RegExp[] = [
  `(?<near>${nearDays.join("|")})(?:[ t]?${clockPart})?${zonePart}`,
  String.raw`${weekdayPart}${yearPart}[-/](?<month>\d\d)[-/](?<day>\d\d)(?:[ t]?${clockPart})?${zonePart}`,
  ...[`${monthPart} ${dayPart}`, `${dayPart} ${monthPart}`].flatMap((date) => [
    `${weekdayPart}${date}(?:,? ${yearPart})?(?:,? ${clockPart})?${zonePart}`,
    `${weekdayPart}${date} ${clockPart}${zonePart} ${yearPart}`,
  ]),
  // Last, because `3 jan` also looks like an hour and a zone.
  `${clockPart}${zonePart}`,
].map((layout) => new RegExp(`^${layout}$`));

function resolve(fields: Fields, nowMs: number, notBeforeMs: number): Period | Rejection {
  const { zone, weekday } = fields;
  const clock = clockOf(fields);
  if (clock === undefined) return unreadable;
  const offsetMs = zone === undefined ? undefined : offsetOf(zone, nowMs);
  if (typeof offsetMs === "string") return offsetMs;
  const periods = datesOf(fields, dateAt(nowMs, offsetMs), notBeforeMs > 0)
    .filter((date) => addDays(date, 0) === date)
    .map((date) => periodOn(date, clock, offsetMs));
  const recent = periods.findLast(({ fromMs }) => fromMs <= nowMs) ?? periods[0];
  if (recent === undefined || Number.isNaN(recent.toMs)) return "names a date or time that does not exist";
  const period = periods.find(({ toMs }) => toMs >= Math.max(recent.toMs, notBeforeMs)) ?? recent;
  const date = dateAt(period.fromMs, offsetMs);
  if (weekday !== undefined && !weekdays[new Date(date).getUTCDay()]?.startsWith(weekday))
    return `has the wrong weekday for ${date}`;
  return period;
}

/** An abbreviation with several meanings is accepted if the local zone has one of them in summer or winter. */
function offsetOf(zone: string, nowMs: number): number | Rejection {
  const all = offsetsOf(zone);
  const local = [0, 120, 240].map((days) => localOffsetMs(nowMs - days * dayMs));
  const meant = all.length === 1 ? all : all.filter((ms) => local.includes(ms));
  const problem = all.length === 0 ? "an unknown" : "an ambiguous";
  return (
    (meant.length === 1 ? meant[0] : undefined) ??
    `has ${problem} zone, ${zone.toUpperCase()}. Write an offset such as +01:00`
  );
}

/** Returns the dates that the fields can mean, in order. */
function datesOf(
  { near, year, month, monthName = "", day }: Fields,
  today: string,
  mayBeNextYear: boolean,
): readonly string[] {
  if (near !== undefined) return [addDays(today, nearDays.indexOf(near) - 1)];
  if (day === undefined) return [-1, 0, 1].map((days) => addDays(today, days));
  const number = month ?? twoDigits(months.findIndex((name) => name.startsWith(monthName)) + 1);
  const counts = mayBeNextYear ? [-1, 0, 1] : [-1, 0];
  const years = year === undefined ? counts.map((count) => Number(today.slice(0, 4)) + count) : [year];
  return years.map((one) => `${one}-${number}-${twoDigits(Number(day))}`);
}

/** A time of day as `hh:mm:ss`, and how long it lasts. Without a length, it stands for the day. */
interface Clock {
  readonly text: string;
  readonly lengthMs?: number;
}

function clockOf({ hour, minute, second, fraction, half }: Fields): Clock | undefined {
  if (hour === undefined) return { text: "00:00:00" };
  if (half === undefined ? minute === undefined : Number(hour) < 1 || Number(hour) > 12) return undefined;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (half === "pm" ? 12 : 0);
  const text = `${twoDigits(hours)}:${minute ?? "00"}:${second ?? "00"}.${fraction ?? "0"}`;
  return { text, lengthMs: fraction !== undefined ? 1 : second !== undefined ? 1_000 : 60_000 };
}

function periodOn(date: string, { text, lengthMs }: Clock, offsetMs: number | undefined): Period {
  const startOn = (on: string): number =>
    offsetMs === undefined ? Date.parse(`${on}T${text}`) : Date.parse(`${on}T${text}Z`) - offsetMs;
  const fromMs = startOn(date);
  // A day is not always 24 hours long.
  if (lengthMs === undefined) return { fromMs, toMs: startOn(addDays(date, 1)) - 1 };
  const period = { fromMs, toMs: fromMs + lengthMs - 1 };
  if (offsetMs !== undefined) return period;
  const asUtcMs = Date.parse(`${date}T${text}Z`);
  const isOccurrence = (wallMs: number): boolean => wallMs + localOffsetMs(wallMs) === asUtcMs;
  if (!isOccurrence(fromMs))
    return { ...period, doubt: `does not exist on ${date}, when the clocks went forward` };
  const secondMs = asUtcMs - localOffsetMs(fromMs + dayMs);
  if (secondMs === fromMs || !isOccurrence(secondMs)) return period;
  return {
    fromMs,
    toMs: secondMs + lengthMs - 1,
    doubt: `occurs twice on ${date}, when the clocks went back`,
  };
}

function dateAt(wallMs: number, offsetMs = localOffsetMs(wallMs)): string {
  return new Date(wallMs + offsetMs).toISOString().slice(0, 10);
}

/** Returns an empty string if `date` is not a date. */
function addDays(date: string, days: number): string {
  const wallMs = Date.parse(date) + days * dayMs;
  return Number.isNaN(wallMs) ? "" : dateAt(wallMs, 0);
}

/** Some abbreviations have several meanings. */
const abbreviations: readonly (readonly [hours: number, names: string])[] = [
  [-10, "hst"],
  [-9, "akst"],
  [-8, "akdt pst"],
  [-7, "pdt mst"],
  [-6, "mdt cst"],
  [-5, "cdt est"],
  [-4, "edt ast"],
  [-3, "adt"],
  [0, "z utc gmt wet"],
  [1, "west cet wat bst ist"],
  [2, "cest eet cat sast ist"],
  [3, "eest msk eat idt ast"],
  [5, "pkt"],
  [5.5, "ist"],
  [6, "bst"],
  [7, "wib"],
  [8, "hkt awst cst pst"],
  [9, "jst kst"],
  [9.5, "acst"],
  [10, "aest"],
  [10.5, "acdt"],
  [11, "aedt"],
  [12, "nzst"],
  [13, "nzdt"],
];

/** Returns the offsets in milliseconds that a lowercase zone can mean. Returns none if it is unknown. */
function offsetsOf(zone: string): readonly number[] {
  // Go, and therefore Prometheus, prints both an offset and an abbreviation.
  const [, sign, hours, minutes = 0] =
    /^(?:utc|gmt)?([+-])([01]\d|2[0-3])(?::?([0-5]\d))?(?: [a-z]{3,4})?$/.exec(zone) ?? [];
  if (hours === undefined)
    return abbreviations
      .filter(([, names]) => names.split(" ").includes(zone))
      .map(([count]) => count * 3_600_000);
  return [(sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000];
}
