/**
 * Limits how long a run retries the requests that follow its command's exit, and explains their result.
 */

import type { ReportLimits } from "../../clients/typescript/protocol/index.ts";
import {
  type ClientSession,
  type FinishResult,
  retryUntilFinal,
} from "../../clients/typescript/session/index.ts";
import type { ClientHost } from "../../clients/typescript/transport/index.ts";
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

interface Retrying {
  readonly session: ClientSession;
  readonly stopped: AbortSignal;
  readonly cleanup: Cleanup;
  /** Extends the retries while it returns true. A release has none, because letting the lease expire also works. */
  readonly isHeld?: () => boolean;
}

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
  send: (limits: Required<ReportLimits>) => Promise<ApiResponse>,
): Promise<RetryOutcome> {
  const signal = soonAfter(stopped, session.clock.host);
  const { clock } = session;
  const startedMs = clock.now();
  let untilMs = Math.max(session.lease().ttlUntilMs, startedMs + tryMsMin);
  let detail = "no node responded";
  const mayRetry = ({ kind, response }: FinishResult): boolean => {
    const { ttlUntilMs, validUntilMs } = session.lease();
    if (response !== undefined) detail = detailOf(response);
    if (kind === "transient" && isHeld?.()) untilMs = Math.max(untilMs, ttlUntilMs);
    if (response === undefined && session.hasLapsed) {
      const spentMs = clock.now() - Math.max(startedMs, validUntilMs);
      untilMs = Math.max(untilMs, clock.now() + cleanup.extend(spentMs));
    }
    return clock.now() < untilMs && !signal.aborted;
  };
  const handleError = (error: unknown): undefined => {
    if (error instanceof CliError) detail = error.failure.detail;
    else if (!signal.aborted) throw error;
  };
  const { kind, response } = await retryUntilFinal(clock.host, {
    send: () => send({ timeoutMs: untilMs - clock.now(), signal }).catch(handleError),
    mayRetry,
  });
  if (kind === "final") {
    if (response.status === 200) return { kind: "done" };
    // 422 is a note that exceeds the cluster's size limit.
    if (response.status !== 422) return { kind: "lost", detail: await lossReason(session, response) };
    detail = detailOf(response);
  }
  // Renewals stop now, so the remaining time is measured from the last one.
  return { kind: "undecided", detail, leftMs: Math.max(0, session.lease().ttlUntilMs - clock.now()) };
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
