/**
 * Serves Redis clients on the HTTP server's port. A client may connect to any node: a follower proxies the
 * bytes to the leader without parsing them. On a leader change all connections are closed, and clients
 * reconnect.
 *
 *    client ─▶ follower ─ "+", then the raw bytes ─▶ leader ─▶ connection.ts
 */
import { connect, type Socket } from "node:net";
import { InvariantError } from "../../../base/assert.ts";
import { connectToClientPort } from "../../certs/client-port.ts";
import {
  type GateOptions,
  identifyCaller,
  type Sender,
  violatesTlsPolicy,
} from "../listener/authenticate.ts";
import type { ListenerLimits, OnLimit } from "../listener/limits.ts";
import type { OtherProtocol } from "../listener/listener.ts";
import type { Activity } from "../listener/timeouts.ts";
import { RedisConnection, type RedisConnectionHost, secureOnly } from "./connection.ts";
import { Keys } from "./keys.ts";
import { isHealthCheck } from "./resp.ts";
import { Scripts } from "./scripts.ts";

export interface RedisOptions extends GateOptions {
  readonly name: string;
  /** Returns a member's client URL, given its name. */
  urlOf(name: string): string | undefined;
  /** Called when a command or script is not supported. */
  onUnsupported(what: string, why: string): void;
  readonly onLimit?: OnLimit | undefined;
  readonly onRequest?: RedisConnectionHost["onRequest"];
  /** Called when a request is denied for lack of permissions. */
  onDenied(why: string, from: Sender): void;
  /** Called when a proxied connection to the leader fails or breaks. */
  onProxyError(leader: string, why: string): void;
  /** Called when a request triggers a bug. */
  failed(error: unknown): void;
}

/**
 * First byte of a connection proxied by another member. Such a connection is never proxied again. Otherwise
 * members that disagree about the leader could form a proxy loop.
 */
const plus = 0x2b;
const checkEveryMs = 50;
/** How long a client's connection is held while there is no leader. */
const leaderWaitMs = 5_000;

interface OpenConnection {
  readonly socket: Socket;
  readonly isProxied: boolean;
  /** Undefined while there is no leader. */
  leader: string | undefined;
  /** Set if this node serves the client itself. */
  connection?: RedisConnection;
  isLeaving: boolean;
}

