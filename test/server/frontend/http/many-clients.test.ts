/** Tests many concurrent clients, as seen on a busy node or after a leader failure. */
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { expect, it } from "vitest";
import { openFrames } from "../frame-client.ts";
import { rawConnection, startServer } from "../harness.ts";

const somaxconn = "/proc/sys/net/core/somaxconn";

/** Returns the accept backlog: the receive queue length of the listening socket. */
function backlogAt(port: number): number {
  const address = `0100007F:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const lines = readFileSync("/proc/net/tcp", "utf8").split("\n");
  const listening = lines
    .map((line) => line.trim().split(/\s+/))
    .find((row) => row[1] === address && row[3] === "0A");
  return Number.parseInt(listening?.[4]?.split(":")[1] ?? "", 16);
}

it.runIf(process.platform === "linux")(
  "the listen backlog holds a burst of clients that the node has not accepted yet",
  async () => {
    const server = await startServer({ http: { connections: 2_000 } });
    const count = Math.min(1_500, Number(readFileSync(somaxconn, "utf8")));

    // These ticks run within one event loop turn, so no connection is accepted in between.
    const clients = Array.from({ length: count }, () => connect(server.server.port, "127.0.0.1"));
    await new Promise((resolve) => process.nextTick(resolve));
    const waiting = backlogAt(server.server.port);

    expect(waiting).toBe(count);
    for (const client of clients) client.on("error", () => undefined).destroy();
    await server.close();
  },
);

it("a node rejects HTTP and WebSocket clients over the connection limit and keeps serving the others", async () => {
  const server = await startServer({ http: { connections: 1 } });
  const { body } = await server.request("POST", "/v1/sessions", {}, { connection: "close" });
  const admitted = await openFrames(server.url);

  const rejected = await openFrames(server.url).then(
    () => "opened",
    ({ message }: Error) => message,
  );
  const connection = rawConnection(server.server.port, "GET /v1/cluster HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
  const health = rawConnection(server.server.port, "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
  const response = await connection.receive();

  expect(rejected).toContain("503");
  expect(response).toMatch(/^HTTP\/1.1 503 /);
  expect(response).toMatch(/connection: close/i);
  const problem = JSON.parse(response.slice(response.indexOf("\r\n\r\n")));
  expect(problem).toMatchObject({
    code: "overloaded",
    reason: "connections",
    limit: "node.connections",
    max: 1,
    detail: expect.stringContaining("node.connections"),
  });
  expect(await health.receive((text) => text.includes("ok"))).toContain("200 OK");
  const renewed = await admitted.request("POST", `/v1/sessions/${body["sessionId"]}:keepalive`, {});
  expect(renewed.status).toBe(200);
  admitted.socket.terminate();
  await server.close();
});

it("a keepalive overtakes other clients' queued requests", async () => {
  const server = await startServer();
  const sessionId = await server.openSession();
  const others = await Promise.all(Array.from({ length: 50 }, () => openFrames(server.url)));
  const holder = await openFrames(server.url);
  const requestCount = 400;

  for (const { send } of others)
    for (let n = 0; n < requestCount; n++) send({ n, method: "GET", path: "/v1/locks/wanted-by-all" });
  const renewed = await holder.request("POST", `/v1/sessions/${sessionId}:keepalive`, {});
  const responseCount = others.reduce((sum, { frames }) => sum + frames.flat().length, 0);
  for (const other of others) await other.responseTo(requestCount - 1);

  expect(renewed.status).toBe(200);
  expect(responseCount).toBeLessThan(others.length * requestCount);
  for (const { socket } of [holder, ...others]) socket.terminate();
  await server.close();
});
