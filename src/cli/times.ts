/** Prints times in the local time zone (`TZ`). */

export function localOffsetMs(wallMs: number): number {
  return -new Date(wallMs).getTimezoneOffset() * 60_000;
}

export function twoDigits(value: number): string {
  return String(value).padStart(2, "0");
}

/** Formats a timestamp with its zone, in a form that `parseTime` accepts: `2027-01-31 02:30:00 +01:00`. */
export function formatTime(time: string | number): string {
  const wallMs = new Date(time).getTime();
  const offsetMs = localOffsetMs(wallMs);
  const minutes = Math.abs(offsetMs) / 60_000;
  const offset = `${offsetMs < 0 ? "-" : "+"}${twoDigits(Math.floor(minutes / 60))}:${twoDigits(minutes % 60)}`;
  const local = new Date(wallMs + offsetMs).toISOString();
  return `${local.slice(0, 10)} ${local.slice(11, 19)} ${offsetMs === 0 ? "UTC" : offset}`;
}
