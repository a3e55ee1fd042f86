/**
 * Retries the requests that follow a command's exit: releasing the claim, and writing the note that records
 * the job as done.
 */

import type { ClientSession } from "../../clients/typescript/session/index.ts";
import { type ClientHost, sleep } from "../../clients/typescript/transport/index.ts";
import { problemOf } from "../../clients/typescript/values/index.ts";
import { detailOf } from "../api-failure.ts";
import { CliError } from "../exit-codes.ts";
import type { ApiResponse } from "../http-client.ts";
import { formatLeaseLoss } from "../messages.ts";
import type { Cleanup } from "./cleanup.ts";

export type RetryOutcome =
  /** The request succeeded, so the claim was held until then. */
  | { readonly kind: "done" }
  /** The claim had already ended, so the command ran unprotected for at least part of the time. */
  | { readonly kind: "lost"; readonly detail: string }
  /** No node confirmed the request. The claim will end when its session does. */
  | { readonly kind: "undecided"; readonly detail: string; readonly leftMs: number };

/** The limits of one try. */
export interface RetryLimits {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

interface Retrying {
  readonly session: ClientSession;
  readonly stopped: AbortSignal;
  readonly cleanup: Cleanup;
  /** Extends the retries while it returns true. A release has none, because letting the lease expire also works. */
  readonly isHeld?: () => boolean;
}

const retryEveryMs = 250;
/**
 * The minimum time to keep retrying, even if the session has probably expired. A late response still shows
 * whether the lock was held until the command exited.
 */
const tryMsMin = 2000;

/**
 * How long to keep retrying after a stop signal. Retrying is worthwhile because, without a release, the next
 * holder has to wait for the lease to expire.
 */
const lastTryMs = 1_000;

function soonAfter(stopped: AbortSignal, host: ClientHost): AbortSignal {
  const controller = new AbortController();
  const begin = (): void => void host.after(lastTryMs, () => controller.abort(stopped.reason), true);
  if (stopped.aborted) begin();
  else stopped.addEventListener("abort", begin, { once: true });
  return controller.signal;
}

/**
 * Retries the request until a node returns a definite result or the TTL has passed. If the lease has lapsed
 * in an outage by then, continues for as long as `cleanup` allows. Also gives up shortly after `stopped` is
 * aborted. See Guarantees §3.
 */
export async function retryUntilDecided(
  { session, stopped, cleanup, isHeld }: Retrying,
  send: (limits: RetryLimits) => Promise<ApiResponse>,
): Promise<RetryOutcome> {
  const signal = soonAfter(stopped, session.clock.host);
  const { clock } = session;
  const startedMs = clock.now();
  let untilMs = Math.max(session.lease().ttlUntilMs, startedMs + tryMsMin);
  let detail = "no node responded";
  const undecided = (): RetryOutcome => {
    // The session was still being renewed during the retries. Renewals stop now, so the remaining time is
    // measured from the last renewal.
    return { kind: "undecided", detail, leftMs: Math.max(0, session.lease().ttlUntilMs - clock.now()) };
  };
  let isTransient = false;
  for (;;) {
    if (isTransient && isHeld?.()) untilMs = Math.max(untilMs, session.lease().ttlUntilMs);
    const leftMs = untilMs - clock.now();
    if (leftMs <= 0 || signal.aborted) return undecided();
    try {
      const response = await send({ timeoutMs: leftMs, signal });
      if (response.status === 200) return { kind: "done" };
      if ([403, 404, 409, 410].includes(response.status) && problemOf(response).code !== "forbidden")
        return { kind: "lost", detail: await lossReason(session, response) };
      detail = detailOf(response);
      // Do not retry a note that exceeds the cluster's size limit.
      if (response.status === 422) return undecided();
      isTransient = response.status >= 500;
    } catch (error) {
      if (error instanceof CliError) detail = error.failure.detail;
      else if (!signal.aborted) throw error;
      isTransient = true;
      if (session.hasLapsed) {
        const spentMs = clock.now() - Math.max(startedMs, session.lease().validUntilMs);
        untilMs = Math.max(untilMs, clock.now() + cleanup.extend(spentMs));
      }
    }
    await sleep(retryEveryMs, signal, clock.host).catch(() => {});
  }
}

/**
 * Returns why the claim was lost. If an operator killed the session, the operator's reason is available only
 * in a renewal response.
 */
async function lossReason(session: ClientSession, response: ApiResponse): Promise<string> {
  const { reason, code } = problemOf(response);
  if (String(reason ?? code).startsWith("session-")) await session.verify(tryMsMin);
  const status = session.statusOf(undefined);
  const isSessionEnded = status.kind === "over" && status.over.kind === "session-ended";
  return isSessionEnded ? formatLeaseLoss(status.over) : detailOf(response);
}
