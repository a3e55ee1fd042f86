/** Turns `--since`, `--until` and `--at` into the period to request. */
import { usageError } from "../exit-codes.ts";
import { formatTime } from "../times.ts";
import { type Period, parseTime } from "./parse-time.ts";

export interface PeriodOptions {
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  readonly at?: string;
}

/** RFC 3339 timestamps. */
export type Bounds = Omit<PeriodOptions, "at">;

export function boundsOf({ since, until, at }: PeriodOptions, nowMs: number): Bounds {
  if (at !== undefined && (since ?? until) !== undefined)
    throw usageError("--at cannot be combined with --since or --until");
  const parse = (flag: string, text: string | undefined, notBeforeMs?: number): Period | undefined => {
    const period = text === undefined ? undefined : parseTime(text, nowMs, notBeforeMs);
    if (typeof period === "string") throw usageError(`${flag} ${period}`);
    return period;
  };
  const moment = parse("--at", at);
  if (moment?.doubt !== undefined)
    throw usageError(`--at ${at} ${moment.doubt}. Add an offset such as +01:00`);
  const fromMs = (moment ?? parse("--since", since))?.fromMs;
  const toMs = (moment ?? parse("--until", until, fromMs))?.toMs;
  const [from, to] = [fromMs, toMs].map((ms) => (ms === undefined ? undefined : new Date(ms).toISOString()));
  if (from !== undefined && to !== undefined && to < from)
    throw usageError(`--until (${formatTime(to)}) is before --since (${formatTime(from)})`);
  return { since: from, until: to };
}

export function formatBounds({ since, until }: Bounds): string {
  return `from ${since === undefined ? "the beginning" : formatTime(since)} to ${until === undefined ? "now" : formatTime(until)}`;
}
