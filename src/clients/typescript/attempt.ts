/** Sends a request once, to one node. Redirects and retries are handled in `requests.ts`. */
import { clusterHeader, passOnHeader, urgentHeader } from "../../api/frames.ts";
import type { ClientHost } from "./host.ts";
import type { ClientHttpRequest, ClientHttpResponse, Ending, HttpFailure } from "./http-types.ts";
import { parseObject, parseProblem, type RawResponse } from "./responses.ts";

export interface ApiRequest {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** URL-encoded path, including the query. */
  readonly path: string;
  /** Sent unchanged in every attempt. */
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
  /** Per-attempt timeout. With `all`, an attempt may use the request's whole timeout. */
  readonly attemptMs?: number | "all";
  /**
   * Set for a duplicate of a request that is still in flight. The nth duplicate starts at the nth next node,
   * uses a connection of its own, and asks a follower to proxy it.
   */
  readonly hedge?: number;
  readonly signal?: AbortSignal | undefined;
  /** True if the request must be served by the addressed node rather than by the leader. */
  readonly isDirect?: boolean;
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
}

export interface ApiResponse extends RawResponse {
  /** The raw response body. */
  readonly text: string;
}

export type Attempt = Responder &
  (
    | {
        readonly kind: "response";
        readonly response: ApiResponse;
        /** The Raft term of the node, or NaN if the response does not report it. */
        readonly term: number;
        /** True if the node rejected the token, so the request had no effect. */
        readonly needsToken: boolean;
      }
    /** 307: another node is the leader, and the request had no effect. */
    | { readonly kind: "redirect"; readonly origin: string }
    | { readonly kind: "failure"; readonly failure: AttemptFailure }
  );

interface Responder {
  /** The ID of the node that responded, which may be empty on a WebSocket. Undefined if no node did. */
  readonly node?: string | undefined;
  /** The ID of that node's cluster. Nodes before 0.5.0 do not report it. */
  readonly clusterId?: string | undefined;
}

/** The failure code for a node of another cluster. */
export const otherClusterCode = "wrong-cluster";

/** Why an attempt did not get a definitive response. Another attempt may follow. */
export interface AttemptFailure {
  /**
   * - `refused`: the connection was refused, or the host name did not resolve.
   * - `late`: the attempt timed out.
   * - `broken`: the connection failed.
   * - `untrusted`: certificate verification failed.
   * - `responded`: a node or proxy returned a transient error, such as 503.
   * - `foreign`: the endpoint is not a node of this cluster.
   */
  readonly kind: "refused" | "late" | "broken" | "untrusted" | "responded" | "foreign";
  readonly text: string;
  /** The response's error code. */
  readonly code: string | undefined;
  readonly retryAfterMs: number | undefined;
  /** The HTTP status of a response that did not come from a node. */
  readonly status?: number;
  /** True if the request definitely did not reach any node. */
  readonly isUnsent?: boolean;
  /** The node that redirected the request to this endpoint. */
  readonly via?: string;
  /**
   * True if the node has not joined the cluster yet: it is waiting to be added or still loading its data.
   * Such a node knows nothing about the cluster.
   */
  readonly isOutside?: boolean;
  /** True if the endpoint responded to a TLS handshake with something else. */
  readonly lacksTls?: boolean;
  /** True if every retry at this endpoint would fail the same way. */
  readonly isPermanent?: boolean;
}

/**
 * HTTP status codes for transient errors that are unrelated to the request's content. 502 and 504 come from a
 * proxy in front of a node.
 */
const transientStatuses: ReadonlySet<number> = new Set([408, 502, 503, 504]);

/** An attempt that takes longer than this counts as slow, and the client starts checking for a failover. */
const slowMs = 250;
/**
 * Keepalives have a higher threshold for counting as slow, because the leader delays them by up to 250 ms.
 * Otherwise every idle holder would start polling for a failover.
 */
const slowKeepAliveMs = 1_000;

export interface AttemptLimits {
  readonly timeoutMs: number;
  /** Whether to ask a follower to proxy the request to the leader. Default: false. */
  readonly passOn?: boolean | undefined;
  /** Called if a node queued the request but the attempt ended before the claim was granted or denied. */
  readonly onQueued?: (() => void) | undefined;
  /** The cluster that must respond. Its ID may become known or change during the attempt. Default: any. */
  readonly cluster?: { readonly id: string | undefined };
  /** Like `slow`, but called when the attempt starts. */
  readonly started?: ((giveUp: () => void) => () => void) | undefined;
  /**
   * Called when the attempt becomes slow. `giveUp` aborts the attempt. Returns a cleanup function, which is
   * called when the attempt ends.
   */
  readonly slow?: ((giveUp: () => void) => () => void) | undefined;
}

