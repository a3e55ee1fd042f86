/**
 * Table-driven tests of bad input to the HTTP listener. Each test checks the response and verifies that the
 * node keeps serving. The tests use raw sockets and short timeouts, and never assert on how long a timeout
 * takes.
 */
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { until } from "../../../support/wait.ts";
import { type RawConnection, rawConnection, type ServerFixture, startServer } from "../harness.ts";

let server: ServerFixture;
let open: RawConnection[] = [];

beforeAll(async () => {
  server = await startServer({
    limits: { silentMs: 300, headersMs: 300, requestMs: 600, checkMs: 20 },
  });
});

afterAll(() => server.close());

afterEach(async () => {
  for (const { socket } of open) socket.destroy();
  await until(() => open.every(({ socket }) => socket.destroyed));
  open = [];
});

function raw(text: string): RawConnection {
  const connection = rawConnection(server.server.port, text);
  open.push(connection);
  return connection;
}

function post(path: string, body: string, headers = "Content-Type: application/json\r\n"): string {
  return `POST ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n${headers}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
}

/** Parses a single HTTP response. */
function parse(text: string): {
  readonly status: number;
  readonly head: string;
  readonly body: { code: string };
} {
  const [head = "", body = "{}"] = text.split("\r\n\r\n");
  return { status: Number(head.split(" ")[1]), head: head.toLowerCase(), body: JSON.parse(body) };
}

/** Returns true once a response with a Content-Length has arrived in full. */
function isComplete(text: string): boolean {
  const [head, body] = text.split("\r\n\r\n");
  const length = /content-length: (\d+)/i.exec(head ?? "")?.[1];
  return length !== undefined && Buffer.byteLength(body ?? "", "latin1") >= Number(length);
}

/** Opens a session with large metadata directly on the node, without using a connection. */
function openDirectly({ node }: ServerFixture, i: number): Promise<void> {
  return new Promise((resolve) =>
    node.propose(
      {
        kind: "open-session",
        sessionId: `direct-session-${i}`,
        sessionRef: i.toString(16).padStart(16, "0"),
        ttlMs: 60_000,
        lockDelayMs: undefined,
        label: "",
        metadata: [["a", "x".repeat(4_000)]],
      },
      () => resolve(),
    ),
  );
}

async function isServing(): Promise<boolean> {
  return (await server.request("GET", "/livez", undefined, { connection: "close" })).status === 200;
}

describe("malformed HTTP", () => {
  it.each([
    ["binary garbage", "\u0000\u0001\u0002 garbage\r\n\r\n"],
    ["a TLS handshake", "\u0016\u0003\u0001\u0002\u0000\u0001\u0000\u0001\u00fc\u0003\u0003"],
    ["an HTTP/2 preface", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"],
    ["a header without a colon", "GET /livez HTTP/1.1\r\nHost x\r\n\r\n"],
    ["a space before the colon", "GET /livez HTTP/1.1\r\nHost : x\r\n\r\n"],
    ["a NUL in a header", "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nA: b\u0000c\r\n\r\n"],
    ["an unknown version", "GET /livez HTTP/9.9\r\nHost: 127.0.0.1\r\n\r\n"],
    [
      "a negative Content-Length",
      "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: -1\r\n\r\n",
    ],
    [
      "two Content-Length headers",
      "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\n{}",
    ],
    [
      "both Content-Length and chunked encoding (request smuggling)",
      "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n" +
        "Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n",
    ],
    [
      "an unknown Transfer-Encoding",
      "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nTransfer-Encoding: xchunked\r\n\r\n{}",
    ],
    [
      "an invalid chunk size",
      "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
    ],
  ])("with %s gets a single 400, then the connection closes", async (_what, bytes) => {
    const { status, head, body } = parse(await raw(bytes).receive());

    expect([status, body.code]).toEqual([400, "bad-request"]);
    expect(head).toContain("content-type: application/problem+json");
    expect(head).toContain("holdfast-node: n1");
    expect(head).toContain("connection: close");
    expect(await isServing()).toBe(true);
  });

  it("without a Host header gets 400", async () => {
    const { status } = parse(await raw("GET /livez HTTP/1.1\r\n\r\n").receive(isComplete));

    expect(status).toBe(400);
  });

  it("with two Host headers gets 400, because a proxy may have used the other one", async () => {
    const { status, body } = parse(
      await raw("GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nHost: y\r\n\r\n").receive(isComplete),
    );

    expect([status, body.code]).toEqual([400, "bad-request"]);
  });

  it.each(["/v1/locks/a#b", "/v1/locks/a#b:acquire", "/v1/locks?prefix=a#b"])(
    "with a raw # in %s gets 400, because a redirect would truncate the name",
    async (path) => {
      const { status, body } = parse(
        await raw(`GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`).receive(isComplete),
      );

      expect([status, body.code]).toEqual([400, "bad-request"]);
    },
  );

  it("with more than 24 KiB of headers gets 431", async () => {
    const { status, body } = parse(
      await raw(`GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nA: ${"a".repeat(25_000)}\r\n\r\n`).receive(),
    );

    expect([status, body.code]).toEqual([431, "headers-too-large"]);
  });

  it("with a URL over 4,096 characters gets 414", async () => {
    const { status, body } = parse(
      await raw(`GET /v1/locks/${"a".repeat(5_000)} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`).receive(isComplete),
    );

    expect([status, body.code]).toEqual([414, "uri-too-long"]);
  });

  it("with raw non-ASCII bytes in the URL gets 400", async () => {
    const connection = raw("");
    connection.socket.write(Buffer.from("GET /v1/locks/é HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", "utf8"));

    expect(parse(await connection.receive(isComplete)).status).toBe(400);
  });

  it("in the same packet as a valid request does not cause a 400 for the valid request", async () => {
    const sessionId = "behind-garbage-01";
    const connection = raw(`${post("/v1/sessions", JSON.stringify({ sessionId }))}\u0000 garbage\r\n\r\n`);
    const text = await connection.receive();

    // The outcome is unknown, and a 400 would imply that the request had no effect.
    expect(text).not.toContain("400");
    expect(await isServing()).toBe(true);
  });

  it("pipelined behind a long poll closes the connection without a response", async () => {
    const sessionId = await server.openSession();
    await server.request("POST", "/v1/locks/behind:acquire", { sessionId });
    const body = JSON.stringify({ sessionId, claimId: "held-request", waitMs: 60_000 });
    const connection = raw(post("/v1/locks/behind:acquire", body));
    const { state } = server.node.staleView();
    await until(() => state.claims.get("held-request")?.state === "waiting");

    connection.socket.write("\u0000 garbage\r\n\r\n");

    expect(await connection.receive()).toBe("");
    await until(() => state.claims.get("held-request")?.state === "ended");
  });
});

describe("slow requests", () => {
  it.each([
    ["stall in the headers", "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nA: "],
    [
      "stall in the body",
      "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: 50\r\n\r\n{",
    ],
    [
      "stall in a chunk",
      "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n{",
    ],
  ])("that %s get 408, then the connection closes", async (_what, bytes) => {
    const { status, head, body } = parse(await raw(bytes).receive());

    expect([status, body.code]).toEqual([408, "request-timeout"]);
    expect(head).toContain("connection: close");
  });

  it("that never send a byte are disconnected without a response, because the protocol is unknown", async () => {
    expect(await raw("").receive()).toBe("");
  });

  it("that trickle in still time out, because new bytes do not extend the deadline", async () => {
    const connection = raw("GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nA: ");
    const trickle = setInterval(() => connection.socket.write("a"), 20);

    const { status } = parse(await connection.receive());
    clearInterval(trickle);

    expect(status).toBe(408);
  });

  it("whose responses are never read are disconnected, so that they cannot pin memory", async () => {
    // With a limit of one connection, a new request succeeds only after the stalled connection is closed.
    const slow = await startServer({ limits: { stalledMs: 300 }, http: { connections: 1 } });
    for (let i = 0; i < 300; i++) await openDirectly(slow, i);
    const connection = rawConnection(slow.server.port, "");
    connection.socket.pause();
    // Each response exceeds 1 MB, so together they overflow the socket buffers on both ends.
    connection.socket.write("GET /v1/sessions?limit=1000 HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".repeat(20));
    await until(() => connection.socket.bytesWritten > 0);

    const served = async (): Promise<boolean> =>
      slow
        .request("GET", "/v1/cluster", undefined, { connection: "close" })
        .then(({ status }) => status === 200);
    while (!(await served()));

    connection.socket.destroy();
    await slow.close();
  });

  it("that have arrived in full may long-poll beyond the request timeout", async () => {
    const sessionId = await server.openSession();
    await server.request("POST", "/v1/locks/held-long:acquire", { sessionId });
    const body = JSON.stringify({ sessionId, claimId: "held-long", waitMs: 60_000, pollMs: 1_500 });
    const connection = raw(post("/v1/locks/held-long:acquire", body));
    // Wait until the server closes a silent connection. This proves that the timeout has elapsed on the
    // server's own clock.
    const silent = raw("");
    await silent.receive();

    expect(parse(await connection.receive(isComplete)).status).toBe(202);
  });
});

describe("HTTP request validation", () => {
  const text = "Content-Type: text/plain\r\n";
  const charset = "Content-Type: application/json; charset=utf-8\r\n";
  it.each([
    ["invalid JSON", post("/v1/sessions", "{"), 400, "bad-request"],
    ["two JSON documents", post("/v1/sessions", "{}{}"), 400, "bad-request"],
    ["a poisoned prototype", post("/v1/sessions", '{"__proto__":{"a":1}}'), 400, "bad-request"],
    [
      "a poisoned constructor",
      post("/v1/sessions", '{"constructor":{"prototype":{"a":1}}}'),
      400,
      "bad-request",
    ],
    [
      "a poisoned prototype in metadata",
      post("/v1/sessions", '{"metadata":{"__proto__":"x"}}'),
      400,
      "bad-request",
    ],
    ["a null body", post("/v1/sessions", "null"), 422, "invalid"],
    ["an array body", post("/v1/sessions", "[]"), 422, "invalid"],
    ["a number body", post("/v1/sessions", "7"), 422, "invalid"],
    ["an unknown field", post("/v1/sessions", '{"tllMs":1}'), 422, "invalid"],
    [
      "arrays nested 30,000 deep",
      post("/v1/sessions", "[".repeat(30_000) + "]".repeat(30_000)),
      422,
      "invalid",
    ],
    [
      "objects nested 9,000 deep",
      post("/v1/sessions", '{"a":'.repeat(9_000) + "1" + "}".repeat(9_000)),
      422,
      "invalid",
    ],
    ["5,000 unknown fields", post("/v1/sessions", JSON.stringify(manyFields(5_000))), 422, "invalid"],
    [
      "a body just over the size limit",
      post("/v1/sessions", `{"label":"${"x".repeat(70_000)}"}`),
      413,
      "too-large",
    ],
    ["a 2 MB body", post("/v1/sessions", "x".repeat(2_000_000)), 413, "too-large"],
    ["a text/plain body", post("/v1/sessions", "{}", text), 415, "unsupported-media-type"],
    ["a missing Content-Type", post("/v1/sessions", "{}", ""), 415, "unsupported-media-type"],
    [
      "a malformed Content-Type",
      post("/v1/sessions", "{}", "Content-Type: ;;;\r\n"),
      415,
      "unsupported-media-type",
    ],
    [
      "a form-encoded body",
      post("/v1/sessions", "a=b", "Content-Type: application/x-www-form-urlencoded\r\n"),
      415,
      "unsupported-media-type",
    ],
    ["an explicit UTF-8 charset", post("/v1/sessions", "{}", charset), 201, undefined],
    ["a body for an unknown route", post("/nowhere", "{}", text), 404, "not-found"],
    ["a body for an unknown verb", post("/v1/locks/a:b", "x".repeat(100_000), text), 404, "not-found"],
    ["an unknown method", "BREW /v1/locks/a HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", 400, "bad-request"],
    [
      "a method that the path does not support",
      "PROPFIND /v1/locks/a HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n",
      405,
      "method-not-allowed",
    ],
  ])("returns the expected status for %s", async (_what, bytes, status, code) => {
    const response = parse(await raw(bytes).receive(isComplete));

    expect([response.status, response.body.code]).toEqual([status, code]);
    expect(await isServing()).toBe(true);
  });

  it("rejects an oversized body while it is still arriving, and keeps the connection usable", async () => {
    const large = post("/v1/sessions", "x".repeat(2_000_000));
    const connection = raw(large.slice(0, 100_000));
    await connection.receive((received) => received.includes("too-large"));

    connection.socket.write(large.slice(100_000) + post("/v1/sessions", "{}"));

    const text = await connection.receive((received) => received.includes("201 Created"));
    expect(text).toMatch(/^HTTP\/1\.1 413 [^]*HTTP\/1\.1 201 /);
  });

  it("delivers the 413 for an oversized body even with Connection: close", async () => {
    const large = post(
      "/v1/sessions",
      "x".repeat(2_000_000),
      "Content-Type: application/json\r\nConnection: close\r\n",
    );
    const connection = raw(large.slice(0, 100_000));
    const isServed = await isServing();

    connection.socket.write(large.slice(100_000));

    expect(isServed).toBe(true);
    expect(await connection.receive()).toMatch(/^HTTP\/1\.1 413 [^]*too-large/);
  });

  it("rejects a body with invalid UTF-8 instead of repairing it", async () => {
    const connection = raw("");
    const body = Buffer.from('{"label":"caf\xe9"}', "latin1");
    connection.socket.write(
      `POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n`,
    );
    connection.socket.write(body);

    const { status, body: problem } = parse(await connection.receive(isComplete));
    expect([status, problem.code]).toEqual([400, "bad-request"]);
  });

  it("still serves the next request on a connection after rejecting a body", async () => {
    const rejected = [post("/v1/sessions", "[]"), post("/nowhere", "{}"), post("/v1/locks/a", "{", "")];
    const connection = raw(rejected.join("") + post("/v1/sessions", "{}"));

    const text = await connection.receive((received) => received.includes("201 Created"));

    expect(text.match(/HTTP\/1\.1 \d{3}/g)?.map((line) => line.slice(-3))).toEqual([
      "422",
      "404",
      "404",
      "201",
    ]);
  });

  it("closes the connection after an unparsable body, because the end of the body cannot be determined", async () => {
    const text = await raw(post("/v1/sessions", "{") + post("/v1/sessions", "{}")).receive();

    expect(text.match(/HTTP\/1\.1 \d{3}/g)).toEqual(["HTTP/1.1 400"]);
  });

  it("ignores an unknown Expect header", async () => {
    const { status } = parse(
      await raw("GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nExpect: 200-ok\r\n\r\n").receive(isComplete),
    );

    expect(status).toBe(200);
  });
});

function manyFields(count: number): Record<string, number> {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`f${i}`, i]));
}

describe("connection limits", () => {
  it("evict the oldest silent connection, so that such connections cannot lock out other clients", async () => {
    const connections = 4;
    const small = await startServer({ http: { connections } });
    const served = rawConnection(small.server.port, "GET /v1/cluster HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
    await served.receive(isComplete);
    const silentMax = connections + 256 - 1;
    const silent = Array.from({ length: silentMax + 9 }, () => rawConnection(small.server.port, ""));
    await until(() => silent.filter(({ socket }) => socket.destroyed).length === 9);

    const { status } = await small.request("POST", "/v1/sessions", {});
    const before = served.received().length;
    served.socket.write("GET /readyz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
    const text = await served.receive((received) => isComplete(received.slice(before)));

    expect(status).toBe(201);
    expect(parse(text.slice(before)).status).toBe(200);
    expect(small.server.connections).toBe(connections + 256);
    await small.close();
  });

  it("cap the pipelined requests in flight on one connection", async () => {
    const sessionId = await server.openSession();
    await server.request("POST", "/v1/locks/many:acquire", { sessionId });
    const body = (i: number): string => JSON.stringify({ sessionId, claimId: `many-${i}`, waitMs: 60_000 });
    const requests = Array.from({ length: 70 }, (_, i) => post("/v1/locks/many:acquire", body(i)));
    const connection = raw(requests.join(""));
    const { state } = server.node.staleView();

    await until(() => state.claims.get("many-63")?.state === "waiting");
    await server.openSession();

    expect(state.claims.get("many-64")).toBeUndefined();
    connection.socket.destroy();
    // Check this test's claims individually, because claims from other tests may still be waiting.
    const hasEnded = (_: unknown, i: number): boolean => state.claims.get(`many-${i}`)?.state === "ended";
    await until(() => Array.from({ length: 64 }).every(hasEnded));
  });
});
