/** A time zone's offset from UTC. */

/** Uses the rules of this Node.js. Throws RangeError for an unknown zone. */
export function utcOffsetSecondsOf(timeZone: string, wallMs: number): number {
  const text = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" }).format(wallMs);
  return parseUtcOffset(text.split("GMT")[1] ?? "") ?? 0;
}

/** Converts `+01:00` or `+0100` to seconds. */
export function parseUtcOffset(text: string): number | undefined {
  const [, sign, hours, minutes] = /^([+-])(\d\d):?(\d\d)/.exec(text) ?? [];
  if (sign === undefined) return undefined;
  const seconds = Number(hours) * 3_600 + Number(minutes) * 60;
  return sign === "-" ? 0 - seconds : seconds;
}
