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
import { urgentHeader } from "../../../api/frames.ts";
import {
  matchRoute,
  methodsOf,
  type RequestClass,
  type RouteId,
  routeIds,
  routeOf,
} from "../../../api/routes.ts";
import { contextFor } from "../handlers/context.ts";
import { dispatch, validateForRoute, withCurrentCaller } from "../handlers/dispatch.ts";
import { ClientConnection, type HttpContext, type HttpRequest } from "../handlers/exchange.ts";
import type { HandlerRequest, NodeRoute } from "../handlers/handler-request.ts";
import { classOf } from "../handlers/load-shedding/admission.ts";
import {
  commonHeaders,
  headersFor,
  type Problem,
  ProblemError,
  problemBody,
  problemType,
  reportBug,
  tooManyRequests,
} from "../handlers/render/problems.ts";
import { audit } from "../handlers/request/audit.ts";
import type { Authorization } from "../handlers/request/authorize.ts";
import { compileAhead, validateRequest } from "../handlers/request/validate.ts";
import { handlers } from "../handlers/routes/table.ts";
import { identifyCaller, peekCaller } from "../listener/authenticate.ts";
import { wasDeniedSlot } from "../listener/connection-slots.ts";
import { realmOfCaller } from "../listener/fair-share.ts";
import type { LeaderProxy } from "../proxy/leader-proxy.ts";
import { handleClientError, heldBytes, recordRequest } from "./client-error.ts";
import {
  checkBrowserRequest,
  checkRequest,
  isWebSocketUpgrade,
  type RequestTarget,
  tooManyClients,
} from "./gate.ts";
import { loadPage, servePage, servePageFile } from "./page.ts";
import { serveHealth, serveMetrics, serveOpenApi } from "./probes.ts";

const targetKey = Symbol("target");
const authorizationKey = Symbol("authorization");

