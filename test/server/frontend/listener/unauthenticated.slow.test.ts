/** Tests what an unauthenticated or abusive client can learn, and which resources it can tie up. */
import { EventEmitter, once } from "node:events";
import type { Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { afterEach, expect, it } from "vitest";
import { WebSocket } from "ws";
import { tokenBytes, tokenOf } from "../../../../src/api/tokens.ts";
import {
  ConnectionSlots,
  recordRequestOf,
} from "../../../../src/server/frontend/listener/connection-slots.ts";
import { authority, Files, issued } from "../../../support/certificates.ts";
import { until } from "../../../support/wait.ts";
import { openFrames } from "../frame-client.ts";
import { serve } from "../harness.ts";
import {
  dial,
  encoded,
  type ListenerFixture,
  type RecordedSocket,
  sendAndRecord,
  startListenerFixture,
  token,
} from "./harness.ts";

/** Well-formed, but unknown to this cluster. */
const otherToken = tokenOf(new Uint8Array(tokenBytes).fill(8));

const open: { close(): Promise<void> }[] = [];

afterEach(async () => {
  for (const server of open.splice(0)) await server.close();
});

async function start(options: Parameters<typeof startListenerFixture>[0]): Promise<ListenerFixture> {
  const server = await startListenerFixture(options);
  open.push(server);
  return server;
}

it("a starting node does not reveal member names to unauthenticated callers", async () => {
  const access = { adminHash: () => undefined, anonymous: () => "none" as const };
  const starting = (): string => "waiting for secret-node-2";
  const { server, url } = await serve(undefined, { http: { access: () => access, starting } });
  open.push(server);

  const headers = { "holdfast-token": token };
  const paths = ["/", "/livez", "/readyz", "/v1/locks/a", "/v1/cluster", "/metrics"];
  const bodies = await Promise.all(
    paths
      .flatMap((path) => [fetch(url + path), fetch(url + path, { headers })])
      .map(async (pending) => (await pending).text()),
  );

  expect(bodies.join("\n")).toContain("has not joined a cluster yet");
  expect(bodies.join("\n")).not.toContain("secret-node-2");
});

it("a client is disconnected when responses queued behind a pending request exceed the memory limit", async () => {
  const server = await start({ limits: { keptBytes: 500_000 } });
  const request = (line: string, body = ""): string =>
    `${line} HTTP/1.1\r\nHost: 127.0.0.1\r\nHoldfast-Token: ${token}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  const post = (path: string, body: object) =>
    server.request("POST", path, body, { "holdfast-token": token });
  await post("/v1/sessions", { sessionId: "session-of-the-holder" });
  await post("/v1/locks/a:acquire", { sessionId: "session-of-the-holder" });

  const waiting = request("POST /v1/locks/a:acquire", '{"sessionId":"session-of-the-holder","waitMs":60000}');
  // These responses exceed `keptBytes`. The requests are still accepted, because the responses fit within the
  // response budget.
  const client = sendAndRecord(dial(server), waiting + request("GET /openapi.json").repeat(5));

  await until(() => client.isClosed);
  expect(client.text()).toBe("");
});

it("a malformed or unknown token cannot be used to send a large body", async () => {
  const server = await start({});

  const { status, body } = await server.request(
    "POST",
    "/v1/batch",
    { operations: [], text: "x".repeat(50_000) },
    {
      "holdfast-token": `${token.slice(0, -1)}a`,
    },
  );
  const unknown = await server.request(
    "POST",
    "/v1/batch",
    { operations: [], text: "x".repeat(50_000) },
    {
      "holdfast-token": otherToken,
    },
  );

  expect([status, body["reason"]]).toEqual([401, "malformed"]);
  expect([unknown.status, unknown.body["code"]]).toEqual([503, "no-leader"]);
});

it("a WebSocket whose token has become invalid is closed at the next ping", async () => {
  let isValid = true;
  const adminHash = (hash: string) => (isValid ? hash : undefined);
  const server = await start({ limits: { pingMs: 50 }, adminHash });
  const frames = new WebSocket(`${server.url}/v1/connect`, { headers: { "holdfast-token": token } });
  await once(frames, "open");

  isValid = false;

  const [code] = await once(frames, "close");
  expect(code).toBe(1008);
});

/** A socket whose `bytesRead` the test controls. */
class FakeSocket extends EventEmitter {
  bytesRead = 0;
  isClosed = false;

  destroy(): void {
    this.isClosed = true;
    this.emit("close");
  }
}

it("the longest-idle unauthenticated connection is closed when there are too many", () => {
  const slots = new ConnectionSlots(2);
  const sockets = Array.from({ length: 2 + 256 }, () => new FakeSocket());
  for (const socket of sockets) slots.add(socket as unknown as Socket);
  const [client, busy, idle, next, silent] = sockets as [
    FakeSocket,
    FakeSocket,
    FakeSocket,
    FakeSocket,
    FakeSocket,
  ];

  recordRequestOf(client, true);
  busy.bytesRead = 10;
  recordRequestOf(busy, false);
  // Re-authenticating without new bytes does not count as activity.
  recordRequestOf(idle, false);
  for (let i = 0; i < 2; i++) slots.add(new FakeSocket() as unknown as Socket);

  expect([client, busy, idle, next, silent].map(({ isClosed }) => isClosed)).toEqual([
    false,
    false,
    true,
    true,
    false,
  ]);
  expect(slots.open).toBe(2 + 256);
});

it("an authenticated client gets and keeps a connection slot during a flood of unauthenticated connections", async () => {
  const tls = { certificates: new Files(issued("n1")), isPlainAllowed: () => true };
  const server = await start({ http: { tls, connections: 3 } });
  const securely = { port: server.server.port, host: "127.0.0.1", ca: authority.certificate };
  const health = "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";
  const hello = Buffer.from("16030100", "hex").toString("latin1");
  const connectors = [
    () => sendAndRecord(dial(server), ""),
    () => sendAndRecord(dial(server), health),
    () => sendAndRecord(dial(server), "GET /v1/locks/a HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"),
    () => sendAndRecord(dial(server), encoded("PING")),
    () => sendAndRecord(dial(server), hello),
    () => sendAndRecord(connectSecurely(securely), health),
  ];
  const flood = (): RecordedSocket[] =>
    Array.from({ length: 264 }, (_, i) => (connectors[i % connectors.length] as () => RecordedSocket)());

  const unauthenticated = flood();
  await until(() => unauthenticated.filter(({ text }) => text() !== "").length > 150);
  const whoami = `GET /v1/whoami HTTP/1.1\r\nHost: 127.0.0.1\r\nHoldfast-Token: ${token}\r\n\r\n`;
  const http = sendAndRecord(connectSecurely(securely), whoami);
  const redis = sendAndRecord(dial(server), encoded("AUTH", token));
  const frames = await openFrames(server.url, { "holdfast-token": token });
  await until(() => http.text().includes("admin") && redis.text() === "+OK\r\n");
  const more = [...flood(), ...flood()];
  await until(() => unauthenticated.every(({ isClosed }) => isClosed));
  const late = sendAndRecord(dial(server), whoami);
  await until(() => late.isClosed);

  expect([http.isClosed, redis.isClosed, frames.closed()]).toEqual([false, false, undefined]);
  expect(late.text()).toMatch(/^HTTP\/1.1 503 [^]*"max":3/);
  for (const { socket } of [...unauthenticated, ...more, http, redis]) socket.destroy();
  frames.socket.terminate();
});
