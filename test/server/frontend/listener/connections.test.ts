/** Tests connection timeouts and client memory limits, across protocols. */
import { Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { Connections } from "../../../../src/server/frontend/listener/connections.ts";
import { defaultLimits } from "../../../../src/server/frontend/listener/limits.ts";
import { ProgressTimeout } from "../../../../src/server/frontend/listener/timeouts.ts";
import { authority, Files, issued } from "../../../support/certificates.ts";
import { until } from "../../../support/wait.ts";
import {
  dial,
  encoded,
  type ListenerFixture,
  type RecordedSocket,
  sendAndRecord,
  startListenerFixture,
  token,
} from "./harness.ts";

const open: ListenerFixture[] = [];
const clients: RecordedSocket[] = [];

afterEach(async () => {
  for (const { socket } of clients.splice(0)) socket.destroy();
  for (const server of open.splice(0)) await server.close();
});

async function start(options: Parameters<typeof startListenerFixture>[0]): Promise<ListenerFixture> {
  const server = await startListenerFixture(options);
  open.push(server);
  return server;
}

function client(server: ListenerFixture, text: string): RecordedSocket {
  const connection = sendAndRecord(dial(server), text);
  clients.push(connection);
  return connection;
}

const login = encoded("AUTH", token);

it("the progress timeout expires for a stalled client but not for one that makes progress", () => {
  const timeout = new ProgressTimeout({ ...defaultLimits, requestMs: 10, keepAliveMs: 100 });
  const activity = { kind: "receiving", progress: 1, keptBytes: 0 } as const;

  const expired = [
    timeout.hasExpired(activity, 0),
    timeout.hasExpired(activity, 9),
    timeout.hasExpired({ ...activity, progress: 2 }, 11),
    timeout.hasExpired({ ...activity, kind: "idle" }, 30),
    timeout.hasExpired({ ...activity, kind: "idle" }, 129),
    timeout.hasExpired({ ...activity, kind: "idle" }, 130),
    timeout.hasExpired({ ...activity, kind: "exempt" }, 1_000),
    timeout.hasExpired({ ...activity, kind: "exempt" }, 1_000_000),
  ];

  expect(expired).toEqual([false, false, false, false, false, true, false, false]);
});

it("a client that never completes its request is disconnected", async () => {
  const server = await start({ limits: { requestMs: 200, headersMs: 200 } });
  const idle = client(server, login);

  const incomplete = ["*", "*2\r\n$4\r\nPI", `${login}*3\r\n$3\r\nSET`, "GET /livez HTTP/1.1\r\nHo"].map(
    (text) => client(server, text),
  );

  await until(() => incomplete.every(({ isClosed }) => isClosed));
  expect(idle.isClosed).toBe(false);
});

it("an idle unauthenticated Redis client is disconnected, but an authenticated one is not", async () => {
  const server = await start({ limits: { keepAliveMs: 300 } });

  const anonymous = client(server, encoded("PING"));
  const authenticated = client(server, login + encoded("PING"));

  await until(() => anonymous.isClosed);
  expect(anonymous.text()).toBe("+PONG\r\n");
  expect([authenticated.text(), authenticated.isClosed]).toEqual(["+OK\r\n+PONG\r\n", false]);
});

it("a Redis client that does not read its replies is disconnected", async () => {
  const server = await start({ limits: { stalledMs: 300 } });
  const text = encoded("ECHO", "x".repeat(60_000)).repeat(200);
  const paused = client(server, login + text);
  paused.socket.pause();

  await until(() => server.served[0]?.destroyed === true);

  paused.socket.resume();
  await until(() => paused.isClosed);
  expect(paused.text().length).toBeLessThan(200 * 60_000);
});

it("an idle connection is not checked until its next request, which counts toward the memory limit", () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const connections = new Connections({ ...defaultLimits, keptBytes: 10 });
  const [socket, idle] = [new Socket(), vi.fn(() => undefined)];

  connections.watch(socket, idle);
  vi.advanceTimersByTime(5_000);
  expect([idle.mock.calls.length, socket.destroyed]).toEqual([1, false]);

  connections.watch(socket, () => 11);
  vi.advanceTimersByTime(1_000);
  expect(socket.destroyed).toBe(true);
});

it("the client that uses the most memory is disconnected when the total exceeds the limit", async () => {
  const reached: string[] = [];
  const server = await start({
    limits: { keptBytes: 500_000 },
    http: { onLimit: (_, limit, detail) => void reached.push(limit, detail) },
  });
  const small = client(server, login + encoded("MULTI") + encoded("SET", "a", "v".repeat(1_000)));

  const large = client(server, login + encoded("MULTI") + encoded("SET", "a", "v".repeat(4_000)).repeat(200));

  await until(() => large.isClosed);
  expect([small.isClosed, reached]).toEqual([false, ["buffers", expect.stringContaining("127.0.0.1")]]);
  const fixed = client(server, login + encoded("SET", "a", "v", "NX"));
  await expect.poll(fixed.text).toBe("+OK\r\n+OK\r\n");
});

it.each([
  ["requests", { keptBytes: 10_000 }],
  ["connection", { responseBytes: 10_000 }],
])(
  "a Redis pipeline signals the %s limit, and work resumes once its replies are read",
  async (limit, redisLimits) => {
    const reached = new Set<string>();
    const server = await start({ redisLimits, http: { onLimit: (_, name) => void reached.add(name) } });
    const reads = encoded("GET", "a").repeat(1_000);
    const greedy = client(server, login + encoded("SET", "a", "v".repeat(1_000)) + reads + encoded("PING"));
    await until(() => greedy.text().endsWith("+PONG\r\n"));
    expect(greedy.text()).toContain("-TRYAGAIN");
    expect([...reached]).toEqual([limit]);

    greedy.socket.write(encoded("SET", "b", "v", "NX"));

    await until(() => greedy.text().endsWith("+PONG\r\n+OK\r\n"));
  },
);

it("existing plaintext Redis clients are disconnected once the node requires TLS", async () => {
  let isPlain = true;
  const tls = { certificates: new Files(issued("n1")), isPlainAllowed: () => isPlain };
  const server = await start({ http: { tls } });
  const plain = client(server, encoded("PING"));
  const secure = sendAndRecord(
    connectSecurely({ port: server.server.port, host: "127.0.0.1", ca: authority.certificate }),
    encoded("PING"),
  );
  clients.push(secure);
  await until(() => [plain, secure].every((each) => each.text() === "+PONG\r\n"));

  isPlain = false;
  plain.socket.write(encoded("PING"));
  secure.socket.write(encoded("PING"));

  await until(() => plain.isClosed && secure.text() === "+PONG\r\n+PONG\r\n");
  expect(plain.text()).not.toContain("+PONG\r\n+PONG");
});

it("a Redis client over the connection limit gets the same error that Redis would return", async () => {
  const server = await start({ http: { connections: 1 } });
  const admitted = client(server, login + encoded("PING"));
  await until(() => admitted.text() === "+OK\r\n+PONG\r\n");

  const rejected = client(server, login);
  await until(() => rejected.isClosed);
  admitted.socket.write(encoded("PING"));

  await until(() => admitted.text() === "+OK\r\n+PONG\r\n+PONG\r\n");
  expect(rejected.text()).toBe("-ERR max number of clients reached\r\n");
});
