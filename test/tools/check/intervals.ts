/**
 * Represents each hold as the revision interval that responses prove. The interval runs from the grant to the
 * end of the hold. If the end is unknown, the interval stops at the hold's last known live revision. Computes
 * lower and upper bounds only.
 */

import type { History, KeepAlive, Shrink } from "./history.ts";
import {
  type ClaimHistory,
  type ClaimObservation,
  historyIndexOf,
  type SessionHistory,
} from "./history-index.ts";

export interface Interval {
  readonly claim: ClaimHistory;
  /** True if some response shows that the claim was held. */
  readonly wasHeld: boolean;
  /** Lower bound on the grant's revision. */
  readonly grantFrom: number;
  /** Upper bound on the grant's revision. Infinity if the claim may never have been granted. */
  readonly grantTo: number;
  /** Upper bound on the revision at which the hold ended. Infinity if no end is known. */
  readonly endTo: number;
  /** The exact revision at which the hold ended, if a response includes it. */
  readonly endAt: number | undefined;
  /** The claim was held from its grant through at least this revision. -1 if there is no evidence. */
  readonly provenTo: number;
  readonly endReason: string | undefined;
  /** True if a response shows that the claim ended without being granted. */
  readonly wasNeverHeld: boolean;
  /** When the first acquire was sent. Infinity if there is none. */
  readonly sentAt: number;
}

const known = new WeakMap<History, ReadonlyMap<string, Interval>>();

export function intervalsOf(history: History): ReadonlyMap<string, Interval> {
  const found = known.get(history);
  if (found !== undefined) return found;
  const { claims } = historyIndexOf(history);
  const intervals = new Map([...claims].map(([claimId, claim]) => [claimId, intervalOf(history, claim)]));
  known.set(history, intervals);
  return intervals;
}

const byName = new WeakMap<History, Map<string, readonly Interval[]>>();

/** Returns the intervals of the claims on a resource, in request order. */
export function intervalsIn(history: History, name: string): readonly Interval[] {
  const names = byName.get(history) ?? new Map<string, readonly Interval[]>();
  byName.set(history, names);
  const found = names.get(name);
  if (found !== undefined) return found;
  const intervals = intervalsOf(history);
  const claims = historyIndexOf(history).claimsOf(name);
  const list = claims.flatMap(({ claimId }) => intervals.get(claimId) ?? []);
  names.set(name, list);
  return list;
}

/** Returns true if the claim was definitely held at this revision. */
export function isHeldAt({ grantTo, endAt = -1, provenTo }: Interval, revision: number): boolean {
  return grantTo <= revision && Math.max(provenTo, endAt - 1) >= revision;
}

/** Returns true if the claim may have been held at some revision from `from` to `to`. */
export function mayBeHeldWithin(
  interval: Interval,
  { from, to }: { readonly from: number; readonly to: number },
): boolean {
  return interval.grantFrom <= to && interval.endTo > from && !interval.wasNeverHeld;
}

/** Returns true if a response shows that the claim ended without being granted. */
export function wasNeverHeld({ observations }: ClaimHistory): boolean {
  if (observations.some(({ wasHeld }) => wasHeld)) return false;
  return observations.some(({ as, reason, operation }) => {
    if (as !== "ended") return false;
    // A read returns the fencing token of any claim that was ever held, and a rejection means there was no
    // grant.
    return operation.kind === "look-claim" || reason === "refused" || reason === "wait-timeout";
  });
}

/**
 * Returns bounds on the number of permits that the claim held at a revision. Both bounds start from the
 * requested number. The upper bound subtracts permits that shrink requests definitely released. The lower
 * bound also subtracts permits that may have been released.
 */
export function keptAt(
  claim: ClaimHistory,
  revision: number,
): { readonly least: number; readonly most: number } {
  const requested = claim.requested?.permits ?? 1;
  let least = requested;
  let most = requested;
  for (const shrink of claim.shrinks) {
    const appliedAt = shrinkRevision(shrink);
    if (appliedAt === undefined || appliedAt <= revision) least = Math.min(least, shrink.permits);
    if (appliedAt !== undefined && appliedAt <= revision) most = Math.min(most, shrink.permits);
  }
  return { least, most };
}

/**
 * The revision is unknown if there was no response. It is also unknown after an error, because an earlier
 * attempt may have succeeded.
 */
function shrinkRevision({ response }: Shrink): number | undefined {
  return response?.kind === "held" ? response.claimRevision : undefined;
}

