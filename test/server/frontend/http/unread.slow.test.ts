/**
 * Tests a client that sends many requests and reads no responses. The node builds only a few full responses
 * and rejects the remaining requests with a short error. This applies to every request type and protocol.
 */
import { connect } from "node:net";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openFrames } from "../frame-client.ts";
import { type Json, type ServerFixture, startServer } from "../harness.ts";

/**
 * The node's response budget per connection. The kernel's socket buffers hold additional bytes on top of
 * this.
 */
const responseBytes = 1_000_000;
const kernelBytes = 12_000_000;
const requestCount = 200;
const waitMs = 100;
/** Six times as long once JSON-escaped. */
const metadata = { a: "\u0001".repeat(4_000) };

let server: ServerFixture;
let sessionId: string;
const reached: string[] = [];

beforeAll(async () => {
  server = await startServer({
    limits: { unreadBytes: 100_000, responseBytes },
    http: { onLimit: (_, limit) => void reached.push(limit) },
  });
  sessionId = await server.openSession({ ttlMs: 600_000 });
  const share = { op: "acquire", sessionId, lock: "held", mode: "shared", metadata };
  for (let i = 0; i < 3; i++)
    await server.request("POST", "/v1/batch", { operations: Array(20).fill(share) });
  const resources = Array.from({ length: 64 }, (_, i) => ({ lock: `${i}`.padEnd(500, "x") }));
  await server.request("POST", "/v1/claims", { sessionId, claimId: "wide", owner: "o", resources });
});

afterAll(() => server.close());

interface Request {
  readonly method: string;
  readonly path: string;
  readonly body?: object;
}

const requests: Readonly<Record<string, () => Request>> = {
  "reads of a lock with many holders": () => ({ method: "GET", path: "/v1/locks/held" }),
  "lock listings": () => ({ method: "GET", path: "/v1/locks?limit=1000" }),
  "reads of a multi-lock claim": () => ({ method: "GET", path: "/v1/claims/wide" }),
  "listings of a session's claims": () => ({ method: "GET", path: `/v1/sessions/${sessionId}/claims` }),
  "failing try-locks": () => ({
    method: "POST",
    path: "/v1/locks/held:acquire",
    body: { sessionId },
  }),
  "acquires that time out": () => ({
    method: "POST",
    path: "/v1/locks/held:acquire",
    body: { sessionId, waitMs },
  }),
  "acquires of a lock that the owner already holds": () => ({
    method: "POST",
    path: `/v1/locks/${"0".padEnd(500, "x")}:acquire`,
    body: { sessionId, owner: "o" },
  }),
  "batches of claim reads": () => ({
    method: "POST",
    path: "/v1/batch",
    body: { operations: Array(20).fill({ op: "get", claimId: "wide" }) },
  }),
};

/**
 * Resolves once the node has handled all earlier requests. The function waits, then sends new requests that
 * queue behind the earlier ones.
 */
async function allDone(): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, 2 * waitMs));
  // A request that a long queue rejects has not waited behind anything.
  for (let served = 0; served < 4; )
    if ((await server.request("GET", "/v1/locks/free")).status === 200) served++;
}

/**
 * Checks that the total response size is bounded. Some requests, but not all, must have been rejected for
 * exceeding the connection's response budget.
 */
function expectBoundedOutput(responses: readonly { readonly status: number; readonly body: Json }[]): void {
  const rejected = responses.filter(({ body }) => body["reason"] === "connection" || isIndeterminate(body));
  const lengths = responses.map(({ body }) => JSON.stringify(body).length);
  expect(responses).toHaveLength(requestCount);
  expect(rejected.length).toBeGreaterThan(0);
  expect(rejected.length).toBeLessThan(requestCount);
  expect(lengths.reduce((a, b) => a + b)).toBeLessThan(responseBytes + kernelBytes);
}

function isIndeterminate({ code }: Json): boolean {
  return code === "indeterminate";
}

describe.each(Object.entries(requests))(
  "a burst of %s from a client that does not read its responses",
  (_name, createRequest) => {
    it("produces a bounded amount of output over WebSocket", async () => {
      const client = await openFrames(server.url);
      client.socket.pause();
      reached.length = 0;

      // Use few frames, because the node stops reading from a client that does not read.
      const numbered = Array.from({ length: requestCount }, (_, n) => ({ n, ...createRequest() }));
      for (let i = 0; i < requestCount; i += 50) client.send(numbered.slice(i, i + 50));
      await allDone();
      client.socket.resume();
      const responses = await Promise.all(
        Array.from({ length: requestCount }, (_, n) => client.responseTo(n)),
      );
      const afterwards = await client.request("GET", "/v1/locks/free");
      client.socket.terminate();

      expectBoundedOutput(responses);
      expect(reached).toContain("connection");
      expect(afterwards.status).toBe(200);
    });
  },
);

it("pipelined HTTP requests from a client that does not read produce a bounded amount of output", async () => {
  const socket = connect(server.server.port, "127.0.0.1");
  socket.pause();
  const end = `GET /v1/locks/free HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n`;

  socket.write(`GET /v1/locks/held HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`.repeat(60) + end);
  await allDone();
  let receivedBytes = 0;
  let rejected = 0;
  socket.on("data", (bytes) => {
    receivedBytes += bytes.length;
    rejected += bytes.toString("latin1").split("HTTP/1.1 503").length - 1;
  });
  socket.resume();
  await new Promise((resolve) => socket.on("close", resolve));

  expect(rejected).toBeGreaterThan(0);
  expect(receivedBytes).toBeLessThan(responseBytes + kernelBytes);
});
