/**
 * Checks that a claim ID identifies exactly one claim (Guarantees §3, I9, I4). All responses about a claim
 * agree on its fencing token, end revision and end reason. An ended claim never becomes live again. A claim
 * reported as held is never cancelled. Each fencing token belongs to one claim. Conflicts between claims are
 * not checked here.
 */

import type { Checker, Finding } from "./history.ts";
import { type ClaimHistory, type ClaimObservation, historyIndexOf, isDecided } from "./history-index.ts";
import { originalClaimId } from "./split-claims.ts";

export const sameClaimRule = "I9-same-claim";
export const oneEndRule = "I4-one-end";
export const oneFenceRule = "I3-one-fence";
export const canceledHoldRule = "L12-given-back-unheard";

export const checkExactlyOnce: Checker = (history) => {
  const index = historyIndexOf(history);
  const findings = [...index.claims.values()].flatMap((claim) => [
    ...disagreements(claim),
    ...stateRegressions(claim),
    ...reusedIds(claim),
  ]);
  return [...findings, ...sharedFences([...index.claims.values()])];
};

/** Checks the fields that must be identical in every response that includes them. */
function disagreements(claim: ClaimHistory): readonly Finding[] {
  const { observations } = claim;
  const ended = observations.filter(({ as }) => as === "ended");
  const withReason = ended.filter(({ reason }) => reason !== undefined);
  const isLock = claim.requested?.mode !== "permits";
  const grants = observations.filter(({ as }) => isLock && as === "held");
  return [
    ...differing(claim, sameClaimRule, "fences", observations, ({ fence }) => fence),
    ...differing(claim, sameClaimRule, "grants", grants, ({ claimRevision }) => claimRevision),
    ...differing(claim, oneEndRule, "reasons", withReason, ({ reason }) => reason),
    ...differing(claim, oneEndRule, "ends", ended, ({ claimRevision }) => claimRevision),
    ...heldButRejected(claim, ended),
    ...canceledAfterReported(claim, ended),
  ];
}

function differing(
  claim: ClaimHistory,
  rule: string,
  what: string,
  observations: readonly ClaimObservation[],
  of: (observation: ClaimObservation) => string | number | undefined,
): readonly Finding[] {
  const [first, ...rest] = observations.filter((observation) => of(observation) !== undefined);
  const other = rest.find((observation) => first !== undefined && of(observation) !== of(first));
  if (first === undefined || other === undefined) return [];
  return [finding(claim, rule, `has conflicting ${what}: ${of(first)} and ${of(other)}`, [first, other])];
}

/** A claim that was rejected or timed out must never have been held. */
function heldButRejected(claim: ClaimHistory, ended: readonly ClaimObservation[]): readonly Finding[] {
  const never = ended.find(({ reason }) => reason === "refused" || reason === "wait-timeout");
  const held = claim.observations.find(({ wasHeld }) => wasHeld);
  if (never === undefined || held === undefined) return [];
  return [
    finding(claim, sameClaimRule, `ended as ${never.reason} but was also reported as held`, [never, held]),
  ];
}

/**
 * The server may cancel an unresponsive client's hold only if the hold was never reported. A report is an
 * acquire or read response that shows the claim as held. Listing the claim as a blocker in another claim's
 * rejection does not count.
 */
function canceledAfterReported(claim: ClaimHistory, ended: readonly ClaimObservation[]): readonly Finding[] {
  const cancelled = ended.find(({ reason }) => reason === "cancelled");
  const held = claim.observations.find(
    ({ as, operation }) => as === "held" && operation.response?.kind !== "refused",
  );
  if (cancelled === undefined || held === undefined) return [];
  return [finding(claim, canceledHoldRule, "was reported as held and then cancelled", [held, cancelled])];
}

/**
 * Claims move from waiting to held to ended. A later request, or a read at a later revision, must never show
 * an earlier state.
 */
function stateRegressions(claim: ClaimHistory): readonly Finding[] {
  const stage = { waiting: 0, held: 1, ended: 2 };
  for (const before of claim.observations) {
    const { respondedAt = Infinity } = before.operation;
    const after = claim.observations.find(
      ({ as, operation, exactRevision }) =>
        stage[as] < stage[before.as] &&
        (operation.sentAt > respondedAt ||
          (before.exactRevision !== undefined && (exactRevision ?? -1) >= before.exactRevision)),
    );
    if (after === undefined) continue;
    return [
      finding(claim, oneEndRule, `was ${before.as} but later reported as ${after.as}`, [before, after]),
    ];
  }
  return [];
}

/**
 * If several acquires use the same claim ID with a different session, resource or owner, at most one may
 * succeed.
 */
function reusedIds(claim: ClaimHistory): readonly Finding[] {
  const shown = claim.acquires.filter(
    (operation) =>
      isDecided(operation) && (operation.response?.kind === "held" || operation.response?.kind === "waiting"),
  );
  const [first, ...rest] = shown;
  const other = rest.find(
    ({ sessionId, owner, requested }) =>
      first !== undefined &&
      (sessionId !== first.sessionId ||
        owner !== first.owner ||
        requested.name !== first.requested.name ||
        requested.mode !== first.requested.mode ||
        requested.permits !== first.requested.permits),
  );
  if (first === undefined || other === undefined) return [];
  const detail = `${claim.claimId} was accepted for two different requests`;
  return [{ rule: sameClaimRule, detail, operations: [first.id, other.id] }];
}

function sharedFences(claims: readonly ClaimHistory[]): readonly Finding[] {
  const findings: Finding[] = [];
  const owners = new Map<number, ClaimHistory>();
  for (const claim of claims) {
    const { fence } = claim;
    if (fence === undefined) continue;
    const other = owners.get(fence);
    // All resources of a multi-lock claim share one fencing token.
    if (other !== undefined && originalClaimId(other.claimId) === originalClaimId(claim.claimId)) continue;
    if (other === undefined) {
      owners.set(fence, claim);
      continue;
    }
    const both = [other, claim].flatMap(({ observations }) =>
      observations.filter((one) => one.fence === fence).slice(0, 1),
    );
    findings.push(finding(claim, oneFenceRule, `shares fencing token ${fence} with ${other.claimId}`, both));
  }
  return findings;
}

function finding(
  claim: ClaimHistory,
  rule: string,
  what: string,
  observations: readonly ClaimObservation[],
): Finding {
  return {
    rule,
    detail: `${claim.claimId} (${claim.requested?.name ?? "nothing"}) ${what}`,
    operations: observations.map(({ operation }) => operation.id),
  };
}
