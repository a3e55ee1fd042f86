/** With each limit exhausted in turn, a holder renews, records its job and releases, and an operator revokes. */
import { connect, type Socket } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { routeIds, routeOf } from "../../../../../src/api/routes.ts";
import { until } from "../../../../support/wait.ts";
import { type FrameClient, openFrames } from "../../frame-client.ts";
import { type ServerFixture, startServer } from "../../harness.ts";

const sessionId = "the-session-of-a-holder";
const keepalive = `/v1/sessions/${sessionId}:keepalive`;

let server: ServerFixture;
const sockets: Socket[] = [];
const clients: FrameClient[] = [];

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  for (const { socket } of clients.splice(0)) socket.terminate();
  await server?.close();
});

/** Starts a server on which the holder has the locks a, b and c. Returns the holder's open WebSocket. */
async function start(options: Parameters<typeof startServer>[0]): Promise<FrameClient> {
  server = await startServer(options);
  const client = await openFrames(server.url);
  clients.push(client);
  await client.request("POST", "/v1/sessions", { sessionId, ttlMs: 60_000 });
  for (const lock of ["a", "b", "c"])
    await client.request("POST", "/v1/claims", { sessionId, claimId: lock, lock });
  await client.request("POST", "/v1/claims/a:reserve-note", { sessionId, note: "7" });
  return client;
}

/** Queues waiters on the socket until one is rejected, and returns the reason. */
async function fillWithWaiters(client: FrameClient): Promise<unknown> {
  for (let n = 1; ; n++) {
    const waiter = { sessionId: `the-session-of-waiter-${n}` };
    const opened = await client.request("POST", "/v1/sessions", waiter);
    if (opened.status === 503) return opened.body["reason"];
    client.send({ n, method: "POST", path: "/v1/locks/c:acquire", body: { ...waiter, waitMs: 60_000 } });
    await until(() => client.frames.flat().some((frame) => frame.n === n));
  }
}

/** Sends a request with a chunked body on a new connection, as Node.js and some proxies do. */
async function overHttp(method: string, path: string, body?: object, header = "x: y"): Promise<string> {
  const socket = connect(server.server.port, "127.0.0.1");
  sockets.push(socket);
  const json = JSON.stringify(body ?? {});
  const chunked = `transfer-encoding: chunked\r\ncontent-type: application/json\r\n\r\n${json.length.toString(16)}\r\n${json}\r\n0\r\n`;
  socket.write(
    `${method} ${path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n${header}\r\n${body ? chunked : ""}\r\n`,
  );
  return (await socket.toArray()).join("");
}

async function expectHolderAndOperatorServed(): Promise<void> {
  const responses = [
    await overHttp("POST", keepalive, {}),
    await overHttp("GET", "/v1/locks/a"),
    await overHttp("POST", "/v1/claims/a:note", { sessionId, note: "7", replaces: "" }),
    await overHttp("POST", "/v1/claims/a:report", { sessionId, outcome: "succeeded" }),
    await overHttp("DELETE", "/v1/claims/a", { sessionId }),
    await overHttp("GET", "/v1/locks/b", undefined, "holdfast-urgent: yes"),
    await overHttp("POST", "/v1/claims/b:revoke", { reason: "stuck" }),
    await overHttp("GET", "/readyz"),
    await overHttp("DELETE", `/v1/sessions/${sessionId}`, {}),
  ];
  expect(responses.map((text) => text.slice(9, 12))).toEqual(responses.map(() => "200"));
  const transfer = await overHttp("POST", "/v1/cluster:transfer-leadership", {});
  expect(transfer).toMatch(/^HTTP\/1.1 (202|409)/);
}

const mixedBatch = {
  operations: [
    { op: "get", claimId: "a" },
    { op: "keepalive", sessionId },
  ],
};

