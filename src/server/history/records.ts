/**
 * Turns a claim into its record. A record never contains a session ID, metadata or a note, because
 * those may be secret and the journal outlives them. A job's key is the exception: its holder reports it.
 */
import type { Outcome } from "../../core/locks/outcomes.ts";
import {
  type Claim,
  type ClaimChange,
  type ClaimEnd,
  type ReadableState,
  tokenNameIn,
} from "../../core/locks/records.ts";
import type { AppliedChanges, ClaimRecord, LiveRecord, Position, Present } from "./contract.ts";
import type { Waits } from "./waits.ts";

/** Selects what the journal needs from the arguments of the driver's `applied` hook. */
export function appliedChangesOf(
  outcome: Outcome,
  changes: readonly ClaimChange[],
  { revision, now, wallMs, jobs, standbys, clusterId }: ReadableState,
): AppliedChanges {
  const hasExit = outcome.kind === "released" && outcome.exitCode !== undefined;
  const exit = hasExit ? { claimId: outcome.claim.id, code: outcome.exitCode } : undefined;
  return {
    revision,
    clusterTimeMs: now,
    wallMs,
    changes,
    exit,
    jobs,
    standbys,
    clusterId,
  };
}

export function recordOf(
  change: ClaimChange,
  end: ClaimEnd,
  { applied, ordinal }: { readonly applied: AppliedChanges; readonly ordinal: number },
  waits: Waits,
): ClaimRecord {
  const { claim, report } = change;
  // A deadline can precede the entry that handles it, and a new leader's wall clock can be behind.
  const endedWallMs = Math.max(applied.wallMs - (applied.clusterTimeMs - end.at), claim.grant?.wallMs ?? 0);
  const known = recordUntil(claim, end.at, endedWallMs, waits);
  // Spreading `known` would be several times slower, and this runs for every claim.
  return {
    position: [applied.revision, ordinal],
    resources: known.resources,
    claimId: known.claimId,
    sessionRef: known.sessionRef,
    label: known.label,
    token: known.token,
    requestedWallMs: known.requestedWallMs,
    waitedMs: known.waitedMs,
    hold: known.hold,
    isStandby: known.isStandby,
    isEstimated: known.isEstimated,
    endedWallMs,
    reason: end.reason,
    exitCode: report?.exitCode ?? exitCodeOf(claim, applied),
    outcome: report?.outcome,
    cause: report?.cause,
    jobKey: report?.key,
    revokeReason: change.revokeNote,
  };
}

export function liveRecordOf(claim: Claim, { state, clusterTimeMs }: Present, waits: Waits): LiveRecord {
  const at = Math.max(Math.floor(clusterTimeMs), state.now);
  const record = recordUntil(claim, at, state.wallMs + at - state.now, waits);
  return state.standbys.has(claim.id) ? { ...record, isStandby: true } : record;
}

/** `at` and `wallMs` are the same moment on the two clocks. */
function recordUntil(claim: Claim, at: number, wallMs: number, waits: Waits): LiveRecord {
  const { grant, session } = claim;
  const waitedMs = (grant?.at ?? at) - claim.enqueuedAt;
  const waitEndMs = grant?.wallMs ?? wallMs;
  const estimateMs = waitEndMs - waitedMs;
  const hasWaited = (grant ?? claim.end)?.revision !== claim.enqueuedRevision;
  const requestedMs = hasWaited ? waits.requestedWallMs(claim, estimateMs) : estimateMs;
  return {
    resources: claim.requested.map((one) =>
      one.kind === "lock"
        ? { lock: one.name, mode: one.mode }
        : { semaphore: one.name, permits: one.permits },
    ),
    claimId: claim.id,
    sessionRef: session.ref,
    label: session.label,
    token: session.realm === undefined ? undefined : tokenNameIn(session.realm),
    requestedWallMs: Math.min(requestedMs, waitEndMs),
    waitedMs,
    hold: grant && { fence: grant.fence, wallMs: grant.wallMs, ms: at - grant.at },
    isStandby: waits.isStandby(claim.id) || undefined,
    isEstimated: (hasWaited && waits.isEstimated(claim)) || undefined,
  };
}

/** A release can end other claims too, because every entry first handles the deadlines that are due. */
function exitCodeOf({ id, end }: Claim, { exit }: AppliedChanges): number | undefined {
  return exit?.claimId === id && end?.reason === "released" ? exit.code : undefined;
}

export function comparePositions(a: Position, b: Position): number {
  return a[0] - b[0] || a[1] - b[1];
}
