/**
 * The client port. It serves TLS if certificates are configured, but still accepts plaintext connections,
 * either to report that TLS is required or to serve plaintext clients during a migration to TLS. The same limits
 * apply to every protocol (`timeouts.ts`).
 *
 *     socket ─▶ first byte ─▶ TLS ─▶ first byte ─┬▶ the app's HTTP server ─▶ routes
 *                          └▶ plain ─────────────┴▶ another protocol
 */
import type { Server as HttpServer } from "node:http";
import { createServer, type Server, type Socket } from "node:net";
import { createServer as createSecureServer, type SecureContextOptions } from "node:tls";
import { renewalProtocol } from "../../../api/frames.ts";
import type { NodeCertificates } from "../../certs/folder.ts";
import type { PortTls } from "../../certs/reloader.ts";
import { peekFirstBytes, tlsHandshake } from "../../sniff-protocol.ts";
import { isSecure, violatesTlsPolicy } from "./authenticate.ts";
import { type AcceptedConnection, ConnectionSlots } from "./connection-slots.ts";
import { Connections } from "./connections.ts";
import type { Intake } from "./intake.ts";
import type { ListenerLimits, OnLimit } from "./limits.ts";
import { type Activity, ProgressTimeout } from "./timeouts.ts";

/** A protocol other than HTTP on the same port. */
export interface OtherProtocol {
  /** The reply sent when the node has reached its connection limit. */
  readonly connectionLimitReply: string;
  /** Returns true if a connection's first bytes belong to this protocol. */
  takes(firstBytes: Buffer): boolean;
  /**
   * Takes over a connection whose first bytes have not been consumed yet. Returns a function that reports the
   * connection's current activity.
   */
  serve(socket: Socket): () => Activity;
  /** Closes all connections of this protocol. */
  close(): void;
}

/** The listening server. It hands all HTTP connections to `app`, Fastify's server. */
export interface Listener {
  readonly server: Server;
  /** Number of connected clients. */
  readonly open: number;
  /**
   * Stops accepting connections and closes the idle ones. Calls `closed` once all connections have closed.
   */
  close(closed: () => void): void;
  closeAll(): void;
}

/** Timeout for the TLS handshake. */
const handshakeMsMax = 5_000;

interface ListenerOptions {
  readonly tls?: PortTls | undefined;
  readonly others?: OtherProtocol;
  readonly onLimit?: OnLimit | undefined;
  /** Maximum number of connected clients. */
  readonly connections: number;
  readonly intake: Intake;
}

export function createListener(
  app: HttpServer,
  { tls, others, onLimit, connections: max, intake }: ListenerOptions,
  limits: ListenerLimits,
  /** Returns the size of an HTTP connection's responses that are not yet in the socket's buffer, unless it is idle. */
  heldBytes: (socket: Socket) => number | undefined,
): Listener {
  const secure =
    tls &&
    createSecureServer(
      {
        ...tlsOptionsOf(tls.certificates.current),
        handshakeTimeout: handshakeMsMax,
        sessionIdContext: "holdfast-clients",
        ALPNProtocols: ["http/1.1"],
      },
      (socket) => serve(socket, slots.endHandshake(socket)),
    );
  tls?.certificates.follow((certificates) => secure?.setSecureContext(tlsOptionsOf(certificates)));
  const silent = new Set<Socket>();
  const slots = new ConnectionSlots(max);
  const connections = new Connections(limits, onLimit);
  const serve = (socket: Socket, accepted: AcceptedConnection | undefined): void => {
    silent.add(socket);
    socket.on("close", () => silent.delete(socket));
    peekFirstBytes(socket, limits.silentMs, (firstBytes) => {
      silent.delete(socket);
      connections.add(socket);
      const isHandshake = firstBytes[0] === tlsHandshake && !isSecure(socket);
      if (!isHandshake && others?.takes(firstBytes)) {
        if (slots.isFull) {
          socket.on("error", () => undefined).write(others.connectionLimitReply);
          return socket.destroySoon();
        }
        const activity = others.serve(socket);
        // Assign a connection slot now, because the requests are proxied to the leader and this node never
        // sees the client's token.
        if (accepted !== undefined && activity().kind === "exempt") slots.take(accepted);
        // HTTP needs neither check, because its server has timeouts, and responds with an error to clients without TLS.
        const timeout = new ProgressTimeout(limits);
        return connections.watch(socket, (_, nowMs) => {
          const current = activity();
          if (timeout.hasExpired(current, nowMs) || violatesTlsPolicy({ tls }, socket)) socket.destroy();
          return current.keptBytes;
        });
      }
      if (isHandshake && secure !== undefined)
        queueHandshake(intake, socket, () => {
          if (accepted !== undefined) slots.beginHandshake(accepted);
          secure.emit("connection", socket);
        });
      else app.emit("connection", socket);
    });
  };
  const server = createServer({ noDelay: true }, (socket) => serve(socket, slots.add(socket)));
  server.on("connection", () => intake.recordAccepted());
  app.on("request", ({ socket }) => connections.watch(socket, heldBytes));
  app.on("upgrade", ({ socket }) => connections.watch(socket, () => heldBytes(socket) ?? 0));
  // Node.js enforces a server's timeouts only after this event. `app` never listens itself, so emit the event
  // manually.
  app.emit("listening");
  return {
    server,
    get open() {
      return slots.open;
    },
    close: (closed) => {
      server.close(closed);
      for (const socket of silent) socket.destroy();
      others?.close();
      app.close();
      app.closeIdleConnections();
    },
    closeAll: () => connections.closeAll(),
  };
}

/** Returns the TLS context options. Every context must set `minVersion`, or it would also accept TLS 1.2. */
function tlsOptionsOf({ http }: NodeCertificates): SecureContextOptions {
  return { cert: http.certificate, key: http.key, minVersion: "TLSv1.3" };
}

/** Calls `begin` when it is the connection's turn, unless the client has closed it by then. */
function queueHandshake(intake: Intake, socket: Socket, begin: () => void): void {
  const drop = (): void => {
    remove();
    socket.destroy();
  };
  // A stream reports its end only once its data has been read.
  const hello = socket.read() as Buffer;
  socket.on("error", drop).on("end", drop).on("close", drop);
  const start = (): void => {
    if (socket.destroyed) return;
    socket.off("error", drop).off("end", drop).off("close", drop).unshift(hello);
    begin();
  };
  const remove = intake.add({ start, drop, isRenewal: hello.includes(renewalProtocol) });
}
