/**
 * Proxies an HTTP request that this follower would otherwise redirect, for a client that cannot reach the
 * leader. The request becomes one frame of its own forwarded client (`forwarding.ts`), so the leader sees the
 * caller's token and address, and applies its permissions and limits. On this node it stays an exchange, so it is
 * admitted, disconnected and shut down like any other request.
 *
 * A keepalive that finds no leader is held for `leaderWaitMs`, because rejected keepalives would be retried just when
 * the nodes need their CPU for the election.
 */
import type { IncomingHttpHeaders } from "node:http";
import { stringify } from "node:querystring";
import { isErrorCode } from "../../../api/errors.ts";
import { passOnHeader, queuedStatus } from "../../../api/frames.ts";
import { isSessionId, pollMsMax } from "../../../api/names.ts";
import { routeOf } from "../../../api/routes.ts";
import type { RequestFrame } from "../../../api/schemas.ts";
import { dispatch, withCurrentCaller } from "../handlers/dispatch.ts";
import type { Exchange, HttpContext, RequestProxy } from "../handlers/exchange.ts";
import type { HandlerRequest } from "../handlers/handler-request.ts";
import { unappliedProblem } from "../handlers/render/outcomes.ts";
import { badRequest, headersFor, type Problem, type ProblemFields } from "../handlers/render/problems.ts";
import { generateId } from "../handlers/request/fields.ts";
import { sendBackupFrom } from "../handlers/routes/backup.ts";
import { upgradeRequired } from "../handlers/routes/connect.ts";
import { type ForwardedCaller, type Forwarding, forwardedCaller, leaderWaitMs } from "./forwarding.ts";

interface ProxiedClient {
  readonly address: string;
  /** The headers that identify the caller. Default: those of the request. */
  readonly headers?: IncomingHttpHeaders;
  /** Responds to a request that was rejected before it became an exchange. */
  reject(problem: Problem): void;
}

interface ResponseFrame {
  readonly status: number;
  readonly location?: string;
  readonly stalenessMs?: number;
  readonly body: { readonly code?: unknown; readonly revision?: number };
}

export class LeaderProxy {
  readonly #forwarding: Forwarding;

  constructor(forwarding: Forwarding) {
    this.#forwarding = forwarding;
  }

  isWanted(headers: IncomingHttpHeaders): boolean {
    return headers[passOnHeader] !== undefined || !this.#forwarding.redirects;
  }

  /** Returns the request, changed so that it is proxied instead of redirected. */
  attach(context: HttpContext, incoming: HandlerRequest, client: ProxiedClient): HandlerRequest {
    const forwarding = this.#forwarding;
    const arrivedMs = forwarding.clock.nowMs();
    const isKeepAlive = incoming.match.id === "keep-alive";
    const holdUntilMs = isKeepAlive ? arrivedMs + leaderWaitMs : undefined;
    const redispatch = (request: HandlerRequest): void => {
      const problem = dispatch(context, request);
      if (problem !== undefined) client.reject(problem);
    };
    // This node has become the leader, or it cannot reach one. Any request but a keepalive may now be redirected.
    const serveLocally = (): void =>
      redispatch({ ...withCurrentCaller(incoming), proxy: isKeepAlive ? proxy : undefined });
    const handler = (exchange: Exchange): void => {
      if (isKeepAlive && !forwarding.canForward(holdUntilMs))
        return exchange.problem(unappliedProblem(context.options, { kind: "not-leader", leader: undefined }));
      const caller = forwardedCaller(client.address, client.headers ?? incoming.request.headers);
      const deps = { forwarding, caller, holdUntilMs, serveLocally };
      new ProxiedRequest(exchange, incoming, deps).start(Math.floor(forwarding.clock.nowMs() - arrivedMs));
    };
    const proxy: RequestProxy = {
      isAvailable: (isLeaderKnown) => isKeepAlive || (isLeaderKnown && forwarding.canForward()),
      takeOver: () => redispatch({ ...incoming, handler }),
    };
    return { ...incoming, proxy };
  }
}

interface ProxiedRequestDeps {
  readonly forwarding: Forwarding;
  readonly caller: ForwardedCaller;
  readonly holdUntilMs: number | undefined;
  serveLocally(): void;
}

class ProxiedRequest {
  readonly #exchange: Exchange;
  readonly #incoming: HandlerRequest;
  readonly #deps: ProxiedRequestDeps;
  /** Set if this node chose the session or claim ID, which the client then needs in order to retry. */
  #generatedIds: ProblemFields | undefined;

  constructor(exchange: Exchange, incoming: HandlerRequest, deps: ProxiedRequestDeps) {
    this.#exchange = exchange;
    this.#incoming = incoming;
    this.#deps = deps;
  }

  /** `elapsedMs` is the time that the request has already spent on this node, which shortens its long poll. */
  start(elapsedMs: number): void {
    const { id } = this.#incoming.match;
    if (id === "connect") this.#exchange.problem(upgradeRequired);
    else if (id === "get-backup") this.#backUp();
    else this.#forward(this.#frameOf(elapsedMs), (response) => this.#relay(response));
  }