/** Sends the request to one node. Throws the abort reason if `request.signal` is aborted. */
export async function attempt(
  host: ClientHost,
  origin: string,
  request: ApiRequest,
  { timeoutMs, onQueued, slow, started, cluster, passOn = false }: AttemptLimits,
): Promise<Attempt> {
  const { signal, pollMs, body } = request;
  const ending: Ending = {};
  const abort = (): void => ending.end?.();
  let isLate = false;
  let isQueued = false;
  let hasEnded = false;
  const giveUp = (): void => {
    if (hasEnded) return;
    isLate = true;
    abort();
  };
  // Start the timeout timer only after the attempt has become slow, because most attempts finish sooner.
  const slowAfterMs = Math.min(timeoutMs, request.attemptMs === "all" ? slowKeepAliveMs : slowMs);
  let isSlow = false;
  let stopWatching: (() => void) | undefined;
  let cancelTimer = host.after(slowAfterMs, () => {
    if (!isQueued && slowAfterMs === timeoutMs) return giveUp();
    isSlow = true;
    if (!isQueued) cancelTimer = host.after(timeoutMs - slowAfterMs, giveUp);
    stopWatching = slow?.(giveUp);
  });
  const ended = started?.(giveUp);
  const undecided = (result: Attempt): Attempt => {
    if (isQueued) onQueued?.();
    return result;
  };
  const httpRequest: ClientHttpRequest = {
    method: request.method,
    base: origin,
    ending,
    ...((request.isDirect === true || request.hedge !== undefined) && { isDirect: true }),
    ...(request.attemptMs === "all" && { isPatient: true }),
    headers: headersOf(request, passOn, cluster?.id),
    ...(body === undefined ? undefined : { body: JSON.stringify(body) }),
    ...(pollMs === undefined
      ? undefined
      : {
          queued() {
            if (isSlow) cancelTimer();
            isQueued = true;
            request.queued?.();
          },
        }),
  };
  signal?.addEventListener("abort", abort, { once: true });
  try {
    const received = await host.exchange(origin + request.path, httpRequest);
    const result = classify(origin, received, cluster?.id);
    return result.kind === "response" ? result : undecided(result);
  } catch (error) {
    signal?.throwIfAborted();
    return undecided({ kind: "failure", failure: failureFromError(origin, error as HttpFailure, isLate) });
  } finally {
    hasEnded = true;
    cancelTimer();
    stopWatching?.();
    ended?.();
    signal?.removeEventListener("abort", abort);
  }
}

function headersOf(
  { body, sessionId, isUrgent, closesConnection }: ApiRequest,
  passOn: boolean,
  clusterId: string | undefined,
): Record<string, string> {
  return {
    accept: "application/json",
    ...(body === undefined ? {} : { "content-type": "application/json" }),
    ...(sessionId === undefined ? {} : { "holdfast-session": sessionId }),
    ...(clusterId === undefined ? {} : { [clusterHeader]: clusterId }),
    ...(passOn && { [passOnHeader]: "yes" }),
    ...(closesConnection === true && { connection: "close" }),
    ...(isUrgent === true && { [urgentHeader]: "yes" }),
  };
}

/**
 * Decides what a response means for routing, whether it is an HTTP response, a rejected upgrade or a frame.
 * `expectedId` is the ID of the client's cluster, if known.
 */
