/**
 * Checks that sessions expire neither early nor late (Guarantees §1 rules 2, 5 and 6, §2). An early expiry is
 * one reported while the last acknowledged lease is still valid on every clock. A late expiry leaves an
 * abandoned session visible as a holder, waiter or blocker. Lateness counts only after the cluster has been
 * continuously healthy for longer than any grace period. The lateness check skips sessions that may still be
 * renewed.
 */

import type { Acquire, Checker, Finding, History, Operation } from "./history.ts";
import { type ClaimHistory, earliestExpiry, historyIndexOf, type SessionHistory } from "./history-index.ts";

export const earlyRule = "L9-never-early";
export const lateRule = "L10-never-late";

export const checkExpiry: Checker = (history) => {
  const { sessions } = historyIndexOf(history);
  return [
    ...[...sessions.values()].flatMap((session) => sessionEndedEarly(history, session)),
    ...claimsEndedEarly(history),
    ...shownLate(history),
  ];
};

/**
 * Returns how long a session may outlive its last renewal in a healthy cluster, in milliseconds. The bound
 * starts with one TTL, plus one TTL of failover grace. A leader change may lose another quarter TTL. The
 * election that ends the outage adds half a TTL, because a TTL is at least four election timeouts. The sum is
 * scaled for a clock that runs slow by `drift`. Two more seconds allow for in-flight requests, batching and a
 * busy machine.
 */
export function latestExpiryMs(ttlMs: number, drift: number): number {
  return (2.75 * ttlMs) / (1 - drift) + 2_000;
}

function sessionEndedEarly({ drift }: History, session: SessionHistory): readonly Finding[] {
  const earliest = earliestExpiry(session, drift);
  return session.ends
    .filter(({ reason, respondedAt }) => reason === "expired" && respondedAt < earliest)
    .map(({ operation, respondedAt }) => earlyFinding(session, earliest, { operation, respondedAt }));
}

/** A claim's end reason may be the earliest evidence that its session expired. */
function claimsEndedEarly(history: History): readonly Finding[] {
  const { drift } = history;
  const { claims, sessions } = historyIndexOf(history);
  return [...claims.values()].flatMap(({ sessionId, observations }) => {
    const session = sessionId === undefined ? undefined : sessions.get(sessionId);
    if (session === undefined) return [];
    const earliest = earliestExpiry(session, drift);
    return observations.flatMap(({ reason, operation }): readonly Finding[] => {
      const { respondedAt = Infinity } = operation;
      if (reason !== "session-expired" || respondedAt >= earliest) return [];
      return [earlyFinding(session, earliest, { operation, respondedAt })];
    });
  });
}

function earlyFinding(
  { sessionId, renewals }: SessionHistory,
  earliest: number,
  { operation, respondedAt }: { readonly operation: Operation; readonly respondedAt: number },
): Finding {
  const last = renewals.toSorted((a, b) => b.sentAt - a.sentAt)[0];
  return {
    rule: earlyRule,
    detail: `${sessionId} was reported expired at ${respondedAt}, but its lease lasts until at least ${earliest}`,
    operations: [...(last === undefined ? [] : [last.operation.id]), operation.id],
  };
}

function shownLate(history: History): readonly Finding[] {
  const { sessions, claims } = historyIndexOf(history);
  const bounds = new Map<string, number>();
  for (const { sessionId, at } of history.abandoned) {
    const session = sessions.get(sessionId);
    if (session === undefined) continue;
    const latest = latestEnd(history, session, at);
    bounds.set(sessionId, Math.min(latest, bounds.get(sessionId) ?? Infinity));
  }
  if (bounds.size === 0) return [];
  return history.operations.flatMap((operation) =>
    claimsShownLive(history, operation).flatMap((claimId) => {
      const claim = claims.get(claimId);
      const bound = bounds.get(claim?.sessionId ?? "") ?? Infinity;
      return claim !== undefined && operation.sentAt > bound ? [lateFinding(claim, bound, operation)] : [];
    }),
  );
}

/**
 * Returns the time by which an abandoned session must have expired. Uses the first healthy period that lasts
 * long enough to force the expiry.
 */
function latestEnd(
  { healthy, drift }: History,
  { renewals, opens }: SessionHistory,
  abandonedAt: number,
): number {
  const ttls = [...renewals.map(({ ttlMs }) => ttlMs), ...opens.map(({ ttlMs }) => ttlMs)];
  // Without a response, the TTL is unknown: the server may have raised it.
  if (renewals.length === 0) return Infinity;
  const bound = latestExpiryMs(Math.max(...ttls), drift);
  const ends = healthy.flatMap(({ from, to }) => {
    const end = Math.max(from, abandonedAt) + bound;
    return end <= to ? [end] : [];
  });
  return Math.min(...ends);
}

/** Returns the claims that a response lists as held, waiting or blocking. */
function claimsShownLive(history: History, operation: Operation): readonly string[] {
  const { response } = operation;
  if (response === undefined) return [];
  switch (response.kind) {
    case "shown":
      return [...response.holders.map(({ claimId }) => claimId), ...response.queue];
    case "refused":
      // A retried acquire replays the original rejection, so only the first rejection reflects the current
      // state.
      return operation.kind === "acquire" && response.code === "locked" && isFirstAcquire(history, operation)
        ? response.blockedBy
        : [];
    case "held":
    case "waiting":
      return operation.kind === "look-claim" ? [operation.claimId] : [];
    case "checked":
      return operation.kind === "check" && response.status === "current" ? [operation.claimId] : [];
    default:
      return [];
  }
}

function isFirstAcquire(history: History, { claimId, id }: Acquire): boolean {
  return historyIndexOf(history).claims.get(claimId)?.acquires[0]?.id === id;
}

function lateFinding(
  { claimId, sessionId }: ClaimHistory,
  bound: number,
  { id, sentAt }: Operation,
): Finding {
  const detail = `${claimId} of ${sessionId} is live in a response to a request sent at ${sentAt}, but its session must have expired by ${bound}`;
  return { rule: lateRule, detail, operations: [id] };
}
