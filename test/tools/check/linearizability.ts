/**
 * Checks each resource for linearizability. The check uses only timestamps, so a server cannot hide a
 * violation by reporting wrong revisions. Each operation becomes a step that takes effect between its request
 * and its response. `search.ts` searches for a valid order of the steps. A claim may also end without a
 * request from its client, through expiry, max-hold, kill or disconnect. Such an end becomes a separate step.
 * That step lies between the claim's earliest possible end and the first response that reports the end
 * (Guarantees §1 rules 2 and 9, §2, §3).
 */

import type { Acquire, Checker, ClaimTarget, Finding, History, Operation } from "./history.ts";
import {
  blockingHolders,
  type ClaimHistory,
  earliestEnd,
  endOf,
  firstSent,
  historyIndexOf,
} from "./history-index.ts";
import { wasNeverHeld } from "./intervals.ts";
import { type LinearizationResult, type Step, search } from "./search.ts";

export const linearizabilityRule = "L5-linearizability";
/** Reported if the search exhausts its budget, which counts as a failure. */
export const budgetRule = "linearizability-budget";

/**
 * The search budget per resource, in work units. The budget corresponds to about ten seconds. A typical
 * search uses 30,000 units.
 */
const workMax = 30_000_000;

export const checkLinearizability: Checker = (history) =>
  historyIndexOf(history).names.flatMap((name) => checkName(history, name));

function checkName(history: History, name: string): readonly Finding[] {
  const { steps, operationsOf } = stepsOf(history, name);
  const capacity = history.capacities.get(name) ?? 1;
  return findings(name, search(steps, { capacity, workMax }), operationsOf);
}

function findings(
  name: string,
  result: LinearizationResult,
  operationsOf: ReadonlyMap<Step, readonly number[]>,
): readonly Finding[] {
  switch (result.kind) {
    case "linearizable":
      return [];
    case "out-of-budget": {
      const detail = `${name}: the search exceeded its work budget of ${workMax}`;
      return [{ rule: budgetRule, detail, operations: operationsOf.get(result.at) ?? [] }];
    }
    default: {
      const { at, holders } = result;
      const claimSuffix = "claimId" in at ? ` of ${at.claimId}` : "";
      const held = holders.length === 0 ? "none" : holders.join(", ");
      const detail = `${name}: ${at.kind}${claimSuffix} between ${at.from} and ${at.to} cannot be linearized; holders before it: ${held}`;
      return [{ rule: linearizabilityRule, detail, operations: operationsOf.get(at) ?? [] }];
    }
  }
}

export interface Steps {
  readonly steps: readonly Step[];
  /** IDs of the operations that each step is derived from. */
  readonly operationsOf: ReadonlyMap<Step, readonly number[]>;
}

/** Returns the steps for one resource, unordered. */
function stepsOf(history: History, name: string): Steps {
  const operationsOf = new Map<Step, readonly number[]>();
  const add = (step: Step | undefined, operations: readonly Operation[]): void => {
    if (step === undefined) return;
    operationsOf.set(
      step,
      operations.map(({ id }) => id),
    );
  };
  const index = historyIndexOf(history);
  for (const claim of index.claimsOf(name)) {
    for (const [step, from] of claimSteps(history, claim)) add(step, from);
  }
  for (const operation of history.operations) add(readStep(history, name, operation), [operation]);
  return { steps: [...operationsOf.keys()], operationsOf };
}

type Derived = readonly [step: Step, from: readonly Operation[]];

