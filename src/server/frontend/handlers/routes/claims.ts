/**
 * Claim routes: acquire, get (with long polling), release and shrink. A waiting claim is tied to the request
 * that created it: if the client disconnects before the response, the claim is cancelled, unless the client
 * asked to keep it (Guarantees §3).
 *
 *    acquire ─▶ propose ─▶ held 200 · rejected 423 · waiting ─▶ watch ─▶ 200 · 423 · 410
 *                                                                └ pollMs elapsed ─▶ confirmed read ─▶ 202 + Location
 */
import { hasRole } from "../../../../api/access.ts";
import { isSessionId } from "../../../../api/names.ts";
import { routes } from "../../../../api/routes.ts";
import type { ResourceRequest } from "../../../../core/locks/commands.ts";
import type { Outcome } from "../../../../core/locks/outcomes.ts";
import type { Claim } from "../../../../core/locks/records.ts";
import type { View } from "../../../node/contract.ts";
import type { AppliedProposal, Exchange } from "../exchange.ts";
import { claimUnknown, endedClaim, problemForOutcome } from "../render/outcomes.ts";
import { howToRelease } from "../render/problems.ts";
import { claimView } from "../render/views.ts";
import {
  acquireProposal,
  claimIdParam,
  findReadableClaim,
  generateId,
  nameParam,
  ownClaimId,
  ownSessionId,
  parsePollMs,
  permitsOf,
  presentedSession,
  resourcesOf,
} from "../request/fields.ts";
import { exitCodeOf, jobReportOf } from "../request/job-report.ts";

export function acquireLock(exchange: Exchange<"acquire-lock">): void {
  const { body } = exchange.request;
  acquire(exchange, [{ kind: "lock", name: nameParam(exchange), mode: body.mode ?? "exclusive" }]);
}

export function acquireSemaphore(exchange: Exchange<"acquire-semaphore">): void {
  const { body } = exchange.request;
  acquire(exchange, [permitsOf(nameParam(exchange), body)]);
}

export function claim(exchange: Exchange<"claim">): void {
  const { body } = exchange.request;
  acquire(exchange, resourcesOf(body));
}

function acquire(
  exchange: Exchange<"acquire-lock" | "acquire-semaphore" | "claim">,
  resources: readonly ResourceRequest[],
): void {
  const { body } = exchange.request;
  const { generates, pollMsDefault } = routes[exchange.routeId];
  const settings = exchange.settings();
  if (settings === undefined) return;
  const sessionId = presentedSession(exchange, body.sessionId);
  const claimId =
    body.claimId === undefined ? generateId(exchange, generates) : ownClaimId(exchange, body.claimId);
  const { state } = exchange.node.staleView();
  const proposal = acquireProposal(body, {
    caller: exchange.request.caller,
    sessionId,
    claimId,
    beside: body.beside === undefined ? undefined : ownClaimId(exchange, body.beside),
    resources,
    settings,
    isKept: false,
    isResent: state.claims.get(claimId)?.session.id === sessionId,
    version: state.version,
  });
  const { node } = exchange;
  const generatedIds = body.claimId === undefined ? { claimId } : undefined;
  attach(exchange, sessionId, claimId);
  const onApplied = ({ outcome, view }: AppliedProposal): void => {
    if (outcome.kind !== "claim")
      return exchange.problem(problemForOutcome(outcome, view, exchange.budget()));
    if (outcome.claim.state !== "waiting" || body.pollMs === 0)
      return respondToAcquire(exchange, outcome.claim, view);
    exchange.onHangUp(() => node.abandon(claimId));
    exchange.request.queued?.();
    longPoll(exchange, outcome.claim, {
      pollMs: body.pollMs ?? (exchange.request.queued === undefined ? pollMsDefault : undefined),
      respond: (changed, then) => respondToAcquire(exchange, changed, then),
      // The client does not know a server-generated ID, so following a redirect would create a second claim.
      movedKeepsId: generatedIds !== undefined,
    });
  };
  // Called with the outcome if the client disconnected before the acquire was applied. The claim cannot be
  // abandoned any earlier, because its ID might belong to another session, and only the outcome rules that
  // out.
  const onDisconnected = (outcome: Outcome): void => {
    if (outcome.kind === "claim") node.abandon(claimId);
  };
  exchange.write(proposal, onApplied, { generatedIds, onDisconnected });
}

