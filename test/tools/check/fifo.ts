/**
 * Checks FIFO order as clients observe it (Guarantees §3 no barging, §4, §5; I6). A claim reported as waiting
 * must be granted before any claim sent after that report. No order is required between claims whose requests
 * overlapped. Shared claims are granted in one batch, so they need no order among themselves either.
 */

import type { Checker, Finding, History, Mode } from "./history.ts";
import { type ClaimHistory, earliestEnd, endOf, firstSent, historyIndexOf } from "./history-index.ts";
import { wasNeverHeld } from "./intervals.ts";

export const fifoRule = "I6-fifo";

export const checkFifo: Checker = (history) => {
  const index = historyIndexOf(history);
  return index.names.flatMap((name) => checkName(history, index.claimsOf(name)));
};

interface Granted {
  readonly claim: ClaimHistory;
  readonly mode: Mode;
  readonly fence: number;
  readonly sentAt: number;
}

function checkName(history: History, claims: readonly ClaimHistory[]): readonly Finding[] {
  const granted = claims.flatMap((claim): readonly Granted[] => {
    const { requested, fence } = claim;
    if (requested === undefined || fence === undefined) return [];
    return [{ claim, mode: requested.mode, fence, sentAt: firstSent(claim.acquires) }];
  });
  const earliestAfter = earliestFences(granted.toSorted((a, b) => a.sentAt - b.sentAt));
  const findings: Finding[] = [];
  for (const waiter of claims) {
    const queuedAt = queuedAtOf(waiter);
    const mode = waiter.requested?.mode;
    if (queuedAt === undefined || mode === undefined) continue;
    const overtaker =
      waiter.fence === undefined
        ? granted.find((other) => isOvertakenWithoutGrant(history, waiter, { queuedAt, other }))
        : earliestAfter(queuedAt, mode);
    if (overtaker === undefined || overtaker.claim === waiter) continue;
    if (waiter.fence === undefined || overtaker.fence < waiter.fence)
      findings.push(finding(waiter, overtaker));
  }
  return findings;
}

function queuedAtOf({ acquires }: ClaimHistory): number | undefined {
  const times = acquires.flatMap(({ queuedAt }) => (queuedAt === undefined ? [] : [queuedAt]));
  return times.length === 0 ? undefined : Math.min(...times);
}

/**
 * Returns a function that looks up the lowest fencing token for a given time and mode. The lookup considers
 * only claims sent after that time. It skips claims that can be granted together with a claim of that mode.
 */
function earliestFences(bySendTime: readonly Granted[]): (after: number, mode: Mode) => Granted | undefined {
  const exclusiveFrom: (Granted | undefined)[] = [];
  const anyFrom: (Granted | undefined)[] = [];
  const smaller = (a: Granted, b: Granted | undefined): Granted => (b && b.fence < a.fence ? b : a);
  for (let i = bySendTime.length - 1; i >= 0; i--) {
    const granted = bySendTime[i] as Granted;
    anyFrom[i] = smaller(granted, anyFrom[i + 1]);
    exclusiveFrom[i] =
      granted.mode === "shared" ? exclusiveFrom[i + 1] : smaller(granted, exclusiveFrom[i + 1]);
  }
  return (after, mode) => {
    let low = 0;
    let high = bySendTime.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((bySendTime[middle]?.sentAt ?? Infinity) > after) high = middle;
      else low = middle + 1;
    }
    return (mode === "shared" ? exclusiveFrom : anyFrom)[low];
  };
}

/**
 * Returns true if the waiter must still have been queued when `other` was granted. Applies to a waiter that
 * was never granted.
 */
function isOvertakenWithoutGrant(
  history: History,
  waiter: ClaimHistory,
  { queuedAt, other }: { readonly queuedAt: number; readonly other: Granted },
): boolean {
  if (other.claim === waiter || other.sentAt <= queuedAt) return false;
  if (other.mode === "shared" && waiter.requested?.mode === "shared") return false;
  const heldAt = heldBy(other.claim);
  const isSeenLater = waiter.observations.some(
    ({ as, operation }) => as === "waiting" && operation.sentAt > heldAt,
  );
  // Even if no grant was observed, the waiter may have been granted in order without its client finding out.
  return (
    isSeenLater || (wasNeverHeld(waiter) && heldAt < earliestEnd(history, waiter, endOf(waiter)?.reason))
  );
}

/** Returns the latest time at which the claim could have been granted. */
function heldBy(claim: ClaimHistory): number {
  const known = heldTimes.get(claim);
  if (known !== undefined) return known;
  const time = claim.observations.reduce(
    (first, { wasHeld, operation: { respondedAt = Infinity } }) =>
      wasHeld ? Math.min(first, respondedAt) : first,
    Infinity,
  );
  heldTimes.set(claim, time);
  return time;
}

/** Cached, because `heldBy` is called for every pair of a waiter and a granted claim. */
const heldTimes = new WeakMap<ClaimHistory, number>();

function finding(waiter: ClaimHistory, { claim, fence }: Granted): Finding {
  const detail = `${claim.claimId} (fence ${fence}) overtook ${waiter.claimId}, which was already waiting for ${waiter.requested?.name}`;
  const operations = [...waiter.acquires.slice(0, 1), ...claim.acquires.slice(0, 1)].map(({ id }) => id);
  return { rule: fifoRule, detail, operations };
}
