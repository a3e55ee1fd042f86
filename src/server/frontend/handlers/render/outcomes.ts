/**
 * Converts state machine rejections into problem documents. Details are taken from the outcome, because the
 * state may have changed since the entry was applied.
 */

import { unreachable } from "../../../../base/assert.ts";
import { shellQuote } from "../../../../base/shell-quote.ts";
import type { Outcome } from "../../../../core/locks/outcomes.ts";
import type { Claim, ClaimRejection, Session } from "../../../../core/locks/records.ts";
import type { NotLeading, Reply, View } from "../../../node/contract.ts";
import { formatZoneConflict } from "../../../schedules/host-errors.ts";
import type { HttpServerOptions } from "../contract.ts";
import type { ResponseBudget } from "../load-shedding/response-budget.ts";
import { scheduleRankPrefix } from "../request/schedule.ts";
import { chosenClaimId } from "../request/session-ref.ts";
import { invalid, type Problem, type ProblemFields, reportBug } from "./problems.ts";
import { ackView, claimView, endedSessionView, obstacleView } from "./views.ts";

export const sessionUnknown: Problem = {
  code: "not-found",
  detail: "No session with this ID exists, or it ended too long ago. Open a new session.",
  fields: { missing: "session" },
};

export const claimUnknown: Problem = {
  code: "not-found",
  detail: "No claim with this ID exists, or it ended too long ago.",
  fields: { missing: "claim" },
};

export function semaphoreUnknown(name: string): Problem {
  return {
    code: "not-found",
    detail: `No semaphore named "${name}" exists. Create it with PUT, or pass its capacity when acquiring.`,
    fields: { missing: "semaphore", name },
  };
}

export function kindMismatch(name: string, is: string): Problem {
  return {
    code: "kind-mismatch",
    detail: `"${name}" is in use as a ${is}. Use a different name.`,
    fields: { name, is },
  };
}

/** `advice` tells the client what to do next. */
export function sessionEnded(session: Session, advice = "Open a new session."): Problem {
  const ended = endedSessionView(session);
  const how = ended === undefined ? "ended" : `${ended.reason} at ${ended.endedAt}`;
  return {
    code: "session-expired",
    detail: `Session ${session.ref} has ended (${how}) and no longer holds anything. ${advice}`,
    fields: { ended },
  };
}

/**
 * Converts a rejection into a problem. Throws for a successful outcome, which the handler should have
 * rendered. For `budget`, see `claimView`.
 */