function respondToAcquire(exchange: Exchange, claim: Claim, view: View): void {
  if (claim.state === "ended") exchange.problem(endedClaim(claim, view, exchange.budget()));
  else respondWithClaim(exchange, claim, view);
}

/**
 * Responds with the claim. A waiting claim gets 202 and a `Location` at which the client can keep polling.
 */
export function respondWithClaim(exchange: Exchange, claim: Claim, view: View): void {
  const isWaiting = claim.state === "waiting";
  if (isWaiting) exchange.setHeader("location", `/v1/claims/${claim.id}`);
  exchange.respond(isWaiting ? 202 : 200, claimView(claim, view, exchange.budget()), [claim.id]);
}

export function getClaim(exchange: Exchange<"get-claim">): void {
  const requestedId = claimIdParam(exchange);
  const { consistency } = exchange.request.query;
  const pollMs = parsePollMs(exchange);
  const presented = pollingSession(exchange);
  if (consistency !== "stale" && presented !== undefined)
    attach(exchange, presented, ownClaimId(exchange, requestedId));
  exchange.read(
    (view) => {
      const found = findReadableClaim(exchange, requestedId, view);
      if (found === undefined) return exchange.problem(claimUnknown);
      // Clients must not act on a stale response, so a stale read neither long-polls nor marks the claim as
      // reported.
      if (consistency === "stale") return exchange.respond(200, claimView(found, view, exchange.budget()));
      if (found.state !== "waiting" || pollMs === 0) return respondToPoll(exchange, found, view);
      exchange.onHangUp(() => leavePoll(exchange, found));
      longPoll(exchange, found, {
        pollMs,
        respond: (changed, then) => respondToPoll(exchange, changed, then),
        movedKeepsId: false,
      });
    },
    (view) => findReadableClaim(exchange, requestedId, view) !== undefined,
  );
}

/**
 * Responds to a poll. The wait may have ended because the same named holder acquired the resource through
 * another claim. The response then refers the client to that other claim.
 */
function respondToPoll(exchange: Exchange, claim: Claim, view: View): void {
  const isServed = claim.end?.denial !== undefined && claim.end.reason === "cancelled";
  if (isServed && pollingSession(exchange) === claim.session.id)
    exchange.problem(endedClaim(claim, view, exchange.budget()));
  else respondWithClaim(exchange, claim, view);
}

export function releaseClaim(exchange: Exchange<"release-claim">): void {
  const claimId = ownClaimId(exchange, claimIdParam(exchange));
  const { body } = exchange.request;
  const sessionId = presentedSession(exchange, body.sessionId);
  const { outcome: reported } = body;
  const report = reported === undefined ? undefined : jobReportOf(reported, body);
  exchange.write(
    { kind: "release", sessionId, claimId, exitCode: exitCodeOf(body), ...(report && { report }) },
    ({ outcome, view }) => {
      if (outcome.kind !== "released") return exchange.problem(problemForOutcome(outcome, view));
      const released = claimView(outcome.claim, view);
      // Releasing an unknown ID succeeds, because it cancels an acquire that is still in flight.
      const isLockName =
        outcome.claim.grant === undefined && holdsName(outcome.claim, released.claimId, view);
      const hint = `This is the name of a lock, which is still held. ${howToRelease}`;
      exchange.respond(200, isLockName ? { ...released, hint } : released);
    },
  );
}

