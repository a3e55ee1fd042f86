/** Opens or joins a command's session. The client library tracks the lease and renews it. */

import { printable } from "../base/printable.ts";
import { shellQuote } from "../base/shell-quote.ts";
import { createClaims } from "../clients/typescript/protocol/index.ts";
import {
  type BaseSessionOptions,
  ClientSession,
  type LeaseOver,
  type SessionOptions,
} from "../clients/typescript/session/index.ts";
import { createElapsedClock, type ElapsedClock } from "../clients/typescript/transport/index.ts";
import { parseProblem, RefusedError } from "../clients/typescript/values/index.ts";
import { rejectionFailure } from "./api-failure.ts";
import { CliError, exitCodes } from "./exit-codes.ts";
import { type HttpClient, withOutageAdvice } from "./http-client.ts";
import { formatLapse, formatSessionEnd } from "./messages.ts";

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
export function openSession(
  client: HttpClient,
  options: CliSessionOptions & Partial<Pick<SessionOptions, "lockDelayMs" | "stepOf">>,
): Promise<ClientSession> {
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

function sessionContext({ plain, host, timeoutMs }: HttpClient, signal: AbortSignal): BaseSessionOptions {
  return {
    requests: plain,
    // The signal does not abort these requests, because an interrupted command must still release its claims.
    // They are bounded only by their timeout.
    claims: createClaims({ requests: plain, host, timeoutMs }),
    clock: createElapsedClock(host),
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
