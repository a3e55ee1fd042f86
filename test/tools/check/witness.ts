/**
 * The main checker, which checks linearizability using revisions. Every response includes its log index, so
 * the log order is a candidate linearization. The checker only needs to verify two conditions (Guarantees §1
 * rule 1, §3–§6, I1, I2, I3, I5). First, the log order must agree with real time. Second, all responses must
 * agree on one state per resource and revision. The checker does not have to trust the server, because a
 * wrong revision violates one of these conditions. Responses without a meaningful revision are ignored.
 */

import type { Acquire, Checker, Finding, GetResourceOperation, History, Operation } from "./history.ts";
import {
  type ClaimHistory,
  type ClaimObservation,
  historyIndexOf,
  isConflict,
  isDecided,
} from "./history-index.ts";
import { type Interval, intervalsIn, intervalsOf, isHeldAt, keptAt, mayBeHeldWithin } from "./intervals.ts";

export const orderRule = "witness-order";
export const exclusionRule = "I1-exclusion";
export const fenceRule = "I3-fences";
export const deadSessionRule = "I5-dead-session";
export const readRule = "witness-look";
export const rejectionRule = "witness-refusal";
export const claimRule = "witness-claim";

export const checkWitness: Checker = (history) => {
  const intervals = [...intervalsOf(history).values()];
  return [
    ...realTime(history),
    ...intervals.flatMap((interval) => ownEntries(history, interval)),
    ...intervals.flatMap((interval) => contradictions(history, interval)),
    ...fences(intervals),
    ...historyIndexOf(history).names.flatMap((name) => overlaps(history, name)),
    ...history.operations.flatMap((operation) => reads(history, operation)),
    ...history.operations.flatMap((operation) => rejections(history, operation)),
  ];
};

// ---- real time --------------------------------------------------------------------------------------------

/**
 * Checks that revisions never go backward in real time. Each response is compared with all responses received
 * before its request was sent.
 */
function realTime(history: History): readonly Finding[] {
  const { floorBefore } = historyIndexOf(history);
  return history.operations.filter(isDecided).flatMap((operation): readonly Finding[] => {
    const { id, kind, client, sentAt, revision = 0 } = operation;
    const floor = floorBefore(sentAt);
    if (revision >= floor) return [];
    const before = history.operations.find(
      (other) => isDecided(other) && (other.respondedAt ?? Infinity) < sentAt && other.revision === floor,
    );
    const detail = `${kind} by ${client} returned revision ${revision}, but revision ${floor} was returned before it was sent`;
    return [{ rule: orderRule, detail, operations: [...(before === undefined ? [] : [before.id]), id] }];
  });
}

/**
 * Checks the revision at which a request took effect. It must be higher than every revision returned before
 * the request was sent. It must not exceed the revision in the request's own response.
 */
function ownEntries(history: History, { claim, grantFrom, grantTo }: Interval): readonly Finding[] {
  const { floorBefore } = historyIndexOf(history);
  const findings: Finding[] = [];
  const [first] = claim.acquires;
  if (first !== undefined && grantFrom === grantTo && grantTo <= floorBefore(first.sentAt)) {
    const detail = `${claim.claimId} was granted at revision ${grantTo}, before it was requested`;
    findings.push({ rule: orderRule, detail, operations: [first.id] });
  }
  const released = claim.observations.find(
    ({ reason, claimRevision }) => reason === "released" && claimRevision !== undefined,
  );
  const [release] = claim.releases;
  const endedAt = released?.claimRevision ?? Infinity;
  if (release !== undefined && endedAt <= floorBefore(release.sentAt)) {
    const detail = `${claim.claimId} was released at revision ${endedAt}, before the release was requested`;
    findings.push({ rule: orderRule, detail, operations: [release.id] });
  }
  for (const { operation, claimRevision } of claim.observations) {
    if (claimRevision === undefined || operation.revision === undefined) continue;
    if (claimRevision <= operation.revision) continue;
    const detail = `${claim.claimId} has revision ${claimRevision} in a response at revision ${operation.revision}`;
    findings.push({ rule: orderRule, detail, operations: [operation.id] });
  }
  return findings;
}

