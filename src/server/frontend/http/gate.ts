/** The checks that an HTTP request or a WebSocket upgrade must pass before its body or first frame is read. */
import type { IncomingMessage } from "node:http";
import { originRejectionOf } from "../../../api/cross-origin.ts";
import { type RequestClass, type RouteMatch, routeOf } from "../../../api/routes.ts";
import type { HttpServerOptions } from "../handlers/contract.ts";
import { shuttingDown } from "../handlers/dispatch.ts";
import type { HttpContext } from "../handlers/exchange.ts";
import { type Problem, wrongClusterProblem } from "../handlers/render/problems.ts";
import { type Authorization, authorize } from "../handlers/request/authorize.ts";
import { unmatched, validateTarget } from "../handlers/request/targets.ts";
import { callerOf, type Identified, identifyCaller, identifyWithoutSlot } from "../listener/authenticate.ts";
import { takeReservedSlot, wasDeniedSlot } from "../listener/connection-slots.ts";
import { realmOfCaller } from "../listener/fair-share.ts";

/** A request's route match, kept until its handler runs. */
export interface RequestTarget {
  readonly target: string;
  /** Host and port of an absolute-form target, which override the `Host` header (RFC 9112 §3.2.2). */
  readonly authority?: string;
  readonly match: RouteMatch;
  /** The client's address, saved here because the socket no longer reports it after a disconnect. */
  readonly address?: string | undefined;
}

/** Identifies and authorizes the caller. The result has a `problem` if any check fails. */
export function checkRequest(
  context: HttpContext,
  message: IncomingMessage,
  target: RequestTarget,
  requestClass: RequestClass,
): Authorization {
  const { options, limits, isClosing } = context;
  const { match } = target;
  const isProbe = isHealthCheck(match);
  const identified = (isProbe ? identifyWithoutSlot : identifyCaller)(options, message);
  const caller = callerOf(identified);
  const rejected = (problem?: Problem): Authorization => ({ caller, problem, needsConfirmedRead: false });
  // A health check needs no TLS, because its handshake would wait behind those of new clients.
  if (!isProbe && "problem" in identified && identified.problem.code === "tls-required")
    return rejected(identified.problem);
  if (!hasOneHost(message)) return rejected(needsOneHost);
  const problem =
    (isProbe ? undefined : checkSender(context, message, target, identified)) ??
    (isProbe || hasSlot(message, requestClass, realmOfCaller(caller))
      ? undefined
      : noSlot(message, options)) ??
    validateTarget(target.target, limits.urlCharacters);
  if (problem !== undefined) return rejected(problem);
  if (match.kind !== "route") return rejected(unmatched(match, message.method ?? "GET"));
  const authorization = authorize({ caller }, match);
  return authorization.problem === undefined && isClosing && !isProbe
    ? rejected(shuttingDown)
    : authorization;
}

const needsOneHost: Problem = {
  code: "bad-request",
  detail: "An HTTP/1.1 request must have exactly one Host header.",
};

function checkSender(
  context: HttpContext,
  message: IncomingMessage,
  target: RequestTarget,
  identified: Identified,
): Problem | undefined {
  // This comes first, because another cluster's 401 would make the client give up on a valid token.
  const wrongCluster = wrongClusterProblem(context.options, message.headers);
  if (wrongCluster !== undefined) return wrongCluster;
  if ("problem" in identified) return identified.problem;
  const error =
    identified.caller.id === undefined ? checkBrowserRequest(context, message, target) : undefined;
  return error?.code === "foreign-origin" && isOpenToOtherSites(target.match, message) ? undefined : error;
}

function hasSlot({ socket }: IncomingMessage, requestClass: RequestClass, realm: string): boolean {
  return (
    !wasDeniedSlot(socket) || (requestClass !== "ordinary" && takeReservedSlot(socket, realm, requestClass))
  );
}

/** A connection that closed while its request was queued has lost its slot, but no limit has been reached. */
function noSlot({ socket }: IncomingMessage, options: HttpServerOptions): Problem {
  return socket.destroyed
    ? { code: "bad-request", detail: "The connection has closed." }
    : tooManyClients(options);
}

export function tooManyClients({ connections }: HttpServerOptions): Problem {
  const detail = `This node has reached its limit of ${connections} client connections. Try another node, or raise node.connections.`;
  return {
    code: "overloaded",
    detail,
    fields: { reason: "connections", limit: "node.connections", max: connections },
  };
}

const pathOfConnect = routeOf("connect").path;

/**
 * Returns true for a WebSocket upgrade request. It must have no body, because the first frame starts right
 * after the headers.
 */
export function isWebSocketUpgrade({ method, url, headers }: IncomingMessage): boolean {
  const hasBody = Number(headers["content-length"] ?? 0) !== 0 || headers["transfer-encoding"] !== undefined;
  return method === "GET" && url === pathOfConnect && /^websocket$/i.test(headers.upgrade ?? "") && !hasBody;
}

/** Health checks are served to every caller, until the process exits. */
function isHealthCheck(match: RouteMatch): boolean {
  return match.kind === "route" && routeOf(match.id).admission === "probe";
}

/**
 * Returns true for a link to the status page: the other site cannot read the tab that it opens. Also returns
 * true for the page's static files, which any origin may load because they contain no data. That
 * exemption is needed behind a proxy that rewrites `Host`: browsers send `Origin` for module scripts,
 * and it would not match the rewritten header.
 */
function isOpenToOtherSites(match: RouteMatch, { headers }: IncomingMessage): boolean {
  const isLink = headers["sec-fetch-mode"] === "navigate" && headers["sec-fetch-dest"] === "document";
  return match.kind === "route" && (match.id === "get-page-file" || (match.id === "get-page" && isLink));
}

/** Returns an error if a browser may have sent the request on behalf of another site. */
export function checkBrowserRequest(
  { options }: HttpContext,
  request: IncomingMessage,
  target: RequestTarget,
): Problem | undefined {
  const { host, origin, "sec-fetch-site": fetchSite } = request.headers;
  const { authority = host } = target;
  const caller = { authority, origin, fetchSite: fetchSite?.toString() };
  return originRejectionOf(caller, (name) => options.isKnownHost?.(name) === true);
}

/**
 * Returns false if the request has multiple `Host` headers, or is an HTTP/1.1 request without one. In either
 * case, a proxy in front of this server may have assumed a different host (RFC 9112 §3.2).
 */
function hasOneHost({ httpVersion, rawHeaders }: IncomingMessage): boolean {
  let count = 0;
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string;
    if (name.length === 4 && name.toLowerCase() === "host") count++;
  }
  return count === 1 || (count === 0 && httpVersion !== "1.1");
}
