/**
 * Opens a command's session and acquires a claim in it. The client library sends the claim, tracks the lease,
 * renews the session and retries. While waiting, a command keeps one long poll in flight. If the command is
 * killed, the cluster sees the connection close and dequeues the claim immediately. Each response also lists
 * the blocking claims.
 */

import type { ClaimView, HeldClaimView, WaitingClaimView } from "../api/types.ts";
import { present } from "../base/assert.ts";
import { printable } from "../base/printable.ts";
import { shellQuote } from "../base/shell-quote.ts";
import { sleep } from "../clients/typescript/abort.ts";
import { acquire, waitMsMaxIn } from "../clients/typescript/acquire.ts";
import type { AcquireRequest } from "../clients/typescript/acquire-request.ts";
import { createClaims } from "../clients/typescript/claims.ts";
import { createElapsedClock, type ElapsedClock } from "../clients/typescript/elapsed-clock.ts";
import {
  HoldfastError,
  LockLostError,
  NotAcquiredError,
  RefusedError,
} from "../clients/typescript/errors.ts";
import type { Hold } from "../clients/typescript/hold.ts";
import { machineHost } from "../clients/typescript/host.ts";
import type { LeaseOver } from "../clients/typescript/lease.ts";
import { endClaim, longPollQueueing } from "../clients/typescript/long-poll.ts";
import { parseProblem, problemOf } from "../clients/typescript/responses.ts";
import { type BaseSessionOptions, ClientSession, isScopedClaim } from "../clients/typescript/session.ts";
import { apiFailure, mustSucceed, rejectionFailure, type TypedResponse } from "./api-failure.ts";
import { CliError, exitCodes } from "./exit-codes.ts";
import { type ApiResponse, type HttpClient, withOutageAdvice } from "./http-client.ts";
import { formatBlockers, formatLapse, formatSessionEnd } from "./messages.ts";

export interface CliSessionOptions {
  readonly ttlMs: number | undefined;
  readonly label: string | undefined;
  readonly signal: AbortSignal;
  /**
   * Defaults to a new clock. Deadlines from different sessions are comparable only if the sessions share a
   * clock.
   */
  readonly clock?: ElapsedClock;
}

/** Opens a new session. Rejects with CliError, or with the signal's reason. */
export function openSession(client: HttpClient, options: CliSessionOptions): Promise<ClientSession> {
  const none = { lockDelayMs: undefined, metadata: undefined };
  return withCliErrors(
    ClientSession.open({ ...sessionContext(client, options.signal), ...none, ...options }),
  );
}

/**
 * Joins a named holder's session, opening it if necessary. Rejects in the same cases as `openSession`. Also
 * rejects with exit code 90 if the previous session ended while holding a lock and that loss has not been
 * acknowledged.
 */
export async function openNamed(
  client: HttpClient,
  options: CliSessionOptions & { readonly name: string },
): Promise<ClientSession> {
  const { name, signal } = options;
  const none = { lockDelayMs: undefined, metadata: undefined };
  return withCliErrors(
    ClientSession.openNamed({ ...sessionContext(client, signal), ...none, ...options }, name),
  ).catch((error: unknown) => {
    const { ended } = parseProblem(error instanceof CliError ? error.failure.body : undefined);
    if (ended?.lostHolds !== true) throw error;
    const next = `Acknowledge the loss with \`holdfast release --as ${shellQuote(name)}\` before using this name again.`;
    const detail = `named holder ${printable(name)} lost its locks (session ${ended.reason}); other clients may have acquired them since\n${next}`;
    throw new CliError({ exitCode: exitCodes.lost, code: "hold-lost", detail }, error);
  });
}

/**
 * Attaches to a session that was opened elsewhere. Rejects with CliError if the session is not live. On
 * abort, rejects with the signal's reason.
 */
export function borrowSession(client: HttpClient, id: string, signal: AbortSignal): Promise<ClientSession> {
  return withCliErrors(ClientSession.borrow(sessionContext(client, signal), id));
}

function sessionContext({ plain, timeoutMs }: HttpClient, signal: AbortSignal): BaseSessionOptions {
  return {
    requests: plain,
    // The signal does not abort these requests, because an interrupted command must still release its claims.
    // They are bounded only by their timeout.
    claims: createClaims({ requests: plain, host: machineHost, timeoutMs }),
    clock: createElapsedClock(),
    timeoutMs,
    maxStallMs: 0,
    signal,
  };
}

