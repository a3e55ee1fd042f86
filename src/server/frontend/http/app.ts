/**
 * The Fastify app. Turns a raw request into an exchange, and sends an error response for any failure that
 * occurs before the exchange is created.
 *
 *      bytes ─▶ node:http limits ─▶ route table (api/routes.ts) ─▶ body, schema ─▶ handler ─▶ node
 *               408 431 400 close    421 403 404 405 414 503        400 413 415 422
 *
 * We match the raw URL against our own route table, because a name is everything after the route's prefix and
 * may contain "/" and ":". Fastify sees only the route ID. This module contains no lock logic.
 */
import { randomBytes } from "node:crypto";
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import {
  type FastifyError,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  fastify,
} from "fastify";
import { originRejectionOf } from "../../../api/cross-origin.ts";
import {
  matchRoute,
  methodsOf,
  type RouteId,
  type RouteMatch,
  routeIds,
  routeOf,
} from "../../../api/routes.ts";
import { contextFor } from "../handlers/context.ts";
import type { HttpServerOptions } from "../handlers/contract.ts";
import { dispatch, shuttingDown, validateForRoute } from "../handlers/dispatch.ts";
import { ClientConnection, type HttpContext, type HttpRequest } from "../handlers/exchange.ts";
import type { HandlerRequest, NodeRoute } from "../handlers/handler-request.ts";
import {
  commonHeaders,
  headersFor,
  type Problem,
  ProblemError,
  problemBody,
  problemType,
  reportBug,
  tooManyPending,
  tooManyRequests,
} from "../handlers/render/problems.ts";
import { audit } from "../handlers/request/audit.ts";
import { type Authorization, authorize } from "../handlers/request/authorize.ts";
import { unmatched, validateTarget } from "../handlers/request/targets.ts";
import { compileAhead, validateRequest } from "../handlers/request/validate.ts";
import { handlers } from "../handlers/routes/table.ts";
import { identifyCaller, identifyWithoutSlot, isSecure, ownerOfSender } from "../listener/authenticate.ts";
import { wasDeniedSlot } from "../listener/connection-slots.ts";
import { handleClientError, heldBytes, recordRequest } from "./client-error.ts";
import { type LeaderProxy, proxyToLeader } from "./leader-proxy.ts";
import { loadPage, servePage, servePageFile } from "./page.ts";
import { serveHealth, serveMetrics, serveOpenApi } from "./probes.ts";
import { problemOfError } from "./request-errors.ts";

/** A request's route match, kept until its handler runs. */
interface Target {
  readonly target: string;
  /** Host and port of an absolute-form target, which override the `Host` header (RFC 9112 §3.2.2). */
  readonly authority?: string;
  readonly match: RouteMatch;
  /** The client's address, saved here because the socket no longer reports it after a disconnect. */
  readonly address?: string | undefined;
}

const targetKey = Symbol("target");
const authorizationKey = Symbol("authorization");

type Message = IncomingMessage & { [targetKey]?: Target; [authorizationKey]?: Authorization };

const anonymous: Authorization = { caller: { grants: [] }, problem: undefined, needsConfirmedRead: false };

