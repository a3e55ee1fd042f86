/**
 * Accepts WebSockets on `GET /v1/connect` and closes them at shutdown. `websocket-connection.ts` serves each
 * connection.
 */
import type { IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { frameProtocol, passOnHeader } from "../../../api/frames.ts";
import { contextFor } from "../handlers/context.ts";
import type { HttpContext } from "../handlers/exchange.ts";
import { type FrameCaller, frameCaller } from "../handlers/parse-frame.ts";
import { commonHeaders } from "../handlers/render/problems.ts";
import { type Identified, isAwaitingKey, isSecure } from "../listener/authenticate.ts";
import type { Forwarding } from "../proxy/forwarding.ts";
import { maybePrecompile } from "./app.ts";
import { afterPendingResponses } from "./client-error.ts";
import { checkRequest, isWebSocketUpgrade, type RequestTarget } from "./gate.ts";
import { Pings } from "./pings.ts";
import { WebSocketConnection } from "./websocket-connection.ts";

export interface Sockets {
  /** Starts a graceful close of all connections. */
  close(): void;
  /** Terminates the connections that are still open. */
  terminate(): void;
}

/**
 * The minimum value of the frame size limit, which applies even if the HTTP body limit is lower, because
 * clients batch several requests into one frame.
 */
const frameBytesMin = 65_536;

export interface SocketsParts {
  /** If undefined, clients can connect only to the leader. */
  readonly forwarding: Forwarding | undefined;
  /** Generates a connection ID, which prefixes the connection's request IDs. */
  readonly newId: () => string;
}

/** Handles upgrade requests. Those that are not allowed to open a WebSocket are served as plain requests. */
export function serveSockets(
  server: Server,
  context: HttpContext,
  { forwarding, newId }: SocketsParts,
): Sockets {
  const sockets = new WebSocketServer({
    noServer: true,
    maxPayload: Math.max(context.options.bodyBytes, frameBytesMin),
    // Clients that offer no subprotocol are accepted too.
    handleProtocols: (offered) => offered.has(frameProtocol) && frameProtocol,
  });
  const callers = new WeakMap<WebSocket, FrameCaller>();
  const upgrade = (request: IncomingMessage, socket: Socket, head: Buffer): void => {
    if (!mayConnect(context, request, forwarding)) return ignoreUpgrade(server, request, socket, head);
    sockets.handleUpgrade(request, socket, head, (opened) => {
      const { headers } = request;
      const from = frameCaller(context.options, request);
      callers.set(opened, from);
      const parts = { from, headers, id: newId(), pings, forwarding };
      new WebSocketConnection(contextFor(context, socket), opened, parts).start();
    });
  };
  sockets.on("headers", (lines) => {
    const { "holdfast-request-id": _, ...headers } = commonHeaders(context.options, "");
    for (const [name, value] of Object.entries(headers)) lines.push(`${name}: ${value}`);
  });
  server.on("upgrade", (request: IncomingMessage, socket: Duplex, head: Buffer) =>
    afterPendingResponses(socket as Socket, () => upgrade(request, socket as Socket, head)),
  );
  const pings = new Pings(sockets.clients, context.limits.pingMs, (socket) => {
    const identified = callers.get(socket)?.identify();
    return identified !== undefined && hasLostAccess(identified) ? "the token is no longer valid" : undefined;
  });
  return {
    close() {
      pings.stop();
      for (const socket of sockets.clients)
        socket.close(1001, "this node is shutting down; connect to another node");
    },
    terminate() {
      for (const socket of sockets.clients) socket.terminate();
    },
  };
}

const connectTarget: RequestTarget = {
  target: "/v1/connect",
  match: { kind: "route", id: "connect", param: "" },
};

/**
 * Returns true if the request should open a WebSocket on this node: it passes every check, and this node is the
 * leader or forwards the client.
 */
function mayConnect(
  context: HttpContext,
  request: IncomingMessage,
  forwarding: Forwarding | undefined,
): boolean {
  const { options } = context;
  const node = options.node();
  if (!isWebSocketUpgrade(request) || node === undefined) return false;
  maybePrecompile(context);
  const { problem, needsConfirmedRead } = checkRequest(context, request, connectTarget, "ordinary");
  if (problem !== undefined || needsConfirmedRead) return false;
  if (node.notLeading() === undefined) return true;
  // Always redirect a plain-HTTP client of a TLS node, so that it learns the https URL.
  if (options.tls !== undefined && !isSecure(request.socket)) return false;
  return forwarding?.mayStay(request.headers[passOnHeader] !== undefined) === true;
}

/** Returns true if the connection's token has been deleted, or the connection now requires TLS. */
function hasLostAccess(identified: Identified): boolean {
  if (isAwaitingKey(identified)) return false;
  return "problem" in identified || identified.caller.isUnsure === true;
}

/**
 * Handles an upgrade request as a plain request. Many clients request optional upgrades, as curl does for
 * HTTP/2.
 */
function ignoreUpgrade(server: Server, request: IncomingMessage, socket: Socket, head: Buffer): void {
  const { method, url, httpVersion, rawHeaders } = request;
  const lines = [`${method} ${url} HTTP/${httpVersion}`];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string;
    if (name.toLowerCase() !== "upgrade") lines.push(`${name}: ${rawHeaders[i + 1]}`);
  }
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join("\r\n")}\r\n\r\n`, "latin1"), head]));
  server.emit("connection", socket);
}
