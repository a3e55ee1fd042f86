/**
 * Acquires a command's claim, and turns a denial into a message. While waiting, a command keeps one long poll
 * in flight. If the command is killed, the cluster sees the connection close and dequeues the claim
 * immediately. Each response also lists the blocking claims.
 */

import type { EndedClaimView, HeldClaimView, WaitingClaimView } from "../api/types.ts";
import { printable } from "../base/printable.ts";
import {
  type AcquireRequest,
  type AcquireResult,
  acquireByLongPoll,
  endClaim,
  type Hold,
} from "../clients/typescript/acquire/index.ts";
import type { ClientSession } from "../clients/typescript/session/index.ts";
import { sleep } from "../clients/typescript/transport/index.ts";
import {
  HoldfastError,
  LockLostError,
  NotAcquiredError,
  type PartialProblem,
  parseProblem,
  problemOf,
  unknownFieldOf,
} from "../clients/typescript/values/index.ts";
import { apiFailure } from "./api-failure.ts";
import { CliError, exitCodes } from "./exit-codes.ts";
import type { ApiRequest, ApiResponse, HttpClient } from "./http-client.ts";
import { formatBlockers } from "./messages.ts";
import { sessionLost } from "./sessions.ts";

export interface ClaimRequest
  extends Pick<
    AcquireRequest,
    | "wanted"
    | "lockDelayMs"
    | "maxHoldMs"
    | "minHoldMs"
    | "latest"
    | "latestNumber"
    | "schedule"
    | "owner"
    | "scope"
  > {
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly client: HttpClient;
  readonly session: ClientSession;
  readonly deadline: WaitDeadline;
  /** True for a campaign. */
  readonly isStandby?: boolean;
  readonly signal: AbortSignal;
  /** Called before a claim with this ID is requested. */
  readonly beforeRequest?: (claimId: string) => void;
  /** Called for every response that reports the claim as waiting. */
  readonly waiting: (claim: Partial<WaitingClaimView>) => void;
}

/** The `--wait` time that all of a command's claims share. It starts when the first one is sent. */
export class WaitDeadline {
  readonly #waitMs: number | undefined;
  #startedMs: number | undefined;

  /** 0 is a try-lock, and undefined waits indefinitely. */
  constructor(waitMs: number | undefined) {
    this.#waitMs = waitMs;
  }

  leftMs(nowMs: number): number | undefined {
    this.#startedMs ??= nowMs;
    return this.#waitMs && Math.max(0, this.#waitMs - Math.floor(nowMs - this.#startedMs));
  }
}

export interface HeldClaim {
  readonly hold: Hold;
  readonly view: HeldClaimView;
}

/** Timeout for releasing or cancelling a claim. */
export const releaseMsMax = 5_000;

/**
 * Acquires a claim. Rejects with CliError, using exit code 75 if the claim was not acquired or the session
 * was lost. On abort, rejects with the signal's reason.
 */
export async function claim(request: ClaimRequest): Promise<HeldClaim> {
  const { client, session, deadline, metadata, signal, beforeRequest, waiting } = request;
  const cleanups: Promise<unknown>[] = [];
  try {
    const result = await acquireByLongPoll(
      () => checkLive(session),
      {
        ...request,
        metadata,
        waitMs: deadline.leftMs(client.host.readClocks().monotonicMs),
        trackCleanup: (work) => void cleanups.push(work),
        onRunHold: (blocker) => waiting(waitingBehind(blocker)),
      },
      {
        signal,
        beforeRequest,
        waiting,
        send: (apiRequest) => (request.isStandby === true ? sendAsStandby : sendDecisive)(client, apiRequest),
      },
    );
    if (result.kind === "denied") throw denialFailure(result, session);
    return { hold: result.hold, view: result.claim };
  } catch (error) {
    // A session opened for this claim is closed afterward, which also ends the claim. If the session is
    // borrowed, wait until the claim has been released.
    if (session.kind !== "own")
      await Promise.race([Promise.all(cleanups), sleep(releaseMsMax, undefined, client.host)]);
    throw error instanceof HoldfastError ? libraryFailure(error, session) : error;
  }
}

/**
 * Releases the claim and closes the session on a best-effort basis. Call this only after all work that relies
 * on them has stopped. `held` is undefined if no claim was granted.
 */
