/**
 * Checks client-side lease validity (Guarantees §11 I10). No two clients may consider conflicting holds valid
 * at the same time. The permits that clients believe they hold must never total more than the capacity.
 * Checks the recorded intervals, not how a client computed them.
 */

import type { Checker, Finding, History, LeaseInterval } from "./history.ts";
import { groupBy, historyIndexOf, isConflict } from "./history-index.ts";

export const leaseValidityRule = "I10-lease-validity";

export const checkLeaseValidity: Checker = (history) => {
  const byName = groupBy(
    history.leaseIntervals.filter(({ from, to }) => to > from),
    ({ requested }) => requested.name,
  );
  return [...byName].flatMap(([name, intervals]) => checkName(history, name, intervals));
};

/** Sweeps the intervals in order of start time, dropping those that have ended. */
function checkName(history: History, name: string, intervals: readonly LeaseInterval[]): readonly Finding[] {
  const findings: Finding[] = [];
  const capacity = history.capacities.get(name) ?? Infinity;
  let active: LeaseInterval[] = [];
  for (const interval of intervals.toSorted((a, b) => a.from - b.from || a.to - b.to)) {
    active = active.filter(({ to }) => to > interval.from);
    // Two threads that are notified of the same claim share one hold.
    const others = active.filter(({ claimId }) => claimId !== interval.claimId);
    for (const other of others) {
      if (isConflict(other.requested, interval.requested))
        findings.push(finding(name, [other, interval], "conflicting modes"));
    }
    const permitHolders = distinct([...others, interval]).filter(
      ({ requested }) => requested.mode === "permits",
    );
    const permits = permitHolders.reduce((sum, one) => sum + permitsAt(history, one, interval.from), 0);
    if (permits > capacity) findings.push(finding(name, permitHolders, `${permits} of ${capacity} permits`));
    active.push(interval);
  }
  return findings;
}

/** As soon as a client sends a shrink request, it stops relying on the permits that the request releases. */
function permitsAt(history: History, { claimId, requested }: LeaseInterval, time: number): number {
  const shrinks = historyIndexOf(history).claims.get(claimId)?.shrinks ?? [];
  return shrinks.reduce(
    (least, { sentAt, permits }) => (sentAt <= time ? Math.min(least, permits) : least),
    requested.permits,
  );
}

function distinct(intervals: readonly LeaseInterval[]): readonly LeaseInterval[] {
  return [...new Map(intervals.map((interval) => [interval.claimId, interval])).values()];
}

function finding(name: string, intervals: readonly LeaseInterval[], problem: string): Finding {
  const holders = intervals.map(
    ({ client, claimId, fence, from, to }) => `${client} holds ${claimId} (fence ${fence}) ${from}…${to}`,
  );
  return {
    rule: leaseValidityRule,
    detail: `overlapping leases on ${name}, ${problem}: ${holders.join("; ")}`,
    operations: [],
  };
}
