/**
 * Fuzzes the server over raw sockets. Inputs include random bytes, incorrect chunk sizes and lengths, and
 * mutated, truncated, duplicated or pipelined requests. The node must keep running, never respond with 500,
 * and never execute a request smuggled in a body. Set `TEST_SEED` to replay a run. On failure, the test
 * prints the bytes that it sent.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { errorCodes } from "../../../../src/api/errors.ts";
import { createPrng, type Prng } from "../../../../src/base/prng.ts";
import { scaled } from "../../../support/scale.ts";
import { testSeed as seed } from "../../../support/seed.ts";
import { until } from "../../../support/wait.ts";
import { rawConnection, type ServerFixture, startServer } from "../harness.ts";

const concurrency = 40;
const session = "a-session-of-mine";
const bugs: unknown[] = [];
const statuses = new Map<number, number>();
let inputs = 0;
let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({
    limits: { headersMs: 100, requestMs: 150, checkMs: 20, stalledMs: 1_000 },
    http: { connections: 1_000, internalError: (error) => bugs.push(error) },
  });
  await server.request("POST", "/v1/sessions", { sessionId: session, ttlMs: 86_400_000 });
});

afterAll(async () => {
  console.log(`hostile inputs over sockets: ${inputs} (seed ${seed})`);
  expect(bugs).toEqual([]);
  expect((await server.request("GET", "/readyz")).status).toBe(200);
  await server.close();
});

/**
 * Sends the bytes and collects the output until the server closes the connection. Gives up after 1.5 s,
 * because a long poll keeps the connection open.
 */
async function send(bytes: Buffer, isHalfClosed: boolean): Promise<string> {
  inputs++;
  const connection = rawConnection(server.server.port, "");
  if (isHalfClosed) connection.socket.end(bytes);
  else connection.socket.write(bytes);
  const timeout = setTimeout(() => connection.socket.destroy(), 1_500);
  const received = await connection.receive();
  clearTimeout(timeout);
  return received;
}

/** Checks that no response is a 500 and that every error code is in the catalog. */
function check(received: string, bytes: Buffer): void {
  for (const [, text] of received.matchAll(/^HTTP\/1\.1 (\d{3}) /gm)) {
    const status = Number(text);
    statuses.set(status, (statuses.get(status) ?? 0) + 1);
    if (status === 500)
      throw new Error(`TEST_SEED=${seed}: 500 to ${bytes.toString("latin1").slice(0, 2_000)}`);
  }
  for (const [, code = ""] of received.matchAll(
    /"type":"urn:holdfast:error:[a-z-]+".*?"code":"([a-z-]+)"/g,
  )) {
    expect(errorCodes).toContain(code);
  }
  // If the server sends anything, it must start with an HTTP status line.
  if (received !== "") expect(received.slice(0, 9)).toBe("HTTP/1.1 ");
}

async function sendAll(
  count: number,
  generate: (i: number) => readonly [bytes: Buffer, isHalfClosed: boolean],
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) {
      const [bytes, isHalfClosed] = generate(next++);
      check(await send(bytes, isHalfClosed), bytes);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}

function formatRequest(method: string, target: string, body?: object, headers = ""): string {
  const json = body === undefined ? "" : JSON.stringify(body);
  const length =
    body === undefined ? "" : `Content-Type: application/json\r\nContent-Length: ${json.length}\r\n`;
  return `${method} ${target} HTTP/1.1\r\nHost: 127.0.0.1\r\nHoldfast-Session: ${session}\r\n${headers}${length}\r\n${json}`;
}

const validRequests: readonly string[] = [
  formatRequest("GET", "/livez"),
  formatRequest("GET", "/openapi.json"),
  formatRequest("POST", "/v1/sessions", { label: "x", metadata: { a: "b" } }),
  formatRequest("POST", `/v1/sessions/${session}:keepalive`, { seen: 0 }),
  formatRequest("GET", "/v1/sessions?limit=2"),
  formatRequest("POST", "/v1/locks/a%2Fb:c:acquire", {
    claimId: "c-1",
    mode: "shared",
    waitMs: 5,
    pollMs: 0,
  }),
  formatRequest("POST", "/v1/claims", {
    claimId: "c-2",
    resources: [{ semaphore: "p", permits: 1, capacity: 2 }],
    pollMs: 0,
  }),
  formatRequest("GET", "/v1/claims/c-1?pollMs=0"),
  formatRequest("DELETE", "/v1/claims/c-1"),
  formatRequest("POST", "/v1/claims/c-2:shrink", { permits: 1 }),
  formatRequest("GET", "/v1/locks?prefix=a&state=held&limit=3"),
  formatRequest("GET", "/v1/locks/x?consistency=stale"),
  formatRequest("PUT", "/v1/semaphores/pool", { capacity: 3 }),
  formatRequest("DELETE", "/v1/semaphores/pool"),
  formatRequest("POST", "/v1/sequencers:check", { sequencers: ["hf1.YQ.00000000"] }),
  formatRequest("POST", "/v1/batch", {
    operations: [
      { op: "get", claimId: "c-1" },
      { op: "keepalive", sessionId: session },
    ],
  }),
  formatRequest("GET", "/v1/cluster/settings"),
  formatRequest("PATCH", "/v1/locks/x"),
  formatRequest("POST", "/v1/cluster:transfer-leadership", { to: "n1" }),
  "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\n{}\r\n0\r\nT: x\r\n\r\n",
];

