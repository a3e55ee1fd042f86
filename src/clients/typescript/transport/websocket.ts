/** One WebSocket to a node: its handshake, frames and pings. `connection.ts` chooses the one for each request. */
import type { ClientRequest, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { RawData, WebSocket } from "ws";
import { clusterHeader, frameProtocol, movedCode, passOnHeader, queuedStatus } from "../../../api/frames.ts";
import { classify, needsToken } from "./classify.ts";
import { caFor, recordTokenResult, reloadCa, reloadToken, tokenFor, trustOptions } from "./credentials.ts";
import { createDial, type Dial } from "./dialing.ts";
import { type Handshakes, handshakesWith } from "./handshakes.ts";
import type { ClientHost } from "./host.ts";
import { monotonicMs, passedMs, readHostClocks } from "./host-clock.ts";
import { readResponse, watchConnect } from "./http.ts";
import {
  type ClientHttpRequest,
  type ClientHttpResponse,
  type HttpFailure,
  idleMsMax,
} from "./http-types.ts";
import { clearInterval, setImmediate, setInterval, setTimeout } from "./timers.ts";
import { isUnverified } from "./token-fallback.ts";

/** If the upgrade takes longer than this, a proxy is probably blocking WebSockets. */
const upgradeMsMax = 3_000;
/** How long a connection with an outdated token stays open, while its requests are retried on a new one. */
const retiredMs = 15_000;
/** Kept below the nodes' limits, which are 256 requests and at least 64 KiB per frame. */
const frameRequestsMax = 128;
const frameCharactersMax = 16_384;

interface PendingRequest {
  readonly path: string;
  readonly request: ClientHttpRequest;
  readonly resolve: (response: ClientHttpResponse) => void;
  readonly reject: (failure: unknown) => void;
  /** True once the node has reported that the request is waiting in a queue. */
  isQueued?: boolean;
  /** True if it keeps the process alive. */
  isAwaited: boolean;
}

interface ConnectionParts {
  readonly clusterId: string | undefined;
  readonly isKeepAlive: boolean;
  sendOverHttp(url: string, request: ClientHttpRequest): Promise<ClientHttpResponse>;
  opened(): void;
  closed(): void;
  /** Called if no WebSocket can be opened to this node, although HTTP may work. */
  unsupported(isLate: boolean): void;
}

export class Connection {
  /** True from an overdue response until the next message. New requests avoid such a connection. */
  isSuspect = false;
  isDraining = false;
  readonly origin: string;
  readonly #beatMs: number;
  readonly #trust: Pick<ClientHost, "ca" | "token">;
  readonly #parts: ConnectionParts;
  readonly #dial: Dial;
  readonly #pending = new Map<number, PendingRequest>();
  /** Frames that have not been sent yet, each with its request number. */
  #unsent: (readonly [number, string])[] = [];
  #isFlushDue = false;
  #count = 0;
  /** The number of pending requests that keep the process alive. */
  #awaited = 0;
  #webSocket: WebSocket | undefined;
  #socket: Socket | undefined;
  /** True once the TCP connection has been established. */
  #isReached = false;
  /** The token sent with the handshake. The node rechecks it for every request. */
  #token: string | undefined;
  /** The cluster that accepted the handshake. */
  #clusterId: string | undefined;
  #isOpen = false;
  #hasEnded = false;
  #beating: NodeJS.Timeout | undefined;
  #beatAtMs = 0;
  #isSilent = false;
  /** When the node last sent anything. */
  #receivedAt = readHostClocks();
  /** The ID of the node that accepted the handshake. Empty if it is not reported. */
  #node = "";
  #handshakes: Handshakes | undefined;
  #endHandshake = (): void => undefined;

  constructor(
    origin: string,
    beatMs: number,
    trust: Pick<ClientHost, "ca" | "token">,
    parts: ConnectionParts,
  ) {
    this.origin = origin;
    this.#beatMs = beatMs;
    this.#trust = trust;
    this.#parts = parts;
    this.#dial = createDial(origin, parts.isKeepAlive);
    // HTTP reports an unusable CA or token.
    this.#connect().catch(() => this.#overHttp(this.#end()));
  }

  /** Sends a request, like `ClientHost.exchange`. */
  send(path: string, request: ClientHttpRequest): Promise<ClientHttpResponse> {
    return new Promise((resolve, reject) => {
      const n = ++this.#count;
      const pending = { path, request, resolve, reject, isAwaited: request.isIdle !== true };
      const { ending = {} } = request;
      ending.end = () => this.#abort(n);
      ending.detach = () => this.#detach(n);
      ending.demote = this.#demote;
      if (pending.isAwaited && this.#awaited++ === 0) this.#socket?.ref();
      this.#pending.set(n, pending);
      this.#unsent.push([n, frameOf(n, path, request)]);
      if (this.#isOpen) this.#flushSoon();
    });
  }

  #abort(n: number): void {
    this.#take(n)?.reject(failure("aborted", this.#isOpen));
    // No pending request needs this connection anymore, and the handshake may never complete.
    if (!this.#isOpen && this.#pending.size === 0) this.end();
  }

  #detach(n: number): void {
    if (this.#socket === undefined) {
      this.#abort(n);
      return this.#handshakes?.endSlowTurn();
    }
    const pending = this.#pending.get(n);
    if (pending?.isAwaited !== true) return;
    pending.isAwaited = false;
    if (--this.#awaited === 0) this.#socket?.unref();
  }

  readonly #demote = (): void => {
    this.#dial.demote();
    if (this.#socket !== undefined) this.#endHandshake();
  };

  get isResponsive(): boolean {
    return this.#isOpen && !this.isSuspect;
  }

  suspectIfSilent(silentMs: number): void {
    if (monotonicMs() - this.#receivedAt.monotonicMs >= silentMs) this.isSuspect = true;
  }

  /** After a freeze or a suspend, a NAT may have dropped the connection without a reset. */
  drainIfExpired(): void {
    if (passedMs(this.#receivedAt, readHostClocks()) > idleMsMax) this.drain();
  }

  /** Closes the connection once it has no pending request. */
  drain(): void {
    this.isDraining = true;
    if (this.#pending.size === 0) this.end();
  }

  /** Frames carry no cluster ID, so a request must not use a connection to another cluster. */
  leadsTo(clusterId: string | undefined): boolean {
    return clusterId === undefined || clusterId === (this.#clusterId ?? this.#parts.clusterId ?? clusterId);
  }

  /** Returns true if the request had no effect, and could succeed on a new connection with the current token. */
  async hasOutdatedToken(response: ClientHttpResponse): Promise<boolean> {
    const result = classify(this.origin, response);
    const isRejected = result.kind === "response" ? needsToken(result) : isUnverified(response);
    if (isRejected) await reloadToken(this.#trust.token);
    return isRejected && this.#hasOldToken();
  }

  /**
   * Returns true if the configured token (option, environment variable or file) has changed since the
   * handshake.
   */
  #hasOldToken(): boolean {
    return tokenFor(this.#trust.token) !== this.#token;
  }

  /** Closes the connection and fails all pending requests. */
  end(): void {
    this.#webSocket?.terminate();
    this.#fail(failure("the connection was terminated", this.#isOpen));
  }

  /**
   * Fails all pending requests, so that they are retried on a new connection, and closes this one later.
   * Closing it first would make the leader cancel a named holder's waiting claims.
   */
  retire(): void {
    if (this.#hasEnded) return;
    if (this.#pending.size === 0 || !this.#isOpen) return this.end();
    this.#fail(failure("the connection was replaced", true));
    setTimeout(() => this.#webSocket?.terminate(), retiredMs).unref();
  }

  /**
   * Returns true if the connection only carries waiting claims, and the token has changed. The node would
   * close such a connection once it no longer accepts the old token.
   */
  #waitsWithOldToken(): boolean {
    if (![...this.#pending.values()].every(({ isQueued }) => isQueued)) return false;
    try {
      return this.#hasOldToken();
    } catch {
      // The next connection reports the unusable token.
      return false;
    }
  }

  async #connect(): Promise<void> {
    const { WebSocket: Client } = await import("ws").catch((error: Error) => {
      process.emitWarning(`Holdfast cannot load its WebSocket module, and uses HTTP: ${error.message}`);
      throw error;
    });
    await Promise.all([reloadCa(this.#trust.ca), reloadToken(this.#trust.token)]);
    if (this.#hasEnded) return;
    const url = `${this.origin.replace(/^http/, "ws")}/v1/connect`;
    const isSecure = this.origin.startsWith("https:");
    const ca = isSecure ? caFor(this.#trust.ca) : undefined;
    if (isSecure && !this.#parts.isKeepAlive) await this.#awaitTurn(ca);
    if (this.#hasEnded) return;
    const token = tokenFor(this.#trust.token);
    this.#token = token;
    const webSocket = new Client(url, frameProtocol, {
      ...trustOptions(ca),
      headers: {
        ...(token !== undefined && { "holdfast-token": token }),
        [passOnHeader]: "yes",
        ...(this.#parts.clusterId !== undefined && { [clusterHeader]: this.#parts.clusterId }),
      },
      perMessageDeflate: false,
      ...this.#dial.options,
      finishRequest: (request: ClientRequest) => {
        request.once("socket", (socket) => {
          this.#socket = socket;
          if (this.#awaited === 0) socket.unref();
          this.#dial.watch(socket);
          socket.once("connect", () => (this.#isReached = true));
          socket.once(isSecure ? "secureConnect" : "connect", () => this.#awaitUpgrade());
          watchConnect(socket, () => {
            for (const each of this.#pending.values()) each.request.unreached?.();
          });
        });
        request.end();
      },
      skipUTF8Validation: true,
    });
    this.#webSocket = webSocket;
    webSocket.on("upgrade", ({ headers }: IncomingMessage) => {
      this.#node = headers["holdfast-node"]?.toString() ?? "";
      this.#clusterId = headers[clusterHeader]?.toString();
    });
    webSocket.on("open", () => this.#open());
    webSocket.on("message", (bytes: RawData) => this.#handleMessage(String(bytes)));
    webSocket.on("ping", () => this.#recordReceived());
    webSocket.on("pong", () => this.#recordReceived());
    webSocket.on(
      "unexpected-response",
      (_request, response: IncomingMessage) => void this.#handleUpgradeResponse(response),
    );
    webSocket.on("error", (error: NodeJS.ErrnoException) => {
      // An intermediary is blocking WebSockets.
      const isBlocked = this.#isReached && !this.#isOpen && error.code === "ECONNRESET";
      if (isBlocked && !this.#hasEnded) return this.#overHttp(this.#end());
      this.#fail(failure(error.message || (error.code ?? ""), this.#isOpen, error.code));
    });
    webSocket.on("close", (code: number, reason: Buffer) => this.#closed(code, reason.toString()));
  }

  #awaitUpgrade(): void {
    this.#endHandshake();
    const fallBack = (): void => {
      if (this.#isOpen || this.#hasEnded) return;
      this.#dial.demote();
      this.#overHttp(this.#end(), true);
      this.#webSocket?.terminate();
    };
    setTimeout(() => setImmediate(fallBack), upgradeMsMax).unref();
  }

  #awaitTurn(ca: string | undefined): Promise<void> {
    return new Promise((start) => {
      const handshakes = handshakesWith(this.origin, ca);
      const handshake = { canReuse: false, start };
      this.#handshakes = handshakes;
      this.#endHandshake = () => handshakes.remove(handshake);
      handshakes.add(handshake);
    });
  }

  #recordReceived(): void {
    // What is read after a freeze may have arrived at its beginning.
    if (this.#isOpen) this.drainIfExpired();
    this.#isSilent = false;
    this.isSuspect = false;
    this.#receivedAt = readHostClocks();
  }

  #open(): void {
    this.#endHandshake();
    this.#recordReceived();
    this.#isOpen = true;
    this.#parts.opened();
    this.#flush();
    this.#beatAtMs = monotonicMs();
    this.#beating = setInterval(() => this.#beat(), this.#beatMs);
    this.#beating.unref();
    if (this.#awaited === 0) this.#socket?.unref();
  }

  #beat(): void {
    const nowMs = monotonicMs();
    // If the event loop was blocked, the pong may have arrived without being processed yet.
    const isLate = nowMs - this.#beatAtMs > 1.5 * this.#beatMs;
    this.#beatAtMs = nowMs;
    // A slow keepalive is not a lost one, and its duplicates use other connections.
    const isAwaited = (): boolean =>
      [...this.#pending.values()].some(({ request }) => request.leaseLeftMs !== undefined);
    if (this.#isSilent && !isLate && !isAwaited()) return this.end();
    if (this.#pending.size === 0) return;
    void reloadToken(this.#trust.token).then(() => this.#waitsWithOldToken() && this.retire());
    this.#isSilent = true;
    this.#webSocket?.ping();
  }

  /**
   * Defers the flush to the end of this event loop iteration, so that all requests made during the iteration
   * share one frame.
   */
  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    setImmediate(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    // Skip requests that have been aborted in the meantime.
    const frames = this.#unsent.filter(([n]) => this.#pending.has(n)).map(([, frame]) => frame);
    this.#unsent = [];
    for (let from = 0; from < frames.length; ) {
      let characters = 0;
      let to = from;
      while (to < frames.length && to - from < frameRequestsMax && characters < frameCharactersMax)
        characters += (frames[to++] as string).length;
      const part = frames.slice(from, to);
      this.#webSocket?.send(part.length === 1 ? (part[0] as string) : `[${part.join(",")}]`);
      from = to;
    }
  }

  #handleMessage(text: string): void {
    this.#recordReceived();
    let parsed: ResponseFrame | readonly ResponseFrame[];
    try {
      parsed = JSON.parse(text) as typeof parsed;
    } catch {
      // An exception in a socket's listener would end the application.
      return this.end();
    }
    if (Array.isArray(parsed)) for (const each of parsed as readonly ResponseFrame[]) this.#settle(each);
    else this.#settle(parsed as ResponseFrame);
  }

  #settle({ n, status, location, body }: ResponseFrame): void {
    if (status !== queuedStatus) {
      const received = new FrameResponse({ status, location, body }, this.#node, this.#clusterId);
      const response = recordTokenResult(this.#trust.token, this.#token, received);
      return this.#take(n)?.resolve(response);
    }
    const pending = this.#pending.get(n);
    if (pending !== undefined) pending.isQueued = true;
    pending?.request.queued?.();
  }

  /** Removes and returns a pending request, or undefined if it is no longer pending. */
  #take(n: number): PendingRequest | undefined {
    const waiting = this.#pending.get(n);
    if (waiting === undefined) return undefined;
    this.#pending.delete(n);
    if (waiting.isAwaited && --this.#awaited === 0) this.#socket?.unref();
    if (this.isDraining) this.drain();
    return waiting;
  }

  /**
   * Handles a plain HTTP response to the upgrade request. Redirects to the leader and transient node errors
   * are passed on. Any other response triggers the HTTP fallback.
   */
  async #handleUpgradeResponse(response: IncomingMessage): Promise<void> {
    // Get the socket first, because a finished response no longer references it.
    const { socket } = response;
    const received = await readResponse(response).catch(() => undefined);
    socket.destroy();
    const waiting = this.#end();
    const httpResponse = received && recordTokenResult(this.#trust.token, this.#token, received);
    const result = httpResponse && classify(this.origin, httpResponse);
    // A node's redirect or failure applies to every pending request, with one exception: a node at its
    // connection limit still serves keepalives and releases over HTTP.
    if (httpResponse === undefined || result?.node === undefined || result.kind === "response")
      return this.#overHttp(waiting);
    const isOverloaded = result.kind === "failure" && result.failure.code === "overloaded";
    for (const pending of waiting) {
      const { path, request, resolve, reject } = pending;
      if (!isOverloaded || !isReserved(pending)) resolve(httpResponse);
      else this.#parts.sendOverHttp(this.origin + path, request).then(resolve, reject);
    }
  }

  #overHttp(waiting: readonly PendingRequest[], isLate = false): void {
    this.#parts.unsupported(isLate);
    for (const { path, request, resolve, reject, isAwaited } of waiting)
      this.#parts.sendOverHttp(this.origin + path, { ...request, isIdle: !isAwaited }).then(resolve, reject);
  }

  #closed(code: number, reason: string): void {
    if (code !== movedCode)
      return this.#fail(failure("the connection closed before a response arrived", true));
    // The node executed none of the pending requests, so they can be redirected to the new leader.
    for (const { resolve } of this.#end())
      resolve(new FrameResponse({ status: 307, location: reason, body: {} }, this.#node, this.#clusterId));
  }

  #fail(error: HttpFailure): void {
    for (const { reject } of this.#end()) reject(error);
  }

  /** Permanently closes this connection, and returns its pending requests. */
  #end(): readonly PendingRequest[] {
    const waiting = [...this.#pending.keys()].map((n) => this.#take(n) as PendingRequest);
    if (this.#hasEnded) return waiting;
    this.#hasEnded = true;
    this.#endHandshake();
    clearInterval(this.#beating);
    this.#parts.closed();
    return waiting;
  }
}

interface ResponseFrame {
  readonly n: number;
  readonly status: number;
  readonly location?: string | undefined;
  readonly body: Readonly<Record<string, unknown>>;
}

/** Adapts a response frame to the HTTP response interface. `text` is serialized lazily. */
class FrameResponse implements ClientHttpResponse {
  readonly status: number;
  readonly headers: ClientHttpResponse["headers"];
  readonly body: Readonly<Record<string, unknown>>;

  constructor(
    { status, location, body }: Omit<ResponseFrame, "n">,
    node: string,
    clusterId: string | undefined,
  ) {
    this.status = status;
    // `classify.ts` identifies a node's response by the `holdfast-node` header. Adding it here is safe,
    // because only nodes speak this WebSocket protocol.
    this.headers = { location, "holdfast-node": node, [clusterHeader]: clusterId };
    this.body = body;
  }

  get text(): string {
    return JSON.stringify(this.body);
  }
}

/** Returns true for a keepalive, a release or a close, for which nodes reserve capacity. */
function isReserved({ path, request }: PendingRequest): boolean {
  return request.method === "DELETE" || path.endsWith(":keepalive");
}

function frameOf(n: number, path: string, { method = "GET", headers = {}, body }: ClientHttpRequest): string {
  const session = headers["holdfast-session"];
  const sessionField = session === undefined ? "" : `,"session":${JSON.stringify(session)}`;
  const bodyField = body === undefined ? "" : `,"body":${body}`;
  return `{"n":${n},"method":"${method}","path":${JSON.stringify(path)}${sessionField}${bodyField}}`;
}

function failure(message: string, isSent: boolean, code = ""): HttpFailure {
  return Object.assign(new Error(message), { code, isSent });
}