  /**
   * A backup is too large for the link to the leader. Instead, a linearizable read fetches the leader's revision,
   * and this node serves its own state once it has caught up (Raft §6.4).
   */
  #backUp(): void {
    this.#forward({ n: 1, method: "GET", path: routeOf("get-settings").path }, (response) => {
      const { revision } = response.body;
      if (response.status !== 200 || revision === undefined) this.#relay(response);
      else sendBackupFrom(this.#exchange, this.#incoming, revision);
    });
  }

  #frameOf(elapsedMs: number): RequestFrame {
    const { match, target, request } = this.#incoming;
    const route = routeOf(match.id);
    const { method, pollMsDefault } = route;
    const session = request.headers["holdfast-session"];
    // Over HTTP, a route that does not need the header ignores a malformed one. A frame would be rejected.
    const needsSession =
      route.generates !== "sessionId" && route.body?.properties?.["sessionId"] !== undefined;
    const hasSession = typeof session === "string" && (needsSession || isSessionId(session));
    const frame = { n: 1, method, path: target, ...(hasSession && { session }) };
    if (method !== "GET") return { ...frame, body: this.#bodyOf(elapsedMs) };
    const query = request.query as Readonly<Record<string, string>>;
    const { pollMs = pollMsDefault } = query;
    if (pollMsDefault === undefined || !(Number(pollMs) <= pollMsMax)) return frame;
    const left = Math.max(0, Number(pollMs) - elapsedMs);
    return { ...frame, path: `${target.split("?", 1)[0]}?${stringify({ ...query, pollMs: left })}` };
  }

  /** In a frame, an acquire without `pollMs` would wait until it is decided. */
  #bodyOf(elapsedMs: number): Record<string, unknown> {
    const body = this.#incoming.request.body as Readonly<Record<string, unknown>>;
    const { generates, pollMsDefault } = routeOf(this.#incoming.match.id);
    if (generates !== undefined && body?.[generates] === undefined)
      this.#generatedIds = { [generates]: generateId(this.#exchange, generates) };
    if (pollMsDefault === undefined) return this.#generatedIds ? { ...body, ...this.#generatedIds } : body;
    const { pollMs = pollMsDefault } = body ?? {};
    return { ...body, ...this.#generatedIds, pollMs: Math.max(0, Number(pollMs) - elapsedMs) };
  }

  #forward(frame: RequestFrame, onResponse: (response: ResponseFrame) => void): void {
    const exchange = this.#exchange;
    const { forwarding, caller, holdUntilMs, serveLocally } = this.#deps;
    const isWrite = frame.method !== "GET";
    const lose = (): void => exchange.problem(isWrite ? this.#unknownOutcome() : leaderChanged);
    const forwarder = forwarding.add({
      caller,
      holdUntilMs,
      requiresProxy: true,
      send: (text) => {
        const response = [JSON.parse(text) as ResponseFrame | ResponseFrame[]].flat().at(-1);
        if (response === undefined || response.status === queuedStatus) return;
        forwarder.end();
        exchange.guard(() => onResponse(response));
      },
      isReading: () => true,
      close: lose,
      terminate: lose,
      serveLocally: () => exchange.withdraw() && serveLocally(),
      pause: () => undefined,
      resume: () => undefined,
    });
    // At shutdown the client retries elsewhere. The leader must not cancel its wait as it does after a disconnect.
    exchange.onEnd(() => exchange.context.isClosing || forwarder.end());
    if (isWrite) exchange.beginWrite(this.#generatedIds);
    forwarder.take({ text: encodeFrame(frame), requests: [exchange] });
  }

  #relay({ status, location, stalenessMs, body }: ResponseFrame): void {
    const exchange = this.#exchange;
    // The leader has just stepped down. It may have queued the claim first.
    if (status === 307) return exchange.problem(this.#generatedIds ? this.#unknownOutcome() : leaderChanged);
    if (location !== undefined) exchange.setHeader("location", location);
    if (stalenessMs !== undefined) exchange.setHeader("holdfast-staleness-ms", String(stalenessMs));
    if (status >= 400 && isErrorCode(body.code))
      for (const [name, value] of Object.entries(headersFor(body.code))) exchange.setHeader(name, value);
    // The leader does not know that this node chose the ID, so its errors omit it.
    exchange.relay(status, JSON.stringify(status === 503 ? { ...body, ...this.#generatedIds } : body));
  }

  #unknownOutcome(): Problem {
    const detail =
      "The connection to the leader was lost mid-request, so the outcome is unknown. Retry the request.";
    return { code: "indeterminate", detail, ...(this.#generatedIds && { fields: this.#generatedIds }) };
  }
}

/** The body may not have been validated, and `JSON.parse` accepts deeper nesting than `JSON.stringify`. */
function encodeFrame(frame: RequestFrame): string {
  try {
    return JSON.stringify(frame);
  } catch {
    throw badRequest("The request body is nested too deeply.");
  }
}

const leaderChanged: Problem = {
  code: "no-leader",
  detail: "The leader changed while this node was proxying the request. Retry the request.",
};