function withCliErrors<T>(opening: Promise<T>): Promise<T> {
  return opening.catch((error: unknown) => {
    throw error instanceof RefusedError ? rejectionFailure(error) : withOutageAdvice(error);
  });
}

/** Timeout for releasing a claim. */
export const releaseMsMax = 5_000;

/**
 * Releases the claim and closes the session on a best-effort basis. Call this only after all work that relies
 * on them has stopped. `held` is undefined if no claim was granted.
 */
export async function abandon(client: HttpClient, session: ClientSession, held?: HeldClaim): Promise<void> {
  if (held?.isCovered === false && !session.isOwn)
    await endClaim(client.request, session.id, held.hold.claimId, releaseMsMax).catch(() => {});
  await session.close();
}

export interface ClaimRequest
  extends Pick<
    AcquireRequest,
    | "wanted"
    | "waitMs"
    | "lockDelayMs"
    | "maxHoldMs"
    | "minHoldMs"
    | "latest"
    | "latestNumber"
    | "owner"
    | "isScoped"
    | "waitOrigin"
  > {
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly client: HttpClient;
  readonly session: ClientSession;
  readonly signal: AbortSignal;
  /** Called before a claim with this ID is requested. */
  beforeRequest?(claimId: string): void;
  /** Called for every response that reports the claim as waiting. */
  waiting(claim: Partial<WaitingClaimView>): void;
}

export interface HeldClaim {
  readonly hold: Hold;
  /**
   * The response that reported the claim as `held`. If the owner already holds the lock, this value is built
   * from the claim in the 409 response.
   */
  readonly response: TypedResponse<HeldClaimView>;
  /**
   * True if the same owner already holds the lock through this claim. Nothing new was acquired, so the caller
   * must not release it.
   */
  readonly isCovered: boolean;
}

/** Delay before a claim is retried. */
const retryDelayMs = 500;

/** Timeout for cancelling a claim. */
const cancelMsMax = 5_000;

/**
 * Acquires a claim. Rejects with CliError, using exit code 75 if the claim was not acquired or the session
 * was lost. On abort, rejects with the signal's reason.
 */
export async function claim(request: ClaimRequest): Promise<HeldClaim> {
  const { session, waitMs } = request;
  const startedMs = session.clock.now();
  const sharedRequest = { since: undefined };
  for (;;) {
    const passedMs = session.clock.now() - startedMs;
    const leftMs = waitMs === undefined ? undefined : Math.max(0, waitMs - passedMs);
    const result = await claimOnce({ ...request, waitOrigin: sharedRequest }, leftMs);
    if (result !== "again") return result;
    await sleep(retryDelayMs, request.signal);
  }
}

/** Makes one attempt. Returns `again` if the connection broke and the claim must be retried. */
async function claimOnce(request: ClaimRequest, waitMs: number | undefined): Promise<HeldClaim | "again"> {
  const { client, session, signal } = request;
  const seen: { last?: ApiResponse } = {};
  const cleanups: Promise<unknown>[] = [];
  try {
    const context = {
      clock: session.clock,
      queueing: longPollQueueing({
        signal,
        beforeRequest: request.beforeRequest?.bind(request),
        waiting: request.waiting.bind(request),
        onResponse: (response) => {
          seen.last = response;
          if (session.isNamedHolder) reportNestedHolder(request, problemOf(response).claim);
        },
        send: async (apiRequest) => checkDecisive(await client.request(apiRequest)),
      }),
      session: async () => checkLive(session),
      waitMsMax: async () =>
        waitMsMaxIn(await client.request({ method: "GET", path: "/v1/cluster", signal })),
    };
    const trackCleanup = (work: Promise<unknown>) => void cleanups.push(work);
    const { metadata } = request;
    const hold = await acquire(context, {
      ...request,
      metadata,
      waitMs,
      trackCleanup,
      sharesOwner: true,
    });
    const response = present(seen.last, "the response that granted the claim");
    const { claim: covering } = problemOf(response);
    return covering?.state === "held"
      ? coveredBy(hold, covering)
      : { hold, response: mustSucceed(response), isCovered: false };
  } catch (error) {
    // A session opened for this claim is closed afterward, which also ends the claim. If the session is
    // borrowed, wait until the claim has been released.
    if (!session.isOwn) await Promise.race([Promise.all(cleanups), sleep(cancelMsMax)]);
    if (!(error instanceof HoldfastError)) throw error;
    if (error instanceof LockLostError)
      throw session.isNamedHolder
        ? lossOf(error)
        : sessionLost({ kind: "claim-ended", reason: error.reason });
    if (error.code === "unavailable" || error.code === "indeterminate")
      throw new CliError({ exitCode: exitCodes.unavailable, code: error.code, detail: error.message }, error);
    const last = present(seen.last, "the response that decided the claim");
    // The connection broke, and the cluster cancelled the claim.
    if (problemOf(last).code === "claim-ended") return "again";
    throw failureOf(error, last);
  }
}

