/** Sends a request once, to one node. Redirects and retries are handled in `send-loop.ts`. */
import { clusterHeader, passOnHeader, urgentHeader } from "../../../api/frames.ts";
import { classify, failureFromError, type TryResult } from "../transport/classify.ts";
import type { ClientHost } from "../transport/host.ts";
import { type ClientHttpRequest, type Ending, type HttpFailure, slowMs } from "../transport/http-types.ts";
import type { ApiResponse } from "../values/responses.ts";

export interface ApiRequest {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** URL-encoded path, including the query. */
  readonly path: string;
  /** Sent unchanged in every try. */
  readonly body?: Readonly<Record<string, unknown>>;
  /** Sent as the `Holdfast-Session` header. */
  readonly sessionId?: string;
  /**
   * How long the server may hold the request open, in milliseconds. Default: 0. If this is set and the node
   * reports the request as queued, the timeout is cancelled. Pings then monitor the connection instead.
   */
  readonly pollMs?: number;
  /**
   * Called when a node has queued the claim and is holding the request open until the claim is granted or
   * denied.
   */
  readonly queued?: (() => void) | undefined;
  /** Overrides the client's timeout. */
  readonly timeoutMs?: number;
  /** Per-try timeout. */
  readonly perTryMs?: number;
  /** Set for a keepalive: the time that its lease had left when it was first sent. */
  readonly leaseLeftMs?: number;
  readonly signal?: AbortSignal | undefined;
  /** True if the request must be served by the addressed node rather than by the leader. */
  readonly isDirect?: boolean;
  /** True for a request for the cluster's members that the client sends on its own. */
  readonly isDiscovery?: boolean;
  /** True if no caller waits for the request, so it must not keep the process alive. */
  readonly isIdle?: boolean;
  /** True if the connection must not be reused, so that a TCP load balancer picks a backend again. */
  readonly closesConnection?: boolean;
  /** True for an operator's lookup before a revoke or kill, which an overloaded node still serves. */
  readonly isUrgent?: boolean;
  /** The cluster that the request's session belongs to. Default: the client's current cluster. */
  readonly clusterId?: string | undefined;
  /**
   * Returns false if another node may have a better response. In that case, this response is used only after
   * all nodes have been tried.
   */
  readonly isEnough?: (response: ApiResponse) => boolean;
  readonly observer?: TryObserver | undefined;
}

/** An acquire's view of its request's tries. */
export interface TryObserver {
  /** How much of the timeout the call queue has used up. */
  readonly stalledMs: number;
  /** Limits how much of the timeout a back-off from a busy node has used up. */
  readonly idleMs: number;
  /** True if no further try may start. Unlike an aborted signal, it lets the one in flight finish. */
  readonly isCancelled: boolean;
  /** Describes the most informative failed try, for a deadline that ends the request. */
  failureText: string | undefined;
  recordSent(): void;
  recordOverloaded(isLongPoll: boolean): void;
}

export type SendRequest = (request: ApiRequest) => Promise<ApiResponse>;

/** How long a node that hangs can delay a new client. With 2 s, the clients of a slow cluster keep each other out. */
export const overdueMsMax = 5_000;

/** One try's limits and progress. */
export interface TryState {
  readonly timeoutMs: number;
  /** The cluster that must respond. Its ID may become known or change during the try. Default: any. */
  readonly cluster?: { readonly id: string | undefined };
  /** Called when the try becomes slow. Returns a function that is called when the try ends. */
  slow?: () => () => void;
  /** Set by `tryNode`. Ends the try like a timeout. */
  giveUp?: () => void;
  /** Set by `tryNode`. Leaves the try open until its timeout, unwatched, and lets the process exit meanwhile. */
  detach?: () => void;
  /** Set by `tryNode`. */
  ending?: Ending;
  /** True once a node has queued the claim. */
  isQueued?: boolean;
  /** Called if the TCP connection is slow to open. */
  unreached?: () => void;
}

/** Sends the request to one node. Throws the abort reason if `request.signal` is aborted. */
export async function tryNode(
  host: ClientHost,
  origin: string,
  request: ApiRequest,
  state: TryState,
): Promise<TryResult> {
  const { signal, pollMs, body, leaseLeftMs, isIdle } = request;
  const { timeoutMs, cluster, unreached } = state;
  const ending: Ending = {};
  const abort = (): void => ending.end?.();
  let isLate = false;
  let hasEnded = false;
  const giveUp = (): void => {
    if (hasEnded) return;
    isLate = true;
    abort();
  };
  state.giveUp = giveUp;
  state.ending = ending;
  // Start the timeout timer only after the try has become slow, because most tries finish sooner.
  const slowAfterMs = Math.min(timeoutMs, slowMs);
  let isSlow = false;
  let stopWatching: (() => void) | undefined;
  const becomeSlow = (): void => {
    if (!state.isQueued && slowAfterMs === timeoutMs) return giveUp();
    isSlow = true;
    if (!state.isQueued) cancelTimer = host.after(timeoutMs - slowAfterMs, giveUp, isIdle);
    stopWatching = state.slow?.();
  };
  let cancelTimer = host.after(slowAfterMs, becomeSlow, isIdle);
  state.detach = () => {
    isSlow = isLate = true;
    cancelTimer();
    if (!state.isQueued) cancelTimer = host.after(timeoutMs - slowAfterMs, giveUp, true);
    stopWatching?.();
    ending.detach?.();
  };
  const queued = (): void => {
    if (isSlow) cancelTimer();
    state.isQueued = true;
    request.queued?.();
  };
  const httpRequest: ClientHttpRequest = {
    method: request.method,
    base: origin,
    ending,
    isDirect: request.isDirect,
    leaseLeftMs,
    isIdle,
    unreached,
    headers: headersOf(request, cluster?.id),
    body: body === undefined ? undefined : JSON.stringify(body),
    queued: pollMs === undefined ? undefined : queued,
  };
  signal?.addEventListener("abort", abort, { once: true });
  try {
    const received = await host.exchange(origin + request.path, httpRequest);
    return classify(origin, received, cluster?.id);
  } catch (error) {
    signal?.throwIfAborted();
    if (isLate) {
      ending.demote?.();
      // The idle connections may be dead too, and trying them one by one would take a timeout each.
      host.discardSilent?.(origin, timeoutMs);
    }
    return { kind: "failure", failure: failureFromError(origin, error as HttpFailure, isLate) };
  } finally {
    hasEnded = true;
    cancelTimer();
    stopWatching?.();
    signal?.removeEventListener("abort", abort);
  }
}

function headersOf(
  { body, sessionId, isUrgent, closesConnection }: ApiRequest,
  clusterId: string | undefined,
): Record<string, string> {
  const headers: Record<string, string> = { accept: "application/json", [passOnHeader]: "yes" };
  if (body !== undefined) headers["content-type"] = "application/json";
  if (sessionId !== undefined) headers["holdfast-session"] = sessionId;
  if (clusterId !== undefined) headers[clusterHeader] = clusterId;
  if (closesConnection === true) headers["connection"] = "close";
  if (isUrgent === true) headers[urgentHeader] = "yes";
  return headers;
}
