/** Tests that each request is counted once for its access token, in every protocol, whether or not it is served. */
import { createHash } from "node:crypto";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { tokenBytes, tokenOf } from "../../../../src/api/tokens.ts";
import { createContext } from "../../../../src/server/frontend/handlers/context.ts";
import { createApp } from "../../../../src/server/frontend/http/app.ts";
import { defaultLimits } from "../../../../src/server/frontend/listener/limits.ts";
import { RedisServer } from "../../../../src/server/frontend/redis/server.ts";
import { redisOptions } from "../../../../src/server/redis-options.ts";
import { openFrames } from "../frame-client.ts";
import { optionsFor, rawConnection, type ServerFixture, serve, startServer } from "../harness.ts";

const secret = tokenOf(new Uint8Array(tokenBytes));
const asAdmin = { authorization: `Bearer ${secret}` };
const counted: (string | undefined)[] = [];
const load = {
  busyPercent: 99,
  millicores: 900,
  requestsPerSecond: 100,
  topToken: { name: "web", percent: 90, requestsPerSecond: 90 },
};
const http = {
  access: () => ({
    adminHash: () => createHash("sha256").update(secret).digest("hex"),
    anonymous: () => "none" as const,
  }),
  onRequest: (token: string | undefined) => void counted.push(token),
  load: () => load,
};
let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({ http });
});
afterAll(() => server.close());
beforeEach(() => void counted.splice(0));

describe("the request count", () => {
  it("includes HTTP requests that are served, unrouted or unauthenticated", async () => {
    await server.request("GET", "/v1/locks/a", undefined, asAdmin);
    await server.request("GET", "/nowhere", undefined, asAdmin);
    await server.request("GET", "/v1/locks/a");

    expect(counted).toEqual(["admin", "admin", undefined]);
  });

  it("includes a request that the request queue rejects", async () => {
    const context = createContext(optionsFor(server.node, http), undefined, undefined, {
      submit: (_class, request) => request.reject(),
    });

    const { statusCode } = await createApp(context).inject({ url: "/v1/locks/a", headers: asAdmin });

    expect([statusCode, counted]).toEqual([503, ["admin"]]);
  });

  it("includes a batch and each of its operations", async () => {
    const sessionId = "0123456789abcdef";
    const operations = [{ op: "keepalive", sessionId }, { op: "keepalive", sessionId }, { op: "get" }];

    await server.request("POST", "/v1/batch", { operations }, asAdmin);

    expect(counted).toEqual(Array(4).fill("admin"));
  });

  it("includes valid and invalid frames", async () => {
    const client = await openFrames(server.url, asAdmin);
    counted.splice(0);

    await client.request("GET", "/v1/locks/a");
    await client.request("GET", "/nowhere");
    client.socket.close();

    expect(counted).toEqual(["admin", "admin"]);
  });

  it("includes Redis commands", async () => {
    const options = redisOptions(optionsFor(server.node, http), () => undefined);
    const redis = await serve(server.node, { http: { others: new RedisServer(options, defaultLimits) } });
    onTestFinished(() => redis.server.close());

    const commands = `*2\r\n$4\r\nAUTH\r\n$${secret.length}\r\n${secret}\r\n*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nQUIT\r\n`;
    await rawConnection(redis.server.port, commands).receive();

    expect(counted).toEqual([undefined, "admin", "admin"]);
  });
});

it("the cluster status shows the load only to a caller with the monitor role", async () => {
  const allowed = await server.request("GET", "/v1/cluster", undefined, asAdmin);
  const denied = await server.request("GET", "/v1/cluster");

  expect(allowed.body["load"]).toEqual(load);
  expect([denied.status, denied.body["load"]]).toEqual([401, undefined]);
});
