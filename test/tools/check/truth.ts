/**
 * Detects responses that are never valid (Guarantees §1 rule 1, §2, §3, §4). Such a response reports a live
 * session as ended, or shows a claim or session ending without a cause. Impossible error codes and grants
 * during lock-delay (I8) are also invalid. Uses only timestamps and requests, never revisions.
 */

import type { Acquire, Checker, Finding, History, Operation, Release } from "./history.ts";
import {
  type ClaimHistory,
  earliestEnd,
  endOf,
  firstSent,
  historyIndexOf,
  isConflict,
  type SessionHistory,
} from "./history-index.ts";

export const goneRule = "truth-gone";
export const causeRule = "truth-cause";
export const lostRule = "truth-lost";
export const codeRule = "truth-code";
export const delayRule = "I8-lock-delay";

export const checkTruth: Checker = (history) => {
  const { sessions, claims, names } = historyIndexOf(history);
  return [
    ...[...sessions.values()].flatMap((session) => [
      ...resurrections(history, session),
      ...forgotten(history, session),
    ]),
    ...[...claims.values()].flatMap((claim) => [...causeless(history, claim), ...releases(claim)]),
    ...history.operations.flatMap((operation) => codes(history, operation)),
    ...names.flatMap((name) => delays(history, historyIndexOf(history).claimsOf(name))),
  ];
};

/**
 * The minimum time for which an ended session is remembered, in milliseconds of cluster time (Guarantees §2).
 */
const tombstoneMs = 3_600_000;

// ---- sessions ---------------------------------------------------------------------------------------------

/** Detects a session that is reported as ended and then, in response to a later request, as live. */
function resurrections({ drift }: History, session: SessionHistory): readonly Finding[] {
  const end = session.ends.find(({ reason }) => reason !== "unknown");
  if (end === undefined) return [];
  const again = session.renewals.find(({ sentAt, respondedAt }) => {
    return sentAt > end.respondedAt && respondedAt - end.respondedAt < tombstoneMs * (1 - drift);
  });
  const reasons = new Set(session.ends.map(({ reason }) => reason).filter((reason) => reason !== "unknown"));
  const findings: Finding[] = [];
  if (again !== undefined) {
    const detail = `${session.sessionId} was reported ${end.reason} at ${end.respondedAt} and later as live`;
    findings.push({ rule: goneRule, detail, operations: [end.operation.id, again.operation.id] });
  }
  if (reasons.size > 1) {
    const detail = `${session.sessionId} has conflicting end reasons: ${[...reasons].join(", ")}`;
    findings.push({ rule: goneRule, detail, operations: session.ends.map(({ operation }) => operation.id) });
  }
  return [...findings, ...endsWithoutCause(session)];
}

function endsWithoutCause(session: SessionHistory): readonly Finding[] {
  const causes = { closed: firstSent(session.closes), killed: firstSent(session.kills) };
  return session.ends.flatMap(({ reason, respondedAt, operation }): readonly Finding[] => {
    if (reason !== "closed" && reason !== "killed") return [];
    if (causes[reason] <= respondedAt) return [];
    const detail = `${session.sessionId} was reported ${reason} without a matching request`;
    return [{ rule: causeRule, detail, operations: [operation.id] }];
  });
}

/** Detects a session reported as unknown while the server must still remember it. */
function forgotten({ drift }: History, session: SessionHistory): readonly Finding[] {
  return session.ends.flatMap(({ reason, operation, respondedAt }): readonly Finding[] => {
    if (reason !== "unknown") return [];
    const lived = session.renewals.find((renewal) => {
      return (
        renewal.respondedAt < operation.sentAt && respondedAt - renewal.sentAt < tombstoneMs * (1 - drift)
      );
    });
    if (lived === undefined) return [];
    const detail = `${session.sessionId} was live at ${lived.respondedAt} but unknown at ${respondedAt}`;
    return [{ rule: goneRule, detail, operations: [lived.operation.id, operation.id] }];
  });
}

// ---- claims -----------------------------------------------------------------------------------------------

/** Cluster time has millisecond resolution, so a measured duration may exceed the true one by this much. */
const clusterResolutionMs = 1;

