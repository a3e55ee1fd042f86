/**
 * Serves one client of `GET /v1/connect`. On the leader, the client's frames are handled by `frames.ts`; on a
 * follower, they are forwarded (`forwarding.ts`). The mode switches when leadership changes. The server stops
 * reading from a client that is not reading its responses.
 *
 * With `Holdfast-Pass-On`, keepalives bypass both modes. Each is served or proxied by itself, like an HTTP request
 * (`leader-proxy.ts`), so no leader change closes a connection that carries nothing else.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { WebSocket } from "ws";
import { passOnHeader } from "../../../api/frames.ts";
import type { HttpContext } from "../handlers/exchange.ts";
import { type FrameCarrier, Frames } from "../handlers/frames.ts";
import {
  type FrameCaller,
  type FramedRequest,
  type ParsedFrame,
  parseFrame,
} from "../handlers/parse-frame.ts";
import { runGuarded } from "../handlers/render/problems.ts";
import { type ProxyClock, realClock } from "../proxy/clock.ts";
import {
  type ClientFrame,
  type ConnectedClient,
  type ForwardedCaller,
  type Forwarder,
  type Forwarding,
  forwardedCaller,
} from "../proxy/forwarding.ts";
import { LeaderProxy } from "../proxy/leader-proxy.ts";
import type { Pings } from "./pings.ts";

export interface OpenedSocket {
  readonly from: FrameCaller;
  readonly headers: IncomingHttpHeaders;
  readonly id: string;
  readonly pings: Pings;
  readonly forwarding: Forwarding | undefined;
}

export class WebSocketConnection implements FrameCarrier, ConnectedClient {
  readonly #context: HttpContext;
  readonly #socket: WebSocket;
  readonly #opened: OpenedSocket;
  readonly #clock: ProxyClock;
  /** Created when the first frame is handled on this node. */
  #frames: Frames | undefined;
  /** Created for the first keepalive of a client that requires proxying. */
  #keepAlives: Frames | undefined;
  /** Set while the client's frames are forwarded. */
  #forwarder: Forwarder | undefined;
  /** Set from a request to open a session until the next response. A follower cannot tell responses apart. */
  #endOpening: (() => void) | undefined;

  constructor(context: HttpContext, socket: WebSocket, opened: OpenedSocket) {
    this.#context = context;
    this.#socket = socket;
    this.#opened = opened;
    this.#clock = opened.forwarding?.clock ?? realClock;
  }

  start(): void {
    const socket = this.#socket;
    const { pings, forwarding } = this.#opened;
    if (this.#isNotLeader && !this.requiresProxy) this.#forwarder = forwarding?.add(this);
    socket.on("pong", () => pings.recordRead(socket));
    socket.on("message", (bytes, isBinary) => {
      pings.recordMessage(socket);
      if (isBinary) return socket.close(1003, "only text frames are supported");
      // An error outside a request closes only this connection.
      if (!runGuarded(this.#context.options, "connection", () => this.#take(bytes.toString())))
        this.terminate();
    });
    socket.on("close", () => {
      this.#endOpening?.();
      this.#forwarder?.end();
      this.#frames?.handleClose();
      this.#keepAlives?.handleClose();
    });
    // `ws` has already handled the malformed or oversized frame and is closing the connection.
    socket.on("error", () => undefined);
  }

  get #isNotLeader(): boolean {
    return this.#context.options.node()?.notLeading() !== undefined;
  }

  #take(text: string): void {
    if (this.#socket.readyState !== this.#socket.OPEN) return;
    const { forwarding } = this.#opened;
    const parsed = this.requiresProxy ? this.#parse(text) : undefined;
    if (forwarding !== undefined && parsed !== undefined && hasOnlyKeepAlives(parsed))
      return this.#handleKeepAlives(parsed, forwarding);
    if (parsed?.requests.some(opensSession) === true)
      this.#endOpening ??= this.#context.intake?.trackOpening(this);
    // If this node is no longer the leader and the client has no pending requests, switch to forwarding so
    // that the client need not reconnect.
    const maySwitch = this.#forwarder === undefined && this.#isNotLeader && this.#frames?.isIdle !== false;
    if (maySwitch && forwarding?.mayStay(this.requiresProxy)) this.#forwarder = forwarding.add(this);
    if (this.#forwarder === undefined) this.#handleLocally(parsed ?? text);
    else this.#forwarder.take(parsed ?? this.#parse(text));
  }

  #parse(text: string): ParsedFrame {
    return parseFrame(text, this.#opened.from, this.#context);
  }

  #handleKeepAlives(frame: ParsedFrame, forwarding: Forwarding): void {
    const { id, from, headers } = this.#opened;
    this.#keepAlives ??= new Frames(this.#context, this, id, from, (incoming, reject) =>
      new LeaderProxy(forwarding).attach(this.#context, incoming, { address: from.address, headers, reject }),
    );
    this.#keepAlives.handleFrame(frame);
  }

  #handleLocally(frame: string | ParsedFrame): void {
    this.#frames ??= new Frames(this.#context, this, this.#opened.id, this.#opened.from);
    this.#frames.handleFrame(frame);
  }

  serveLocally(waiting: readonly ClientFrame[]): void {
    this.#forwarder = undefined;
    for (const { text } of waiting) this.#handleLocally(text);
  }

  get caller(): ForwardedCaller {
    return forwardedCaller(this.#opened.from.address, this.#opened.headers);
  }

  get requiresProxy(): boolean {
    return this.#opened.headers[passOnHeader] !== undefined;
  }

  /** A client that does not read its responses stays paused until the ping check terminates its connection. */
  send(text: string): void {
    this.#endOpening?.();
    this.#endOpening = undefined;
    this.#socket.send(text, this.#handleWritten);
    if (!this.isReading()) this.pause();
  }

  readonly #handleWritten = (): void => {
    this.#opened.pings.recordRead(this.#socket);
    if (this.#socket.isPaused && this.isReading()) this.resume();
  };

  isReading(): boolean {
    return this.unread() < this.#context.limits.unreadBytes;
  }

  unread(): number {
    return this.#socket.bufferedAmount;
  }

  nowMs(): number {
    return this.#clock.nowMs();
  }

  afterTurn(run: () => void): void {
    this.#clock.afterTask(run);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(code: number, reason: string): void {
    this.#endOpening?.();
    // Clients assume that no request is executed after the connection has closed.
    this.#frames?.handleClose();
    this.#keepAlives?.handleClose();
    this.#socket.close(code, reason);
  }

  terminate(): void {
    this.#socket.terminate();
  }
}

function opensSession(request: FramedRequest): boolean {
  return "match" in request && request.match.id === "open-session";
}

function hasOnlyKeepAlives({ requests }: ParsedFrame): boolean {
  return requests.length > 0 && requests.every((each) => "match" in each && each.match.id === "keep-alive");
}
