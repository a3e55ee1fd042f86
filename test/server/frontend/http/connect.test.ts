/**
 * Tests requests sent as WebSocket frames. The responses are the same as over HTTP and are sent in completion
 * order.
 */
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import type { NodeStatus, NotLeading } from "../../../../src/server/node/contract.ts";
import { until } from "../../../support/wait.ts";
import { expectDocumented } from "../documented.ts";
import { type FrameClient, openFrames } from "../frame-client.ts";
import { delegate, rawConnection, type ServerFixture, startServer } from "../harness.ts";

let server: ServerFixture;
let client: FrameClient;
let session: string;

beforeAll(async () => {
  server = await startServer({ limits: { pendingFrames: 20, urlCharacters: 500 } });
  client = await openFrames(server.url);
  session = await server.openSession();
});

afterAll(() => server.close());

async function rejectionOf(opening: Promise<FrameClient>): Promise<string> {
  const error = await opening.then(
    () => new Error("the connection was accepted"),
    (failure: Error) => failure,
  );
  return error.message;
}

describe("a request over WebSocket", () => {
  it("gets the same response as over HTTP", async () => {
    const opened = await client.request("POST", "/v1/sessions", {
      sessionId: "framed-session-1",
      ttlMs: 15_000,
    });
    expect(opened.status).toBe(201);
    expectDocumented("POST", "/v1/sessions", opened);
    const held = await client.request("POST", "/v1/locks/a:acquire", { claimId: "a-1" }, "framed-session-1");
    expect(held).toMatchObject({
      status: 200,
      body: { state: "held", claimId: "a-1", fence: expect.any(Number) },
    });
    const found = await client.request("GET", "/v1/locks/a?consistency=stale");
    expect(found).toMatchObject({ status: 200, body: { state: "held" } });
    const released = await client.request("DELETE", "/v1/claims/a-1", { sessionId: "framed-session-1" });
    expect(released).toMatchObject({ status: 200, body: { state: "ended" } });
  });

  it.each([
    ["GET", "/v1/nothing", "not-found"],
    ["PATCH", "/v1/locks/a", "method-not-allowed"],
    ["POST", "/v1/locks/a:acquier", "not-found"],
    ["POST", "/v1/sessions", "invalid", { tllMs: 1 }],
    ["GET", "/v1/locks/a?consistency=perhaps", "invalid"],
    ["GET", "/v1/locks/%E4", "bad-request"],
    ["GET", `/v1/locks/${"a".repeat(600)}`, "uri-too-long"],
    ["POST", "/v1/locks/a:acquire", "bad-request", {}],
    ["GET", "/v1/cluster/backup", "bad-request"],
    ["GET", "/v1/connect", "bad-request"],
    ["GET", "/metrics", "bad-request"],
  ])("%s %s is rejected with %s", async (method, path, code, body?: object) => {
    const { status, body: problem } = await client.request(method, path, body);
    expect(problem).toMatchObject({ code, status, detail: expect.any(String) });
  });

  it("with an unknown field gets an error response that carries its request number", async () => {
    client.send({ n: 77, method: "GET", path: "/v1/cluster", headers: {} });
    expect(await client.responseTo(77)).toMatchObject({ status: 422, body: { code: "invalid" } });
  });
});

describe("a waiting claim over WebSocket", () => {
  it("gets its response when it is granted, and does not block later requests", async () => {
    const other = await server.openSession();
    await client.request("POST", "/v1/locks/w:acquire", { claimId: "w-1" }, session);
    client.send({
      n: 1001,
      method: "POST",
      path: "/v1/locks/w:acquire",
      body: { sessionId: other, claimId: "w-2", waitMs: 60_000 },
    });
    await until(() => client.frames.flat().some(({ n, status }) => n === 1001 && status === 102));
    expect((await client.request("GET", "/v1/claims/w-2?pollMs=0")).status).toBe(202);
    await client.request("DELETE", "/v1/claims/w-1", {}, session);
    expect(await client.responseTo(1001)).toMatchObject({
      status: 200,
      body: { state: "held", claimId: "w-2" },
    });
  });

  it("is cancelled when the connection closes", async () => {
    const closing = await openFrames(server.url);
    await client.request("POST", "/v1/locks/g:acquire", { claimId: "g-1" }, session);
    const body = { claimId: "g-2", waitMs: 60_000, sessionId: await server.openSession() };
    closing.send({ n: 1, method: "POST", path: "/v1/locks/g:acquire", body });
    const stateOf = (): string | undefined => server.node.staleView().state.claims.get("g-2")?.state;
    await until(() => stateOf() === "waiting");
    closing.socket.terminate();
    await until(() => stateOf() === "ended");
  });
});

