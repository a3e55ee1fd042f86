/**
 * Checks that a waiting claim is cancelled once its client stops polling, even if the session stays live.
 * Otherwise the claim could be granted with no client to release it, and its permits would leak. Granted
 * claims are ignored, because a new leader cannot know whether the client was notified. Only periods in which
 * the cluster was continuously healthy count.
 */
import type { Checker, History, Operation } from "./history.ts";

export const unattendedRule = "L11-never-unattended";

/**
 * Returns how long an unpolled claim may stay queued in a healthy cluster, in milliseconds. The bound is the
 * grace period, scaled for a clock that is slow by `drift`. Two more seconds allow for the last in-flight
 * request, batching and a busy machine.
 */
export function latestCancelMs(graceMs: number, drift: number): number {
  return graceMs / (1 - drift) + 2_000;
}

export const checkUnattended: Checker = (history) => {
  const bounds = boundsOf(history);
  if (bounds.size === 0) return [];
  return history.operations.flatMap((operation) =>
    shownWaiting(operation).flatMap((claimId) => {
      const bound = bounds.get(claimId) ?? Infinity;
      if (operation.sentAt <= bound) return [];
      const detail = `${claimId} is waiting in a response to a request sent at ${operation.sentAt}, but it is unpolled and must have been cancelled by ${bound}`;
      return [{ rule: unattendedRule, detail, operations: [operation.id] }];
    }),
  );
};

/**
 * Returns the time by which each claim must have been cancelled. Uses the first healthy period that lasts
 * long enough to force the cancellation.
 */
function boundsOf({ unattended, healthy, drift }: History): ReadonlyMap<string, number> {
  return new Map(
    unattended.map(({ claimId, at, graceMs }) => {
      const ends = healthy.flatMap(({ from, to }) => {
        const end = Math.max(from, at) + latestCancelMs(graceMs, drift);
        return end <= to ? [end] : [];
      });
      return [claimId, Math.min(...ends)];
    }),
  );
}

function shownWaiting({ kind, response, ...operation }: Operation): readonly string[] {
  if (response?.kind === "shown") return response.queue;
  return kind === "look-claim" && response?.kind === "waiting" && "claimId" in operation
    ? [operation.claimId]
    : [];
}