/** Checks that the claim ended only because of a request or a deadline, and did not end too early. */
function causeless(history: History, claim: ClaimHistory): readonly Finding[] {
  if (claim.acquires.length === 0) return [];
  const checkedReasons = new Set([
    "released",
    "cancelled",
    "session-closed",
    "session-killed",
    "max-hold",
    "wait-timeout",
  ]);
  return claim.observations.flatMap(({ as, reason, operation }): readonly Finding[] => {
    if (as !== "ended" || reason === undefined || !checkedReasons.has(reason)) return [];
    const earliest = earliestEnd(history, claim, reason);
    const { respondedAt = Infinity } = operation;
    if (earliest <= respondedAt + clusterResolutionMs) return [];
    const since =
      earliest === Infinity ? "nothing in the history causes that" : `not possible before ${earliest}`;
    const detail = `${claim.claimId} was reported ${reason} at ${respondedAt}: ${since}`;
    return [{ rule: causeRule, detail, operations: [operation.id] }];
  });
}

const lostReasons = new Set(["session-expired", "session-killed", "max-hold", "revoked", "forced"]);

/**
 * A release must return "lost" if and only if the hold ended uncleanly. This result tells the caller whether
 * its work may have run unprotected.
 */
function releases(claim: ClaimHistory): readonly Finding[] {
  const wasHeld = claim.observations.some(({ as, fence }) => as === "held" || fence !== undefined);
  return claim.releases.flatMap((release): readonly Finding[] => {
    const { response } = release;
    if (response?.kind === "lost" && !lostReasons.has(response.reason))
      return [wrongReleaseResult(release, response.reason)];
    if (response?.kind === "ended" && wasHeld && lostReasons.has(response.reason))
      return [wrongReleaseResult(release, response.reason)];
    return [];
  });
}

function wrongReleaseResult({ id, claimId, response }: Release, reason: string): Finding {
  const detail = `the release of ${claimId} returned ${response?.kind} for a hold that ended as ${reason}`;
  return { rule: lostRule, detail, operations: [id] };
}

// ---- codes ------------------------------------------------------------------------------------------------

const knownCodes = new Set([
  "not-leader",
  "bad-request",
  "not-holder",
  "not-found",
  "request-timeout",
  "session-conflict",
  "claim-conflict",
  "claim-ended",
  "claim-lost",
  "already-held",
  "already-waiting",
  "deadlock",
  "kind-mismatch",
  "capacity-conflict",
  "in-use",
  "config-conflict",
  "too-large",
  "uri-too-long",
  "invalid",
  "exceeds-capacity",
  "quota",
  "headers-too-large",
  "no-leader",
  "indeterminate",
  "overloaded",
  "shutting-down",
]);

/** The minimum number of ended claims that the server remembers per session (Guarantees §3). */
const rememberedClaims = 1_000;

function codes(history: History, operation: Operation): readonly Finding[] {
  const { response } = operation;
  if (response?.kind !== "denied") return [];
  const { code } = response;
  const why = knownCodes.has(code) ? whyImpossible(history, operation, code) : "this code is never valid";
  if (why === undefined) return [];
  const detail = `${operation.kind} by ${operation.client} was rejected with ${code}: ${why}`;
  return [{ rule: codeRule, detail, operations: [operation.id] }];
}

function whyImpossible(history: History, operation: Operation, code: string): string | undefined {
  if (operation.kind === "acquire") return whyImpossibleForAcquire(history, operation, code);
  if (code !== "not-holder" || (operation.kind !== "release" && operation.kind !== "shrink"))
    return undefined;
  const acquires = historyIndexOf(history).claims.get(operation.claimId)?.acquires ?? [];
  const isOwn = acquires.length > 0 && acquires.every(({ sessionId }) => sessionId === operation.sessionId);
  return isOwn ? "only this session requested the claim" : undefined;
}

/** Returns true if the same owner sent another acquire before the response to this acquire arrived. */
function mayHold(history: History, { claimId, sessionId, owner, respondedAt = Infinity }: Acquire): boolean {
  return history.operations.some(
    (other) =>
      other.kind === "acquire" &&
      other.claimId !== claimId &&
      other.sessionId === sessionId &&
      other.owner === owner &&
      other.sentAt < respondedAt,
  );
}

