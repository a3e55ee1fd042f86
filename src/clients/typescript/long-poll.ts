/**
 * Long-polls for a claim on behalf of the CLI. One request is always in flight while the claim is waiting. If
 * the process is killed, the cluster therefore sees the connection close and dequeues the claim immediately.
 * Each response also lists the blocking claims.
 */
import { encodeLockName } from "../../api/names.ts";
import type { WaitingClaimView } from "../../api/types.ts";
import { untilAborted } from "./abort.ts";
import type { ApiRequest, ApiResponse, SendRequest } from "./attempt.ts";
import type { Queueing } from "./queueing.ts";
import { parseClaim, problemOf } from "./responses.ts";

/**
 * Duration of the first poll, capped at half of the total wait time. The first poll is short so that the
 * command quickly learns the blocking claims.
 */
const firstPollMs = 500;
/** Shorter than the idle timeouts of load balancers and proxies. */
const defaultPollMs = 5_000;

export function longPollQueueing(options: {
  readonly send: SendRequest;
  readonly signal: AbortSignal;
  /** Called before a claim with this ID is requested. */
  readonly beforeRequest: ((claimId: string) => void) | undefined;
  /** Called for every response that shows the claim as waiting. */
  readonly waiting: (claim: WaitingClaimView) => void;
  /** Called for every response, with everything that the cluster has reported about the claim. */
  readonly onResponse: (response: ApiResponse) => void;
}): Queueing {
  const { send, signal, beforeRequest, waiting } = options;
  let last: ApiResponse | undefined;
  const record = (response: ApiResponse): void => {
    last = response;
    options.onResponse(response);
  };
  return {
    async submit(_, { lock, semaphore, ...fields }) {
      beforeRequest?.(fields.claimId);
      // The path already identifies the lock or semaphore, so the name is omitted from the body.
      const route =
        lock !== undefined
          ? `locks/${nameIn(lock)}:acquire`
          : semaphore !== undefined
            ? `semaphores/${nameIn(semaphore)}:acquire`
            : "claims";
      const body = { ...fields, pollMs: 0 };
      const response = await send({ method: "POST", path: `/v1/${route}`, body, signal });
      record(last !== undefined && isEndOf(fields.claimId, last) ? withBlockers(last, response) : response);
      return response;
    },
    async decided(session, claimId, first) {
      let pollMs = Math.min(firstPollMs, (first.waitLeftMs ?? Infinity) / 2);
      for (;;) {
        const path = `/v1/claims/${claimId}?pollMs=${Math.floor(pollMs)}`;
        const poll = { method: "GET", path, sessionId: session.id, pollMs, signal } as const;
        const raw = await untilAborted(send(poll), session.ended).catch((error: unknown) => {
          if (!session.isOver || signal.aborted) throw error;
        });
        if (raw === undefined) return undefined;
        record(raw);
        const response = parseClaim(raw);
        if (response.kind !== "waiting") return raw;
        waiting(response.claim);
        pollMs = defaultPollMs;
      }
    },
  };
}

function isEndOf(claimId: string, raw: ApiResponse): boolean {
  const response = parseClaim(raw);
  return response.kind === "ended" && response.claim.claimId === claimId;
}

function nameIn(field: unknown): string {
  return encodeLockName(String(field));
}

/**
 * Adds the blocking claims, if any, to `before`, the response that reported that the claim had ended. They
 * are copied from `rejection`, the response to a retry of the same request.
 */
function withBlockers(before: ApiResponse, rejection: ApiResponse): ApiResponse {
  if (rejection.status !== 423 && problemOf(rejection).code !== "superseded") return before;
  const body = { ...rejection.body, ...before.body };
  return { status: before.status, text: JSON.stringify(body), body };
}

/** Fetches the claim's current state with one request. Returns the response regardless of its status. */
export function getClaim(
  send: SendRequest,
  claimId: string,
  limits: Pick<ApiRequest, "timeoutMs" | "signal">,
): Promise<ApiResponse> {
  return send({ method: "GET", path: `/v1/claims/${claimId}?pollMs=0`, ...limits });
}

/**
 * Releases a held claim, or cancels a waiting one, with one request. Returns the response regardless of its
 * status.
 */
export function endClaim(
  send: SendRequest,
  sessionId: string,
  claimId: string,
  timeoutMs?: number,
  signal?: AbortSignal,
): Promise<ApiResponse> {
  const limit = timeoutMs === undefined ? undefined : { timeoutMs };
  return send({ method: "DELETE", path: `/v1/claims/${claimId}`, sessionId, ...limit, signal });
}