// ---- one claim --------------------------------------------------------------------------------------------

/**
 * Checks that a claim is held only between its grant and its end. Also checks that no claim is granted after
 * its session has ended.
 */
function contradictions(history: History, interval: Interval): readonly Finding[] {
  const { claim, grantFrom, grantTo, endTo, provenTo, wasHeld } = interval;
  const findings: Finding[] = [];
  const session = historyIndexOf(history).sessions.get(claim.sessionId ?? "");
  const sessionEnd = session?.ends.find(({ endRevision }) => endRevision !== undefined);
  if (wasHeld && grantFrom > (sessionEnd?.endRevision ?? Infinity)) {
    const detail = `${claim.claimId} was granted at revision ${grantFrom}, but its session ended at ${sessionEnd?.endRevision}`;
    findings.push({ rule: deadSessionRule, detail, operations: idsOf(claim) });
  }
  if (provenTo >= endTo) {
    const detail = `${claim.claimId} ended at revision ${endTo} but is held at ${provenTo}`;
    findings.push({
      rule: claimRule,
      detail,
      operations: claim.observations.map(({ operation }) => operation.id),
    });
  }
  for (const observation of claim.observations) {
    const mismatch = stateMismatch(interval, observation);
    if (mismatch === undefined) continue;
    const detail = `${claim.claimId} (granted at ${grantTo}, ended at ${endTo}) ${mismatch}`;
    findings.push({ rule: claimRule, detail, operations: [observation.operation.id] });
  }
  return findings;
}

/** Checks that a read reports the claim's state at exactly the read's revision. */
function stateMismatch(
  interval: Interval,
  { as, exactRevision, claimRevision }: ClaimObservation,
): string | undefined {
  if (exactRevision === undefined) return undefined;
  const { grantFrom, grantTo, endTo } = interval;
  if (as === "held" && exactRevision < grantFrom) return `is reported as held at ${exactRevision}`;
  if (as === "waiting" && exactRevision >= Math.min(grantTo, endTo))
    return `is reported as waiting at ${exactRevision}`;
  if (as === "ended" && exactRevision < (claimRevision ?? 0))
    return `is reported as ended at ${exactRevision}`;
  if (as === "ended" && isHeldAt(interval, exactRevision)) return `is reported as ended at ${exactRevision}`;
  return undefined;
}

function idsOf({ acquires }: ClaimHistory): readonly number[] {
  return acquires.slice(0, 1).map(({ id }) => id);
}

// ---- fencing tokens ---------------------------------------------------------------------------------------

/** Checks that a later grant has a higher fencing token, across all resources (I3). */
function fences(intervals: readonly Interval[]): readonly Finding[] {
  const granted = intervals.flatMap((interval) => {
    const { claim, grantTo } = interval;
    return claim.fence === undefined || grantTo === Infinity ? [] : [{ interval, fence: claim.fence }];
  });
  const byLatest = granted.toSorted((a, b) => a.interval.grantTo - b.interval.grantTo);
  const findings: Finding[] = [];
  let next = 0;
  let highest: { readonly interval: Interval; readonly fence: number } | undefined;
  for (const one of granted.toSorted((a, b) => a.interval.grantFrom - b.interval.grantFrom)) {
    for (; (byLatest[next]?.interval.grantTo ?? Infinity) < one.interval.grantFrom; next++) {
      const before = byLatest[next];
      if (before !== undefined && before.fence > (highest?.fence ?? 0)) highest = before;
    }
    if (highest === undefined || one.fence > highest.fence) continue;
    const { claim, grantFrom } = one.interval;
    const detail = `fence ${one.fence} of ${claim.claimId} at ${grantFrom} after ${highest.fence} of ${highest.interval.claim.claimId} at ${highest.interval.grantTo}`;
    findings.push({
      rule: fenceRule,
      detail,
      operations: [...idsOf(highest.interval.claim), ...idsOf(claim)],
    });
  }
  return findings;
}

