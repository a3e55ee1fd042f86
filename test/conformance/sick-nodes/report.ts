/** Judges outcomes against their cells' expectations, and formats the results. */
import { costMsOf, expectationOf, isExcusedByElection, titleOf } from "./cells.ts";
import type { Outcome } from "./trial.ts";

/** An entry of the JSON file. */
export interface Result {
  readonly title: string;
  /** `slow` succeeded beyond its bound. `excused` failed, but no bound can hold for it. */
  readonly verdict: "ok" | "slow" | "excused" | "FAILED";
  readonly ms?: number | undefined;
  readonly boundMs?: number | undefined;
  readonly detail?: string | undefined;
}

export function judge({ cell, ms, failure, electionMs = 0 }: Outcome): Result {
  const title = titleOf(cell);
  const expectation = expectationOf(cell);
  if (expectation.kind === "unbounded")
    return { title, verdict: failure === undefined ? "ok" : "excused", ms, detail: expectation.reason };
  const costMs = costMsOf(cell, electionMs);
  const boundMs = expectation.kind === "bounded" ? Math.max(expectation.withinMs, costMs) : undefined;
  const election = `the election took ${electionMs} ms`;
  if (failure !== undefined && isExcusedByElection(cell, electionMs, ms ?? 0))
    return { title, verdict: "excused", ms, detail: election };
  if (failure !== undefined) {
    const detail = `${failure.replace(/\s+/g, " ").slice(0, 300)}; ${election}`;
    return { title, verdict: "FAILED", ms, boundMs, detail };
  }
  return { title, verdict: (ms ?? 0) > (boundMs ?? Number.POSITIVE_INFINITY) ? "slow" : "ok", ms, boundMs };
}

export function lineOf({ title, verdict, ms, boundMs, detail }: Result): string {
  const times = `${`${ms ?? "-"}`.padStart(5)} of ${`${boundMs ?? "-"}`.padStart(5)} ms`;
  return `${verdict.padEnd(7)} ${times}  ${title}${detail === undefined ? "" : ` (${detail})`}`;
}

/** Returns the results that fail or exceed their bound, although their cells succeeded in the `earlier` run. */
export function regressions(results: readonly Result[], earlier: readonly Result[]): readonly Result[] {
  const succeeded = earlier.filter(({ verdict }) => verdict === "ok" || verdict === "slow");
  const titles = new Set(succeeded.map(({ title }) => title));
  return results.filter(
    ({ title, verdict }) => titles.has(title) && (verdict === "FAILED" || verdict === "slow"),
  );
}
