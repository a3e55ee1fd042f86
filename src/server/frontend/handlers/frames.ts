/**
 * Multiplexes requests over one connection (`GET /v1/connect`). Each request is a numbered frame. Its
 * response carries the same number and is sent as soon as it is ready. Requests and handlers are the same as
 * for HTTP.
 *
 *     {"n":2,"method":"POST","path":"/v1/locks/a:acquire","body":{…}}  ─▶  exchange  ─▶  {"n":2,"status":200,"body":{…}}
 *
 * This module is independent of the transport, which is implemented in `websockets.ts`.
 */
import { parse as parseJson } from "secure-json-parse";
import { errorEntry } from "../../../api/errors.ts";
import { movedCode, queuedStatus } from "../../../api/frames.ts";
import { batchMax, type RequestFrame, requestFrame } from "../../../api/schemas.ts";
import type { Identified } from "../listener/authenticate.ts";
import { dispatch } from "./dispatch.ts";
import { ClientConnection, type HttpContext } from "./exchange.ts";
import type { HandlerRequest, NodeRoute } from "./handler-request.ts";
import { type Problem, problemBody, tooManyPending, tooManyRequests } from "./render/problems.ts";
import { audit } from "./request/audit.ts";
import { authorize } from "./request/authorize.ts";
import { routeOfTarget } from "./request/targets.ts";
import { validateRequest } from "./request/validate.ts";

export interface FrameCarrier {
  /** Monotonic time. */
  nowMs(): number;
  send(text: string): void;
  /** Runs `run` at the end of the current event loop iteration. */
  afterTurn(run: () => void): void;
  /** Returns the number of response bytes that the client has not read yet. */
  unread(): number;
  close(code: number, reason: string): void;
}

/** The client that opened the connection. */
export interface FrameCaller {
  /** Called for every request, because the token may have lost permissions or been deleted. */
  readonly identify: () => Identified;
  readonly address: string;
}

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

const renewal = /^\{"n":-?\d+,"method":"POST","path":"\/v1\/sessions\/[^"/]+:keepalive"/;

/** Returns true if the frame is a single session renewal, serialized the way our clients serialize it. */
export function isRenewal(frame: string): boolean {
  return renewal.test(frame);
}

export class Frames {
  readonly #context: HttpContext;
  readonly #carrier: FrameCarrier;
  readonly #from: FrameCaller;
  /** Prefix of this connection's request IDs. */
  readonly #id: string;
  readonly #inFlight = new ClientConnection(() => this.#carrier.unread() + this.#characters);
  readonly #pending = new Set<number>();
  /** Responses buffered during the current event loop iteration. */
  #responses: string[] = [];
  /** Total length of `#responses`, in characters. */
  #characters = 0;
  #isClosed = false;
  /** The leader's URL, if the last response was a redirect. */
  #leaderUrl: string | undefined;

  constructor(context: HttpContext, carrier: FrameCarrier, id: string, from: FrameCaller) {
    this.#from = from;
    this.#context = context;
    this.#carrier = carrier;
    this.#id = id;
  }

  /** True if no request is pending and all responses have been sent. */
  get isIdle(): boolean {
    return this.#pending.size === 0 && this.#responses.length === 0;
  }

  /**
   * Handles one frame, which holds a request or an array of requests. If `isOverloaded` is set, rejects each
   * request.
   */
  handleFrame(text: string, isOverloaded = false): void {
    let parsed: unknown;
    try {
      parsed = parseJson(text);
    } catch {
      return this.#close(unreadableCode, "a frame must be JSON: a request or an array of requests");
    }
    const list: readonly unknown[] = Array.isArray(parsed) ? parsed : [parsed];
    if (list.length > batchMax)
      return this.#close(unreadableCode, `a frame may contain at most ${batchMax} requests`);
    for (const each of list) {
      // Clients assume that no request is executed after the connection has closed.
      if (this.#isClosed) return;
      this.#handleRequest(each, isOverloaded);
    }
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

  #handleRequest(parsed: unknown, isOverloaded: boolean): void {
    const { n } = (parsed ?? {}) as Partial<RequestFrame>;
    if (typeof n !== "number" || !Number.isSafeInteger(n) || this.#pending.has(n)) {
      const reason = "each request needs an integer n that is unique among the connection's pending requests";
      return this.#close(unreadableCode, reason);
    }
    this.#pending.add(n);
    if (isOverloaded) return this.#reject(n, tooManyRequests);
    const validationError = validateRequest(parsed, requestFrame);
    if (validationError !== undefined) return this.#reject(n, validationError);
    const request = parsed as RequestFrame;
    const found = routeOfTarget(request.method, request.path, this.#context.limits.urlCharacters);
    if ("problem" in found) this.#reject(n, found.problem);
    else this.#handle(request, found.match, found.query);
  }

  #handle(
    { n, path: target, session, body = {} }: RequestFrame,
    match: HandlerRequest["match"],
    query: object,
  ): void {
    const { options } = this.#context;
    const { identify, address: from } = this.#from;
    const { id } = match;
    const requestId = this.#idOf(n);
    const authorization = authorize(identify(), match);
    const { caller, problem: rejection } = authorization;
    if (rejection !== undefined)
      audit(this.#context, match, { caller, from, status: errorEntry(rejection.code).status, requestId });
    const startedMs = this.#carrier.nowMs();
    const isFull = this.#inFlight.size >= this.#context.limits.pendingFrames;
    const problem = isFull
      ? tooManyPending
      : dispatch(this.#context, {
          request: {
            id: requestId,
            headers: session === undefined ? {} : { "holdfast-session": session },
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
          connection: this.#inFlight,
          respond: (status, headers, text) => {
            this.#leaderUrl = status === 307 ? headers["holdfast-leader"] : undefined;
            this.#respond(n, status, String(text), headers["location"]);
            options.onResponse?.(id, status, this.#carrier.nowMs() - startedMs);
            audit(this.#context, match, { caller, from, status, requestId });
          },
        });
    if (problem !== undefined) this.#reject(n, problem, id);
  }

  #idOf(n: number): string {
    return `${this.#id}-${n.toString(36)}`;
  }

  #reject(n: number, problem: Problem, route: NodeRoute | "none" = "none"): void {
    const { options } = this.#context;
    const body = problemBody(problem, this.#idOf(n), options);
    options.onResponse?.(route, body.status, 0);
    this.#respond(n, body.status, JSON.stringify(body));
  }

  #respond(n: number, status: number, body: string, location?: string): void {
    this.#pending.delete(n);
    const at = location === undefined ? "" : `,"location":${JSON.stringify(location)}`;
    this.#enqueue(`{"n":${n},"status":${status}${at},"body":${body}}`);
  }

  /**
   * Buffers a response until the end of the event loop iteration, because the per-frame overhead exceeds the
   * cost of a single response.
   */
  #enqueue(text: string): void {
    this.#responses.push(text);
    this.#characters += text.length;
    if (this.#characters > frameCharacters) this.#flush();
    else if (this.#responses.length === 1) this.#carrier.afterTurn(() => this.#flush());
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