// ---- one resource -----------------------------------------------------------------------------------------

/**
 * Checks that no two conflicting holds exist at the same revision (I1). It is enough to check at each grant.
 * See `permits.ts` for semaphores.
 */
function overlaps(history: History, name: string): readonly Finding[] {
  const held = intervalsIn(history, name)
    .filter(
      ({ wasHeld, grantTo, claim }) => wasHeld && grantTo < Infinity && claim.requested?.mode !== "permits",
    )
    .sort((a, b) => a.grantTo - b.grantTo);
  const findings: Finding[] = [];
  let active: Interval[] = [];
  for (const interval of held) {
    const at = interval.grantTo;
    active = active.filter((other) => isHeldAt(other, at));
    const other = active.find(
      ({ claim }) =>
        claim.requested && interval.claim.requested && isConflict(claim.requested, interval.claim.requested),
    );
    if (other !== undefined && isHeldAt(interval, at)) {
      const detail = `${name} is held by ${other.claim.claimId} and ${interval.claim.claimId} at ${at}`;
      findings.push({
        rule: exclusionRule,
        detail,
        operations: [...idsOf(other.claim), ...idsOf(interval.claim)],
      });
    }
    active.push(interval);
  }
  return findings;
}

// ---- reads ------------------------------------------------------------------------------------------------

function reads(history: History, operation: Operation): readonly Finding[] {
  const { revision, response } = operation;
  if (revision === undefined || response === undefined) return [];
  if (operation.kind === "look-name") return checkResourceRead(history, operation, revision);
  const interval =
    operation.kind === "check" || operation.kind === "look-claim"
      ? intervalsOf(history).get(operation.claimId)
      : undefined;
  if (interval === undefined || !isHeldAt(interval, revision)) return [];
  const isDenied =
    operation.kind === "look-claim" && response.kind === "denied" && response.code === "not-found";
  const isWrong =
    operation.kind === "check" &&
    response.kind === "checked" &&
    operation.fence === interval.claim.fence &&
    operation.name === interval.claim.requested?.name &&
    response.status !== "current";
  if (!isDenied && !isWrong) return [];
  const status = response.kind === "checked" ? response.status : "not-found";
  const detail = `${interval.claim.claimId} is held at revision ${revision}, but ${operation.kind} returned ${status}`;
  return [{ rule: readRule, detail, operations: [operation.id] }];
}

/**
 * Checks the holders that a read lists at its revision. The list must include every definitely held claim and
 * exclude every claim that cannot be held.
 */
function checkResourceRead(
  history: History,
  read: GetResourceOperation,
  revision: number,
): readonly Finding[] {
  const { response, name, id } = read;
  if (response?.kind !== "shown") return [];
  const problems: string[] = [];
  const { claims } = historyIndexOf(history);
  const shown = new Set(response.holders.map(({ claimId }) => claimId));
  for (const interval of intervalsIn(history, name)) {
    const { claimId } = interval.claim;
    if (isHeldAt(interval, revision) && !shown.has(claimId)) problems.push(`omits ${claimId}`);
    if (shown.has(claimId) && interval.endTo <= revision)
      problems.push(`lists ${claimId}, which ended at ${interval.endTo}`);
  }
  for (const { claimId, fence, permits } of response.holders) {
    const claim = claims.get(claimId);
    if (claim?.requested?.name !== name) {
      problems.push(`lists ${claimId}, which was never requested`);
      continue;
    }
    if (claim.fence !== fence) problems.push(`lists ${claimId} with fence ${fence}, not ${claim.fence}`);
    const { least, most } = keptAt(claim, revision);
    if (permits < least || permits > most)
      problems.push(`lists ${claimId} with ${permits} permits, expected ${least}…${most}`);
  }
  for (const claimId of response.queue) {
    if (claims.get(claimId)?.requested?.name !== name)
      problems.push(`lists the waiter ${claimId}, which was never requested`);
  }
  const modes = response.holders.map(({ claimId }) => claims.get(claimId)?.requested?.mode);
  if (modes.length > 1 && modes.includes("exclusive"))
    problems.push("lists an exclusive holder together with other holders");
  const isFree = response.state === "free" || response.state === "delayed";
  if (!history.capacities.has(name) && isFree !== (response.holders.length === 0)) {
    problems.push(`is ${response.state} with ${response.holders.length} holders`);
  }
  return problems.map((problem) => ({
    rule: readRule,
    detail: `${name} at ${revision} ${problem}`,
    operations: [id],
  }));
}