export function problemForOutcome(outcome: Outcome, view: View, budget?: ResponseBudget): Problem {
  switch (outcome.kind) {
    case "session-conflict":
      return {
        code: "session-conflict",
        detail:
          "A session with this ID already exists with a different TTL, lock-delay, label or metadata. Use a new ID.",
      };
    case "session-ended":
      return sessionEnded(outcome.session);
    case "session-unknown":
      return sessionUnknown;
    case "claim-conflict":
      return outcome.forgotten
        ? {
            code: "claim-conflict",
            detail:
              "This claim ID belongs to an ended claim that is no longer retained, so the request had no effect. Use a new ID.",
            fields: { forgotten: true },
          }
        : {
            code: "claim-conflict",
            detail:
              "This claim ID is already used by another session or for a different request. Use a new ID.",
            fields: { forgotten: false },
          };
    case "claim-ended":
      return claimEnded(outcome.claim, view);
    case "claim-lost":
      return claimLost(outcome.claim, view);
    case "not-holder":
      return {
        code: "not-holder",
        detail: "This claim belongs to another session. Only that session can release or change it.",
      };
    case "quota": {
      const { limit, max, token } = outcome;
      const tokenSuffix = token === undefined ? "" : ` for token "${token}"`;
      if (limit === "jobs") {
        const detail = `Monitored jobs are limited to ${max}${tokenSuffix}. Remove unneeded ones with \`holdfast jobs rm NAME\`, or raise node.jobs.`;
        return { code: "quota", detail, fields: { limit, max } };
      }
      const remedy = quotaRemedyOf(limit);
      return {
        code: "quota",
        detail: `Quota exceeded: ${limit} is limited to ${max}${tokenSuffix}. ${remedy}.`,
        fields: { limit, max },
      };
    }
    case "claim-unknown":
      return claimUnknown;
    case "already-held":
      return {
        code: "already-held",
        detail: `${describeHolder(outcome.claim)} already holds this lock. Use the existing claim.`,
        fields: { claimId: chosenClaimId(outcome.claim), claim: claimView(outcome.claim, view) },
      };
    case "already-waiting":
      return {
        code: "already-waiting",
        detail: `${describeHolder(outcome.claim)} is already waiting. An owner can have only one waiting claim at a time.`,
        fields: { claimId: chosenClaimId(outcome.claim), claim: claimView(outcome.claim, view, budget) },
      };
    case "not-shrinkable":
      return {
        code: "invalid",
        detail: "Only a held semaphore claim can be shrunk, and only to fewer permits than it holds.",
        fields: {
          claim: claimView(outcome.claim, view),
          errors: [{ path: "/permits", message: "must not exceed the permits that the claim holds" }],
        },
      };
    case "note-conflict":
      return {
        code: "note-conflict",
        detail: "The note was not written, because the claim changed after the revision in `seen`.",
        fields: { claim: claimView(outcome.claim, view) },
      };
    case "note-changed":
      return {
        code: "note-changed",
        detail: "The note was not written, because the current note does not match `replaces`.",
        fields: { claim: claimView(outcome.claim, view) },
      };
    case "not-writable":
      return {
        code: "invalid",
        detail:
          "Writing a note requires an exclusive hold on the lock. If the claim has multiple resources, specify the lock.",
        fields: {
          claim: claimView(outcome.claim, view),
          errors: [{ path: "/lock", message: "must be a lock that the claim holds exclusively" }],
        },
      };
    case "not-a-job":
      return {
        code: "invalid",
        detail:
          "The claim must be held. A monitored job also needs a claim for exactly one lock, in exclusive mode.",
        fields: { errors: [{ path: "id", message: "must be a held claim for one exclusive lock" }] },
      };
    case "job-scheduled":
      return {
        code: "config-conflict",
        detail:
          "The job has a schedule, and counts only runs that pass one. To drop it, run `holdfast jobs rm NAME`.",
      };
    case "time-zone-conflict":
      return invalid("/schedule/timeZone", formatZoneConflict(outcome.stored, outcome.given)).problem;
    case "not-a-number": {
      const remedy = `If it is no longer needed, remove it: holdfast notes remove --lock ${shellQuote(outcome.name)}`;
      const note = JSON.stringify(outcome.note.slice(0, 64));
      return invalid("/jobNumber", `requires a numeric note, but the note is ${note}. ${remedy}`).problem;
    }
    case "attempts-full":
      return {
        code: "quota",
        detail: "Too many attempts are in progress. Release the holds of dead pipelines.",
      };
    case "kind-mismatch":
      return kindMismatch(outcome.name, outcome.is);
    case "semaphore-unknown":
      return semaphoreUnknown(outcome.name);
    case "token-unknown":
      return {
        code: "not-found",
        detail: `Token "${outcome.name}" does not exist. List the tokens with \`GET /v1/tokens\`.`,
      };
    case "token-conflict":
      return { code: "config-conflict", detail: `Token "${outcome.name}" already uses this secret.` };
    case "exceeds-capacity":
      return {
        code: "exceeds-capacity",
        detail: `Cannot grant ${outcome.permits} permits: the semaphore's capacity is ${outcome.capacity}.`,
        fields: { permits: outcome.permits, capacity: outcome.capacity },
      };
    case "capacity-conflict":
      return {
        code: "capacity-conflict",
        detail: `Semaphore "${outcome.name}" has capacity ${outcome.capacity}. Pass the same capacity, or omit it.`,
        fields: { capacity: outcome.capacity },
      };
    case "in-use": {
      const { name, holders, queue } = outcome.semaphore;
      return {
        code: "in-use",
        detail: `Semaphore "${name}" is in use (holders: ${holders.size}, waiters: ${queue.size}).`,
        fields: { holders: holders.size, queueLength: queue.size },
      };
    }
    case "settings-refused":
      return {
        code: "invalid",
        detail: outcome.faults.map(({ name, what }) => `${name} ${what}`).join("; "),
        fields: { errors: outcome.faults.map(({ name, what }) => ({ path: `/${name}`, message: what })) },
      };
    case "not-founded":
      return { code: "no-leader", detail: "The cluster is still bootstrapping. Retry shortly." };
    case "done":
    case "session":
    case "session-closed":
    case "session-killed":
    case "keep-alive":
    case "claim":
    case "released":
    case "shrunk":
    case "noted":
    case "note-reserved":
    case "notes-removed":
    case "attempt":
    case "job":
    case "job-reported":
    case "job-removed":
    case "hand-back-ended":
    case "no-hand-back":
    case "revoked":
    case "semaphore":
    case "semaphore-deleted":
    case "settings":
    case "token":
    case "token-deleted":
    case "keys-changed":
    case "keys-moved":
      throw new Error(`unexpected outcome for this request: ${outcome.kind}`);
    default:
      return unreachable(outcome);
  }
}

/**
 * Returns the error for an acquire request whose claim ended before the client learned of any grant. For
 * `budget`, see `claimView`.
 */