export class RedisServer implements OtherProtocol {
  readonly connectionLimitReply = "-ERR max number of clients reached\r\n";
  readonly #options: RedisOptions;
  readonly #limits: ListenerLimits;
  readonly #keys: Keys;
  readonly #scripts: Scripts;
  readonly #open = new Set<OpenConnection>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: RedisOptions, limits: ListenerLimits) {
    this.#limits = limits;
    this.#options = options;
    this.#keys = new Keys({
      node: options.node,
      wallMs: Date.now,
      bytesMax: this.#limits.keptBytes,
      after: (ms, run) => void (ms === 0 ? setImmediate(run) : setTimeout(run, ms)),
      failed: options.failed,
      onLimit: options.onLimit,
    });
    this.#scripts = new Scripts((sha, why) => options.onUnsupported(`script ${sha}`, why));
  }

  /** Redis requests start with `*`, except for the inline health checks of proxies. */
  takes(firstBytes: Buffer): boolean {
    return firstBytes[0] === 0x2a || firstBytes[0] === plus || isHealthCheck(firstBytes);
  }

  /** Serves a connection. Its first bytes must already have arrived. */
  serve(socket: Socket): () => Activity {
    socket.on("error", () => socket.destroy());
    const first = violatesTlsPolicy(this.#options, socket) ? undefined : (socket.read(1) as Buffer);
    const isProxied = first?.[0] === plus;
    const open: OpenConnection = { socket, isProxied, leader: undefined, isLeaving: false };
    if (first === undefined) this.#end(open, `-${secureOnly.text}\r\n`);
    else {
      if (!isProxied) socket.unshift(first);
      this.#open.add(open);
      socket.on("close", () => this.#open.delete(open));
      socket.setNoDelay(true).setKeepAlive(true, 60_000);
      socket.setTimeout(leaderWaitMs, () => this.#end(open, "-TRYAGAIN no leader\r\n"));
      this.#timer ??= setInterval(() => this.#checkLeader(), checkEveryMs).unref();
      this.#route(open);
    }
    return () => activityOf(open);
  }

  close(): void {
    clearInterval(this.#timer);
    for (const open of this.#open) this.#end(open);
  }

  /** Closes the connection after its pending replies have been sent. */
  #end(open: OpenConnection, text = ""): void {
    if (open.isLeaving) return;
    open.isLeaving = true;
    if (text !== "") open.socket.write(text);
    open.socket.destroySoon();
  }

  /** The name of the leader, if one is ready to serve requests. */
  get #leader(): string | undefined {
    const node = this.#options.node();
    const notLeading = node?.notLeading();
    return notLeading === undefined ? (node?.isServing ? this.#options.name : undefined) : notLeading.leader;
  }

  #checkLeader(): void {
    const leader = this.#leader;
    for (const open of this.#open) {
      if (open.leader === undefined) this.#route(open);
      else if (open.leader !== leader) this.#end(open);
    }
  }

  #route(open: OpenConnection): void {
    const { socket, isProxied } = open;
    const { name, urlOf } = this.#options;
    const leader = this.#leader;
    const url = leader === undefined ? undefined : urlOf(leader);
    if (leader === undefined || url === undefined) return;
    open.leader = leader;
    socket.setTimeout(0);
    const address = addressIn(url);
    if (leader === name) this.#serveLocally(open, address);
    else if (isProxied) socket.destroy();
    else this.#proxy(open, address);
  }

  #proxy(open: OpenConnection, address: Pick<RedisConnectionHost, "host" | "port">): void {
    const { socket } = open;
    const { tls, onProxyError } = this.#options;
    const failed = (message: string): void => {
      onProxyError(`${address.host}:${address.port}`, message);
      this.#end(open);
    };
    const connected = (upstream: Socket): void => {
      upstream.setNoDelay(true).write(Buffer.of(plus));
      upstream.on("close", () => this.#end(open));
      socket.pipe(upstream).pipe(socket);
    };
    if (tls === undefined) {
      const upstream = connect(address).on("error", ({ message }) => failed(message));
      socket.on("close", () => upstream.destroy());
      connected(upstream);
    } else socket.on("close", connectToClientPort(address, tls.certificates.current, { connected, failed }));
  }

  #serveLocally(open: OpenConnection, address: Pick<RedisConnectionHost, "host" | "port">): void {
    const { socket } = open;
    const { access, node, onDenied, onLimit, onRequest, onUnsupported } = this.#options;
    const senderOf = (token: string | undefined): Sender => ({
      headers: token === undefined ? {} : { "holdfast-token": token },
      socket,
    });
    const host: RedisConnectionHost = {
      keys: this.#keys,
      scripts: this.#scripts,
      identify: (token) => identifyCaller(this.#options, senderOf(token)),
      hasTokens: () => access?.() !== undefined,
      ...address,
      others: () =>
        (node()?.status().members ?? []).flatMap(({ name }) => {
          const url = name === this.#options.name ? undefined : this.#options.urlOf(name);
          return url === undefined ? [] : [{ name, ...addressIn(url) }];
        }),
      followers: () => (node()?.status().configuration.quorum ?? 1) - 1,
      unread: () => socket.writableLength,
      unreadMax: this.#limits.responseBytes,
      onLimit,
      onRequest,
      onDenied: (why, token) => onDenied(why, senderOf(token)),
      onUnsupported: (command) => onUnsupported(`command ${command.slice(0, 64)}`, "unknown"),
    };
    const flow = (): void =>
      void (connection.isFull || socket.writableNeedDrain ? socket.pause() : socket.resume());
    const write = (text: string): void => {
      socket.write(text, "latin1");
      flow();
    };
    const connection = new RedisConnection(host, write, () => this.#end(open));
    open.connection = connection;
    socket.on("drain", flow);
    socket.on("close", () => connection.abandon());
    socket.on("data", (bytes) => {
      try {
        connection.take(bytes);
      } catch (error) {
        if (error instanceof InvariantError) throw error;
        this.#options.failed(error);
        socket.destroy();
      }
      flow();
    });
  }
}

function addressIn(url: string): { readonly host: string; readonly port: number } {
  const { hostname, port } = new URL(url);
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) };
}

function activityOf({ socket, connection, isLeaving }: OpenConnection): Activity {
  const keptBytes = connection?.keptBytes ?? 0;
  if (isLeaving || socket.writableNeedDrain)
    return { kind: isLeaving ? "closing" : "unread", progress: socket.writableLength, keptBytes };
  // No timeout here: the leader supervises proxied connections, and a client waiting for a leader has its own
  // timeout.
  if (connection === undefined) return { kind: "exempt", progress: 0, keptBytes };
  const kind = connection.hasPartialRequest ? "receiving" : connection.hasAnyRight ? "exempt" : "idle";
  return { kind, progress: connection.requests, keptBytes };
}