/**
 * Reports the claim as waiting if a nested run of the same named holder blocks it. The server does not report
 * this case, because the client polls instead of joining the queue.
 */
function reportNestedHolder(request: ClaimRequest, claim: ClaimView | undefined): void {
  if (claim?.state !== "held" || !isScopedClaim(claim.claimId) || request.waitMs === 0) return;
  const { claimId, sessionRef, heldMs } = claim;
  const label = `a nested run of this named holder (claim ${claimId})`;
  request.waiting({ blockedBy: [{ claimId, sessionRef, label, heldMs, metadata: {} }] });
}

export function coveredBy(hold: Hold, body: HeldClaimView): HeldClaim {
  return { hold, response: { status: 200, text: JSON.stringify(body), body }, isCovered: true };
}

/**
 * Throws on a 5xx response, which leaves the outcome unknown. The claim may be held, so the caller must
 * cancel it.
 */
function checkDecisive(response: ApiResponse): ApiResponse {
  if (response.status >= 500) throw apiFailure(response);
  return response;
}

function checkLive(session: ClientSession): ClientSession {
  const status = session.statusOf(undefined);
  if (status.kind === "over") throw sessionLost(status.over);
  return session;
}

/** User-facing messages, keyed by the reason the cluster ended a waiting claim. */
const notAcquired: Readonly<Record<string, string>> = {
  "wait-timeout": "not acquired in time",
  refused: "not acquired in time",
  superseded: "not acquired: superseded by a newer claim",
};

/**
 * Builds the user-facing error. Uses the cluster's last response if that response determined the claim's
 * outcome.
 */
function failureOf(error: HoldfastError, last: ApiResponse): CliError {
  if (problemOf(last).code === "already-held") {
    const [code, detail] =
      error instanceof NotAcquiredError
        ? ["locked", "not acquired: held by a nested run of the same named holder"]
        : ["already-held", error.message];
    return new CliError({ exitCode: exitCodes.notAcquired, code, detail, body: last.text });
  }
  if (last.status !== 200) return apiFailure(last);
  // Prefer the reason in the library's error. The last response may be out of date and still report `held`
  // for a claim that has since ended.
  const { reason = "reason unknown" } = parseProblem(
    error instanceof RefusedError ? error.problem : last.body,
  );
  const why = notAcquired[reason];
  const detail =
    why === undefined
      ? `not acquired: the claim has ended (${reason})`
      : [why, ...formatBlockers(parseProblem(last.body))].join("\n  ");
  const exitCode = why === undefined ? exitCodes.failed : exitCodes.notAcquired;
  return new CliError({ exitCode, code: reason, detail, body: last.text });
}

/** Builds the error for a lock that was lost by another command using the same named holder. */
function lossOf({ lock, reason }: LockLostError): CliError {
  const detail = `${printable(lock)} was lost (${reason}); other clients may have acquired it since`;
  return new CliError({ exitCode: exitCodes.lost, code: "hold-lost", detail });
}

/** Builds the error for a session that ended while the claim was waiting. */
export function sessionLost(over: LeaseOver): CliError {
  const [exitCode, code, why] =
    over.kind === "lapsed"
      ? [exitCodes.unavailable, "lapsed", `the session ${formatLapse(over)}`]
      : over.kind === "session-ended"
        ? [exitCodes.failed, "session-expired", `the session ${formatSessionEnd(over)}`]
        : [exitCodes.lost, "claim-lost", `the claim has ended (${over.reason})`];
  return new CliError({ exitCode, code, detail: `not acquired: ${why}` });
}
