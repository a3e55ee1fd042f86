/**
 * Tests that a web page cannot reach a node through the user's browser. Every route is tried with a foreign
 * host name (as after DNS rebinding), a foreign origin and a cross-site request.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { templateOf } from "../../../../src/api/openapi.ts";
import { type RouteId, routeIds, routeOf } from "../../../../src/api/routes.ts";
import { appFor, followerOf, rawConnection, type ServedNode, serve, stubNode } from "../harness.ts";

/** The stub node throws if a request reaches it. */
const { app } = appFor(stubNode({ status: () => followerOf(undefined) }), {
  isKnownHost: (name) => name === "locks.example",
});

type Method = "GET" | "POST" | "PUT" | "DELETE";

async function send(id: RouteId, headers: Readonly<Record<string, string>>) {
  const route = routeOf(id);
  const url = templateOf(route).replace("{name}", "a").replace("{id}", "a-session-of-mine");
  const response = await app.inject({ method: route.method as Method, url, headers });
  const isJson = String(response.headers["content-type"]).includes("json");
  return { status: response.statusCode, body: isJson ? response.json() : {} };
}

const own = { host: "127.0.0.1:7400" };
const foreignRequests = [
  ["a foreign host", { host: "127.0.0.1.evil.example:7400" }, 421, "unknown-host"],
  ["a foreign origin", { ...own, origin: "http://evil.example" }, 403, "foreign-origin"],
  ["a cross-site request", { ...own, "sec-fetch-site": "cross-site" }, 403, "foreign-origin"],
] as const;

const health: readonly RouteId[] = ["livez", "readyz", "stopz"];

describe.each(foreignRequests)("%s", (_name, headers, status, code) => {
  const open = code === "foreign-origin" ? [...health, "get-page-file"] : health;

  it.each(routeIds.filter((id) => !open.includes(id)))("is rejected on the route %s", async (id) => {
    expect(await send(id, headers)).toMatchObject({ status, body: { code } });
  });

  it("gets only the status, without details, from the health endpoints", async () => {
    expect(await send("livez", headers)).toEqual({ status: 200, body: { status: "ok" } });
    expect(await send("readyz", headers)).toEqual({ status: 503, body: { status: "unready", reasons: [] } });
  });
});

it.each(["main.js", "style.css"])(
  "the status page's %s loads behind a proxy that rewrites Host",
  async (file) => {
    const headers = { ...own, origin: "https://ops.example", "sec-fetch-site": "same-origin" };

    expect((await app.inject({ url: `/page/${file}`, headers })).statusCode).toBe(200);
  },
);

it("/readyz lists its reasons when the request's host is an IP address", async () => {
  expect((await send("readyz", own)).body.reasons).not.toEqual([]);
});

describe("GET /openapi.json", () => {
  it.each<[name: string, headers: Readonly<Record<string, string>>]>([
    ["an IPv4 address", { host: "10.0.0.7" }],
    ["an IPv6 address", { host: "[fd00::7]:7400" }],
    ["localhost", { host: "LocalHost:7400" }],
    ["a subdomain of localhost", { host: "n1.localhost:7400" }],
    ["a host name from the cluster file", { host: "Locks.Example:80" }],
    ["a known host name with a trailing dot", { host: "locks.example." }],
    ["a same-origin page", { ...own, origin: "http://127.0.0.1:7400", "sec-fetch-site": "same-origin" }],
    ["a same-origin page behind a TLS proxy", { host: "locks.example", origin: "https://locks.example" }],
    ["a URL typed into the browser", { ...own, "sec-fetch-site": "none" }],
  ])("is served for %s", async (_name, headers) => {
    expect((await send("get-openapi", headers)).status).toBe(200);
  });

  it.each<[name: string, headers: Readonly<Record<string, string>>, status: number]>([
    ["a host name that starts with a known one", { host: "locks.example.evil.example" }, 421],
    ["a host name that ends with a known one", { host: "evil-locks.example" }, 421],
    ["a host name that ends with localhost", { host: "evillocalhost" }, 421],
    ["an invalid IPv4 address", { host: "127.0.0.256" }, 421],
    ["a host with userinfo", { host: "127.0.0.1@evil.example" }, 421],
    ["an origin on another port", { ...own, origin: "http://127.0.0.1:3000" }, 403],
    ["an origin with another name for the same address", { ...own, origin: "http://localhost:7400" }, 403],
    ["a null origin", { ...own, origin: "null" }, 403],
    ["a same-site, cross-origin page", { ...own, "sec-fetch-site": "same-site" }, 403],
  ])("is rejected for %s", async (_name, headers, status) => {
    expect((await send("get-openapi", headers)).status).toBe(status);
  });

  it("names the config key to set when the host name is unknown", async () => {
    const { body } = await send("get-openapi", { host: "balancer.internal:8080" });

    expect(body.detail).toMatchInlineSnapshot(
      `"Host name "balancer.internal" is not allowed. To allow it, add it to security.hosts in the cluster file of each node."`,
    );
  });
});

describe("host and origin checks over a real connection", () => {
  let leader: ServedNode;
  let follower: ServedNode;

  beforeAll(async () => {
    leader = await serve(stubNode({ propose: (_proposal, reply) => reply({ kind: "indeterminate" }) }));
    const notLeading = { kind: "not-leader", leader: "n2" } as const;
    // Redirect by host name, so that the redirect is cross-origin.
    const urlOf = () => `http://localhost:${leader.server.port}`;
    follower = await serve(stubNode({ notLeading: () => notLeading }), { http: { urlOf } });
  });

  afterAll(async () => {
    await leader.server.close();
    await follower.server.close();
  });

  it("accept a client that was redirected to the leader", async () => {
    const response = await fetch(`${follower.url}/v1/sessions`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: "{}",
    });

    expect([response.redirected, ((await response.json()) as { code: string }).code]).toEqual([
      true,
      "indeterminate",
    ]);
  });

  it.each([
    ["an empty Host header", "GET /v1/cluster HTTP/1.1\r\nHost: \r\nConnection: close\r\n\r\n"],
    ["a missing Host header", "GET /v1/cluster HTTP/1.0\r\n\r\n"],
    [
      "an absolute URL with a foreign host, regardless of the Host header",
      "GET http://evil.example/v1/cluster HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n",
    ],
  ])("reject %s", async (_name, text) => {
    expect(await rawConnection(leader.server.port, text).receive()).toMatch(/^HTTP\/1.1 421 /);
  });
});