/** Creates the app. `proxy` is undefined if requests cannot be forwarded to other members. */
export function createApp(context: HttpContext, proxy?: LeaderProxy): FastifyInstance {
  const { options, limits } = context;
  const boot = randomBytes(4).toString("hex");
  let requests = 0;
  const app = fastify({
    logger: false,
    exposeHeadRoutes: false,
    return503OnClosing: false,
    forceCloseConnections: true,
    bodyLimit: options.bodyBytes,
    keepAliveTimeout: limits.keepAliveMs,
    connectionTimeout: limits.stalledMs,
    requestTimeout: limits.requestMs,
    http: {
      maxHeaderSize: limits.headerBytes,
      headersTimeout: limits.headersMs,
      requestTimeout: limits.requestMs,
      connectionsCheckingInterval: limits.checkMs,
      // `hasOneHost` checks the Host header instead, so that the error response is a problem document.
      requireHostHeader: false,
      ...upgrades,
    },
    // `validate.ts` validates requests, so Fastify's schema compilers need not be loaded.
    schemaController: { compilersFactory: { buildValidator: unused, buildSerializer: unused } },
    genReqId: () => `${boot}-${(++requests).toString(36)}`,
    rewriteUrl: (message) => route(message),
    frameworkErrors: (error, request, reply) => sendError(context, error, request, reply),
    clientErrorHandler: (error, socket) => handleClientError(context, error, socket),
  });
  readBodiesAsJson(app);
  loadPage();
  app.addHook("onRequest", (request, reply, done) => {
    recordRequest(request.raw, reply.raw);
    maybePrecompile(context);
    const { match } = targetOf(request);
    // Health checks have priority, so that a supervisor does not time out and kill a node that is merely
    // overloaded.
    const isUrgent = isHealthCheck(match) || (match.kind === "route" && match.id === "keep-alive");
    context.requestQueue.submit(isUrgent, {
      owner: () => ownerOfSender(context.options, request.raw),
      // Fastify reads the body asynchronously, so the handler runs after `handle` has returned.
      deferredMs: isUrgent || request.method === "GET" ? 0 : 0.25,
      handle() {
        const problem = problemBeforeBody(context, request) ?? reserveBody(context, request, reply);
        if (problem === undefined) done();
        else sendProblem(context, problem, request, reply);
      },
      reject: () => sendProblem(context, tooManyRequests, request, reply),
    });
  });
  app.addHook("onResponse", (request, reply, done) => {
    try {
      recordResponse(context, request, reply);
    } catch (error) {
      // The response has already been sent, and Fastify would swallow the error.
      reportBug(options, error, request.id);
    }
    done();
  });
  app.setErrorHandler((error, request, reply) => sendError(context, error, request, reply));
  for (const id of routeIds) addRoute(app, context, id, proxy);
  return app;
}

function recordResponse(context: HttpContext, request: FastifyRequest, reply: FastifyReply): void {
  const { match, address = "?" } = targetOf(request);
  const { statusCode: status, elapsedTime } = reply;
  context.options.onResponse?.(match.kind === "route" ? match.id : "none", status, elapsedTime);
  if (match.kind === "route")
    audit(context, match, {
      caller: authorizationOf(request).caller,
      from: address,
      status,
      requestId: request.id,
    });
}

/** Rewrites the URL to the matching route's ID. Unmatched requests go to a path that has no Fastify route. */
function route(message: Message): string {
  const target = message.url ?? "/";
  const [start = "", authority] = /^https?:\/\/([^/?]*)/i.exec(target) ?? [];
  const path = target.slice(start.length);
  const question = path.indexOf("?");
  const rawPath = question < 0 ? path : path.slice(0, question);
  const match = matchRoute(message.method ?? "GET", rawPath);
  const address = message.socket.remoteAddress;
  message[targetKey] = {
    target: path,
    match,
    address,
    ...(authority === undefined ? undefined : { authority }),
  };
  if (match.kind !== "route") return "/";
  return `/${match.id}${question < 0 ? "" : path.slice(question)}`;
}

function targetOf(request: FastifyRequest): Target {
  return (request.raw as Message)[targetKey] ?? { target: "/", match: { kind: "none" } };
}

function authorizationOf(request: FastifyRequest): Authorization {
  return (request.raw as Message)[authorizationKey] ?? anonymous;
}

/** Runs the checks that do not need the request body. */
function problemBeforeBody(context: HttpContext, request: FastifyRequest): Problem | undefined {
  const { isClosing, limits } = context;
  const { target, match } = targetOf(request);
  const message: Message = request.raw;
  const identified = (isHealthCheck(match) ? identifyWithoutSlot : identifyCaller)(context.options, message);
  if ("problem" in identified && identified.problem.code === "tls-required") return identified.problem;
  if (!hasOneHost(message))
    return { code: "bad-request", detail: "An HTTP/1.1 request must have exactly one Host header." };
  if ("caller" in identified)
    message[authorizationKey] = { caller: identified.caller, problem: undefined, needsConfirmedRead: false };
  if (!isHealthCheck(match)) {
    if ("problem" in identified) return identified.problem;
    const error = identified.caller.id === undefined ? checkBrowserRequest(context, request.raw) : undefined;
    if (error !== undefined && !(error.code === "foreign-origin" && isOpenToOtherSites(match, message)))
      return error;
  }
  if (wasDeniedSlot(message.socket) && !isHealthCheck(match)) return tooManyClients(context.options);
  const targetError = validateTarget(target, limits.urlCharacters);
  if (targetError !== undefined) return targetError;
  if (match.kind !== "route") return unmatched(match, request.method);
  if ("caller" in identified) {
    const authorization = authorize(identified, match);
    if (authorization.problem !== undefined) return authorization.problem;
    message[authorizationKey] = authorization;
  }
  return isClosing && !isHealthCheck(match) ? shuttingDown : undefined;
}

