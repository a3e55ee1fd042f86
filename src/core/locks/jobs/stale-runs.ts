/**
 * Keeps scheduled runs from piling up behind a stuck one. A run supersedes the waiting runs of its schedule that are
 * for earlier times. Runs for the same time all wait, because each host is the others' spare.
 */
import { present } from "../../../base/assert.ts";
import type { Claim, MachineState } from "../records.ts";
import { countSuperseded } from "./job-schedules.ts";

/**
 * Returns the waiters, among those with the same `latest` key, that a scheduled run supersedes. The spares of a time
 * that is running or done stay: they are duplicates, or will retry it.
 */
export function staleRunsAmong(
  state: MachineState,
  claim: Claim,
  rivals: readonly Claim[],
): readonly Claim[] {
  const { resource } = present(claim.resources[0], "lock of a scheduled run");
  let coveredWallMs = state.jobs.get(resource.name)?.schedule?.doneWallMs ?? 0;
  for (const holder of resource.holders)
    if (holder.terms.latest === claim.terms.latest) coveredWallMs = Math.max(coveredWallMs, timeOf(holder));
  return rivals.filter((rival) => timeOf(rival) > coveredWallMs && timeOf(rival) < timeOf(claim));
}

/** Notes a superseded waiter in its job's record. */
export function recordStaleRun(state: MachineState, run: Claim): void {
  countSuperseded(state, present(run.resources[0], "lock of a scheduled run").resource.name, timeOf(run));
}

function timeOf({ terms }: Claim): number {
  return terms.latestNumber ?? 0;
}
