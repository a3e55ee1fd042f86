/** Parses the times that people type, and prints times. Both use the local time zone (`TZ`). */
import { parseDuration } from "../base/duration.ts";

/** The period that a time denotes, inclusive: `02:30` is a whole minute, and `yesterday` a whole day. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

const dayPattern = String.raw`(?<day>today|yesterday|\d{4}-\d\d-\d\d)`;
const clockPattern = String.raw`(?<hour>\d\d?)(?::(?<minute>\d\d)(?::(?<second>\d\d)(?<fraction>\.\d+)?)?)? ?(?<half>am|pm)?`;
const zonePattern = String.raw`(?<zone>z|utc|(?:utc)?[+-]\d\d:?\d\d)`;
const timePattern = new RegExp(`^${dayPattern}?[ t]?(?:${clockPattern})? ?${zonePattern}?$`);

/**
 * Accepts `12h`, `12h ago`, `now`, `today`, `yesterday 23:00`, `02:30`, `3am`, `2027-01-31`, RFC 3339, and
 * `2027-01-31 02:30 UTC`. A time of day alone means its most recent occurrence. Returns undefined for anything
 * else.
 */
export function parseTime(written: string, nowMs: number): Period | undefined {
  const text = written.trim().toLowerCase().replace(/\s+/g, " ");
  // A bare number could be seconds, an hour, a year or a Unix time.
  if (/^[\d.]*$/.test(text)) return undefined;
  const agoMs = text === "now" ? 0 : parseDuration(text.replace(/ ago$/, ""));
  if (agoMs !== undefined) return { fromMs: Math.max(0, nowMs - agoMs), toMs: Math.max(0, nowMs - agoMs) };
  const { day, zone, ...fields } = timePattern.exec(text)?.groups ?? {};
  const clock = clockOf(fields);
  if (clock === undefined || (day === undefined && fields["hour"] === undefined)) return undefined;
  const offsetMs = zone === undefined ? undefined : offsetOf(zone);
  const today = dateAt(nowMs, offsetMs);
  const date = day === undefined || day === "today" ? today : day === "yesterday" ? addDays(today, -1) : day;
  if (addDays(date, 0) !== date) return undefined;
  const startOn = (on: string): number =>
    offsetMs === undefined
      ? Date.parse(`${on}T${clock.text}`)
      : Date.parse(`${on}T${clock.text}Z`) - offsetMs;
  const fromMs = day === undefined && startOn(date) > nowMs ? startOn(addDays(date, -1)) : startOn(date);
  // A day is not always 24 hours long.
  const toMs = (clock.lengthMs === undefined ? startOn(addDays(date, 1)) : fromMs + clock.lengthMs) - 1;
  return Number.isNaN(toMs) ? undefined : { fromMs, toMs };
}

/** Returns the time of day as `hh:mm:ss`, and how long it lasts. Without an hour, it stands for the day. */
function clockOf({
  hour,
  minute,
  second,
  fraction,
  half,
}: Readonly<Record<string, string | undefined>>): { text: string; lengthMs?: number } | undefined {
  if (hour === undefined) return { text: "00:00:00" };
  if (half === undefined ? minute === undefined : Number(hour) < 1 || Number(hour) > 12) return undefined;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (half === "pm" ? 12 : 0);
  const text = `${twoDigits(hours)}:${minute ?? "00"}:${second ?? "00"}${fraction ?? ""}`;
  return { text, lengthMs: fraction !== undefined ? 1 : second !== undefined ? 1_000 : 60_000 };
}

function offsetOf(zone: string): number {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d):?(\d\d)/.exec(zone) ?? [];
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}

function localOffsetMs(wallMs: number): number {
  return -new Date(wallMs).getTimezoneOffset() * 60_000;
}

function dateAt(wallMs: number, offsetMs = localOffsetMs(wallMs)): string {
  return new Date(wallMs + offsetMs).toISOString().slice(0, 10);
}

/** Returns an empty string if `date` is not a date. */
function addDays(date: string, days: number): string {
  const wallMs = Date.parse(date) + days * 86_400_000;
  return Number.isNaN(wallMs) ? "" : dateAt(wallMs, 0);
}

function twoDigits(value: number): string {
  return String(value).padStart(2, "0");
}

/** Formats a timestamp with its zone, in a form that `parseTime` accepts: `2027-01-31 02:30:00 +01:00`. */
export function formatTime(timestamp: string): string {
  const wallMs = Date.parse(timestamp);
  const offsetMs = localOffsetMs(wallMs);
  const minutes = Math.abs(offsetMs) / 60_000;
  const offset = `${offsetMs < 0 ? "-" : "+"}${twoDigits(Math.floor(minutes / 60))}:${twoDigits(minutes % 60)}`;
  const local = new Date(wallMs + offsetMs).toISOString();
  return `${local.slice(0, 10)} ${local.slice(11, 19)} ${offsetMs === 0 ? "UTC" : offset}`;
}
