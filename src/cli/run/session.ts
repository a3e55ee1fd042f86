/**
 * Selects a run's session: either a new one or the enclosing run's. Also determines the claim's lock-delay.
 * See `owner` in Guarantees §3.
 */

import type { ClusterView, SessionView } from "../../api/types.ts";
import { scheduledTtlMs } from "../../base/identity.ts";
import { namedOwnerId } from "../../clients/typescript/protocol/index.ts";
import type { ClaimStatus, ClientSession } from "../../clients/typescript/session/index.ts";
import { randomHex } from "../../clients/typescript/transport/index.ts";
import {
  isInvalidField,
  isOnlyPermits,
  parseProblem,
  type RequestedResources,
  viewOf,
} from "../../clients/typescript/values/index.ts";
import type { HeldClaim } from "../claims.ts";
import { CliError, type CliFailure, exitCodes } from "../exit-codes.ts";
import type { HttpClient } from "../http-client.ts";
import { holderOf, sessionIdOf } from "../operands.ts";
import { borrowSession, openNamed, openSession } from "../sessions.ts";
import { isOrphanedIn } from "./borrowers.ts";
import type { NestingParts } from "./enclosing-claims.ts";
import type { RunOptions } from "./plan.ts";
import type { RunReport } from "./report.ts";

/** Prefix for the `owner` values that `holdfast run` generates. */
const ownPrefix = "run-";

export interface RunSession {
  readonly session: ClientSession;
  /** A nested run uses the same owner as the enclosing run. */
  readonly owner: string;
  /**
   * True for a run inside another run. The enclosing run is considered alive unless its session was closed.
   */
  readonly isNested: boolean;
}

/** Everything that a run has acquired. */
export interface Acquired extends RunSession {
  readonly held: HeldClaim;
  /** The IDs of all claims that enclose the command, outermost first. */
  readonly claimIds: readonly string[];
  readonly lockDelayMs: number;
  /**
   * Returns the status of the guard lock that serializes jobs under the same hold. Undefined if no guard lock
   * is needed.
   */
  readonly guard: (() => ClaimStatus) | undefined;
}

interface SessionRequest extends NestingParts {
  readonly wanted: RequestedResources;
  readonly options: RunOptions;
  readonly report: RunReport;
  readonly signal: AbortSignal;
}

/** Opens or joins the run's session. Rejects with CliError, or with the signal's reason. */
export async function openRunSession(request: SessionRequest): Promise<RunSession> {
  const { client, enclosing, options, report, signal } = request;
  const { ttl: ttlMs, label, as } = options;
  const { sessionId, owner: inherited } = enclosing;
  let isNested = sessionId !== undefined && inherited !== undefined;
  if (as !== undefined) {
    const name = holderOf(as);
    const session = await openNamed(client, { name, ttlMs, label, signal });
    return { session, owner: ownerIn(session, request, name), isNested };
  }
  if (sessionId !== undefined) {
    const id = sessionIdOf(sessionId, "pass a valid ID");
    const session = await borrow(request, id, isNested);
    if (typeof session === "object") {
      const unused = [...(ttlMs === undefined ? [] : ["--ttl"]), ...(label === undefined ? [] : ["--label"])];
      const rest = unused.length === 0 ? "" : `; ${unused.join(" and ")} ignored`;
      const fields = { sessionRef: session.ref };
      report.info("session", `using the session of the enclosing run${rest}`, fields);
      return { session, owner: ownerIn(session, request), isNested };
    }
    if (session === "run-ended") isNested = false;
    report.info("session", `${skipReasons[session]}; opening a new session`);
  }
  const session = await openOwn(client, options, signal);
  return { session, owner: ownerIn(session, request), isNested };
}