export async function abandon(client: HttpClient, session: ClientSession, held?: HeldClaim): Promise<void> {
  // Closing the session would release the claim too.
  if (held?.hold.policy.releasedBy === "caller" && !held.hold.policy.closesSession)
    await endClaim(client.request, session.id, held.hold.claimId, releaseMsMax).catch(() => {});
  await session.close();
}

/**
 * Describes the wait for a nested run of the same named holder. The server does not report this case, because
 * the client polls instead of joining the queue.
 */
function waitingBehind({ claimId, sessionRef, heldMs }: HeldClaimView): Partial<WaitingClaimView> {
  const label = `a nested run of this named holder (claim ${claimId})`;
  return { blockedBy: [{ claimId, sessionRef, label, heldMs, metadata: {} }] };
}

/**
 * Rejects on a 5xx response, which leaves the outcome unknown. The claim may be held, so the caller must
 * cancel it.
 */
async function sendDecisive(client: HttpClient, request: ApiRequest): Promise<ApiResponse> {
  const response = await client.request(request);
  if (response.status >= 500) throw apiFailure(response);
  return response;
}

/** A node of 0.8.0 rejects `schedule`, before the request has any effect. */
async function sendAsStandby(client: HttpClient, request: ApiRequest): Promise<ApiResponse> {
  const response = await sendDecisive(client, request);
  if (unknownFieldOf(problemOf(response)) !== "/schedule") return response;
  return sendDecisive(client, { ...request, body: { ...request.body, schedule: undefined } });
}

function checkLive(session: ClientSession): ClientSession {
  const status = session.statusOf(undefined);
  if (status.kind === "over") throw sessionLost(status.over);
  return session;
}

function denialFailure(
  { error, denied }: Extract<AcquireResult, { readonly kind: "denied" }>,
  session: ClientSession,
): Error {
  if (denied === undefined) {
    checkLive(session);
    return error;
  }
  const { response, dequeued } = denied;
  if (response.kind !== "rejected") return dequeuedFailure(response.claim, {});
  const { status, problem } = response;
  if (dequeued !== undefined) return dequeuedFailure(dequeued, problem);
  const text = JSON.stringify(problem);
  if (problem.reason === "queue-too-long")
    return apiFailure({ status: 423, text, body: { ...problem, code: "wait-timeout" } });
  if (problem.code !== "already-held") return apiFailure({ status, text, body: problem });
  const [code, detail] =
    error instanceof NotAcquiredError
      ? ["locked", "not acquired: held by a nested run of the same named holder"]
      : ["already-held", error.message];
  return new CliError({ exitCode: exitCodes.notAcquired, code, detail, body: text });
}

/** User-facing messages, keyed by the reason the cluster ended a waiting claim. */
const notAcquired: Readonly<Record<string, string>> = {
  "wait-timeout": "not acquired in time",
  refused: "not acquired in time",
  // A broken connection causes these two. The claim is sent again unless the wait is over.
  cancelled: "not acquired in time",
  forgotten: "not acquired in time",
  superseded: "not acquired: superseded by a newer claim",
};

/** Builds the error for a claim that left the queue. `rejection` lists the blocking claims, if they are known. */
function dequeuedFailure(view: EndedClaimView | WaitingClaimView, rejection: PartialProblem): CliError {
  const body = parseProblem({ ...rejection, ...view });
  const { reason = "reason unknown" } = body;
  const why = notAcquired[reason];
  const detail =
    why === undefined
      ? `not acquired: the claim has ended (${reason})`
      : [why, ...formatBlockers(body)].join("\n  ");
  const exitCode = why === undefined ? exitCodes.failed : exitCodes.notAcquired;
  return new CliError({ exitCode, code: reason, detail, body: JSON.stringify(body) });
}

function libraryFailure(error: HoldfastError, session: ClientSession): CliError {
  if (!(error instanceof LockLostError))
    return new CliError({ exitCode: exitCodes.unavailable, code: error.code, detail: error.message }, error);
  const { lock, reason } = error;
  if (session.kind !== "named") return sessionLost({ kind: "claim-ended", reason });
  // Another command of the same named holder lost the lock.
  const detail = `${printable(lock)} was lost (${reason}); other clients may have acquired it since`;
  return new CliError({ exitCode: exitCodes.lost, code: "hold-lost", detail });
}