describe("a WebSocket frame", () => {
  it("may carry several requests, or all responses from one event loop turn", async () => {
    // A pause of this process would end the request queue's time slice, and with it the turn.
    const nowMs = performance.now();
    const clock = vi.spyOn(performance, "now").mockReturnValue(nowMs);
    onTestFinished(() => clock.mockRestore());
    const before = client.frames.length;
    const list = [2001, 2002, 2003].map((n) => ({ n, method: "GET", path: "/v1/cluster" }));
    client.send(list);
    await client.responseTo(2003);
    const frame = client.frames[before];
    expect(frame).toHaveLength(3);
    client.send([]);
    expect((await client.request("GET", "/v1/cluster")).status).toBe(200);
  });

  it.each([
    ["with invalid JSON", "{", 1008],
    ["that is a JSON string", '"hello"', 1008],
    ["without a request number", { method: "GET", path: "/v1/cluster" }, 1008],
    ["with a fractional request number", { n: 0.5, method: "GET", path: "/v1/cluster" }, 1008],
    ["that reuses the number of a request in flight", [getLockRequest(1), getLockRequest(1)], 1008],
    ["with more requests than a batch allows", Array.from({ length: 257 }, (_, n) => ({ n })), 1008],
    ["with a __proto__ key", '{"n":1,"__proto__":{"a":1}}', 1008],
    ["of binary data", Buffer.from('{"n":1,"method":"GET","path":"/v1/cluster"}'), 1003],
    ["that is too large", { n: 1, path: "x".repeat(1_100_000) }, 1009],
  ])("%s closes the connection with the matching close code", async (_what, frame, code) => {
    const victim = await openFrames(server.url);
    victim.send(frame);
    await until(() => victim.closed() !== undefined);
    expect(victim.closed()?.[0]).toBe(code);
    if (code === 1008) expect(victim.closed()?.[1]).toMatch(/frame|integer/);
  });

  it("that is not valid UTF-8 is not repaired and causes the connection to close", async () => {
    const client = await openFrames(server.url);
    const frame = '{"n":1,"method":"POST","path":"/v1/sessions","body":{"label":"caf\xe9"}}';

    client.socket.send(Buffer.from(frame, "latin1"), { binary: false });
    await until(() => client.closed() !== undefined || client.frames.length > 0);

    expect([client.closed()?.[0], client.frames]).toEqual([1007, []]);
  });

  function getLockRequest(n: number): object {
    return { n, method: "GET", path: "/v1/locks/a" };
  }

  it("sent by the server has a bounded size, however many responses are ready in one event loop turn", async () => {
    const reader = await openFrames(server.url);
    const metadata = { much: "x".repeat(4_000) };
    for (let i = 0; i < 50; i++) await reader.request("POST", "/v1/sessions", { label: "long", metadata });
    const before = reader.frames.length;

    reader.send([1001, 1002, 1003, 1004].map((n) => ({ n, method: "GET", path: "/v1/sessions" })));
    const pages = await Promise.all([1001, 1002, 1003, 1004].map((n) => reader.responseTo(n)));

    expect(pages.map(({ status }) => status)).toEqual([200, 200, 200, 200]);
    expect(reader.frames.length - before).toBeGreaterThan(1);
    reader.socket.terminate();
  });

  it("with more requests than the in-flight limit gets `overloaded` errors for the excess requests", async () => {
    const busy = await openFrames(server.url);
    const sessionId = await server.openSession();
    await client.request("POST", "/v1/locks/many:acquire", { claimId: "many" }, session);
    const waiting = Array.from({ length: 21 }, (_, n) => ({
      n,
      method: "POST",
      path: "/v1/locks/many:acquire",
      body: { sessionId, claimId: `many-${n}`, waitMs: 60_000 },
    }));
    busy.send(waiting);
    expect(await busy.responseTo(20)).toMatchObject({
      status: 503,
      body: { code: "overloaded", reason: "connection" },
    });
    busy.socket.terminate();
  });
});