const fragments = [
  "\r\n",
  "\n",
  "\r",
  "\0",
  " ",
  "\t",
  ":",
  "/",
  "%",
  "#",
  "?",
  "\xff",
  "\x80",
  "é",
  "HTTP/1.0",
  "HTTP/2.0",
  "HTTP/1.1 200 OK\r\n",
  "Host: y\r\n",
  "Content-Length: 5\r\n",
  "Content-Length: 0\r\n",
  "Transfer-Encoding: chunked\r\n",
  "Connection: close\r\n",
  "Connection: upgrade\r\nUpgrade: h2c\r\n",
  "Expect: 100-continue\r\n",
  "http://evil:1",
  "//evil",
  "ffffffffffffffff\r\n",
  "0\r\n\r\n",
  "-1\r\n",
  "{}",
  '{"a":',
  "[[[[",
  '"__proto__":1,',
  "Holdfast-Session: other-session-id\r\n",
  "Content-Encoding: gzip\r\n",
  "X: y\r\n z\r\n",
  "1e309",
  "A".repeat(300),
];

function mutate(random: Prng): Buffer {
  if (random.chance(0.1)) {
    return Buffer.from(Array.from({ length: random.between(0, 300) }, () => random.between(0, 255)));
  }
  let bytes = Buffer.from(
    Array.from({ length: random.chance(0.3) ? random.between(2, 6) : 1 }, () =>
      random.pick(validRequests),
    ).join(""),
    "latin1",
  );
  for (let n = random.between(0, 4); n > 0; n--) {
    const at = random.between(0, bytes.length);
    const to = Math.min(bytes.length, at + random.between(0, 20));
    const kind = random.between(0, 4);
    const middle =
      kind === 0
        ? Buffer.from(random.pick(fragments), "latin1")
        : kind === 1
          ? Buffer.alloc(0)
          : kind === 2
            ? Buffer.concat([bytes.subarray(at, to), bytes.subarray(at, to)])
            : Buffer.from(bytes.subarray(at, to)).map((byte) =>
                random.chance(0.3) ? byte ^ (1 << random.between(0, 7)) : byte,
              );
    bytes = Buffer.concat([bytes.subarray(0, at), middle, bytes.subarray(to)]);
  }
  return random.chance(0.1) ? bytes.subarray(0, random.between(0, bytes.length)) : bytes;
}

describe("fuzzed input over a socket", () => {
  it("gets a documented error or a closed connection, and the node keeps running", {
    timeout: 120_000,
  }, async () => {
    const random = createPrng(seed, "sockets");
    const last = formatRequest("GET", "/livez", undefined, "Connection: close\r\n");
    // Send the valid requests one at a time so that none of them times out. On a busy machine, concurrent
    // requests often time out.
    for (const request of validRequests) {
      const bytes = Buffer.from(request + last, "latin1");
      check(await send(bytes, false), bytes);
    }
    for (const status of [200, 201, 405]) expect([status, statuses.has(status)]).toEqual([status, true]);

    await sendAll(scaled(6_000), () => {
      const bytes = mutate(random);
      // Append a `Connection: close` request. The server then responds to all earlier complete requests
      // before closing the connection.
      const isHalfClosed = random.chance(0.5);
      return [isHalfClosed ? bytes : Buffer.concat([bytes, Buffer.from(last)]), isHalfClosed];
    });

    expect(inputs).toBeGreaterThanOrEqual(scaled(6_000));
    expect(statuses.get(400)).toBeGreaterThan(scaled(600));
  });
});

