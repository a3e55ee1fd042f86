/**
 * Which overdue requests are resent while their first try stays open. Pure.
 * See test/conformance/rules/resends.json.
 */

/** How long a short try may take if the cluster was quiet before. */
export const resendAfterMs = 500;
/** A request's tries in flight. Two of five nodes may hang. */
export const openTriesMax = 3;

export interface ResendFacts {
  readonly method: string;
  readonly path: string;
  readonly body?: { readonly claimId?: unknown; readonly sessionId?: unknown } | undefined;
  readonly pollMs?: number | undefined;
}

/** Lists are excluded, because they can be slow at a healthy node. */
const singleRead = /^\/v1\/(cluster$|(claims|sessions|locks|semaphores)\/)/;
const acquireRoute = /^\/v1\/(claims|(locks|semaphores)\/.+:acquire)$/;
const claimRoute = /^\/v1\/claims\/([^:]+)(:(note|reserve-note|start-attempt|report|sign))?$/;
const sessionRoute = /^\/v1\/sessions\/([^:]+)(:keepalive)?$/;
const numberedId = /^[0-9a-f]{16}_\d+$/;

/**
 * Returns true if the request is short, and does no harm by arriving after its duplicate. The cluster rejects a
 * numbered claim forever once it has ended. Any other claim's ID, and a named holder's session, can be used again.
 */
export function mayResend({ method, path, body = {}, pollMs = 0 }: ResendFacts): boolean {
  const [route = ""] = path.split("?");
  if (pollMs > 0) return false;
  if (method === "GET") return singleRead.test(route);
  const claimId = acquireRoute.test(route) ? body.claimId : claimRoute.exec(route)?.[1];
  if (typeof claimId === "string") return numberedId.test(claimId);
  const sessionId = route === "/v1/sessions" ? body.sessionId : sessionRoute.exec(route)?.[1];
  return typeof sessionId === "string" && !sessionId.startsWith("as.");
}