describe("a WebSocket connection", () => {
  it("is rejected for a foreign origin or an unknown host", async () => {
    const foreign = openFrames(server.url, { origin: "http://evil.example" });
    expect(await rejectionOf(foreign)).toContain("403");
    const rebound = openFrames(server.url, { host: "evil.example" });
    expect(await rejectionOf(rebound)).toContain("421");
    const own = await openFrames(server.url, { origin: server.url });
    own.socket.terminate();
  });

  it("is closed if the client does not respond to pings", async () => {
    const pinging = await startServer({ limits: { pingMs: 1_000 } });
    const alive = await openFrames(pinging.url);
    const dead = await openFrames(pinging.url);
    dead.socket.pong = () => undefined;
    await until(() => dead.closed() !== undefined);
    expect(dead.closed()?.[0]).toBe(1006);
    expect((await alive.request("GET", "/v1/cluster")).status).toBe(200);
    await pinging.close();
    await until(() => alive.closed() !== undefined);
    expect(alive.closed()?.[0]).toBe(1001);
  });

  it("is paused while the client does not read its responses, then resumes", async () => {
    const small = await startServer({ limits: { unreadBytes: 1_000 } });
    const slow = await openFrames(small.url);
    slow.socket.pause();
    const requestCount = 3_000;
    for (let n = 0; n < requestCount; n++) slow.send({ n, method: "GET", path: "/v1/cluster" });
    slow.socket.resume();
    // On a busy machine, the node rejects the last requests before it has served the first.
    await until(() => slow.frames.flat().length >= requestCount);
    expect(slow.frames.flat()).toHaveLength(requestCount);
    await small.close();
  });
});

it("a stopping node fails both pending and new WebSocket requests with shutting-down", async () => {
  const stopping = await startServer();
  const busy = await openFrames(stopping.url);
  const [one, two] = [await stopping.openSession(), await stopping.openSession()];
  await busy.request("POST", "/v1/locks/s:acquire", { sessionId: one });
  busy.send({
    n: 900,
    method: "POST",
    path: "/v1/locks/s:acquire",
    body: { sessionId: two, waitMs: 60_000 },
  });
  await until(() => stopping.node.staleView().state.waitingCount === 1);

  const closed = stopping.server.close();
  busy.send({ n: 901, method: "POST", path: "/v1/sessions" });
  const responses = [await busy.responseTo(900), await busy.responseTo(901)];
  await closed;
  stopping.stop();

  expect(responses.map(({ body }) => body["code"])).toEqual(["shutting-down", "shutting-down"]);
});

describe("WebSocket requests to a node that is not the leader", () => {
  const elsewhere: NotLeading = { kind: "not-leader", leader: "n2" };
  let isDeposed = false;
  let moving: ServerFixture;

  beforeAll(async () => {
    moving = await startServer({
      wrap: (node) =>
        delegate(node, {
          notLeading: () => (isDeposed ? elsewhere : undefined),
          read: (reply) => (isDeposed ? reply(elsewhere) : node.read(reply)),
          status: (): NodeStatus => node.status(),
        }),
    });
  });

  afterAll(() => moving.close());

  it("are redirected, then the connection closes with the leader's URL as the reason", async () => {
    isDeposed = false;
    const moved = await openFrames(moving.url);
    isDeposed = true;
    moved.send({ n: 5, method: "GET", path: "/v1/locks/a%20b" });
    expect(await moved.responseTo(5)).toMatchObject({
      status: 307,
      location: "http://127.0.0.1:7401/v1/locks/a%20b",
      body: { code: "not-leader" },
    });
    await until(() => moved.closed() !== undefined);
    expect(moved.closed()).toEqual([4307, "http://127.0.0.1:7401"]);
  });

  it("are redirected individually if the leader's URL is too long for a close frame", async () => {
    const longUrl = `http://${"a".repeat(63)}.${"b".repeat(63)}.example:7400`;
    let isRedirecting = false;
    const node = await startServer({
      http: { urlOf: () => longUrl },
      wrap: (real) =>
        delegate(real, { read: (reply) => (isRedirecting ? reply(elsewhere) : real.read(reply)) }),
    });
    const moved = await openFrames(node.url);
    isRedirecting = true;

    for (let i = 0; i < 2; i++)
      expect(await moved.request("GET", "/v1/locks/a")).toMatchObject({
        status: 307,
        location: `${longUrl}/v1/locks/a`,
      });

    await node.close();
  });

  it("are redirected at the handshake for a new connection", async () => {
    isDeposed = true;
    const text = "GET /v1/connect HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade, close\r\n";
    const key = "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
    const { port } = moving.server;
    const response = await rawConnection(port, `${text}Upgrade: websocket\r\n${key}\r\n`).receive();
    expect(response).toMatch(/^HTTP\/1.1 307 /);
    expect(response.toLowerCase()).toContain("location: http://127.0.0.1:7401/v1/connect\r\n");
  });
});

