/** Classifies what one endpoint returned: a node's response, a redirect, or a failure. Does no I/O. */
import { clusterHeader } from "../../../api/frames.ts";
import { parseObject } from "../../../base/json.ts";
import { type ApiResponse, parseProblem, problemOf } from "../values/responses.ts";
import type { ClientHttpResponse, HttpFailure } from "./http-types.ts";

export type TryResult = Responder &
  (
    | {
        readonly kind: "response";
        readonly response: ApiResponse;
        /** The Raft term of the node, or NaN if the response does not report it. */
        readonly term: number;
      }
    /** 307: another node is the leader, and the request had no effect. */
    | { readonly kind: "redirect"; readonly origin: string }
    | { readonly kind: "failure"; readonly failure: TryFailure }
  );

interface Responder {
  /** The ID of the node that responded, which may be empty on a WebSocket. Undefined if no node did. */
  readonly node?: string | undefined;
  /** The ID of that node's cluster. Undefined until it has joined one. */
  readonly clusterId?: string | undefined;
}

/** The failure code for a node of another cluster. */
export const otherClusterCode = "wrong-cluster";

/** Why a try did not get a definitive response. Another try may follow. */
export interface TryFailure {
  /**
   * - `refused`: the connection was refused, or the host name did not resolve.
   * - `late`: the try timed out.
   * - `broken`: the connection failed.
   * - `untrusted`: certificate verification failed, or the endpoint does not speak TLS.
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
  /**
   * True if the node has not joined the cluster yet: it is waiting to be added or still loading its data.
   * Such a node knows nothing about the cluster.
   */
  readonly isOutside?: boolean;
  /** For `overloaded`, the limit that the node has reached. */
  readonly reason?: unknown;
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

/**
 * Decides what a response means for routing, whether it is an HTTP response, a rejected upgrade or a frame.
 * `expectedId` is the ID of the client's cluster, if known.
 */
export function classify(origin: string, received: ClientHttpResponse, expectedId?: string): TryResult {
  const { status, headers } = received;
  const { location } = headers;
  const node = headers["holdfast-node"]?.toString();
  const clusterId = node === undefined ? undefined : headers[clusterHeader]?.toString();
  const fail = (failure: Pick<TryFailure, "kind" | "text"> & Partial<TryFailure>): TryResult => ({
    kind: "failure",
    failure: { code: undefined, retryAfterMs: retryAfterMsIn(received), ...failure },
    node,
    clusterId,
  });
  // Only a node's body is read. A proxy's JSON must not be mistaken for a result or an error code.
  const body = node === undefined ? undefined : (received.body ?? parseObject(received.text));
  if (clusterId !== undefined && (clusterId !== (expectedId ?? clusterId) || status === 421)) {
    const text = `${origin} belongs to another cluster, ${clusterId}`;
    return fail({ kind: "foreign", text, code: otherClusterCode, isUnsent: true });
  }
  // A gateway's redirect, such as from http to https, is followed too. It decides nothing about the request.
  if (status === 307 && typeof location === "string")
    return { kind: "redirect", origin: new URL(location, origin).origin, node, clusterId };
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
      reason,
      isPermanent: code === "tls-required",
    });
  if (body === undefined) return fail(notNodeFailure(origin, status));
  const [response, term] = [toApiResponse(received, body), Number(headers["holdfast-term"])];
  return { kind: "response", response, term, node, clusterId };
}

/** Returns true if another token may succeed, also at an authenticating proxy. */
export function needsToken(result: TryResult): boolean {
  if (result.kind === "response") return result.response.status === 401;
  return result.kind === "failure" && result.failure.status === 401;
}

/** Returns true if the response may mean that the node has no route under the path prefix of the endpoint `base`. */
export function isNoRoute(base: string, result: TryResult): boolean {
  if (result.kind !== "response" || !hasPath(base)) return false;
  const { response } = result;
  return response.status === 405 || (response.status === 404 && problemOf(response).missing === undefined);
}

export function notNodeFailure(base: string, status: number): Pick<TryFailure, "kind" | "text" | "status"> {
  const cause =
    hasPath(base) && (status === 404 || status === 405)
      ? "so its path is probably wrong: remove the path, unless a gateway requires one"
      : "but is not a Holdfast node";
  return { kind: "foreign", text: `${base} responded with status ${status}, ${cause}`, status };
}

function hasPath(url: string): boolean {
  return url.includes("/", "https://".length);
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

export function failureFromError(origin: string, error: HttpFailure, isLate: boolean): TryFailure {
  const { message, isSent = true } = error;
  const code = String(error.code ?? "");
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
  if (lacksTls(message)) {
    const text = `${origin} does not use TLS: use the endpoint ${origin.replace("https:", "http:")}, or unset the access token and CA, which imply https://`;
    return { kind: "untrusted", text, ...none, lacksTls: true };
  }
  const kind = untrustedCodes.has(code) || code === "ERR_TLS_CERT_ALTNAME_INVALID" ? "untrusted" : "broken";
  return { kind, text: formatConnectionError(origin, code, message), ...none };
}

function lacksTls(message: string): boolean {
  // Bun spells them in capitals, with underscores.
  return /wrong.version.number|packet.length.too.long/i.test(message);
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
  if (message === "socket hang up")
    return `${origin} closed the connection without responding: check that this is not the node's \`peer\` port`;
  if (code.startsWith("HPE_")) return `${origin} sent an invalid HTTP response: ${message}`;
  return message.replace(/\s+/g, " ").trim();
}

/** Returns true if the node has no leader, or lost it during the request. */
export function lacksLeader(failure: TryFailure | undefined): boolean {
  return failure?.code === "no-leader" || failure?.code === "indeterminate";
}