function whyImpossibleForAcquire(history: History, acquire: Acquire, code: string): string | undefined {
  const { owner, requested, claimId, sessionId } = acquire;
  const capacity = history.capacities.get(requested.name);
  switch (code) {
    case "already-held":
    case "already-waiting":
      return owner === undefined ? "the request has no owner" : undefined;
    case "deadlock":
      return owner === undefined || acquire.waitMs === 0
        ? "the request has no owner or does not wait"
        : mayHold(history, acquire)
          ? undefined
          : "the owner has no other claim to wait for";
    case "exceeds-capacity":
      return capacity !== undefined && requested.permits <= capacity
        ? `the request for ${requested.permits} permits fits the capacity`
        : undefined;
    case "capacity-conflict":
      return acquire.capacity === undefined || acquire.capacity === capacity
        ? "the request does not specify a different capacity"
        : undefined;
    case "claim-conflict": {
      const { claims } = historyIndexOf(history);
      const others = claims.get(claimId)?.acquires ?? [];
      const count = history.operations.filter(
        (other) => other.kind === "acquire" && other.sessionId === sessionId,
      );
      const isAlone = others.every((other) => isSameRequest(other, acquire));
      return isAlone && count.length < (history.remembered ?? rememberedClaims)
        ? "no other request uses the claim ID"
        : undefined;
    }
    case "claim-ended": {
      const { releases = [], acquires = [] } = historyIndexOf(history).claims.get(claimId) ?? {};
      const isLeft = acquires.some(({ leftAt }) => leftAt !== undefined);
      return releases.length === 0 && !isLeft ? "the claim was never released or abandoned" : undefined;
    }
    default:
      return undefined;
  }
}

function isSameRequest(a: Acquire, b: Acquire): boolean {
  return (
    a.sessionId === b.sessionId &&
    a.owner === b.owner &&
    a.requested.name === b.requested.name &&
    a.requested.mode === b.requested.mode &&
    a.requested.permits === b.requested.permits
  );
}

// ---- lock-delay -------------------------------------------------------------------------------------------

/**
 * After a hold ends uncleanly, no conflicting claim may be granted during the lock-delay. Compares the hold's
 * earliest possible end with the first response that reports the next grant. Applies only to locks, because a
 * semaphore may have free permits while its lost permits are in lock-delay.
 */
function delays(history: History, claims: readonly ClaimHistory[]): readonly Finding[] {
  const granted = claims.filter(
    ({ fence, requested }) => fence !== undefined && requested?.mode !== "permits",
  );
  const lost = granted.filter((claim) => lostReasons.has(endOf(claim)?.reason ?? ""));
  return lost.flatMap((claim) => {
    const freeAt = earliestFree(history, claim);
    return granted.flatMap((next): readonly Finding[] => {
      const isLater = (next.fence ?? 0) > (claim.fence ?? Infinity);
      if (!isLater || claim.requested === undefined || next.requested === undefined) return [];
      if (!isConflict(claim.requested, next.requested)) return [];
      const shown = next.observations.find(
        ({ wasHeld, operation }) => wasHeld && (operation.respondedAt ?? Infinity) < freeAt,
      );
      if (shown === undefined) return [];
      const detail = `${next.claimId} was granted ${claim.requested.name} by ${shown.operation.respondedAt}, but the lock-delay of ${claim.claimId} lasts until ${freeAt}`;
      return [{ rule: delayRule, detail, operations: [shown.operation.id] }];
    });
  });
}

/**
 * The lock-delay starts when the hold ends. A kill or a max-hold expiry adds a second condition. The lock
 * then stays unavailable until the lease expires or the client acknowledges the end of the hold.
 */
function earliestFree(history: History, claim: ClaimHistory): number {
  const reason = endOf(claim)?.reason;
  const delayed = earliestEnd(history, claim, reason) + history.lockDelayMs * (1 - history.drift);
  if (reason !== "session-killed") return delayed;
  const session = historyIndexOf(history).sessions.get(claim.sessionId ?? "");
  const leases = session?.renewals ?? [];
  const lease = Math.max(
    ...leases.map(({ sentAt, ttlMs }) => sentAt + ttlMs * (1 - history.drift)),
    -Infinity,
  );
  return Math.max(delayed, lease);
}
