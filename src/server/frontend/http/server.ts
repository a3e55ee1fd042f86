/** The HTTP server's lifecycle: listening, and a graceful shutdown that responds to every request. */

import type { AddressInfo, Server } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { FastifyInstance } from "fastify";
import { formatAddress } from "../../../base/host-port.ts";
import { createContext, realHost } from "../handlers/context.ts";
import type { HttpServer, HttpServerOptions } from "../handlers/contract.ts";
import type { HttpContext, HttpHost } from "../handlers/exchange.ts";
import type { HistoryMessage } from "../handlers/history/searches.ts";
import { RequestQueue, realLoop } from "../handlers/load-shedding/request-queue.ts";
import { runGuarded } from "../handlers/render/problems.ts";
import { Intake } from "../listener/intake.ts";
import { defaultLimits, type ListenerLimits } from "../listener/limits.ts";
import { createListener, type Listener } from "../listener/listener.ts";
import { ForwardedClients } from "../proxy/forwarded-clients.ts";
import { type ForwardedFrames, type ForwardedResponses, Forwarding } from "../proxy/forwarding.ts";
import { LeaderProxy } from "../proxy/leader-proxy.ts";
import { createApp } from "./app.ts";
import { heldBytes } from "./client-error.ts";
import { type Sockets, serveSockets } from "./websockets.ts";

/**
 * The server cannot listen on the configured address. The message is user-facing, and the process exits with
 * 71.
 */
export class HttpListenError extends Error {
  override readonly name = "HttpListenError";
}

/** Starts the server. Rejects with HttpListenError if it cannot listen. */
export async function createHttpServer(
  options: HttpServerOptions,
  limits: ListenerLimits = defaultLimits,
): Promise<HttpServer> {
  const intake = new Intake({
    ...realLoop,
    after: realHost.after,
    nextTick: (run) => process.nextTick(run),
    busyMs: () => performance.eventLoopUtilization().active,
    leaderTerm: () => leaderTermOf(options),
    isLeaderShortOfCpu: () => options.node()?.isLeaderShortOfCpu === true,
  });
  const hasApplyBacklog = (): boolean => options.node()?.hasApplyBacklog === true;
  const requestQueue = new RequestQueue(limits.queuedBytes, realLoop, intake, hasApplyBacklog);
  const context = createContext(options, limits, realHost, requestQueue, intake);
  const parts = { newId: idsOf(context.host) };
  const { otherMembers } = options;
  const forwarding = otherMembers && {
    outbound: new Forwarding(context, otherMembers),
    inbound: new ForwardedClients(context, otherMembers, parts),
  };
  const app = createApp(context, forwarding && new LeaderProxy(forwarding.outbound));
  await app.ready();
  const listener = createListener(app.server, { ...options, intake }, limits, heldBytes);
  context.keepAliveNodes.countConnections = () => listener.open;
  // Do not limit the header count, because Node.js would silently drop the excess headers, possibly including
  // Content-Length. Total header size is already limited.
  app.server.maxHeadersCount = 0;
  // An unknown `Expect` value may be ignored (RFC 9110 §10.1.1), so the request is handled normally.
  app.server.on("checkExpectation", (request, response) => app.server.emit("request", request, response));
  const sockets = serveSockets(app.server, context, { ...parts, forwarding: forwarding?.outbound });
  await listen(listener.server, options.listen);
  return new RunningServer({ context, app, listener, sockets, forwarding });
}

function leaderTermOf(options: HttpServerOptions): number | undefined {
  const node = options.node();
  const notLeading = node?.notLeading();
  return notLeading === undefined || notLeading.leader !== undefined ? node?.term : undefined;
}

/** Returns a generator of connection IDs that are unique across restarts of this node. */
function idsOf(host: HttpHost): () => string {
  const boot = host.randomHex(3);
  let count = 0;
  return () => `${boot}${(++count).toString(36)}`;
}

interface ServerParts {
  readonly context: HttpContext;
  readonly app: FastifyInstance;
  readonly listener: Listener;
  readonly sockets: Sockets;
  /** The two sides of client forwarding: sending frames to the leader, and receiving them from followers. */
  readonly forwarding: { readonly outbound: Forwarding; readonly inbound: ForwardedClients } | undefined;
}

/**
 * Length of the accept queue, capped by `net.core.somaxconn`. The value is high because all clients of a
 * failed leader reconnect at once. When the queue is full, the kernel drops connection attempts. Dropped
 * attempts are retried after 1 s, 3 s and 7 s.
 */
const backlog = 65_535;

function listen(server: Server, { host, port }: HttpServerOptions["listen"]): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      const at = formatAddress({ host, port });
      reject(new HttpListenError(`cannot listen on ${at}: ${reasonOf(error)}`, { cause: error }));
    });
    server.listen({ host, port, backlog }, resolve);
  });
}

function reasonOf(error: NodeJS.ErrnoException): string {
  switch (error.code) {
    case "EADDRINUSE":
      return "the port is in use by another process";
    case "EACCES":
      return "permission denied for this port";
    case "EADDRNOTAVAIL":
      return "the address is not assigned to this host";
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return "the host name cannot be resolved";
    default:
      return error.message;
  }
}

class RunningServer implements HttpServer {
  readonly host: string;
  readonly port: number;
  readonly #parts: ServerParts;
  #closing: Promise<void> | undefined;

  constructor(parts: ServerParts) {
    this.#parts = parts;
    const { address, port } = parts.listener.server.address() as AddressInfo;
    this.host = address;
    this.port = port;
  }

  get connections(): number {
    return this.#parts.listener.open;
  }

  get watchers(): number {
    return this.#parts.context.countWatchers();
  }

  handlePeerMessage(member: string, json: string): void {
    runGuarded(this.#parts.context.options, "forwarded", () => {
      const message = JSON.parse(json) as ForwardedFrames | ForwardedResponses | HistoryMessage;
      if ("history" in message) this.#parts.context.historySearches.handleMessage(member, message);
      else if ("frames" in message) this.#parts.forwarding?.inbound.handleMessage(member, message);
      else this.#parts.forwarding?.outbound.handleMessage(member, message);
    });
  }

  handlePeerDisconnect(member: string): void {
    this.#parts.forwarding?.outbound.handlePeerDisconnect(member);
    this.#parts.forwarding?.inbound.handlePeerDisconnect(member);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close(this.#parts);
    return this.#closing;
  }

  /**
   * Fails long polls immediately. In-flight writes get a grace period, after which they fail with
   * `indeterminate`.
   */
  async #close({ context, app, listener, sockets, forwarding }: ServerParts): Promise<void> {
    const { inFlight, limits } = context;
    context.isClosing = true;
    const closed = new Promise<void>((resolve) => listener.close(resolve));
    for (const exchange of inFlight) if (!exchange.isWriting) exchange.sendShuttingDown();
    await this.#writesEnd(limits.closeGraceMs);
    for (const exchange of inFlight) exchange.sendShuttingDown();
    // Close the sockets only after the responses have been sent, which happens at the end of this event loop
    // iteration.
    setImmediate(() => sockets.close());
    forwarding?.outbound.close();
    await Promise.race([closed, sleep(limits.closeGraceMs / 2, undefined, { ref: false })]);
    sockets.terminate();
    listener.closeAll();
    await closed;
    await app.close();
  }

  async #writesEnd(graceMs: number): Promise<void> {
    const { inFlight } = this.#parts.context;
    for (let waited = 0; waited < graceMs && inFlight.size > 0; waited += closeStepMs) {
      await sleep(closeStepMs);
    }
  }
}

const closeStepMs = 10;