describe("an HTTP request with an Upgrade header that the server does not act on", () => {
  it("is served normally, including its body", async () => {
    const body = JSON.stringify({ sessionId: "upgraded-session" });
    const head = "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade, HTTP2-Settings\r\n";
    const upgrade = "Upgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQAoAAAAAIAAAAA\r\n";
    const rest = `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
    const connection = rawConnection(server.server.port, head + upgrade + rest);
    const isComplete = (text: string): boolean => text.includes("upgraded-session");
    expect(await connection.receive(isComplete)).toMatch(/^HTTP\/1.1 201 /);
    connection.socket.write("GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n");
    expect(await connection.receive()).toContain('{"status":"ok"}');
  });

  it("is served when its body arrives after the headers, as with Java's HTTP client", async () => {
    const body = JSON.stringify({ sessionId: "upgraded-slowly-1" });
    const head = "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade, close\r\n";
    const rest = `Upgrade: h2c\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n`;
    const connection = rawConnection(server.server.port, head + rest);
    // Once a later request completes, the node has read these headers.
    await client.request("GET", "/v1/cluster");
    connection.socket.write(body);

    expect(await connection.receive()).toMatch(/^HTTP\/1.1 201 /);
  });

  it.each([
    ["Content-Length: 5", "hello"],
    ["Transfer-Encoding: chunked", "5\r\nhello\r\n0\r\n\r\n"],
  ])("is rejected if it is a WebSocket handshake with a body (%s)", async (length, body) => {
    const key = "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
    const head = `GET /v1/connect HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade, close\r\n${key}`;
    const type = "Upgrade: websocket\r\nContent-Type: application/json\r\n";
    const connection = rawConnection(server.server.port, `${head}${type}${length}\r\n\r\n`);
    await client.request("GET", "/v1/cluster");
    connection.socket.write(body);

    expect(await connection.receive()).toMatch(/^HTTP\/1.1 4\d\d /);
    expect((await client.request("GET", "/v1/cluster")).status).toBe(200);
  });

  it.each([
    ["", "", ["200", "200"]],
    // By default Node.js keeps only the first 1,000 headers. In this request, Content-Length comes after that
    // limit.
    ["a:\r\n".repeat(1_200), "DELETE /v1/claims/none HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", ["200", "400"]],
  ])(
    "may be pipelined behind another request, and cannot smuggle a request in its body",
    async (headers, body, statuses) => {
      const first = "GET /v1/locks/a HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";
      const requestLine = body === "" ? "GET /v1/locks/b" : "POST /v1/sessions";
      const length = `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n`;
      const head = `${requestLine} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n`;
      const { receive: readResponse } = rawConnection(
        server.server.port,
        `${first}${head}${headers}${length}\r\n${body}`,
      );
      const statusesIn = (text: string): readonly string[] =>
        [...text.matchAll(/HTTP\/1.1 (\d+)/g)].map(([, status = ""]) => status);

      const text = await readResponse((received) => statusesIn(received).length >= 2);

      expect(statusesIn(text)).toEqual(statuses);
    },
  );

  it("is served when it is a GET from curl --http2", async () => {
    const head = "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nUser-Agent: curl/8.14.1\r\nAccept: */*\r\n";
    const upgrade =
      "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQAoAAAAAIAAAAA\r\n";
    const { receive: readResponse } = rawConnection(server.server.port, `${head}${upgrade}\r\n`);

    expect(await readResponse((text) => text.includes("}"))).toContain('"ok"');
  });
});