/** Smaller bodies do not count toward the memory limit. */
const largeBodyBytes = 16_384;

/**
 * Counts a large body toward the memory limit until its request completes. Returns an error if the limit
 * would be exceeded.
 */
function reserveBody(
  context: HttpContext,
  request: FastifyRequest,
  { raw }: FastifyReply,
): Problem | undefined {
  const { headers, routeOptions } = request;
  const isOfUnknownLength = headers["transfer-encoding"] !== undefined;
  const bytes = isOfUnknownLength ? routeOptions.bodyLimit : Number(headers["content-length"] ?? 0);
  if (!(bytes > largeBodyBytes)) return undefined;
  const { caller, needsConfirmedRead } = authorizationOf(request);
  if (needsConfirmedRead && caller.name === undefined) return notKnownYet;
  if (context.bodyBytes + bytes > context.limits.keptBytes) return tooManyBytes;
  context.bodyBytes += bytes;
  raw.once("close", () => {
    context.bodyBytes -= bytes;
  });
  return undefined;
}

function tooManyClients({ connections }: HttpServerOptions): Problem {
  const detail = `This node has reached its limit of ${connections} client connections. Try another node, or raise node.connections.`;
  return {
    code: "overloaded",
    detail,
    fields: { reason: "connections", limit: "node.connections", max: connections },
  };
}

const notKnownYet: Problem = {
  code: "no-leader",
  detail:
    "This node does not recognize the token, possibly because it was just created. Send a request with a small body first so that the node can verify the token, then retry.",
};

const tooManyBytes: Problem = {
  code: "overloaded",
  detail: "This node has reached its memory limit for in-flight request bodies. Back off and retry.",
  fields: { reason: "memory" },
};

/**
 * Returns true if the request should open a WebSocket on this node. It must be a valid upgrade request for
 * `GET /v1/connect`, and either this node is the leader or `mayStay` allows the client to connect through a
 * follower. `mayStay` is called only after the other checks have passed.
 */
export function isConnecting(
  context: HttpContext,
  request: IncomingMessage,
  mayStay: () => boolean,
): boolean {
  if (!isWebSocketUpgrade(request)) return false;
  const node = context.options.node();
  if (context.isClosing || node === undefined) return false;
  maybePrecompile(context);
  if (!hasOneHost(request)) return false;
  const identified = identifyCaller(context.options, request);
  const { caller, problem, needsConfirmedRead } = authorize(identified, {
    kind: "route",
    id: "connect",
    param: "",
  });
  if (wasDeniedSlot(request.socket)) return false;
  if (problem !== undefined || needsConfirmedRead) return false;
  if (caller.id === undefined && checkBrowserRequest(context, request) !== undefined) return false;
  if (node.notLeading() === undefined) return true;
  // Always redirect a plain-HTTP client of a TLS node, so that it learns the https URL.
  return (context.options.tls === undefined || isSecure(request.socket)) && mayStay();
}

const pathOfConnect = routeOf("connect").path;

/**
 * Returns true for a WebSocket upgrade request. It must have no body, because the first frame starts right
 * after the headers.
 */
function isWebSocketUpgrade({ method, url, headers }: IncomingMessage): boolean {
  const hasBody = Number(headers["content-length"] ?? 0) !== 0 || headers["transfer-encoding"] !== undefined;
  return method === "GET" && url === pathOfConnect && /^websocket$/i.test(headers.upgrade ?? "") && !hasBody;
}

/**
 * Since Node.js 24.9, this option makes the server treat non-WebSocket upgrade requests as plain requests.
 * Older versions pass them to `websockets.ts`. The option is missing from the Node.js 20 types.
 */
const upgrades = { shouldUpgradeCallback: isWebSocketUpgrade };

/** Health checks are served to every caller, until the process exits. */
function isHealthCheck(match: RouteMatch): boolean {
  return match.kind === "route" && (match.id === "livez" || match.id === "readyz");
}

