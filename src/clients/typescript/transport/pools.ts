/**
 * The HTTP connections to each node. Each in-flight request has its own connection. Idle connections are kept for
 * a minute, or for the server's keep-alive timeout, and do not keep the process alive.
 */
import { Agent, request } from "node:http";
import type { Socket } from "node:net";
import { caFor, trustOptions } from "./credentials.ts";
import type { ClockSample } from "./elapsed.ts";
import { type Handshakes, handshakesWith } from "./handshakes.ts";
import { passedMs, readHostClocks } from "./host-clock.ts";
import { idleMsMax } from "./http-types.ts";

export interface Pool {
  readonly request: typeof request;
  readonly agent: Agent;
  /** Undefined without TLS. */
  readonly handshakes?: Handshakes;
}

const agentOptions = { keepAlive: true, timeout: idleMsMax };
const pools = new Map<string, Pool>();
const usedAt = new WeakMap<Socket, ClockSample>();

function keyOf(url: string, ca = ""): string {
  return `${new URL(url).origin} ${ca}`;
}

export function plainPool(url: string): Pool {
  const key = keyOf(url);
  const pool = pools.get(key) ?? { request, agent: new Agent(agentOptions) };
  pools.set(key, pool);
  return pool;
}

/**
 * Loads `node:https` lazily. TLS session resumption is disabled, because a resumed session gives weaker
 * authentication (docs/operations/security.md).
 */
export async function securedPool(url: string, ca: string | undefined): Promise<Pool> {
  const key = keyOf(url, ca);
  return pools.get(key) ?? import("node:https").then((https) => pools.get(key) ?? create(https));

  function create(https: Pick<typeof import("node:https"), "Agent" | "request">): Pool {
    const agent = new https.Agent({ ...agentOptions, ...trustOptions(ca), maxCachedSessions: 0 });
    // Some versions of Node.js pool by this option, so a keepalive's hint would give it a connection of its own.
    const getName = agent.getName.bind(agent);
    agent.getName = (options) => getName({ ...options, ALPNProtocols: undefined } as typeof options);
    const pool = { request: https.request, agent, handshakes: handshakesWith(url, ca) };
    agent.on("free", () => idleConnections(pool).length > 0 && pool.handshakes.offerIdle());
    pools.set(key, pool);
    return pool;
  }
}

/** Call this when a request is sent. A response that is read after a freeze may have arrived before it. */
export function recordUse(socket: Socket): void {
  usedAt.set(socket, readHostClocks());
}

/** After a freeze or a suspend, a request can start before the agent's timers have closed these. */
export function closeExpired(pool: Pool): void {
  const now = readHostClocks();
  for (const socket of idleConnections(pool))
    if (passedMs(usedAt.get(socket) ?? now, now) > idleMsMax) socket.destroy();
}

export function idleConnections({ agent }: Pool): readonly Socket[] {
  return Object.values(agent.freeSockets).flatMap((sockets = []) =>
    sockets.filter(({ destroyed }) => !destroyed),
  );
}

/** Closes the idle connections to a node. */
export function closeIdle(url: string, ca?: string): void {
  try {
    const pool = pools.get(keyOf(url, url.startsWith("https:") ? caFor(ca) : undefined));
    if (pool !== undefined) for (const socket of idleConnections(pool)) socket.destroy();
  } catch {
    // The next request reports the unusable CA.
  }
}
