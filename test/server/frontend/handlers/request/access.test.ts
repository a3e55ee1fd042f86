/**
 * Tests authorization for every route in the route table, using no token, an unknown token and a valid token.
 */
import { createHash } from "node:crypto";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type AccessRole, isAllowed, roles } from "../../../../../src/api/access.ts";
import { templateOf } from "../../../../../src/api/openapi.ts";
import { routeIds, routeOf } from "../../../../../src/api/routes.ts";
import { isToken, tokenBytes, tokenIdOf, tokenOf } from "../../../../../src/api/tokens.ts";
import type { AuditEntry } from "../../../../../src/server/frontend/handlers/contract.ts";
import { refOf } from "../../../../../src/server/frontend/handlers/request/session-ref.ts";
import {
  type ApiTestResponse,
  appFor,
  followerOf,
  type ServerFixture,
  startServer,
  stubNode,
} from "../../harness.ts";

const token = tokenOf(new Uint8Array(tokenBytes).fill(7));
const other = tokenOf(new Uint8Array(tokenBytes).fill(8));
const audited: AuditEntry[] = [];
let anonymous: AccessRole = "none";
let server: ServerFixture;

const access = {
  adminHash: () => createHash("sha256").update(token).digest("hex"),
  anonymous: () => anonymous,
};

beforeAll(async () => {
  server = await startServer({ http: { access: () => access, audit: (entry) => void audited.push(entry) } });
});

afterAll(() => server.close());

/** Requests the route with a name or ID that does not exist. */
function send(
  id: (typeof routeIds)[number],
  headers: Readonly<Record<string, string>> = {},
): Promise<ApiTestResponse> {
  const route = routeOf(id);
  const path = templateOf(route).replace(/\{\w+\}/, "a-name-of-nothing");
  return server.request(route.method, path, undefined, headers);
}

/** Returns only the status, because not every route responds with JSON. */
async function statusOf(
  id: (typeof routeIds)[number],
  headers: Readonly<Record<string, string>> = {},
): Promise<number> {
  const { method, ...route } = routeOf(id);
  const path = templateOf({ method, ...route }).replace(/\{\w+\}/, "a-name-of-nothing");
  const response = await fetch(server.url + path, { method, headers });
  await response.arrayBuffer();
  return response.status;
}

describe.each(routeIds)("the route %s", (id) => {
  const { needs } = routeOf(id);

  it("returns 401 without a token unless the anonymous role is sufficient", async () => {
    for (const role of roles) {
      anonymous = role;
      expect([role, (await statusOf(id)) === 401]).toEqual([role, !isAllowed(role, needs)]);
    }
    anonymous = "none";
  });

  it("rejects an unknown token and accepts the admin token in either header", async () => {
    const isOpen = needs === "none";
    expect((await statusOf(id, { "holdfast-token": other })) === 401).toBe(!isOpen);
    expect(await statusOf(id, { "holdfast-token": token })).not.toBe(401);
    expect(await statusOf(id, { authorization: `Bearer ${token}` })).not.toBe(401);
  });
});

it("/readyz is public, but lists the reasons only for callers with the monitor role", async () => {
  const { app } = appFor(stubNode({ status: () => followerOf(undefined) }), { access: () => access });
  const readyz = async (headers = {}) => (await app.inject({ url: "/readyz", headers })).json();
  const why = { status: "unready", reasons: [expect.stringContaining("no leader is known")] };

  for (const role of roles) {
    anonymous = role;
    expect(await readyz()).toEqual(isAllowed(role, "monitor") ? why : { status: "unready", reasons: [] });
  }
  anonymous = "none";
  expect(await readyz({ "holdfast-token": token })).toEqual(why);
  expect(await readyz({ "holdfast-token": other })).toEqual({ status: "unready", reasons: [] });
});

it("the HTTP API rejects a truncated token as malformed, and returns 400 for a request with two different tokens", async () => {
  const truncated = await send("get-cluster", { "holdfast-token": token.slice(0, -1) });
  const two = await send("get-cluster", { "holdfast-token": token, authorization: `Bearer ${other}` });

  expect([truncated.status, truncated.body["reason"]]).toEqual([401, "malformed"]);
  expect(truncated.headers["www-authenticate"]).toBe("Bearer");
  expect(two.status).toBe(400);
});

it("the HTTP API rejects a token in the query string", async () => {
  const target = `/v1/cluster?token=${token}`;
  const { status } = await server.request("GET", target, undefined, { "holdfast-token": token });

  expect(status).toBe(422);
});

it("whoami returns the caller's permissions", async () => {
  const mine = await send("whoami", { "holdfast-token": token });
  anonymous = "monitor";
  const anonymousResponse = await send("whoami");
  anonymous = "none";

  expect(mine.body).toEqual({
    name: "admin",
    id: tokenIdOf(token),
    grants: [{ role: "admin", names: "*" }],
  });
  expect(anonymousResponse.body).toEqual({ grants: [{ role: "monitor", names: "*" }] });
});

it("the HTTP API rejects a cross-origin request only if anonymous access is enabled", async () => {
  const page = { origin: "https://status.example" };
  anonymous = "read";
  const without = await send("get-lock", page);
  anonymous = "none";
  const withToken = await send("get-lock", { ...page, "holdfast-token": token });

  expect([without.status, withToken.status]).toEqual([403, 200]);
});

it("a batch operation requires the same role as the standalone request", async () => {
  anonymous = "read";
  const operations = [
    { op: "get", claimId: "a-claim" },
    { op: "release", claimId: "a-claim", sessionId: "a-session-of-mine" },
  ];
  const { body } = await server.request("POST", "/v1/batch", { operations });
  anonymous = "none";

  const results = body["results"] as readonly { status: number }[];
  expect(results.map(({ status }) => status)).toEqual([404, 401]);
});

it("the audit log records admin actions and rejected requests, but never a token", async () => {
  audited.length = 0;
  await server.request("PUT", "/v1/semaphores/pool", { capacity: 3 }, { "holdfast-token": token });
  await send("list-locks");
  await send("list-locks", { "holdfast-token": token });

  expect(audited).toMatchObject([
    { caller: { name: "admin", id: tokenIdOf(token) }, did: "set-semaphore", on: "pool", status: 201 },
    { caller: { grants: [{ role: "none", names: "*" }] }, did: "list-locks", status: 401 },
  ]);
  expect(JSON.stringify(audited)).not.toContain(token);

  audited.length = 0;
  const secret = "a-session-of-mine";
  await server.request("POST", `/v1/sessions/${secret}:keepalive`, {}, { "holdfast-token": other });
  expect(audited).toMatchObject([{ did: "keep-alive", on: refOf(secret), status: 401 }]);
});

it("a token's checksum detects any single wrong character", () => {
  expect(token).toMatch(/^hft_[a-z2-7]{48}$/);
  expect(isToken(token)).toBe(true);
  for (let i = 4; i < token.length; i++) {
    const wrong = token[i] === "a" ? "b" : "a";
    expect(isToken(token.slice(0, i) + wrong + token.slice(i + 1))).toBe(false);
  }
});
