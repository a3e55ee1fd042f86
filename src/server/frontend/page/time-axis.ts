/** Formats wall-clock times in a time zone, and places the ticks of a time axis. Pure. */

const second = 1_000;
const minute = 60 * second;
export const hourMs = 60 * minute;
export const dayMs = 24 * hourMs;

const steps: readonly number[] = [
  ...[1, 2, 5, 10, 15, 30].map((count) => count * second),
  ...[1, 2, 5, 10, 15, 30].map((count) => count * minute),
  ...[1, 2, 3, 6, 12].map((count) => count * hourMs),
  ...[1, 2, 7, 14, 30, 90].map((count) => count * dayMs),
];
/** As many labels as fit on a phone. */
const ticksMax = 5;

export interface Tick {
  readonly wallMs: number;
  readonly label: string;
}

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Creating a format takes about a millisecond, and a page shows hundreds of times. */
const formats = new Map<string, Intl.DateTimeFormat>();

/** Returns `2027-01-31 02:30:00`. `zone` is an IANA name such as `Europe/Berlin`. */
export function localTime(wallMs: number, zone: string): string {
  // The Swedish locale writes dates and times as ISO 8601 does.
  const format =
    formats.get(zone) ??
    new Intl.DateTimeFormat("sv", { timeZone: zone, dateStyle: "short", timeStyle: "medium" });
  formats.set(zone, format);
  return format.format(wallMs);
}

/** Returns ticks at round local times. */
export function ticksOf({ fromMs, toMs }: Span, zone: string): readonly Tick[] {
  const lengthMs = toMs - fromMs;
  const stepMs = steps.find((step) => lengthMs / step <= ticksMax) ?? Math.ceil(lengthMs / ticksMax);
  const offsetMs =
    Date.parse(`${localTime(fromMs, zone).replace(" ", "T")}Z`) - Math.floor(fromMs / second) * second;
  const ticks: Tick[] = [];
  for (
    let wallMs = Math.ceil((fromMs + offsetMs) / stepMs) * stepMs - offsetMs;
    wallMs <= toMs;
    wallMs += stepMs
  ) {
    // Across a daylight saving change, a tick for midnight falls an hour early or late.
    const time = localTime(stepMs >= dayMs ? wallMs + 2 * hourMs : wallMs, zone);
    const isDate = stepMs >= dayMs || time.endsWith("00:00:00");
    ticks.push({ wallMs, label: isDate ? time.slice(5, 10) : time.slice(11, stepMs < minute ? 19 : 16) });
  }
  return ticks;
}