/** Looks only at the caller's own session, so that the hint reveals nothing about other clients' locks. */
function holdsName({ session }: Claim, name: string, { state }: View): boolean {
  let checked = 0;
  for (const holder of state.resources.get(name)?.holders ?? []) {
    if (holder.session === session) return true;
    if (++checked === 100) break;
  }
  return false;
}

export function shrinkClaim(exchange: Exchange<"shrink-claim">): void {
  const claimId = ownClaimId(exchange, claimIdParam(exchange));
  const { body } = exchange.request;
  const sessionId = presentedSession(exchange, body.sessionId);
  exchange.write({ kind: "shrink", sessionId, claimId, permits: body.permits }, ({ outcome, view }) => {
    if (outcome.kind === "shrunk") respondWithClaim(exchange, outcome.claim, view);
    else exchange.problem(problemForOutcome(outcome, view));
  });
}

// ---- waiting ----------------------------------------------------------------------------------------------

interface LongPollOptions {
  /** If undefined, waits until the claim is decided. */
  readonly pollMs: number | undefined;
  /** Responds with the claim's current state: granted, ended, or still waiting when the poll times out. */
  readonly respond: (claim: Claim, view: View) => void;
  /**
   * What to do if leadership is lost during the poll. If true, respond that the claim is still waiting, so
   * that the client learns its ID. If false, redirect to the new leader.
   */
  readonly movedKeepsId: boolean;
}

/**
 * Holds the request open until the claim changes or `pollMs` elapses. Must be called from the callback that
 * observed the claim as waiting.
 */
function longPoll(
  exchange: Exchange,
  { id }: Claim,
  { pollMs, respond, movedKeepsId }: LongPollOptions,
): void {
  const { node } = exchange;
  const reportId = (view: View): void => {
    const known = view.state.claims.get(id);
    if (known?.state === "waiting") respond(known, view);
    else exchange.sendUnapplied({ kind: "indeterminate" }, { claimId: id });
  };
  const stop = node.watchClaim(id, (changed, view) => {
    if (changed !== undefined) return exchange.guard(() => respond(changed, view));
    // The term has ended for all waiters at once, and their responses must not delay the election.
    exchange.respondInTurn(() => {
      if (movedKeepsId) reportId(node.staleView());
      else exchange.sendToLeader({ kind: "not-leader", leader: node.status().leader });
    });
  });
  // A "still waiting" response must also be confirmed by a quorum. If the claim is granted before the
  // confirmation arrives, the grant is returned instead.
  const recheck = (): void =>
    exchange.readConfirmed(
      (view) => {
        const still = view.state.claims.get(id);
        if (still === undefined) exchange.problem(claimUnknown);
        else respond(still, view);
      },
      movedKeepsId ? () => reportId(node.staleView()) : undefined,
    );
  const cancelTimer = pollMs === undefined ? undefined : exchange.context.host.after(pollMs, recheck);
  exchange.onEnd(() => {
    cancelTimer?.();
    stop();
  });
}

/** Marks the claim as polled by this session until the response is sent or the client disconnects. */
function attach(exchange: Exchange, sessionId: string, claimId: string): void {
  const { whole = exchange } = exchange.request.part ?? {};
  whole.onEnd(exchange.node.trackRequest(sessionId, claimId));
}

/**
 * Handles a disconnect during a poll. The claim is abandoned only if the poll was made with the claim's own
 * session, because reads require no session and any client may poll. Otherwise the claim is cancelled only
 * once it has gone unpolled for the grace period.
 */
function leavePoll(exchange: Exchange, { id, session }: Claim): void {
  if (pollingSession(exchange) === session.id) exchange.node.abandon(id);
  else exchange.node.recordResponded(id);
}

/** Returns the session presented by a poll. Read-only callers have none. */
function pollingSession(exchange: Exchange): string | undefined {
  const { headers, caller } = exchange.request;
  const presented = headers["holdfast-session"];
  if (typeof presented !== "string" || !isSessionId(presented) || !hasRole(caller, "acquire"))
    return undefined;
  return ownSessionId(exchange, presented);
}
