/**
 * Revokes a single claim. An operator sets a deadline for the hold. Every renewal response reports the
 * revocation so that the holder can stop in time. The session's other holds are unaffected. See Guarantees
 * §8.
 */
import { clearHandBack, findBarrier } from "./barriers.ts";
import { lostOutcome } from "./claims.ts";
import type { EndHandBackCommand, RevokeCommand } from "./commands.ts";
import { endClaim, isLost } from "./endings.ts";
import { endDueAround } from "./expiry.ts";
import { countClaim } from "./limits/memory-usage.ts";
import { markDeadline } from "./live-claims.ts";
import type { Outcome } from "./outcomes.ts";
import { isKey, type MachineState, type Touched } from "./records.ts";

/**
 * Revokes a claim. A repeated revocation can move the deadline earlier, or assert that the holder has
 * stopped. That assertion is accepted even after the hold has ended.
 */
export function revoke(state: MachineState, command: RevokeCommand, touched: Touched): Outcome {
  const { claimId, inMs, note, isGone, fence } = command;
  const claim = state.table.claim(claimId);
  // Redis keys are not exposed as claims.
  if (claim === undefined || isKey(claim)) return { kind: "claim-unknown" };
  endDueAround(state, claim.session.id, touched);
  if (fence !== undefined && claim.grant?.fence !== fence) return { kind: "claim-unknown" };
  if (claim.state === "ended") {
    if (claim.end?.reason !== "revoked")
      return isLost(claim) ? lostOutcome(claim) : { kind: "claim-ended", claim };
    if (isGone && claim.grant !== undefined) clearHandBack(state, claim.grant.fence, touched);
    return { kind: "revoked", claim };
  }
  const until = Math.min(state.now + inMs, claim.revocation?.until ?? Infinity);
  countClaim(state, claim, -1);
  claim.revocation = { until, note, isGone: isGone || claim.revocation?.isGone === true };
  countClaim(state, claim, 1);
  if (claim.state === "waiting" || until <= state.now)
    endClaim(state, claim, { reason: "revoked", at: state.now }, touched);
  else {
    claim.revision = state.revision;
    state.revoked.add(claim.session, claim);
    state.changes.push({ claim, state: "held", leftMs: until - state.now });
    markDeadline(state, claim);
  }
  return { kind: "revoked", claim };
}

/** Ends one hold's hand-back, on all of its resources. Never affects a live hold. Idempotent. */
export function endHandBack(state: MachineState, command: EndHandBackCommand, touched: Touched): Outcome {
  const { name, fence, note } = command;
  const barrier = findBarrier(state, name, fence);
  if (barrier === undefined || barrier.handBackUntil <= state.now) return { kind: "no-hand-back" };
  clearHandBack(state, fence, touched);
  return { kind: "hand-back-ended", name, fence, vouched: note };
}
