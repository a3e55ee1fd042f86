/**
 * Multiplexes requests over one connection (`GET /v1/connect`). Each request is a numbered frame. Its
 * response carries the same number and is sent as soon as it is ready. Requests and handlers are the same as
 * for HTTP.
 *
 *     {"n":2,"method":"POST","path":"/v1/locks/a:acquire","body":{…}}  ─▶  exchange  ─▶  {"n":2,"status":200,"body":{…}}
 *
 * This module is independent of the transport, which is implemented in `websockets.ts`.
 */
import { errorEntry } from "../../../api/errors.ts";
import { movedCode, queuedStatus } from "../../../api/frames.ts";
import { LinkedList } from "../../../base/linked-list.ts";
import { callerOf } from "../listener/authenticate.ts";
import { realmOfCaller } from "../listener/fair-share.ts";
import { dispatch } from "./dispatch.ts";
import { ClientConnection, type HttpContext } from "./exchange.ts";
import type { HandlerRequest, NodeRoute } from "./handler-request.ts";
import type { RequestOrder } from "./load-shedding/request-queue.ts";
import {
  type FrameCaller,
  type FramedRequest,
  type ParsedFrame,
  parseFrame,
  type ValidRequest,
} from "./parse-frame.ts";
import { type Problem, problemBody, runGuarded, tooManyRequests } from "./render/problems.ts";
import { audit } from "./request/audit.ts";
import { authorize } from "./request/authorize.ts";
import { validateRequest } from "./request/validate.ts";

export interface FrameCarrier {
  /** Monotonic time. */
  nowMs(): number;
  send(text: string): void;
  /** Runs `run` after the current turn. */
  afterTurn(run: () => void): void;
  /** Returns the number of response bytes that the client has not read yet. */
  unread(): number;
  close(code: number, reason: string): void;
}

/** Returns the request, changed so that it is proxied instead of redirected (`leader-proxy.ts`). */
type AttachProxy = (incoming: HandlerRequest, reject: (problem: Problem) => void) => HandlerRequest;

/**
 * RFC 6455 close code for a frame without a valid request number. The server cannot respond to such a frame.
 */
const unreadableCode = 1008;

/**
 * Approximate maximum frame length, in characters. Responses from one event loop iteration share a frame up
 * to this limit.
 */
const frameCharacters = 1 << 18;

/** Maximum length of a close reason (RFC 6455 §5.5). */
const reasonBytesMax = 123;

/** RFC 6455 close code for an internal server error. */
const internalErrorCode = 1011;

export class Frames {
  readonly #context: HttpContext;
  readonly #carrier: FrameCarrier;
  readonly #from: FrameCaller;
  readonly #attachProxy: AttachProxy | undefined;
  /** Prefix of this connection's request IDs. */
  readonly #id: string;
  readonly #inFlight: ClientConnection;
  readonly #order: RequestOrder = new LinkedList();
  readonly #pending = new Set<number>();
  /** Responses buffered during the current event loop iteration. */
  #responses: string[] = [];
  /** Total length of `#responses`, in characters. */
  #characters = 0;
  #isClosed = false;
  /** The leader's URL, if the last response was a redirect. */
  #leaderUrl: string | undefined;

