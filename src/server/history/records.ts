/**
 * Turns a finished claim into its record. A record never contains a session ID, metadata or a note, because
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
import type { AppliedChanges, ClaimRecord, Position, RecordedResource } from "./contract.ts";

/** Selects what the journal needs from the arguments of the driver's `applied` hook. */
export function appliedChangesOf(
  outcome: Outcome,
  changes: readonly ClaimChange[],
  { revision, now, wallMs }: ReadableState,
): AppliedChanges {
  const hasExit = outcome.kind === "released" && outcome.exitCode !== undefined;
  const exit = hasExit ? { claimId: outcome.claim.id, code: outcome.exitCode } : undefined;
  return { revision, clusterTimeMs: now, wallMs, changes, exit };
}

export function recordOf(
  change: ClaimChange,
  end: ClaimEnd,
  applied: AppliedChanges,
  ordinal: number,
): ClaimRecord {
  const { claim, report } = change;
  const { grant, session } = claim;
  const waitedMs = (grant ?? end).at - claim.enqueuedAt;
  // A deadline can precede the entry that handles it, and a new leader's wall clock can be behind.
  const endedWallMs = Math.max(applied.wallMs - (applied.clusterTimeMs - end.at), grant?.wallMs ?? 0);
  return {
    position: [applied.revision, ordinal],
    resources: claim.requested.map((one) =>
      one.kind === "lock"
        ? { lock: one.name, mode: one.mode }
        : { semaphore: one.name, permits: one.permits },
    ),
    claimId: claim.id,
    sessionRef: session.ref,
    label: session.label,
    token: session.realm === undefined ? undefined : tokenNameIn(session.realm),
    requestedWallMs: (grant?.wallMs ?? endedWallMs) - waitedMs,
    waitedMs,
    hold: grant && { fence: grant.fence, wallMs: grant.wallMs, ms: end.at - grant.at },
    endedWallMs,
    reason: end.reason,
    exitCode: report?.exitCode ?? exitCodeOf(claim, applied),
    outcome: report?.outcome,
    cause: report?.cause,
    jobKey: report?.key,
    revokeReason: change.revokeNote,
  };
}

/** A release can end other claims too, because every entry first handles the deadlines that are due. */
export function exitCodeOf({ id, end }: Claim, { exit }: AppliedChanges): number | undefined {
  return exit?.claimId === id && end?.reason === "released" ? exit.code : undefined;
}

export function recordedName(resource: RecordedResource): string {
  return "lock" in resource ? resource.lock : resource.semaphore;
}

export function comparePositions(a: Position, b: Position): number {
  return a[0] - b[0] || a[1] - b[1];
}
