/** Formats durations, numbers and strings for display. Pure. */

/** Formats a rounded duration: `812 ms`, `3.4 s`, `25 s`, `1 h 30 min`, `14 h`. */
export function duration(ms: number): string {
  if (ms < 1_000) return `${Math.max(0, Math.round(ms))} ms`;
  if (ms < 10_000) return `${Math.floor(ms / 100) / 10} s`;
  const seconds = Math.floor(ms / 1_000);
  const at = units.findIndex(([, size]) => seconds >= size);
  const [unit, size] = units[at] ?? ["s", 1];
  const [smaller, smallerSize] = units[at + 1] ?? ["", seconds + 1];
  const whole = Math.floor(seconds / size);
  const rest = whole < 10 ? Math.floor((seconds % size) / smallerSize) : 0;
  return `${whole} ${unit}${rest > 0 ? ` ${rest} ${smaller}` : ""}`;
}

const units: readonly (readonly [string, number])[] = [
  ["d", 86_400],
  ["h", 3_600],
  ["min", 60],
  ["s", 1],
];

/** Formats a count with its noun: `1 lock`, `12,345 locks`. */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${number(count)} ${count === 1 ? one : many}`;
}

export function number(count: number): string {
  return String(count).replace(/\B(?=(\d{3})+$)/g, ",");
}

/** Formats a list: `n1`, `n1 and n2`, `n1, n2 and n3`. */
export function listed(names: readonly string[]): string {
  const last = names[names.length - 1] ?? "";
  return names.length < 2 ? last : `${names.slice(0, -1).join(", ")} and ${last}`;
}
