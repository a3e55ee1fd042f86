/**
 * Serves one client of `GET /v1/connect`. On the leader, the client's frames are handled by `frames.ts`; on a
 * follower, they are forwarded (`forwarding.ts`). The mode switches when leadership changes. The server stops
 * reading from a client that is not reading its responses.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { WebSocket } from "ws";
import { passOnHeader } from "../../../api/frames.ts";
import type { HttpContext } from "../handlers/exchange.ts";
import { type FrameCaller, type FrameCarrier, Frames, isRenewal } from "../handlers/frames.ts";
import { runGuarded } from "../handlers/render/problems.ts";
import type { ConnectedClient, Forwarder, Forwarding } from "./forwarding.ts";
import type { Pings } from "./pings.ts";

export interface OpenedSocket {
  readonly from: FrameCaller;
  readonly headers: IncomingHttpHeaders;
  readonly id: string;
  readonly pings: Pings;
  /** The fairness key. It never changes, so that the client's frames stay in order. */
  readonly owner: string;
  readonly forwarding: Forwarding | undefined;
}

export function serveWebSocket(context: HttpContext, socket: WebSocket, opened: OpenedSocket): void {
  const { from, id, pings, forwarding } = opened;
  const { unreadBytes } = context.limits;
  // Backpressure: a client that does not read its responses stays paused until the ping check terminates its
  // connection.
  const written = (): void => {
    pings.recordRead(socket);
    if (socket.isPaused && socket.bufferedAmount < unreadBytes) socket.resume();
  };
  const send = (text: string): void => {
    socket.send(text, written);
    if (socket.bufferedAmount >= unreadBytes) socket.pause();
  };
  /**
   * An error outside a request closes only this connection. Otherwise one client could crash each new leader
   * in turn.
   */
  const guard = (run: () => void): void => {
    if (!runGuarded(context.options, "connection", run)) socket.terminate();
  };
  const close = (code: number, reason: string): void => socket.close(code, reason);
  const carrier: FrameCarrier = {
    nowMs: () => performance.now(),
    afterTurn: (run) => void setImmediate(guard, run),
    unread: () => socket.bufferedAmount,
    close,
    send,
  };
  const isNotLeader = (): boolean => context.options.node()?.notLeading() !== undefined;
  let frames: Frames | undefined;
  let forwarder: Forwarder | undefined;
  const handleLocally = (text: string, isOverloaded = false): void => {
    frames ??= new Frames(context, carrier, id, from);
    frames.handleFrame(text, isOverloaded);
  };
  const client: ConnectedClient = {
    get caller() {
      const { authorization, "holdfast-token": token } = opened.headers;
      const headers = {
        ...(authorization && { authorization }),
        ...(token && { "holdfast-token": String(token) }),
      };
      return { address: from.address, headers };
    },
    requiresProxy: opened.headers[passOnHeader] !== undefined,
    send,
    isReading: () => socket.bufferedAmount < unreadBytes,
    close,
    pause: () => socket.pause(),
    resume: () => socket.resume(),
    terminate: () => socket.terminate(),
    serveLocally: (waiting) => {
      forwarder = undefined;
      for (const text of waiting) guard(() => handleLocally(text));
    },
  };
  const take = (text: string): void => {
    // The socket closed while this frame was queued.
    if (socket.readyState !== socket.OPEN) return;
    // If this node is no longer the leader and the client has no pending requests, switch to forwarding so
    // that the client need not reconnect.
    if (
      forwarder === undefined &&
      isNotLeader() &&
      frames?.isIdle !== false &&
      forwarding?.mayStay(client.requiresProxy)
    )
      forwarder = forwarding.add(client);
    if (forwarder === undefined) handleLocally(text);
    else forwarder.take(text);
  };
  if (isNotLeader()) forwarder = forwarding?.add(client);
  socket.on("pong", () => pings.recordRead(socket));
  socket.on("message", (bytes, isBinary) => {
    pings.recordMessage(socket);
    if (isBinary) return socket.close(1003, "only text frames are supported");
    const text = bytes.toString();
    context.requestQueue.submit(isRenewal(text), {
      owner: () => opened.owner,
      handle: () => guard(() => take(text)),
      reject: () => guard(() => handleLocally(text, true)),
    });
  });
  socket.on("close", () => {
    forwarder?.end();
    frames?.handleClose();
  });
  // `ws` has already handled the malformed or oversized frame and is closing the connection.
  socket.on("error", () => undefined);
}
