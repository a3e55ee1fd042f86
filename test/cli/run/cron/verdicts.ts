/** Judges how each time at which cron started a line has ended. The only excuses are those that jobs.md states. */
import { minuteMs } from "./daemon.ts";
import { type Scenario, wrongZoneAlertMs } from "./scenario.ts";
import type { History, RunRecord } from "./simulation.ts";

export type Verdict =
  | "succeeded"
  | "failed visibly"
  | "alerted"
  /** "A job can still run twice, if the run dies after the command succeeds but before the key is recorded." */
  | "excused: repeated after a lost record"
  /** A run's key is the most recent scheduled time at its start, so the starts of one wake-up are duplicates. */
  | "excused: started together with a later time"
  /** "A start may be a minute early." */
  | "excused: caught up a minute before the next time"
  | "VIOLATION: succeeded twice"
  | "VIOLATION: skipped silently"
  | "VIOLATION: never exited";

export interface JudgedTime {
  readonly verdict: Verdict;
  readonly runs: readonly RunRecord[];
}

export function judge(scenario: Scenario, history: History): readonly JudgedTime[] {
  const times = new Map<string, RunRecord[]>();
  const judged: JudgedTime[] = [];
  for (const run of history.runs) {
    const { dueMs, excuse } = attribute(run, scenario);
    const id = `${run.start.expression} ${dueMs}`;
    if (dueMs <= scenario.judgedUntilMs) times.set(id, [...(times.get(id) ?? []), run]);
    if (excuse !== undefined) judged.push({ verdict: excuse, runs: [run] });
  }
  return [
    ...judged,
    ...[...times.values()].map((runs) => ({ verdict: verdictOf(runs, scenario, history), runs })),
  ];
}

/** Returns the time that a run must account for. That is another than its own only if cron was catching up. */
function attribute({ start }: RunRecord, { starts, hosts }: Scenario): { dueMs: number; excuse?: Verdict } {
  if (start.catchUp === undefined) return { dueMs: start.dueMs };
  const own = starts.filter(({ host, expression }) => host === start.host && expression === start.expression);
  const { dueMs } = own.find(({ trueMs, isCoalesced }) => trueMs === start.trueMs && !isCoalesced) ?? start;
  const nextMs = start.trueMs + (hosts[start.host]?.aheadMsAt(start.trueMs) ?? 0) + minuteMs;
  if (nextMs - dueMs >= 10 * minuteMs && own.some((other) => other.dueMs === nextMs))
    return { dueMs: nextMs, excuse: "excused: caught up a minute before the next time" };
  return start.isCoalesced ? { dueMs, excuse: "excused: started together with a later time" } : { dueMs };
}

function verdictOf(runs: readonly RunRecord[], scenario: Scenario, history: History): Verdict {
  if (runs.some(({ exitCode }) => exitCode === undefined)) return "VIOLATION: never exited";
  const successes = runs
    .filter(({ succeededAtMs }) => succeededAtMs !== undefined)
    .toSorted((a, b) => (a.succeededAtMs ?? 0) - (b.succeededAtMs ?? 0));
  if (successes.length === 1) return "succeeded";
  if (successes.length > 1)
    return successes
      .slice(0, -1)
      .every(({ isRecordPrevented, exitCode }) => isRecordPrevented && exitCode !== 0)
      ? "excused: repeated after a lost record"
      : "VIOLATION: succeeded twice";
  if (runs.some(({ exitCode }) => exitCode !== 0)) return "failed visibly";
  return hasAlert(runs, scenario, history) ? "alerted" : "VIOLATION: skipped silently";
}

/** An alert counts until the job's next success. */
function hasAlert(runs: readonly RunRecord[], { theme }: Scenario, history: History): boolean {
  const fromMs = Math.min(...runs.map(({ start }) => start.trueMs));
  const laterSuccessesMs = history.runs
    .map(({ succeededAtMs = 0 }) => succeededAtMs)
    .filter((ms) => ms > fromMs);
  const untilMs = theme === "wrong-zone" ? fromMs + wrongZoneAlertMs : Math.min(...laterSuccessesMs);
  return history.alertsAtMs.some((ms) => ms >= fromMs && ms <= untilMs);
}
