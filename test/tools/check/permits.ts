/**
 * Checks semaphores (Guarantees §5, I2). Held permits never exceed the capacity at any revision. No claim
 * regains permits or holds more than it requested. Released permits never reappear. The checker counts only
 * what responses prove.
 */

import type { Checker, Finding, GetResourceOperation, History } from "./history.ts";
import { type ClaimHistory, type ClaimObservation, historyIndexOf } from "./history-index.ts";
import { type Interval, intervalsOf, isHeldAt, keptAt } from "./intervals.ts";

export const permitsRule = "I2-permits";
export const overReleaseRule = "I2-over-release";

export const checkPermits: Checker = (history) => [
  ...[...history.capacities].flatMap(([name, capacity]) => sums(history, name, capacity)),
  ...history.operations.flatMap((operation) =>
    operation.kind === "look-name" ? shownSum(history, operation) : [],
  ),
  ...[...historyIndexOf(history).claims.values()].flatMap(growth),
];

/** Checks the capacity at each grant, counting the granted permits and all definitely held permits. */
function sums(history: History, name: string, capacity: number): readonly Finding[] {
  const intervals = intervalsOf(history);
  const held = historyIndexOf(history)
    .claimsOf(name)
    .flatMap(({ claimId }) => {
      const interval = intervals.get(claimId);
      return interval?.wasHeld === true && interval.grantTo < Infinity ? [interval] : [];
    })
    .sort((a, b) => a.grantTo - b.grantTo);
  const findings: Finding[] = [];
  let active: Interval[] = [];
  for (const interval of held) {
    const at = interval.grantTo;
    active = active.filter((other) => isHeldAt(other, at));
    const all = [
      ...active.filter((other) => isHeldAt(other, at)),
      ...(isHeldAt(interval, at) ? [interval] : []),
    ];
    const sum = all.reduce((total, { claim }) => total + keptAt(claim, at).least, 0);
    if (sum > capacity) {
      const holders = all.map(({ claim }) => claim.claimId).join(", ");
      const detail = `${sum} of ${capacity} permits of ${name} are held at ${at}: ${holders}`;
      findings.push({ rule: permitsRule, detail, operations: all.flatMap(({ claim }) => idsOf(claim)) });
    }
    active.push(interval);
  }
  return findings;
}

function idsOf({ acquires }: ClaimHistory): readonly number[] {
  return acquires.slice(0, 1).map(({ id }) => id);
}

function shownSum(
  { capacities }: History,
  { id, name, response, revision }: GetResourceOperation,
): readonly Finding[] {
  const capacity = capacities.get(name);
  if (capacity === undefined || response?.kind !== "shown") return [];
  const findings: Finding[] = [];
  const sum = response.holders.reduce((total, { permits }) => total + permits, 0);
  if (sum > capacity) {
    const detail = `${name} shows ${sum} of ${capacity} permits held at ${revision}`;
    findings.push({ rule: permitsRule, detail, operations: [id] });
  }
  if (response.capacity !== undefined && response.capacity !== capacity) {
    const detail = `${name} has capacity ${capacity} but reports ${response.capacity}`;
    findings.push({ rule: permitsRule, detail, operations: [id] });
  }
  return findings;
}

/**
 * Checks that a claim's permit count never increases or exceeds the requested count. Also checks that later
 * requests see a completed shrink.
 */
function growth(claim: ClaimHistory): readonly Finding[] {
  const { requested, claimId } = claim;
  if (requested === undefined) return [];
  const shown = claim.observations.filter(({ permits }) => permits !== undefined);
  const findings: Finding[] = [];
  for (const observation of shown) {
    const { permits = 0, operation } = observation;
    const before = shown.find((other) => isBefore(other, observation) && (other.permits ?? 0) < permits);
    const least = Math.min(requested.permits, ...claim.shrinks.map((shrink) => shrink.permits));
    const isMoreThanKept =
      operation.kind === "shrink" && operation.response?.kind === "held" && permits > operation.permits;
    if (permits <= requested.permits && permits >= least && before === undefined && !isMoreThanKept) continue;
    const detail = `${claimId} requested ${requested.permits} of ${requested.name} but is reported with ${permits}${
      before === undefined ? "" : ` after ${before.permits}`
    }`;
    const operations = [...(before === undefined ? [] : [before.operation.id]), operation.id];
    findings.push({ rule: overReleaseRule, detail, operations });
  }
  return findings;
}

function isBefore(a: ClaimObservation, b: ClaimObservation): boolean {
  if ((a.operation.respondedAt ?? Infinity) < b.operation.sentAt) return true;
  return a.exactRevision !== undefined && b.exactRevision !== undefined && a.exactRevision < b.exactRevision;
}
