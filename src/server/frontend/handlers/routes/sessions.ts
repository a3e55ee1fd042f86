/**
 * /v1/sessions: open, renew, close and get. A session ID is a client secret, so a response includes it only
 * if the request supplied or created it.
 */

import { allNames, hasRole } from "../../../../api/access.ts";
import { isNamedSessionId, isWellFormed } from "../../../../api/names.ts";
import { unreachable } from "../../../../base/assert.ts";
import { scanEach } from "../../../../base/scan.ts";
import type { OwnClaim } from "../../../../core/locks/commands.ts";
import { oldRulesOf } from "../../../../core/locks/old-rules.ts";
import type { KeepAliveOutcome } from "../../../../core/locks/outcomes.ts";
import { keysSessionId, type ReadableState, type Session } from "../../../../core/locks/records.ts";
import { settingBounds } from "../../../../core/locks/settings.ts";
import type { Proposal } from "../../../node/contract.ts";
import type { AppliedProposal, Exchange } from "../exchange.ts";
import { problemForOutcome, sessionEnded, sessionUnknown } from "../render/outcomes.ts";
import { respondWithPage } from "../render/pagination.ts";
import { badRequest, invalid, olderMembers, ProblemError } from "../render/problems.ts";
import {
  endedHolds,
  endedSessionView,
  keepAliveView,
  revokesOf,
  sessionClaims,
  sessionView,
} from "../render/views.ts";
import {
  atMost,
  checkPlainText,
  generateId,
  metadataOf,
  ownClaimId,
  ownSessionId,
  sessionIdParam,
} from "../request/fields.ts";
import { createTextFilter } from "../request/list-params.ts";
import { refOf } from "../request/session-ref.ts";

const highestLimits = {
  ttlMsMax: settingBounds.ttlMsMax.max,
  lockDelayMsMax: settingBounds.lockDelayMsMax.max,
  metadataBytes: settingBounds.metadataBytes.max,
} as const;

export function openSession(exchange: Exchange<"open-session">): void {
  const { body } = exchange.request;
  const settings = exchange.settings();
  if (settings === undefined) return;
  const label = body.label ?? "";
  if (!isWellFormed(label)) throw invalid("/label", "must be well-formed Unicode");
  const requestedId = body.sessionId ?? generateId(exchange, "sessionId");
  const { state } = exchange.node.staleView();
  const sessionId = ownSessionId(exchange, requestedId);
  // A limit may have been lowered since the first try. The lock machine rejects a retry that differs from that try.
  const limits =
    state.sessions.has(sessionId) && !isNamedSessionId(requestedId)
      ? { ...settings, ...highestLimits }
      : settings;
  const proposal: Proposal = {
    kind: "open-session",
    sessionId,
    sessionRef: refOf(sessionId),
    ttlMs: atMost("/ttlMs", body.ttlMs ?? settings.defaultTtlMs, limits.ttlMsMax),
    lockDelayMs:
      body.lockDelayMs === undefined
        ? undefined
        : atMost("/lockDelayMs", body.lockDelayMs, limits.lockDelayMsMax),
    label,
    metadata: metadataOf("/metadata", body.metadata, limits),
    realm: exchange.request.caller.realm,
    isTtlDefault: (body.ttlMs === undefined && !oldRulesOf(state).retriedOpenComparesDefaultTtl) || undefined,
    stepOf: stepHoldOf(exchange, requestedId),
  };
  const onApplied = ({ outcome, revision, view }: AppliedProposal): void => {
    if (outcome.kind === "session") {
      const { session, created } = outcome;
      const own = { sessionId: requestedId, ...sessionView(session, view, revision) };
      // Opening an existing session renews it, so the response includes the renewal fields.
      const renewal = created
        ? undefined
        : { ended: endedHolds(session.unseenEnds), revokes: revokesOf(session, view) };
      exchange.respond(created ? 201 : 200, { ...own, ...renewal });
    } else if (outcome.kind === "session-ended") {
      const next =
        outcome.session.end?.lost === undefined
          ? "Session IDs cannot be reused. Choose another `sessionId`, or omit it."
          : "Other clients may have acquired this named holder's locks since then. Close the session to acknowledge the loss; the name can then be reused.";
      exchange.problem(sessionEnded(outcome.session, next));
    } else if (outcome.kind === "token-unknown") {
      const detail = `Token "${outcome.name}" has been deleted.`;
      exchange.problem({ code: "unauthenticated", detail, fields: { reason: "unknown" } });
    } else exchange.problem(problemForOutcome(outcome, view));
  };
  exchange.write(proposal, onApplied, { generatedIds: { sessionId: requestedId } });
}

function stepHoldOf(exchange: Exchange<"open-session">, requestedId: string): OwnClaim | undefined {
  const { stepOf } = exchange.request.body;
  if (stepOf === undefined) return undefined;
  if (isNamedSessionId(requestedId))
    throw invalid("/stepOf", "cannot be combined with a named holder's session ID");
  if (oldRulesOf(exchange.node.staleView().state).lacksStepLeases)
    throw new ProblemError(olderMembers("a step lease requires"));
  return {
    sessionId: ownSessionId(exchange, stepOf.sessionId),
    claimId: ownClaimId(exchange, stepOf.claimId),
  };
}

export function keepAlive(exchange: Exchange<"keep-alive">): void {
  const sessionId = ownSessionId(exchange, sessionIdParam(exchange));
  const seen = (exchange.request.body.seen ?? 0) + 0;
  const { node } = exchange;
  exchange.beginWrite();
  node.keepAlive({ sessionId, seen }, (reply) =>
    exchange.guard(() => {
      if (!exchange.endWrite()) return;
      if (reply.kind === "applied") respondToRenewal(exchange, reply);
      else exchange.sendUnapplied(reply);
    }),
  );
}