export function classify(origin: string, received: ClientHttpResponse, expectedId?: string): Attempt {
  const { status, headers } = received;
  const { location } = headers;
  const node = headers["holdfast-node"]?.toString();
  const clusterId = node === undefined ? undefined : headers[clusterHeader]?.toString();
  const fail = (failure: Pick<AttemptFailure, "kind" | "text"> & Partial<AttemptFailure>): Attempt => ({
    kind: "failure",
    failure: { code: undefined, retryAfterMs: retryAfterMsIn(received), ...failure },
    node,
    clusterId,
  });
  if (clusterId !== undefined && (clusterId !== (expectedId ?? clusterId) || status === 421)) {
    const text = `${origin} belongs to another cluster, ${clusterId}`;
    return fail({ kind: "foreign", text, code: otherClusterCode, isUnsent: true });
  }
  // A gateway's redirect, such as from http to https, is followed too. It decides nothing about the request.
  if (status === 307 && typeof location === "string")
    return { kind: "redirect", origin: new URL(location, origin).origin, node, clusterId };
  // Only a node's body is read. A proxy's JSON must not be mistaken for a result or an error code.
  const body = node === undefined ? undefined : (received.body ?? parseObject(received.text));
  const { detail, code, retryAfterMs, reason } = parseProblem(body);
  // `tls-required` is also unrelated to the request's content: the node now requires TLS, and another of the
  // client's endpoints may use https.
  if (transientStatuses.has(status) || code === "tls-required")
    return fail({
      kind: "responded",
      text: typeof detail === "string" ? detail : `${origin} responded with status ${status}`,
      code: typeof code === "string" ? code : undefined,
      ...(typeof retryAfterMs === "number" && { retryAfterMs }),
      isOutside: reason === "not-started",
      isPermanent: code === "tls-required",
    });
  if (body === undefined) {
    const text = `${origin} responded with status ${status}, but is not a Holdfast node`;
    return fail({ kind: "foreign", text, status });
  }
  const [response, term] = [toApiResponse(received, body), Number(headers["holdfast-term"])];
  return { kind: "response", response, term, needsToken: status === 401, node, clusterId };
}

function retryAfterMsIn({ headers }: ClientHttpResponse): number | undefined {
  const seconds = Number(headers["retry-after"] ?? Number.NaN);
  return seconds >= 0 ? seconds * 1000 : undefined;
}

/**
 * Converts an HTTP response. If the body is already parsed, reuses the response object. Copying the object
 * would evaluate its lazy `text` getter.
 */
function toApiResponse(received: ClientHttpResponse, body: ApiResponse["body"]): ApiResponse {
  return received.body === undefined
    ? { status: received.status, text: received.text, body }
    : (received as ApiResponse);
}

function failureFromError(origin: string, error: HttpFailure, isLate: boolean): AttemptFailure {
  const { code = "", message, isSent = true } = error;
  const none = { code: undefined, retryAfterMs: undefined, isUnsent: !isSent };
  if (isLate) return { kind: "late", text: `${origin} did not respond in time`, ...none };
  if (code === "ECONNREFUSED") return { kind: "refused", text: "connection refused", ...none };
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") {
    return { kind: "refused", text: `cannot resolve ${new URL(origin).hostname}`, ...none };
  }
  // The response does not begin with an HTTP status line, so the endpoint is not a node. Any other parse
  // error may be caused by a corrupted response from a node.
  if (code === "HPE_INVALID_CONSTANT")
    return { kind: "foreign", text: `${origin} does not speak HTTP`, ...none, isUnsent: true };
  const kind = untrustedCodes.has(code) || code === "ERR_TLS_CERT_ALTNAME_INVALID" ? "untrusted" : "broken";
  return {
    kind,
    text: formatConnectionError(origin, code, message),
    ...none,
    ...(lacksTls(message) && { lacksTls: true }),
  };
}

function lacksTls(message: string): boolean {
  return /wrong version number|packet length too long/.test(message);
}

const untrustedCodes: ReadonlySet<string> = new Set([
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
]);

/** Formats a connection error as a one-line, user-facing message. */
function formatConnectionError(origin: string, code: string, message: string): string {
  if (untrustedCodes.has(code))
    return `the certificate of ${origin} is not trusted (${code}): set HOLDFAST_CA to the cluster's ca.crt, or write http:// if the cluster allows plain connections`;
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID")
    return `the certificate of ${origin} does not match its host name (valid for ${message.replace(/^.*altnames: /, "").replace(/\s+/g, " ")}): use the node's address from the cluster file`;
  if (lacksTls(message)) return `${origin} does not use TLS: use http:// instead of https://`;
  if (message === "socket hang up")
    return `${origin} closed the connection without responding: check that this is not the node's \`peer\` port`;
  if (code.startsWith("HPE_")) return `${origin} sent an invalid HTTP response: ${message}`;
  return message.replace(/\s+/g, " ").trim();
}

export type SendRequest = (request: ApiRequest) => Promise<ApiResponse>;