export function endedClaim(claim: Claim, view: View, budget?: ResponseBudget): Problem {
  const { denial } = claim.end ?? {};
  const hold = denial?.kind === "already-held" ? view.state.claims.get(denial.claimId) : undefined;
  if (hold?.state === "held") return problemForOutcome({ kind: "already-held", claim: hold }, view, budget);
  if (claim.end?.reason === "refused" || claim.end?.reason === "wait-timeout")
    return rejectedClaim(claim, view, budget);
  if (claim.end?.reason === "exceeds-capacity") return shrunkBelow(claim);
  if (claim.end?.reason === "superseded") return superseded(claim, claim.end.rejection, view, budget);
  return claim.session.end === undefined ? claimEnded(claim, view) : sessionEnded(claim.session);
}

function rejectedClaim(claim: Claim, view: View, budget?: ResponseBudget): Problem {
  const isTimeout = claim.end?.reason === "wait-timeout";
  const rejection = claim.end?.rejection;
  if (rejection?.reason === "deadlock") return deadlock(claim, rejection, view, budget);
  const obstacle =
    rejection === undefined
      ? { reason: "timeout", blockedBy: [], queueLength: 0, delayedBy: undefined }
      : obstacleView(claim, rejection, view, budget);
  const { blockedBy, delayedBy } = obstacle;
  const [first] = blockedBy;
  const blockerSuffix =
    first !== undefined
      ? `, blocked by ${first.label || first.sessionRef}`
      : delayedBy !== undefined
        ? `, last held by ${delayedBy.label || delayedBy.sessionRef}`
        : "";
  return {
    code: isTimeout ? "wait-timeout" : "locked",
    detail: isTimeout
      ? `The resource did not become available within waitMs (${obstacle.reason}${blockerSuffix}).`
      : `The resource is not available (${obstacle.reason}${blockerSuffix}). Set waitMs to wait for it.`,
    fields: { claimId: chosenClaimId(claim), ...obstacle, ...ackView(claim, view) },
  };
}

function deadlock(claim: Claim, rejection: ClaimRejection, view: View, budget?: ResponseBudget): Problem {
  const blockedBy = obstacleView(claim, rejection, view, budget).blockedBy.map((shown, i) => {
    const heldAt = rejection.blockedBy[i]?.heldAt;
    if (shown.name !== undefined) return shown;
    // The caller has no permission to read this resource. Omit the claim ID too, because looking it up would
    // reveal the resource's name.
    const held = heldAt === undefined ? undefined : { heldMs: Math.max(0, view.clusterTimeMs - heldAt) };
    return { ...shown, claimId: "", ...held };
  });
  const others = blockedBy.slice(0, -1).map(({ label, sessionRef, name, heldMs }, i) => {
    const has = heldMs === undefined ? "is queued ahead of you for" : "holds";
    return `${label || sessionRef} ${has} ${name ?? unreadable} and waits for ${blockedBy[i + 1]?.name ?? unreadable}`;
  });
  const own = blockedBy.at(-1)?.name ?? unreadable;
  const cycle = others.length === 0 ? `you already hold ${own}` : `${others.join(", ")}, which you hold`;
  const { label, isOneHolder } = claim.session;
  const isSelfDeadlock = isOneHolder && others.length === 0;
  return {
    code: "deadlock",
    detail: isSelfDeadlock
      ? `Deadlock: ${label} already holds ${own}, which is not released until its session ends.`
      : `Deadlock: ${cycle}. Acquire locks in the same order everywhere, or together in one claim.`,
    fields: { claimId: chosenClaimId(claim), reason: "deadlock", blockedBy },
  };
}

function describeHolder({ session, terms }: Claim): string {
  return session.isOneHolder ? session.label || "The named holder" : `Owner "${terms.owner ?? ""}"`;
}

/** Placeholder for a name that the caller is not allowed to read. */
const unreadable = "another resource";

function superseded(
  claim: Claim,
  rejection: ClaimRejection | undefined,
  view: View,
  budget?: ResponseBudget,
): Problem {
  const { blockedBy } =
    rejection === undefined ? { blockedBy: [] } : obstacleView(claim, rejection, view, budget);
  const [newer] = blockedBy;
  const from = newer === undefined ? "" : ` from ${newer.label || newer.sessionRef}`;
  const isScheduled = claim.terms.latest?.startsWith(scheduleRankPrefix) === true;
  const why = isScheduled ? "for a later scheduled time" : "with the same `latest` key";
  return {
    code: "superseded",
    detail: `A newer claim${from} ${why} replaced this one in the queue.`,
    fields: { claimId: chosenClaimId(claim), reason: "superseded", blockedBy },
  };
}

/**
 * Returns the error for a waiting claim that requested more permits than the semaphore's reduced capacity
 * allows.
 */