function respondToRenewal(
  exchange: Exchange,
  { outcome, revision }: { readonly outcome: KeepAliveOutcome; readonly revision: number },
): void {
  switch (outcome.kind) {
    case "renewed": {
      const { session, unseenEnds: ends } = outcome;
      const { node } = exchange;
      const { configurationIndex } = node;
      const view = node.staleView();
      const keepAliveNodes = exchange.context.keepAliveNodes.current(view.state.sessions.size);
      return exchange.respond(
        200,
        keepAliveView(session, view, { ends, revision, configurationIndex, keepAliveNodes }),
      );
    }
    case "seen-ahead":
      throw invalid(
        "/seen",
        `must be a revision from a previous response to this session, at most ${outcome.lastRenewal}`,
      );
    case "session-ended":
      return exchange.problem(sessionEnded(outcome.session));
    case "session-unknown":
      return exchange.problem(sessionUnknown);
    default:
      return unreachable(outcome);
  }
}

export function closeSession(exchange: Exchange<"close-session">): void {
  const sessionId = sessionIdParam(exchange);
  const { sessionId: named, createdAt } = exchange.request.body;
  const presented = named ?? exchange.request.headers["holdfast-session"];
  if (presented !== undefined && presented !== sessionId)
    throw badRequest("The session ID in the path does not match the one in Holdfast-Session or the body.");
  const own = ownSessionId(exchange, sessionId);
  const createdWallMs = createdAt === undefined ? undefined : Date.parse(createdAt);
  if (Number.isNaN(createdWallMs)) throw invalid("/createdAt", "must be the `createdAt` of the session");
  const life = isNamedSessionId(sessionId) ? createdWallMs : undefined;
  exchange.write({ kind: "close-session", sessionId: own, createdWallMs: life }, (applied) =>
    respondToEnd(exchange, "session-closed", applied),
  );
}

/** Kills a session by its ref, so the operator neither needs nor learns the session ID. */
export function killSession(exchange: Exchange<"kill-session">): void {
  const sessionRef = sessionIdParam(exchange);
  const { reason, holderIsGone = false } = exchange.request.body;
  checkPlainText("/reason", reason);
  const kind = holderIsGone ? "kill-gone-session" : "kill-session";
  exchange.write({ kind, sessionRef, note: reason }, (applied) =>
    respondToEnd(exchange, "session-killed", applied),
  );
}

/**
 * Responds to a request to close or kill a session, as specified by `end`. If the session had already ended
 * in a different way, responds with an error that reports how.
 */
function respondToEnd(
  exchange: Exchange,
  end: "session-closed" | "session-killed",
  { outcome, view }: AppliedProposal,
): void {
  if (outcome.kind !== end) return exchange.problem(problemForOutcome(outcome, view));
  const isVouched = outcome.kind === "session-killed" && outcome.vouched !== undefined;
  const exclusion = isVouched ? { mutualExclusion: "by fence only" } : undefined;
  const holdsInUse = countHoldsInUse(outcome.session, view.state) || undefined;
  exchange.respond(200, { ...endedSessionView(outcome.session), holdsInUse, ...exclusion });
}

function countHoldsInUse({ claims, end }: Session, { barriers, stepLeases }: ReadableState): number {
  let count = 0;
  for (const { grant } of stepLeases.size > 0 && end !== undefined ? claims.ended(end.revision - 1) : [])
    if (barriers.get(grant?.fence ?? 0)?.awaitsOnlySteps === true) count++;
  return count;
}

/**
 * Gets a session by ID or by ref. The response includes the ID only if the request identified the session by
 * ID.
 */
export function getSession(exchange: Exchange<"get-session">): void {
  const requestedId = sessionIdParam(exchange);
  const ownId = ownSessionId(exchange, requestedId);
  // Look up refs first. Otherwise a client could hide another session by choosing that session's ref as its
  // ID.
  const mayReadAll = hasRole(exchange.request.caller, "read", allNames);
  const find = ({ sessionsByRef, sessions, tombstones }: ReadableState): Session | undefined =>
    (mayReadAll ? sessionsByRef.get(requestedId) : undefined) ?? sessions.get(ownId) ?? tombstones.get(ownId);
  exchange.read(
    (view) => {
      const session = find(view.state);
      if (session === undefined) return exchange.problem(sessionUnknown);
      if (session.end !== undefined) return exchange.problem(sessionEnded(session));
      const { unseenEnds } = session;
      const ended = unseenEnds.length === 0 ? undefined : { ended: endedHolds(unseenEnds) };
      const id = session.id === ownId ? { sessionId: requestedId, ...ended } : undefined;
      const shown = sessionView(session, view, view.revision);
      exchange.respond(200, { ...id, ...shown, ...sessionClaims(session, view, exchange.budget()) });
    },
    (view) => {
      const session = find(view.state);
      return session !== undefined && session.end === undefined;
    },
  );
}

export function listSessions(exchange: Exchange<"list-sessions">): void {
  const matches = createTextFilter(exchange.request.query.contains);
  respondWithPage<Session>(exchange, {
    // Skip the internal session that holds the keys of all Redis clients. It never ends, and clients cannot
    // address it.
    scan: ({ state }, visit) =>
      scanEach(
        state.sessions.values(),
        ({ id, ref, label }) => id !== keysSessionId && (matches(label) || matches(ref)) && visit(ref),
      ),
    find: (ref, { state }) => {
      const session = state.sessionsByRef.get(ref);
      return session?.end === undefined ? session : undefined;
    },
    show: (session, view, budget) => {
      budget.take(session.label, session.metadata);
      return sessionView(session, view, view.revision);
    },
  });
}