describe("a request smuggled in another request's body", () => {
  const hidden = formatRequest("POST", "/v1/sessions", { sessionId: "smuggled-session-1" });
  const lengths = (length: number): readonly string[] => [
    `Content-Length: ${length}\r\n`,
    `Content-Length: +${length}\r\n`,
    `Content-Length: 0${length}\r\n`,
    `Content-Length: ${length}, ${length}\r\n`,
    `Content-Length: 0x${length.toString(16)}\r\n`,
    `Content-Length : ${length}\r\n`,
    `Content-Length:\t${length}\r\n`,
    `Content-Length: ${length}\r\nContent-Length: ${length}\r\n`,
    `Content-Length: ${length}\r\nContent-Length: 0\r\n`,
    `content-length: ${length}\r\nCONTENT-LENGTH: 5\r\n`,
    `X: y\r\n Content-Length: 0\r\nContent-Length: ${length}\r\n`,
  ];
  const encodings = [
    "",
    "Transfer-Encoding: chunked\r\n",
    "Transfer-Encoding : chunked\r\n",
    "Transfer-Encoding:\tchunked\r\n",
    "Transfer-Encoding:chunked\r\n",
    "Transfer-Encoding: xchunked\r\n",
    "Transfer-Encoding: chunked, identity\r\n",
    "Transfer-Encoding: identity, chunked\r\n",
    "Transfer-Encoding: identity\r\nTransfer-Encoding: chunked\r\n",
    "Transfer-Encoding: CHUNKED\r\n",
    "Transfer-Encoding: \x0bchunked\r\n",
    'Transfer-Encoding: "chunked"\r\n',
    " Transfer-Encoding: chunked\r\n",
    "X: y\r\n Transfer-Encoding: chunked\r\n",
    "Transfer_Encoding: chunked\r\n",
    "TE: chunked\r\n",
    "Transfer-Encoding: chunked\nX: y\r\n",
  ];

  it("is never executed, for any combination of Content-Length and Transfer-Encoding", async () => {
    const cases: Buffer[] = [];
    for (const before of ["0\r\n\r\n", "", "1\r\nZ\r\n0\r\n\r\n", "0;a\r\n\r\n", "\r\n"]) {
      const body = before + hidden;
      for (const length of lengths(body.length)) {
        for (const encoding of encodings) {
          for (const headers of [length + encoding, encoding + length]) {
            cases.push(
              Buffer.from(
                `POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n${headers}\r\n${body}`,
                "latin1",
              ),
            );
          }
        }
      }
    }

    await sendAll(cases.length, (i) => [cases[i] as Buffer, true]);

    const { sessions, tombstones } = server.node.staleView().state;
    expect(cases.length).toBeGreaterThan(1_500);
    expect([sessions.has("smuggled-session-1"), tombstones.has("smuggled-session-1")]).toEqual([
      false,
      false,
    ]);
  });

  it("is executed when pipelined as a separate request (positive control)", async () => {
    const own = formatRequest("POST", "/v1/sessions", { sessionId: "pipelined-session-1" });
    // Use the default timeouts, so that a busy machine is not mistaken for a slow client.
    const lenient = await startServer();

    const connection = rawConnection(lenient.server.port, formatRequest("GET", "/livez") + own);
    connection.socket.end();
    await connection.receive();
    const { sessions } = lenient.node.staleView().state;
    await until(() => sessions.has("pipelined-session-1"));

    await lenient.close();
  });

  it("is not executed when it is in the ignored body of a GET", async () => {
    const bytes = Buffer.from(
      `GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: ${hidden.length}\r\nConnection: close\r\n\r\n${hidden}`,
    );

    check(await send(bytes, false), bytes);

    expect(server.node.staleView().state.sessions.has("smuggled-session-1")).toBe(false);
  });
});

describe("malformed chunked encoding", () => {
  const head =
    "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n";
  it.each([
    ["an overflowing chunk size", "fffffffffffffffff\r\n{}\r\n0\r\n\r\n"],
    ["a negative chunk size", "-2\r\n{}\r\n0\r\n\r\n"],
    ["a chunk size with a plus sign", "+2\r\n{}\r\n0\r\n\r\n"],
    ["a chunk size with a 0x prefix", "0x2\r\n{}\r\n0\r\n\r\n"],
    ["a chunk longer than its declared size", "2\r\n{}{}\r\n0\r\n\r\n"],
    ["no line break after the chunk size", "2{}\r\n0\r\n\r\n"],
    ["an oversized chunk extension", `2;${"a".repeat(20_000)}\r\n{}\r\n0\r\n\r\n`],
    ["bare line feeds", "2\n{}\n0\n\n"],
    ["a NUL in a chunk extension", "2;\0\r\n{}\r\n0\r\n\r\n"],
  ])("with %s opens no session", async (_what, body) => {
    // Compare IDs, not counts: sessions from other tests may end in the meantime.
    const before = new Set(server.node.staleView().state.sessions.keys());
    const bytes = Buffer.from(head + body, "latin1");

    const received = await send(bytes, false);

    check(received, bytes);
    expect(received).not.toContain("HTTP/1.1 2");
    const opened = [...server.node.staleView().state.sessions.keys()].filter((id) => !before.has(id));
    expect(opened).toEqual([]);
  });

  it("is rejected once many tiny chunks exceed the body size limit", async () => {
    const lenient = await startServer();
    const chunks = `${head}${"1\r\n \r\n".repeat(70_000)}0\r\n\r\n`;

    const connection = rawConnection(lenient.server.port, chunks);
    const statusLine = "413 Payload Too Large";
    expect(await connection.receive((received) => received.includes(statusLine))).toContain(statusLine);
    connection.socket.destroy();
    await lenient.close();
  });
});