type Message = IncomingMessage & {
  [targetKey]?: RequestTarget;
  [authorizationKey]?: Authorization;
};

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
    clientErrorHandler: (error, socket) => handleClientError(context, error, socket),
  });
  readBodiesAsJson(app);
  loadPage();
  app.addHook("onRequest", (request, reply, done) => {
    recordRequest(request.raw, reply.raw);
    maybePrecompile(context);
    const message: Message = request.raw;
    const target = targetOf(request);
    const { headers } = message;
    const caller = headers[urgentHeader] === undefined ? undefined : peekCaller(options, message);
    const requestClass = classOf(target.match, { headers, body: undefined, caller }, options.node());
    // Such a request never reaches `dispatch`, which counts the others.
    const rejectEarly = (problem: Problem): void => {
      options.onRequest?.(peekCaller(options, message).name);
      sendProblem(context, problem, request, reply);
    };
    // `dispatch` counts the rest of its time. The wait for the body must not count, because the client controls it.
    const isOpening = target.match.kind === "route" && target.match.id === "open-session";
    const endWait = isOpening
      ? context.intake?.trackOpening(connectionOf(context, message.socket))
      : undefined;
    context.requestQueue.submit(requestClass, {
      realm: () => realmOfCaller(peekCaller(options, message)),
      // Fastify reads the body asynchronously, so the handler runs after `handle` has returned.
      deferredMs: requestClass === "renewal" || request.method === "GET" ? 0 : 0.25,
      handle() {
        endWait?.();
        const authorization = checkRequest(context, message, target, requestClass);
        message[authorizationKey] = authorization;
        const problem = authorization.problem ?? reserveBody(context, requestClass, request, reply);
        if (problem === undefined) done();
        else rejectEarly(problem);
      },
      reject() {
        endWait?.();
        rejectEarly(tooManyRequests);
      },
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

function targetOf(request: FastifyRequest): RequestTarget {
  return (request.raw as Message)[targetKey] ?? { target: "/", match: { kind: "none" } };
}

function authorizationOf(request: FastifyRequest): Authorization {
  return (request.raw as Message)[authorizationKey] ?? anonymous;
}

/** Smaller bodies do not count toward the memory limit. */
const largeBodyBytes = 16_384;

/**
 * Counts a large body toward the memory limit until its request completes. Returns an error if the limit
 * would be exceeded.
 */
function reserveBody(
  { admission }: HttpContext,
  requestClass: RequestClass,
  request: FastifyRequest,
  { raw }: FastifyReply,
): Problem | undefined {
  const { headers, routeOptions } = request;
  const isOfUnknownLength = headers["transfer-encoding"] !== undefined;
  const bytes = isOfUnknownLength ? routeOptions.bodyLimit : Number(headers["content-length"] ?? 0);
  if (!(bytes > largeBodyBytes)) return undefined;
  const { caller, needsConfirmedRead } = authorizationOf(request);
  if (needsConfirmedRead && caller.name === undefined) return notKnownYet;
  const realm = realmOfCaller(caller);
  const problem = admission.takeBody(requestClass, realm, bytes);
  if (problem === undefined) raw.once("close", () => admission.releaseBody(requestClass, realm, bytes));
  return problem;
}

const notKnownYet: Problem = {
  code: "no-leader",
  detail:
    "This node does not recognize the token, possibly because it was just created. Send a request with a small body first so that the node can verify the token, then retry.",
};

/**
 * Since Node.js 24.9, this option makes the server treat non-WebSocket upgrade requests as plain requests.
 * Older versions pass them to `websockets.ts`. The option is missing from the Node.js 20 types.
 */
const upgrades = { shouldUpgradeCallback: isWebSocketUpgrade };

function unused(): never {
  throw new Error("unreachable: no route registers a schema with Fastify");
}

/** Starts schema precompilation on the first request after the node has started. */
export function maybePrecompile({ options, host }: HttpContext): void {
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
  else if (id === "livez" || id === "readyz" || id === "stopz") {
    const isForeign = checkBrowserRequest(context, request.raw, targetOf(request)) !== undefined;
    serveHealth(context, { id, isForeign }, request, reply).catch(failed);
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
  const httpRequest = requestOf(request, id);
  const { target, match, address = "?" } = targetOf(request);
  if (wasDeniedSlot(socket)) {
    // The connection has a reserved slot, for this request only. A batch's class is known only now.
    if (classOf(match, httpRequest, context.options.node()) === "ordinary")
      return sendProblem(context, tooManyClients(context.options), request, reply);
    reply.raw.setHeader("connection", "close");
  }
  const isLong = longRoutes.has(id);
  if (isLong) setIdleTimeout(socket, 0);
  const message: Message = request.raw;
  const arrived: HandlerRequest = {
    request: httpRequest,
    match: match as HandlerRequest["match"],
    target,
    authorization: authorizationOf(request),
    identify: () => identifyCaller(context.options, message),
    onReauthorized: (current) => {
      message[authorizationKey] = current;
    },
    connection,
    respond: (status, headers, text) => {
      // Leave the idle timeout disabled while another request is in flight on this connection.
      if (isLong && connection.size === 0) setIdleTimeout(socket, context.limits.stalledMs);
      // A handler that has thrown already has its error response.
      if (reply.sent) return;
      if (typeof text !== "string") return void reply.code(status).headers(headers).send(text);
      // `reply.send` would normalize every header and parse the content type again.
      const length = { "content-length": String(Buffer.byteLength(text)) };
      reply.raw.writeHead(status, Object.assign(length, headers)).end(text);
    },
  };
  // The client decides how long its body takes, and the access tokens may have changed since the headers.
  const incoming = routeOf(id).method === "GET" ? arrived : withCurrentCaller(arrived);
  const own = contextFor(context, socket);
  const reject = (problem: Problem): void => sendProblem(context, problem, request, reply);
  const problem = dispatch(
    own,
    proxy?.isWanted(request.headers) === true ? proxy.attach(own, incoming, { address, reject }) : incoming,
  );
  if (problem !== undefined) reject(problem);
  if (socket.destroyed) for (const exchange of connection) exchange.handleHangUp();
}

function requestOf(request: FastifyRequest, route: RouteId): HttpRequest {
  const { id, headers, body } = request;
  // HEAD requests never long-poll.
  const isUnheld = request.method === "HEAD" && routeOf(route).pollMsDefault !== undefined;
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
function connectionOf({ connections, limits }: HttpContext, socket: Socket): ClientConnection {
  const known = connections.get(socket);
  if (known !== undefined) return known;
  const exchanges = new ClientConnection(
    () => (heldBytes(socket) ?? 0) + socket.writableLength,
    limits.requestsPerConnection,
  );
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
  sendProblem(context, known ?? reportBug(context.options, error, request.id), request, reply);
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

/**
 * Translates Fastify's request errors into errors from the API's catalog. Any other error is a bug and is not
 * translated.
 */
function problemOfError(error: FastifyError, { options }: HttpContext): Problem | undefined {
  switch (error.code) {
    case "FST_ERR_CTP_INVALID_MEDIA_TYPE":
      return {
        code: "unsupported-media-type",
        detail: "Send the body as application/json (curl: -H 'content-type: application/json' -d BODY).",
      };
    case "FST_ERR_CTP_BODY_TOO_LARGE":
      return {
        code: "too-large",
        detail: `The request body exceeds the limit of ${options.bodyBytes} bytes (${options.batchBytes} for a batch).`,
      };
    case "FST_ERR_CTP_INVALID_CONTENT_LENGTH":
      return { code: "bad-request", detail: "The body's length does not match Content-Length." };
    default:
      if (error.statusCode === 400)
        return { code: "bad-request", detail: `The request body is not valid JSON: ${error.message}` };
      return undefined;
  }
}
