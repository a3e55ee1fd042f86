/** Starts a single-member cluster that serves HTTP, WebSocket and Redis on one port and requires a token. */
import { createHash } from "node:crypto";
import { connect, type Socket } from "node:net";
import { tokenBytes, tokenOf } from "../../../../src/api/tokens.ts";
import type { HttpServerOptions } from "../../../../src/server/frontend/handlers/contract.ts";
import type { ListenerLimits } from "../../../../src/server/frontend/listener/limits.ts";
import { defaultLimits } from "../../../../src/server/frontend/listener/limits.ts";
import { RedisServer } from "../../../../src/server/frontend/redis/server.ts";
import { redisOptions } from "../../../../src/server/redis-options.ts";
import { optionsFor, type ServerFixture, startServer } from "../harness.ts";

export const token = tokenOf(new Uint8Array(tokenBytes).fill(7));

export interface ListenerFixture extends ServerFixture {
  /** The server-side sockets of Redis clients, newest last. */
  readonly served: readonly Socket[];
}

export async function startListenerFixture({
  limits = {},
  redisLimits = {},
  http = {},
  adminHash = (hash) => hash,
}: {
  readonly limits?: Partial<ListenerLimits>;
  readonly redisLimits?: Partial<ListenerLimits>;
  readonly http?: Partial<HttpServerOptions>;
  /** Maps the admin token's hash to the hash that the node currently accepts. */
  readonly adminHash?: (hash: string) => string | undefined;
} = {}): Promise<ListenerFixture> {
  const hash = createHash("sha256").update(token).digest("hex");
  const access = { adminHash: () => adminHash(hash), anonymous: () => "none" as const };
  const more = { access: () => access, ...http };
  const served: Socket[] = [];
  const member: { running?: ServerFixture } = {};
  const clients = {
    ...optionsFor(undefined, more),
    node: () => member.running?.node,
    urlOf: () => member.running?.url,
  };
  const redis = new RedisServer(
    redisOptions(clients, () => undefined),
    { ...defaultLimits, ...redisLimits },
  );
  const others = {
    connectionLimitReply: redis.connectionLimitReply,
    takes: (firstBytes: Buffer) => redis.takes(firstBytes),
    close: () => redis.close(),
    serve(socket: Socket) {
      served.push(socket);
      return redis.serve(socket);
    },
  };
  member.running = await startServer({ limits, http: { ...more, others } });
  return { ...member.running, served };
}

/** Encodes a Redis request. */
export function encoded(...args: readonly string[]): string {
  return [`*${args.length}`, ...args.flatMap((arg) => [`$${arg.length}`, arg]), ""].join("\r\n");
}

export interface RecordedSocket {
  readonly socket: Socket;
  /** Returns everything received from the node so far. */
  text(): string;
  readonly isClosed: boolean;
}

export function sendAndRecord(socket: Socket, text: string): RecordedSocket {
  let received = "";
  let isClosed = false;
  socket.on("error", () => undefined).on("close", () => (isClosed = true));
  socket.on("data", (bytes) => (received += bytes.toString("latin1")));
  socket.write(text, "latin1");
  return {
    socket,
    text: () => received,
    get isClosed() {
      return isClosed;
    },
  };
}

export function dial({ server }: Pick<ServerFixture, "server">): Socket {
  return connect(server.port, "127.0.0.1");
}
