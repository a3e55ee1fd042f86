/**
 * GET /v1/sessions/{id}/claims: a single long poll for all claims of a session. Returns the changes since the
 * revision of the previous response, or waits if there are none. While polling, the client counts as
 * connected for every claim of the session.
 */
import type { Claim, Session } from "../../../../core/locks/records.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { sessionEnded, sessionUnknown } from "../render/outcomes.ts";
import { claimView } from "../render/views.ts";
import { ownSessionId, parsePollMs, sessionIdParam } from "../request/fields.ts";

/**
 * Maximum number of claims per response. A response exceeds this limit only to avoid splitting one revision's
 * claims across pages. A multi-resource claim counts once per resource.
 */
const claimsShown = 256;

export function getSessionClaims(exchange: Exchange<"get-session-claims">): void {
  const requestedId = ownSessionId(exchange, sessionIdParam(exchange));
  const { since: sinceParam = "0" } = exchange.request.query;
  const since = Number(sinceParam);
  const pollMs = parsePollMs(exchange);
  const { node } = exchange;

  /**
   * Responds if there are changes, the session has ended, or the poll has timed out. Returns true if a
   * response was sent.
   */
  const maybeRespond = (view: View, isLast: boolean): boolean => {
    const session = ownSession(view, requestedId);
    if (session === undefined) exchange.problem(sessionUnknown);
    else if (session.end !== undefined) exchange.problem(sessionEnded(session));
    else return respondWithChanges(exchange, session, { view, since, isLast });
    return true;
  };
  exchange.readConfirmed((first) => {
    if (maybeRespond(first, pollMs === 0)) return;
    const stop = node.watchSession(requestedId, (view) => {
      if (view !== undefined) return exchange.guard(() => maybeRespond(view, true));
      exchange.respondInTurn(() =>
        exchange.sendToLeader({ kind: "not-leader", leader: node.status().leader }),
      );
    });
    // An empty response must also be confirmed by a quorum.
    const cancelTimer = exchange.context.host.after(pollMs, () =>
      exchange.readConfirmed((view) => maybeRespond(view, true)),
    );
    exchange.onEnd(() => {
      cancelTimer();
      stop();
    });
  });
}

/**
 * Finds a session by ID, never by its public ref. A poll is assumed to come from the session's own client.
 */
function ownSession({ state }: View, sessionId: string): Session | undefined {
  return state.sessions.get(sessionId) ?? state.tombstones.get(sessionId);
}

/** Responds with the changed claims. Returns false if nothing changed and the request may keep waiting. */
function respondWithChanges(
  exchange: Exchange,
  session: Session,
  { view, since, isLast }: { readonly view: View; readonly since: number; readonly isLast: boolean },
): boolean {
  const changed: Claim[] = [];
  for (const claim of session.claims.ended(since)) changed.push(claim);
  for (const claim of session.unseenEnds) if (claim.revision > since) changed.push(claim);
  // Push one at a time, because spreading a few hundred thousand arguments into `push` throws.
  for (const claim of session.claims.values(since)) changed.push(claim);
  if (changed.length === 0 && !isLast) return false;
  changed.sort((a, b) => a.revision - b.revision || a.enqueuedRevision - b.enqueuedRevision);
  // The cursor is a revision, so all claims of one revision must be on the same page.
  let left = claimsShown;
  const last = changed.find(({ resources }) => (left -= Math.max(1, resources.length)) <= 0)?.revision;
  const shown = last === undefined ? changed : changed.filter(({ revision }) => revision <= last);
  const hasMore = shown.length < changed.length;
  const budget = exchange.budget();
  const body = {
    sessionRef: session.ref,
    revision: hasMore && last !== undefined ? last : view.revision,
    claims: shown.map((claim) => claimView(claim, view, budget)),
    ...(hasMore ? { more: true } : undefined),
    // Some claims that ended after `since` are no longer remembered. The client must treat a claim that is
    // neither listed nor live as ended.
    ...(session.forgottenRevision > since ? { forgotten: true } : undefined),
  };
  exchange.respond(
    200,
    body,
    shown.map(({ id }) => id),
  );
  return true;
}
