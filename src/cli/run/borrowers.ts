/**
 * Ends a run's use of its session. Closing a session frees its locks at once, so it must stay open for a nested
 * run that outlives the command: one that has detached, or that `--leftovers ignore` has left running.
 */
import type { SessionView } from "../../api/types.ts";
import { type ClientSession, isScopedClaim } from "../../clients/typescript/cli-claims.ts";
import { viewOf } from "../../clients/typescript/cli-values.ts";
import { releaseMsMax } from "../claims.ts";
import type { HttpClient } from "../http-client.ts";
import { processTable } from "./processes.ts";

/** A session that stays open is renewed by the nested runs, and expires after the last one. */
export async function closeUnlessBorrowed(client: HttpClient, session: ClientSession): Promise<void> {
  if (session.isOwn && isInherited(session) && (await mayHaveNestedClaims(client, session))) session.stop();
  else await session.close();
}

/** Without a live process, a remaining claim is that of a nested run that was killed. */
function isInherited({ id }: ClientSession): boolean {
  const since = processTable.read(process.pid)?.startedAt ?? 0;
  return processTable
    .list()
    .filter(({ startedAt, isZombie }) => startedAt >= since && !isZombie)
    .some(({ pid }) => processTable.environmentOf(pid).includes(`HOLDFAST_SESSION=${id}`));
}

async function mayHaveNestedClaims(client: HttpClient, { id }: ClientSession): Promise<boolean> {
  const view = await client
    .request({ method: "GET", path: `/v1/sessions/${id}`, timeoutMs: releaseMsMax })
    .then(viewOf<SessionView>, () => undefined);
  return view?.claims?.some(({ claimId }) => isScopedClaim(claimId)) ?? true;
}