// ---- rejections -------------------------------------------------------------------------------------------

/**
 * Checks that a try-lock's rejection is justified. The try-lock may have been applied at any revision in a
 * range, so it is enough that the resource could have been unavailable at one of them.
 */
function rejections(history: History, operation: Operation): readonly Finding[] {
  if (operation.kind !== "acquire" || operation.response?.kind !== "refused") return [];
  const { response, claimId, requested, revision, id, respondedAt = Infinity } = operation;
  const first = historyIndexOf(history).claims.get(claimId)?.acquires[0];
  if (response.code !== "locked" || revision === undefined || first === undefined) return [];
  const window = { from: historyIndexOf(history).floorBefore(first.sentAt), to: revision };
  // A claim that was sent after this response arrived cannot have been a blocker.
  const others = intervalsIn(history, requested.name).filter(
    ({ claim, sentAt }) => claim.claimId !== claimId && sentAt < respondedAt,
  );
  const problems = response.blockedBy
    .filter((other) => !others.some(({ claim }) => claim.claimId === other))
    .map((other) => `the blocker ${other} never requested the resource`);
  if (!isJustified(history, operation, { reason: response.reason, others, window })) {
    problems.push(`no claim justifies the reason ${response.reason}`);
  }
  for (const interval of others) {
    if (!response.blockedBy.includes(interval.claim.claimId)) continue;
    const isPossible = mayBeHeldWithin(interval, window) || mayWaitWithin(interval, window);
    if (!isPossible) problems.push(`${interval.claim.claimId} was neither held nor waiting at that time`);
  }
  return problems.map((problem) => {
    const detail = `${claimId} was rejected for ${requested.name} between revisions ${window.from} and ${window.to}: ${problem}`;
    return { rule: rejectionRule, detail, operations: [id] };
  });
}

interface Window {
  readonly from: number;
  readonly to: number;
}

function isJustified(
  history: History,
  { requested }: Acquire,
  given: { readonly reason: string; readonly others: readonly Interval[]; readonly window: Window },
): boolean {
  const { reason, others, window } = given;
  const held = others.filter((interval) => mayBeHeldWithin(interval, window));
  switch (reason) {
    case "held":
      return held.some(
        ({ claim }) => claim.requested !== undefined && isConflict(claim.requested, requested),
      );
    case "capacity": {
      const capacity = history.capacities.get(requested.name) ?? 0;
      const most = held.reduce((sum, { claim }) => sum + (claim.requested?.permits ?? 1), 0);
      return most + requested.permits > capacity;
    }
    case "queue-ahead":
      return others.some((interval) => mayWaitWithin(interval, window));
    case "lock-delay":
    case "hand-back":
      return others.some((interval) => mayCauseLockDelay(interval, window));
    default:
      return true;
  }
}

/** Returns true if the claim may have been queued during the window. */
function mayWaitWithin({ claim, grantTo, endTo }: Interval, { from }: Window): boolean {
  return claim.acquires.some(({ waitMs }) => waitMs > 0) && Math.min(grantTo, endTo) > from;
}

const cleanReasons = new Set([
  "released",
  "cancelled",
  "session-closed",
  "refused",
  "wait-timeout",
  "exceeds-capacity",
]);

/** Returns true if the claim may have ended uncleanly by the end of the window. */
function mayCauseLockDelay({ wasNeverHeld, grantFrom, endReason }: Interval, { to }: Window): boolean {
  return grantFrom < to && !wasNeverHeld && !cleanReasons.has(endReason ?? "");
}