function shrunkBelow(claim: Claim): Problem {
  const [first] = claim.requested;
  return {
    code: "exceeds-capacity",
    detail:
      "While the claim was waiting, the semaphore's capacity was reduced below the requested number of permits.",
    fields: {
      claimId: chosenClaimId(claim),
      ...(first?.kind === "semaphore" ? { permits: first.permits } : undefined),
    },
  };
}

function claimEnded(claim: Claim, view: View): Problem {
  return {
    code: "claim-ended",
    detail: `This claim has already ended (${claim.end?.reason ?? "ended"}) and cannot be granted again. Use a new ID.`,
    fields: { claimId: chosenClaimId(claim), reason: claim.end?.reason, claim: claimView(claim, view) },
  };
}

function claimLost(claim: Claim, view: View): Problem {
  return {
    code: "claim-lost",
    detail: `The hold was lost (${claim.end?.reason}). Work done under this claim may have run unprotected.`,
    fields: { claimId: chosenClaimId(claim), reason: claim.end?.reason, claim: claimView(claim, view) },
  };
}

// ---- proposals that were not applied ----------------------------------------------------------------------

export type Unapplied = Exclude<Reply<unknown>, { kind: "applied" }>;

/** Returns the leader's client URL, if known. */
export function leaderUrl(options: HttpServerOptions, { leader }: NotLeading): string | undefined {
  return leader === undefined ? undefined : options.urlOf(leader)?.replace(/\/+$/, "");
}

/**
 * Returns the error for a proposal that was not applied. `generatedIds` are server-generated IDs that the
 * client needs in order to retry.
 */
export function unappliedProblem(
  options: HttpServerOptions,
  reply: Unapplied,
  generatedIds?: ProblemFields,
): Problem {
  switch (reply.kind) {
    case "not-leader": {
      const url = leaderUrl(options, reply);
      const { leader } = reply;
      return url === undefined
        ? {
            code: "no-leader",
            detail: "No leader is currently known. Retry shortly, on this node or another.",
          }
        : {
            code: "not-leader",
            detail: `The leader is ${leader}. Resend the request to ${url}.`,
            fields: { leader, leaderUrl: url },
          };
    }
    case "indeterminate":
      return {
        code: "indeterminate",
        detail: "Leadership was lost mid-request, so the outcome is unknown. Retry with the same IDs.",
        ...(generatedIds === undefined ? undefined : { fields: generatedIds }),
      };
    case "queue-too-long":
      return {
        code: "quota",
        detail: `The queue is too long: the wait would take about ${reply.expectedMs} ms, and waiters are timing out. Retry later, or wait longer.`,
        fields: { limit: "expectedWaitMs", max: reply.expectedMsMax, reason: reply.kind },
      };
    case "unwritable":
      return reportBug(options, new Error("accepted a request that cannot be encoded as a log entry"), "");
    default:
      return { code: "overloaded", detail: overloadMessages[reply.reason], fields: { reason: reply.reason } };
  }
}

function quotaRemedyOf(limit: string): string {
  const raise = "or ask an operator to raise the limit with";
  const setting = `${raise} \`holdfast cluster settings set ${limit} N\``;
  switch (limit) {
    case "noteBytes":
      return "Remove unneeded notes with `holdfast notes remove PREFIX`";
    case "lostHolders":
      return `Acknowledge the losses of named holders with \`holdfast release --as NAME\`, or ask an operator to expire them sooner with \`holdfast cluster settings set ttlMsMax DURATION\``;
    case "stepsPerHold":
      return "Run fewer steps at a time under this hold";
    case "tokens":
      return "Delete unneeded ones with `holdfast token delete TOKEN`";
    case "sessionsMax":
      return `Close sessions first, ${raise} \`holdfast token set TOKEN --sessions-max N\``;
    case "claimsMax":
      return `Release claims first, ${raise} \`holdfast token set TOKEN --claims-max N\``;
    case "semaphores":
      return `Delete unused ones with \`holdfast semaphore delete NAME\`, ${setting}`;
    case "waitersPerName":
      return `Retry later, ${setting}`;
    default:
      return `Release claims or close sessions first, ${setting}`;
  }
}

const overloadMessages = {
  requests: "The cluster replicates more slowly than writes arrive. Back off and retry.",
  queue: "This node's request queue is full. Back off and retry.",
  notes:
    "The memory limit for labels and metadata has been reached, or your access token's share of it. Use shorter values, or release claims.",
  claims:
    "The memory limit for sessions and claims has been reached, or your access token's share of it. Release some claims, or give the nodes more memory. `holdfast cluster status` shows the largest consumers.",
  "log-full":
    "This node's log has reached its size limit; locks can still be released. Retry after the next snapshot, or ask an operator to raise node.logBytes.",
} as const;