/** Returns the claim's grant and end steps, if it may have been granted. */
function claimSteps(history: History, claim: ClaimHistory): readonly Derived[] {
  const { claimId, requested, acquires, fence, observations } = claim;
  if (requested === undefined || wasNeverHeld(claim)) return [];
  const from = firstSent(acquires);
  const least = claim.shrinks.reduce((fewest, { permits }) => Math.min(fewest, permits), requested.permits);
  const want = { mode: requested.mode, permits: requested.permits, least };
  const sessionEndedAt = sessionEndedBy(history, claim);
  const observedEnd = endOf(claim);
  const endBound = Math.min(sessionEndedAt, ...endedBy(claim));
  const end: Step = {
    kind: "end",
    claimId,
    from: earliestEnd(history, claim, observedEnd?.reason),
    to: endBound,
  };
  const ends: Derived = [end, observedEnd === undefined ? acquires.slice(0, 1) : [observedEnd.operation]];
  const held = observations.filter(({ wasHeld }) => wasHeld);
  if (held.length > 0) {
    const to = Math.min(...held.map(({ operation }) => operation.respondedAt ?? Infinity));
    const shown = held.find(({ operation }) => operation.respondedAt === to)?.operation;
    const operations =
      shown === undefined ? acquires.slice(0, 1) : [...new Set([...acquires.slice(0, 1), shown])];
    return [[{ kind: "grant", claimId, from, to, want, fence, isCertain: true }, operations], ends];
  }
  if (!mayHaveHappened(claim)) return [];
  return [
    [{ kind: "grant", claimId, from, to: endBound, want, fence: undefined, isCertain: false }, acquires],
    ends,
  ];
}

/** Error codes that prove that no earlier attempt of the same request created a claim. */
const definite = new Set([
  "already-held",
  "already-waiting",
  "capacity-conflict",
  "exceeds-capacity",
  "invalid",
  "kind-mismatch",
  "quota",
]);

/** Returns true unless every acquire of the claim was definitely rejected. */
function mayHaveHappened({ acquires }: ClaimHistory): boolean {
  return acquires.some(({ response }) => response?.kind !== "denied" || !definite.has(response.code));
}

function endedBy({ observations }: ClaimHistory): readonly number[] {
  return observations.flatMap(({ as, operation }) =>
    as === "ended" ? [operation.respondedAt ?? Infinity] : [],
  );
}

/**
 * Returns the time at which the claim's session was first reported as ended. Ending the session also ends the
 * claim.
 */
function sessionEndedBy(history: History, { sessionId }: ClaimHistory): number {
  const session = historyIndexOf(history).sessions.get(sessionId ?? "");
  // An `unknown` response may have been sent before the session was opened.
  const ends = session?.ends.filter(({ reason }) => reason !== "unknown") ?? [];
  return Math.min(Infinity, ...ends.map(({ respondedAt }) => respondedAt));
}

/** Returns the step for a read or a rejection, neither of which changes state. */
function readStep(history: History, name: string, operation: Operation): Step | undefined {
  const { sentAt: from, respondedAt: to = Infinity } = operation;
  switch (operation.kind) {
    case "look-name":
      if (operation.name !== name || operation.response?.kind !== "shown") return undefined;
      return { kind: "look", from, to, holders: operation.response.holders.map(({ claimId }) => claimId) };
    case "look-claim": {
      const { claimId, response } = operation;
      if (response?.kind !== "held" && response?.kind !== "waiting") return undefined;
      if (!isClaimOn(history, claimId, name)) return undefined;
      return { kind: "see", claimId, from, to, isHeld: response.kind === "held" };
    }
    case "check": {
      const { claimId, response } = operation;
      if (response?.kind !== "checked" || response.status !== "current" || operation.name !== name)
        return undefined;
      return { kind: "see", claimId, from, to, isHeld: true };
    }
    case "acquire":
      return operation.requested.name === name ? rejectionStep(history, operation) : undefined;
    default:
      return undefined;
  }
}

function isClaimOn(history: History, claimId: string, name: string): boolean {
  return historyIndexOf(history).claims.get(claimId)?.requested?.name === name;
}

/**
 * Only rejections caused by holders can be checked, because the model has no lock-delay or queue. A replayed
 * rejection describes the state at the first attempt.
 */
function rejectionStep(history: History, operation: Acquire): Step | undefined {
  const { claimId, requested, response, respondedAt = Infinity } = operation;
  const holders = blockingHolders(operation);
  if (response?.kind !== "refused" || response.code !== "locked") return undefined;
  if (response.reason !== "held" && response.reason !== "capacity") return undefined;
  const acquires = historyIndexOf(history).claims.get(claimId)?.acquires ?? [];
  return {
    kind: "refused",
    claimId,
    from: firstSent(acquires),
    to: respondedAt,
    want: demandOf(requested),
    holders,
  };
}

function demandOf({ mode, permits }: ClaimTarget): {
  readonly mode: ClaimTarget["mode"];
  readonly permits: number;
  readonly least: number;
} {
  return { mode, permits, least: permits };
}