/**
 * Returns true for a link to the status page: the other site cannot read the tab that it opens. Also returns
 * true for the page's static files, which any origin may load because they contain no data. That
 * exemption is needed behind a proxy that rewrites `Host`: browsers send `Origin` for module scripts,
 * and it would not match the rewritten header.
 */
function isOpenToOtherSites(match: RouteMatch, { headers }: Message): boolean {
  const isLink = headers["sec-fetch-mode"] === "navigate" && headers["sec-fetch-dest"] === "document";
  return match.kind === "route" && (match.id === "get-page-file" || (match.id === "get-page" && isLink));
}

/** Returns an error if a browser may have sent the request on behalf of another site. */
function checkBrowserRequest({ options }: HttpContext, request: Message): Problem | undefined {
  const { host, origin, "sec-fetch-site": fetchSite } = request.headers;
  const { authority = host } = request[targetKey] ?? {};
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

function unused(): never {
  throw new Error("unreachable: no route registers a schema with Fastify");
}

/** Starts schema precompilation on the first request after the node has started. */
function maybePrecompile({ options, host }: HttpContext): void {
  if (options.node() !== undefined) compileAhead(host.after);
}

function addRoute(
  app: FastifyInstance,
  context: HttpContext,
  id: RouteId,
  proxy: LeaderProxy | undefined,
): void {
  app.route({
    method: [...methodsOf(id)],
    url: `/${id}`,
    ...(id === "batch" ? { bodyLimit: context.options.batchBytes } : undefined),
    handler: (request, reply) => {
      // A missing body counts as an empty one.
      if (routeOf(id).body !== undefined && request.body === undefined) request.body = {};
      if (Object.hasOwn(handlers, id))
        return serveNodeRoute(context, { id: id as NodeRoute, proxy }, request, reply);
      const { query, body } = request;
      const error = authorizationOf(request).needsConfirmedRead
        ? undefined
        : validateForRoute(id, { query, body, validateRequest });
      if (error !== undefined) sendProblem(context, error, request, reply);
      else serveProcessRoute(context, id, request, reply);
    },
  });
}

/** Serves the routes that do not need a node. */
function serveProcessRoute(
  context: HttpContext,
  id: RouteId,
  request: FastifyRequest,
  reply: FastifyReply,
): void {
  const failed = (error: unknown): void => sendError(context, error, request, reply);
  const { match } = targetOf(request);
  if (id === "get-openapi") serveOpenApi(context, request, reply);
  else if (id === "get-metrics") serveMetrics(context, request, reply, failed);
  else if (id === "get-page") servePage(context, authorizationOf(request).caller, request, reply, failed);
  else if (id === "livez" || id === "readyz") {
    const isForeign = checkBrowserRequest(context, request.raw) !== undefined;
    serveHealth(context, { id, isForeign }, request, reply);
  } else if (match.kind !== "route" || !servePageFile(context, match.param, request, reply))
    sendProblem(context, { code: "not-found", detail: "The status page has no such file." }, request, reply);
}

/**
 * These routes take a snapshot, which can take minutes when there are many locks. The connection must stay
 * open even though no bytes are sent during that time.
 */
const longRoutes: ReadonlySet<RouteId> = new Set(["make-snapshot", "get-backup"]);

/** Sets the socket's idle timeout. 0 disables it. */
function setIdleTimeout(socket: Partial<Pick<Socket, "setTimeout">>, ms: number): void {
  // Injected requests have no real socket.
  socket.setTimeout?.(ms);
}

function serveNodeRoute(
  context: HttpContext,
  { id, proxy }: { readonly id: NodeRoute; readonly proxy: LeaderProxy | undefined },
  request: FastifyRequest,
  reply: FastifyReply,
): void {
  const { socket } = request.raw;
  const connection = connectionOf(context, socket);
  // Check the limit here rather than in a hook, because all pipelined requests in a packet pass through the
  // hooks before the first one is handled.
  if (connection.size >= context.limits.requestsPerConnection)
    return sendProblem(context, tooManyPending, request, reply);
  const isLong = longRoutes.has(id);
  if (isLong) setIdleTimeout(socket, 0);
  const { target, match, address = "?" } = targetOf(request);
  const httpRequest = requestOf(request, id);
  const proxied = { id, method: request.method, target, request: httpRequest, address };
  const problem = dispatch(contextFor(context, socket), {
    request: httpRequest,
    match: match as HandlerRequest["match"],
    target,
    authorization: authorizationOf(request),
    identify: () => identifyCaller(context.options, request.raw),
    connection,
    respond: (status, headers, text) => {
      // Leave the idle timeout disabled while another request is in flight on this connection.
      if (isLong && connection.size === 0) setIdleTimeout(socket, context.limits.stalledMs);
      if (status === 307 && proxy?.canProxy(proxied) === true)
        return proxyToLeader(proxy, proxied, reply, { status, headers, text: String(text) });
      reply.code(status).headers(headers).send(text);
    },
  });
  if (problem !== undefined) sendProblem(context, problem, request, reply);
  if (socket.destroyed) for (const exchange of connection) exchange.handleHangUp();
}

function requestOf(request: FastifyRequest, route: RouteId): HttpRequest {
  const { id, headers, body } = request;
  // HEAD requests never long-poll.
  const isUnheld = request.method === "HEAD" && routeOf(route).query.properties?.["pollMs"] !== undefined;
  const query = isUnheld ? { ...(request.query as object), pollMs: "0" } : request.query;
  return {
    id,
    headers,
    query,
    body,
    caller: authorizationOf(request).caller,
    validateRequest,
  };
}

/**
 * Returns the connection's in-flight requests. The requests share one close listener on the socket, because
 * Node.js does not emit `close` on a queued pipelined response.
 */
function connectionOf({ connections }: HttpContext, socket: Socket): ClientConnection {
  const known = connections.get(socket);
  if (known !== undefined) return known;
  const exchanges = new ClientConnection(() => heldBytes(socket) + socket.writableLength);
  connections.set(socket, exchanges);
  socket.once("close", () => {
    for (const exchange of exchanges) exchange.handleHangUp();
  });
  return exchanges;
}

function sendProblem(
  context: HttpContext,
  problem: Problem,
  request: FastifyRequest,
  reply: FastifyReply,
): void {
  const body = problemBody(problem, request.id, context.options);
  const { match } = targetOf(request);
  if (match.kind === "wrong-method") reply.header("allow", match.allow.join(", "));
  // Keep the connection open. Closing it while the client is still sending could prevent the client from
  // receiving the response.
  if (problem.code === "too-large") reply.removeHeader("connection");
  if (context.isClosing || wasDeniedSlot(request.raw.socket)) reply.header("connection", "close");
  reply
    .code(body.status)
    .headers(commonHeaders(context.options, request.id))
    .headers(headersFor(problem.code))
    .type(problemType);
  const send = (): void => void reply.send(JSON.stringify(body));
  if (problem.code === "too-large" && !request.raw.complete && wantsClose(request.raw))
    afterBody(request.raw, send);
  else send();
}

/** Returns true if the client wants the connection closed after the response. */
function wantsClose({ headers, httpVersion }: IncomingMessage): boolean {
  return httpVersion === "1.0" || /\bclose\b/i.test(headers.connection ?? "");
}

/** Discards the rest of the body, then calls `run`. `limits.requestMs` bounds the time this takes. */
function afterBody(message: IncomingMessage, run: () => void): void {
  message.once("end", run).resume();
}

/** Responds to an error thrown by a handler or earlier in the request pipeline. */
function sendError(context: HttpContext, error: unknown, request: FastifyRequest, reply: FastifyReply): void {
  const known =
    error instanceof ProblemError ? error.problem : problemOfError(error as FastifyError, context);
  if (known !== undefined) return sendProblem(context, known, request, reply);
  sendProblem(context, reportBug(context.options, error, request.id), request, reply);
}

/** Accepts only UTF-8 JSON bodies. Other encodings are rejected rather than guessed. */
function readBodiesAsJson(app: FastifyInstance): void {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  const parse = app.getDefaultJsonParser("error", "error");
  app.removeAllContentTypeParsers();
  app.addContentTypeParser("application/json", { parseAs: "buffer" }, (request, bytes: Buffer, done) => {
    if (bytes.length === 0) return done(null, {});
    let text: string;
    try {
      text = decoder.decode(bytes);
    } catch {
      return done(new ProblemError({ code: "bad-request", detail: "The request body is not valid UTF-8." }));
    }
    parse(request, text, done);
  });
}
