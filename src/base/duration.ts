/**
 * Parses and formats command-line durations: `250ms`, `10s`, `5m`, `1h30m`, `30d`. A bare number means
 * seconds, as in flock(1). The cluster file accepts only integer milliseconds. If it contains a duration
 * string, this parser is used to suggest the equivalent number.
 */

/**
 * Parses a duration into whole milliseconds (0 to 2^53 − 1). Returns undefined if it is invalid. Units must
 * appear in descending order, each at most once.
 */
export function parseDuration(text: string): number | undefined {
  if (/^\d+(\.\d+)?$/.test(text)) return wholeMs(Number(text) * 1000);
  const match = durationPattern.exec(text);
  if (match === null || text === "") return undefined;
  const [, days, hours, minutes, seconds, milliseconds] = match.map((part) => Number(part ?? 0));
  return wholeMs(
    (days ?? 0) * 86_400_000 +
      (hours ?? 0) * 3_600_000 +
      (minutes ?? 0) * 60_000 +
      (seconds ?? 0) * 1000 +
      (milliseconds ?? 0),
  );
}

/**
 * Formats a duration exactly and without fractions: `0s`, `250ms`, `1h30m`. Negative values are treated as 0.
 */
export function formatDuration(ms: number): string {
  let rest = Math.max(0, Math.round(ms));
  let text = "";
  for (const [unit, size] of units) {
    const count = Math.floor(rest / size);
    rest -= count * size;
    if (count > 0) text += `${count}${unit}`;
  }
  return text === "" ? "0s" : text;
}

const units = [
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1000],
  ["ms", 1],
] as const;

const number = "(\\d+(?:\\.\\d+)?)";
const durationPattern = new RegExp(
  `^(?:${number}d)?(?:${number}h)?(?:${number}m(?!s))?(?:${number}s)?(?:${number}ms)?$`,
);

/**
 * Removes floating-point rounding error (as in `1.1s`). Returns undefined if the result is not a whole number
 * of milliseconds.
 */
function wholeMs(ms: number): number | undefined {
  const whole = Math.round(ms);
  return Math.abs(whole - ms) < 1e-6 && Number.isSafeInteger(whole) ? whole : undefined;
}
