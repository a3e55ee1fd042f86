/** Sends keepalives, and converts their responses into inputs for `lease.ts` (Guarantees §2). */
import type { KeepAliveView } from "../../api/types.ts";
import type { ApiResponse } from "./attempt.ts";
import type { LeaseEnd, LeaseGrant } from "./lease.ts";
import type { KeepAliveReply, KeepAliveRequest } from "./lease-keeper.ts";
import type { Requests } from "./requests.ts";
import { problemOf, viewOf } from "./responses.ts";

/** Returns the function that `createLeaseKeeper` uses to renew this session. */
export function renewalOver(
  requests: Pick<Requests, "request">,
  sessionId: string,
): (request: KeepAliveRequest) => Promise<KeepAliveReply> {
  return async (request) => {
    const { leftMs, signal, seen } = request;
    try {
      const response = await requests.request({
        method: "POST",
        path: keepAlivePath(sessionId),
        body: seen === undefined ? {} : { seen },
        signal,
        timeoutMs: leftMs,
        attemptMs: "half",
      });
      if (response.status === 404 || response.status === 410) return { kind: "gone", ...endIn(response) };
      // Any other error response is treated like a missing response, so the lease stays valid until its
      // deadline.
      const grant = response.status === 200 ? grantIn(response) : undefined;
      return grant === undefined
        ? {
            kind: "no-response",
            why: problemOf(response).detail ?? `a node responded with status ${response.status}`,
          }
        : { kind: "granted", grant };
    } catch (error) {
      if (signal?.aborted === true) throw error;
      return { kind: "no-response", why: (error as Error).message };
    }
  };
}

export function keepAlivePath(sessionId: string): string {
  return `/v1/sessions/${sessionId}:keepalive`;
}

function endIn(response: ApiResponse): LeaseEnd {
  const { detail = response.text, ended } = problemOf(response);
  return { detail, reason: ended?.reason, note: ended?.note };
}

/**
 * Returns the lease granted by a create-session or keepalive response, or undefined if the response grants no
 * lease.
 */
export function grantIn(response: ApiResponse): LeaseGrant | undefined {
  const view = viewOf<Partial<KeepAliveView>>(response) ?? {};
  const { leaseMs, ttlMs, renewAfterMs, revision = 0, ended = [], revokes = [] } = view;
  // Safety depends on these two fields, so validate them.
  if (typeof leaseMs !== "number" || typeof renewAfterMs !== "number") return undefined;
  return { leaseMs, ttlMs: ttlMs ?? leaseMs, renewAfterMs, revision, ended, revokes };
}
