/**
 * Ends a run's use of its session. Closing a session frees its locks at once, so it must stay open for a nested
 * run that outlives the command: one that has detached, or that `--leftovers ignore` has left running.
 *
 * The outer run ends its claim and then reads the session's claims. A nested run creates its claim and then
 * reads the enclosing ones. At least one sees the other's write, so either the session stays open, or the
 * nested run moves to its own session before it starts its command.
 */
import type { ClaimView, SessionView } from "../../api/types.ts";
import type { HoldPolicy } from "../../clients/typescript/acquire/index.ts";
import { type ClientSession, isRunClaim } from "../../clients/typescript/session/index.ts";
import { viewOf } from "../../clients/typescript/values/index.ts";
import { mustSucceed } from "../api-failure.ts";
import { releaseMsMax } from "../claims.ts";
import type { HttpClient } from "../http-client.ts";
import { fetchEnclosingClaims, type NestingParts } from "./enclosing-claims.ts";

/** Stops renewing in any case. A session that stays open for nested runs expires after the last one. */
export async function closeUnlessBorrowed(
  client: HttpClient,
  session: ClientSession,
  { closesSession }: HoldPolicy,
): Promise<void> {
  if (session.hasLapsed) await closeIfEmpty(client, session);
  if (closesSession && !session.isOver && (await mayHaveNestedClaims(client, session))) session.stop();
  else await session.close();
}

/** Closes a session that this run has opened and no longer renews, unless it has any claim. Never rejects. */
export async function closeIfEmpty(client: HttpClient, session: ClientSession): Promise<void> {
  if (session.kind !== "own" || (await fetchSession(client, session))?.claimCount !== 0) return;
  const path = `/v1/sessions/${session.id}`;
  await client.plain.request({ method: "DELETE", path, timeoutMs: releaseMsMax }).catch(() => undefined);
}

/**
 * Returns true if a run opened this session, and all enclosing runs' holds have ended, other than by the loss
 * of the session. Does not renew the session. Rejects with CliError, or with the signal's reason.
 */
export async function isOrphanedIn(
  parts: NestingParts,
  sessionId: string,
  signal: AbortSignal,
): Promise<boolean> {
  if (parts.enclosing.runSessionId !== sessionId) return false;
  const responses = await fetchEnclosingClaims(parts, signal);
  if (responses.length === 0 || responses.some(({ status }) => status === 403)) return false;
  return responses
    .filter(({ status }) => status !== 404)
    .map((response) => mustSucceed<ClaimView>(response).body)
    .every(
      (claim) => claim.state === "ended" && !["session-expired", "session-killed"].includes(claim.reason),
    );
}

/**
 * A claim counts even if its run seems to have been killed. The process table cannot prove that: the run may
 * belong to another user, or be in a container or on another host.
 */
async function mayHaveNestedClaims(client: HttpClient, session: ClientSession): Promise<boolean> {
  const view = await fetchSession(client, session);
  if (view === undefined) return true;
  const { claims = [], claimCount = 0 } = view;
  return claimCount > claims.length || claims.some(({ claimId }) => isRunClaim(claimId));
}

function fetchSession(client: HttpClient, { id }: ClientSession): Promise<SessionView | undefined> {
  return client.plain
    .request({ method: "GET", path: `/v1/sessions/${id}`, timeoutMs: releaseMsMax })
    .then(viewOf<SessionView>, () => undefined);
}