async function openOwn(
  client: HttpClient,
  { ttl, label, schedule }: RunOptions,
  signal: AbortSignal,
): Promise<ClientSession> {
  const open = (ttlMs: number | undefined): Promise<ClientSession> =>
    openSession(client, { ttlMs, label, signal });
  if (ttl !== undefined || schedule === undefined) return open(ttl);
  return open(scheduledTtlMs).catch((error: unknown) => {
    // A default must not fail on a cluster with a lower maximum.
    if (error instanceof CliError && isInvalidField(parseProblem(error.failure.body), "/ttlMs"))
      return open(undefined);
    throw error;
  });
}

/**
 * Returns a run's owner. A nested run inherits the enclosing run's owner. The exception is a run that
 * acquires only permits under a named holder: it gets a new owner, so that its permits are not shared with
 * other runs. `name` is the named holder, if any.
 */
function ownerIn(session: ClientSession, { wanted, enclosing }: SessionRequest, name?: string): string {
  const { id, kind } = session;
  const { sessionId, owner } = enclosing;
  const inherited = sessionId === id ? owner : undefined;
  const isNew = kind === "named" && isOnlyPermits(wanted) && inherited?.startsWith(ownPrefix) !== true;
  const known = isNew ? undefined : (inherited ?? (name && namedOwnerId(name)));
  return known ?? newOwner(session);
}

export function newOwner({ clock }: ClientSession): string {
  return `${ownPrefix}${randomHex(clock.host, 8)}`;
}

const skipReasons = {
  elsewhere: "HOLDFAST_SESSION does not belong to this cluster",
  "run-ended": "the run that set HOLDFAST_SESSION has ended",
} as const;

/** Returns the session from the environment, or the reason why this run cannot use it. */
async function borrow(
  request: SessionRequest,
  id: string,
  isNested: boolean,
): Promise<ClientSession | keyof typeof skipReasons> {
  const { client, enclosing, signal } = request;
  // If this run has no endpoint in common with the enclosing run, it is using a different cluster.
  const inherited = enclosing.endpoints;
  const isElsewhere =
    inherited.length > 0 && !inherited.some((endpoint) => client.endpoints.includes(endpoint));
  if (await isOrphanedIn(request, id, signal)) return isElsewhere ? "elsewhere" : "run-ended";
  try {
    return await borrowSession(client, id, signal);
  } catch (error) {
    if (!(error instanceof CliError) || !["not-found", "session-expired"].includes(error.failure.code))
      throw error;
    if (isElsewhere) return "elsewhere";
    if (isNested && isOfEndedRun(error.failure)) return "run-ended";
    const detail = `the session of the enclosing run has ended: ${error.failure.detail}`;
    throw new CliError({ exitCode: exitCodes.notAcquired, code: "session-expired", detail }, error);
  }
}

/**
 * Returns true if the enclosing run has ended, meaning that its session is closed or unknown to the cluster.
 * A run closes its session only after all of its processes have exited, so the caller must be a process
 * that has detached, such as a daemon, and is no longer part of the run. The cluster remembers an ended
 * session for an hour by default, and a run that lost its lock terminates its command long before then.
 */
export function isOfEndedRun({ code, body }: CliFailure): boolean {
  if (code === "not-found") return true;
  return parseProblem(body).ended?.reason === "closed";
}

/** The default of the `lockDelayMs` setting. */
const defaultLockDelayMs = 5000;

/**
 * Returns the default lock-delay for a claim. The run fetches the value once and sets it explicitly in the
 * claim. The client and the cluster therefore use the same value.
 */
export async function lockDelayOf(
  client: HttpClient,
  session: ClientSession,
  signal: AbortSignal,
): Promise<number> {
  if (session.kind === "own" && session.lockDelayMs !== undefined) return session.lockDelayMs;
  if (session.kind !== "own") {
    const path = `/v1/sessions/${session.id}`;
    const { lockDelayMs } = viewOf<SessionView>(await client.request({ method: "GET", path, signal })) ?? {};
    if (lockDelayMs !== undefined) return lockDelayMs;
  }
  const cluster = viewOf<ClusterView>(await client.request({ method: "GET", path: "/v1/cluster", signal }));
  return cluster?.settings?.["lockDelayMs"] ?? defaultLockDelayMs;
}