function intervalOf(history: History, claim: ClaimHistory): Interval {
  const { observations, sessionId, acquires } = claim;
  const index = historyIndexOf(history);
  const session = sessionId === undefined ? undefined : index.sessions.get(sessionId);
  const held = observations.filter(({ as }) => as === "held");
  const end = observations.find(({ as, claimRevision }) => as === "ended" && claimRevision !== undefined);
  const sessionEnd = session?.ends.find(({ endRevision }) => endRevision !== undefined)?.endRevision;
  const endTo = Math.min(end?.claimRevision ?? Infinity, sessionEnd ?? Infinity);
  const grantTo = Math.min(...observations.map((observation) => grantedBy(observation)), Infinity);
  const first = acquires[0];
  const isGrantExact = held.some(({ claimRevision, permits }) => {
    return (
      claimRevision !== undefined &&
      (claim.requested?.mode !== "permits" || permits === claim.requested.permits)
    );
  });
  // A grant's revision is higher than any revision returned before the request was sent.
  const requestedFrom = first === undefined ? 0 : index.floorBefore(first.sentAt) + 1;
  const shownTo = Math.max(
    -1,
    ...held.map(({ exactRevision, claimRevision }) => exactRevision ?? claimRevision ?? -1),
  );
  const renewedTo = session === undefined ? -1 : provenByRenewals(history, claim, session);
  return {
    claim,
    wasHeld: observations.some(({ wasHeld }) => wasHeld),
    grantFrom: isGrantExact ? grantTo : Math.max(requestedFrom, lastWaiting(observations) + 1),
    grantTo,
    endTo,
    endAt: end?.claimRevision,
    provenTo: Math.max(shownTo, renewedTo),
    endReason: observations.find(({ as, reason }) => as === "ended" && reason !== undefined)?.reason,
    wasNeverHeld: wasNeverHeld(claim),
    sentAt: first?.sentAt ?? Infinity,
  };
}

/**
 * Returns the revision by which the claim must have been granted, according to this observation. One entry
 * can both grant a claim and end it.
 */
function grantedBy({ wasHeld, claimRevision, exactRevision, operation }: ClaimObservation): number {
  return wasHeld ? (claimRevision ?? exactRevision ?? operation.revision ?? Infinity) : Infinity;
}

function lastWaiting(observations: readonly ClaimObservation[]): number {
  return observations.reduce(
    (last, { as, exactRevision }) => (as === "waiting" ? Math.max(last, exactRevision ?? -1) : last),
    -1,
  );
}

/**
 * Returns the highest revision at which renewals prove that the hold was live. A renewal proves this if its
 * response omits the hold and no release was sent. The reason is that the response lists every ended hold,
 * except holds that the session itself ended. The renewal's revision is higher than any revision returned
 * before the renewal was sent.
 */
function provenByRenewals(
  history: History,
  claim: ClaimHistory,
  { keepAlives, closes }: SessionHistory,
): number {
  const index = historyIndexOf(history);
  const heldAt = Math.min(
    ...claim.observations.map(({ as, operation }) =>
      as === "held" ? (operation.respondedAt ?? Infinity) : Infinity,
    ),
  );
  const releasedAt = Math.min(...[...claim.releases, ...closes].map(({ sentAt }) => sentAt), Infinity);
  let proven = -1;
  for (const keepAlive of keepAlives) {
    const { sentAt, respondedAt = Infinity, response } = keepAlive;
    if (sentAt <= heldAt || respondedAt >= releasedAt || response?.kind !== "renewed") continue;
    if (response.ended.some(({ claimId }) => claimId === claim.claimId)) break;
    if (isSeenBacked(keepAlive, claim, keepAlives)) proven = Math.max(proven, index.floorBefore(sentAt) + 1);
  }
  return proven;
}

/**
 * Returns true if every `seen` value that may have been applied before this keepalive is backed by a recorded
 * response. That response must have the same revision and must not list the claim.
 */
function isSeenBacked(
  { respondedAt = Infinity }: KeepAlive,
  { claimId }: ClaimHistory,
  all: readonly KeepAlive[],
): boolean {
  const seen = all
    .filter((one) => one.sentAt <= respondedAt)
    .flatMap(({ seen }) => (seen === undefined ? [] : [seen]));
  return seen.every((revision) =>
    all.some(
      ({ response, revision: responseRevision }) =>
        responseRevision === revision &&
        response?.kind === "renewed" &&
        response.ended.every((ended) => ended.claimId !== claimId),
    ),
  );
}