  constructor(
    context: HttpContext,
    carrier: FrameCarrier,
    id: string,
    from: FrameCaller,
    attachProxy?: AttachProxy,
  ) {
    this.#attachProxy = attachProxy;
    this.#from = from;
    this.#context = context;
    this.#carrier = carrier;
    this.#id = id;
    this.#inFlight = new ClientConnection(
      () => carrier.unread() + this.#characters,
      context.limits.pendingFrames,
    );
  }

  /** True if no request is pending and all responses have been sent. */
  get isIdle(): boolean {
    return this.#pending.size === 0 && this.#responses.length === 0;
  }

  /** Handles one frame, which holds a request or an array of requests. Each is queued by its own class. */
  handleFrame(frame: string | ParsedFrame): void {
    this.#guard(() => {
      const { text, requests, error } =
        typeof frame === "string" ? parseFrame(frame, this.#from, this.#context) : frame;
      if (error !== undefined) return this.#close(unreadableCode, error);
      for (const each of requests) this.#submit(each, Math.ceil(text.length / requests.length));
    });
  }

  /**
   * Runs work for this connection. An error outside a request closes only this connection. Otherwise one client
   * could crash each new leader in turn.
   */
  #guard(run: () => void): void {
    // Clients assume that no request is executed after the connection has closed.
    if (this.#isClosed || runGuarded(this.#context.options, "connection", run)) return;
    this.#close(internalErrorCode, "internal server error");
  }

  /** Handles a client disconnect by abandoning all pending requests. */
  handleClose(): void {
    this.#isClosed = true;
    for (const exchange of this.#inFlight) exchange.handleHangUp();
  }

  /**
   * Handles the loss of the connection to a client that may still be running. As after a leader failure, the
   * client's waiting claims keep their queue positions for the reconnect grace period.
   */
  handleCut(): void {
    this.#isClosed = true;
    for (const exchange of this.#inFlight) exchange.sendShuttingDown();
  }

  #submit(framed: FramedRequest, bytes: number): void {
    if (framed.n === undefined || this.#pending.has(framed.n)) {
      const reason = "each request needs an integer n that is unique among the connection's pending requests";
      return this.#close(unreadableCode, reason);
    }
    const { n, requestClass } = framed;
    this.#pending.add(n);
    this.#context.requestQueue.submit(requestClass, {
      realm: () => realmOfCaller(callerOf(this.#from.identify())),
      bytes,
      order: this.#order,
      handle: () =>
        this.#guard(() =>
          "problem" in framed ? this.#rejectEarly(n, framed.problem) : this.#handle(framed),
        ),
      reject: () => this.#guard(() => this.#rejectEarly(n, tooManyRequests)),
    });
  }

  #handle({ n, request, match, query }: ValidRequest): void {
    const { path: target, session, body = {} } = request;
    const { options } = this.#context;
    const { identify, address: from } = this.#from;
    const { id } = match;
    const requestId = this.#idOf(n);
    const authorization = authorize(identify(), match);
    const { problem: rejection } = authorization;
    let { caller } = authorization;
    if (rejection !== undefined)
      audit(this.#context, match, { caller, from, status: errorEntry(rejection.code).status, requestId });
    const startedMs = this.#carrier.nowMs();
    const incoming: HandlerRequest = {
      request: {
        id: requestId,
        headers: { ...this.#from.headers, "holdfast-session": session },
        query,
        body,
        caller,
        queued: () => this.#enqueue(`{"n":${n},"status":${queuedStatus}}`),
        validateRequest,
      },
      match,
      target,
      authorization,
      identify,
      onReauthorized: (current) => {
        caller = current.caller;
      },
      connection: this.#inFlight,
      respond: (status, headers, text) => {
        this.#leaderUrl = status === 307 ? headers["holdfast-leader"] : undefined;
        this.#respond(n, status, String(text), headers);
        options.onResponse?.(id, status, this.#carrier.nowMs() - startedMs);
        audit(this.#context, match, { caller, from, status, requestId });
      },
    };
    const proxied = this.#attachProxy?.(incoming, (late) => this.#reject(n, late, id));
    const problem = dispatch(this.#context, proxied ?? incoming);
    if (problem !== undefined) this.#reject(n, problem, id);
  }

  #idOf(n: number): string {
    return `${this.#id}-${n.toString(36)}`;
  }

  /** Rejects a request that `dispatch` has not counted. */
  #rejectEarly(n: number, problem: Problem): void {
    this.#context.options.onRequest?.(callerOf(this.#from.identify()).name);
    this.#reject(n, problem);
  }

  #reject(n: number, problem: Problem, route: NodeRoute | "none" = "none"): void {
    const { options } = this.#context;
    const body = problemBody(problem, this.#idOf(n), options);
    options.onResponse?.(route, body.status, 0);
    this.#respond(n, body.status, JSON.stringify(body));
  }

  #respond(n: number, status: number, body: string, headers: Readonly<Record<string, string>> = {}): void {
    this.#pending.delete(n);
    const { location, "holdfast-staleness-ms": staleness } = headers;
    const at = location === undefined ? "" : `,"location":${JSON.stringify(location)}`;
    const age = staleness === undefined ? "" : `,"stalenessMs":${staleness}`;
    this.#enqueue(`{"n":${n},"status":${status}${at}${age},"body":${body}}`);
  }

  /**
   * Buffers a response until the end of the current turn, because the per-frame overhead exceeds the
   * cost of a single response.
   */
  #enqueue(text: string): void {
    this.#responses.push(text);
    this.#characters += text.length;
    if (this.#characters > frameCharacters) this.#flush();
    else if (this.#responses.length === 1) this.#carrier.afterTurn(() => this.#guard(() => this.#flush()));
  }

  #flush(): void {
    const responses = this.#responses;
    this.#responses = [];
    this.#characters = 0;
    if (this.#isClosed || responses.length === 0) return;
    this.#carrier.send(responses.length === 1 ? (responses[0] as string) : `[${responses.join(",")}]`);
    const url = this.#leaderUrl;
    // If the URL is too long for a close reason, the connection stays open and each response identifies the
    // leader instead.
    if (url !== undefined && this.#pending.size === 0 && Buffer.byteLength(url) <= reasonBytesMax)
      this.#close(movedCode, url);
  }

  #close(code: number, reason: string): void {
    if (this.#isClosed) return;
    this.handleClose();
    this.#carrier.close(code, reason);
  }
}