describe("a holder and an operator are served", () => {
  it("while waiters take every request slot", async () => {
    const client = await start({ limits: { requests: 10 } });

    expect(await fillWithWaiters(client)).toBe("requests");

    expect((await client.request("POST", keepalive)).status).toBe(200);
    expect((await server.request("GET", "/v1/locks/b")).status).toBe(503);
    expect((await server.request("POST", "/v1/batch", mixedBatch)).body).toMatchObject({
      results: [{ status: 503 }, { status: 200 }],
    });
    await expectHolderAndOperatorServed();
  });

  it("on a WebSocket that is full of waiters", async () => {
    const client = await start({ limits: { pendingFrames: 5 } });

    expect(await fillWithWaiters(client)).toBe("connection");

    const responses = await Promise.all([
      client.request("POST", keepalive),
      client.request("GET", "/v1/locks/a"),
      client.request("POST", "/v1/claims/a:note", { sessionId, note: "7" }),
      client.request("DELETE", "/v1/claims/a", { sessionId }),
      client.request("POST", "/v1/claims/b:revoke", { reason: "stuck" }),
    ]);
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 200, 200]);
  });

  it("on a WebSocket that is full of note writes", async () => {
    const client = await start({ limits: { pendingFrames: 5 } });
    const write = (n: number) => ({
      n,
      method: "POST",
      path: "/v1/claims/b:note",
      body: { sessionId, note: "x" },
    });

    client.send([
      ...[1, 2, 3, 4, 5, 6].map(write),
      { n: 7, method: "DELETE", path: "/v1/claims/a", session: sessionId },
    ]);

    expect([await client.responseTo(6), await client.responseTo(7)]).toMatchObject([
      { status: 503 },
      { status: 200 },
    ]);
  });

  it("on new connections at the connection limit, which then close", async () => {
    await start({ http: { connections: 1 } });

    expect(await overHttp("GET", "/v1/locks/b")).toContain('"reason":"connections"');
    expect(await overHttp("POST", "/v1/batch", { operations: [{ op: "get", claimId: "a" }] })).toContain(
      '"reason":"connections"',
    );

    expect((await server.request("POST", keepalive, {})).headers["connection"]).toBe("close");
    expect(await overHttp("POST", "/v1/batch", mixedBatch)).toContain('"leaseMs"');
    await expectHolderAndOperatorServed();
  });

  it("while slow uploads take all the memory for request bodies", async () => {
    await start({ limits: { keptBytes: 1 << 20 } });
    for (let i = 0; i < 10; i++) {
      const socket = connect(server.server.port, "127.0.0.1");
      sockets.push(socket);
      socket.write(
        "POST /v1/claims HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 60000\r\n\r\n",
      );
    }

    await until(async () => (await overHttp("POST", "/v1/sessions", {})).includes('"reason":"memory"'));

    await expectHolderAndOperatorServed();
  });

  it("while a burst of reads overflows the request queue, however the keepalive is spelled", async () => {
    const reached = new Set<string>();
    const client = await start({
      limits: { queuedBytes: 50_000 },
      http: { onLimit: (_, limit) => void reached.add(limit) },
    });
    const read = (n: number) => ({ n, method: "GET", path: "/v1/cluster" });
    const spellings = [
      (n: number) => `{"n": ${n}, "method": "POST", "path": "${keepalive}"}`,
      (n: number) => JSON.stringify({ path: keepalive, method: "POST", n }),
      (n: number) => JSON.stringify([read(n + 100), { n, method: "POST", path: keepalive }]),
    ];

    for (let i = 1; i <= 100; i++) client.send(Array.from({ length: 250 }, (_, j) => read(1_000 * i + j)));
    for (const [n, spell] of spellings.entries()) client.send(spell(n));
    client.send({ n: 3, method: "DELETE", path: "/v1/claims/a", session: sessionId });
    client.send({ n: 4, method: "POST", path: "/v1/claims/b:revoke", body: { reason: "stuck" } });

    for (let n = 0; n <= 4; n++) expect((await client.responseTo(n)).status).toBe(200);
    expect(client.frames.flat().some(({ status }) => status === 503)).toBe(true);
    expect([...reached]).toEqual(["requests"]);
    await until(() => client.frames.flat().filter(({ n }) => n >= 1_000 && n < 101_000).length >= 25_000);
    expect((await server.request("GET", "/v1/cluster")).status).toBe(200);
  });
});

it("a full proposal queue is signaled, and a rejected acquire succeeds when it is retried", async () => {
  const reached = new Set<string>();
  await start({
    nodeLimits: { queuedProposals: 2 },
    http: { onLimit: (_, limit) => void reached.add(limit) },
  });
  const claims = Array.from({ length: 200 }, (_, i) => ({ sessionId, claimId: `c${i}`, lock: `item/${i}` }));
  await server.request("POST", "/v1/batch", {
    operations: claims.map((claim) => ({ op: "acquire", ...claim })),
  });
  expect([...reached]).toEqual(["queue"]);
  const rejected = claims.find(
    ({ claimId }) => server.node.staleView().state.claims.get(claimId) === undefined,
  );

  const retried = await server.request("POST", "/v1/claims", rejected);

  expect(retried.body).toMatchObject({ state: "held" });
});

it("no request that can wait has reserved capacity", () => {
  const reserved = routeIds.filter((id) => !["ordinary", "batch"].includes(routeOf(id).admission));

  expect(reserved.filter((id) => routeOf(id).query.properties?.["pollMs"] !== undefined)).toEqual([]);
  expect(reserved.filter((id) => routeOf(id).body?.properties?.["waitMs"] !== undefined)).toEqual([]);
  expect(reserved).toEqual(
    expect.arrayContaining(["keep-alive", "shrink-claim", "kill-session", "end-token-sessions"]),
  );
});
