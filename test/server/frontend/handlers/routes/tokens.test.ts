/** Tests tokens that are scoped to specific names: what each route allows and what it hides. */
import { Agent, get } from "node:http";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { templateOf } from "../../../../../src/api/openapi.ts";
import { routeIds, routeOf } from "../../../../../src/api/routes.ts";
import { until } from "../../../../support/wait.ts";
import { openFrames } from "../../frame-client.ts";
import {
  type ApiTestResponse,
  appFor,
  delegate,
  firstToken as first,
  followerOf,
  type Json,
  type ServerFixture,
  securedAccess,
  serve,
  startServer,
  stubNode,
} from "../../harness.ts";

const notLeader = { kind: "not-leader", leader: "n2" } as const;
let server: ServerFixture;
/** The number of long polls that the server is holding. */
let openPolls = 0;
let billing: string;
let reader: string;

const as = (token: string) => ({ "holdfast-token": token });
const send = (token: string, method: string, path: string, body?: object): Promise<ApiTestResponse> =>
  server.request(method, path, body, as(token));

async function createToken(
  name: string,
  ...grants: readonly { role: string; names: string }[]
): Promise<string> {
  const { status, body } = await send(first, "PUT", `/v1/tokens/${name}`, { grants });
  expect(status).toBe(201);
  return body["token"] as string;
}

async function openSession(token: string, sessionId?: string): Promise<string> {
  const { status, body } = await send(token, "POST", "/v1/sessions", { sessionId });
  expect(status).toBe(201);
  return body["sessionId"] as string;
}

beforeAll(async () => {
  server = await startServer({
    http: { access: () => securedAccess },
    wrap: (node) =>
      delegate(node, {
        watchClaim(claimId, listener) {
          const stop = node.watchClaim(claimId, listener);
          openPolls++;
          return () => {
            openPolls--;
            stop();
          };
        },
      }),
  });
  await until(() => server.node.staleView().state.version >= 3);
  billing = await createToken("billing", { role: "operate", names: "billing/" });
  reader = await createToken(
    "reader",
    { role: "read", names: "billing/" },
    { role: "read", names: "public" },
  );
});

afterAll(() => server.close());

describe.each(routeIds)("the route %s", (id) => {
  const { method, needs, path } = routeOf(id);
  const status = async (token: string | undefined, name: string): Promise<number> => {
    const target = templateOf(routeOf(id)).replace(/\{\w+\}/, encodeURIComponent(name));
    const headers = token === undefined ? {} : as(token);
    const response = await fetch(server.url + target, { method, headers });
    await response.arrayBuffer();
    return response.status;
  };
  const hasNameParam = path.includes("{name}") && needs !== "admin";

  it("admits a token only if its role and name patterns permit the request", async () => {
    const isOpen = needs === "none";
    expect((await status(undefined, "billing/x")) === 401).toBe(!isOpen);
    // A token with the operate role on any name may call this route for any claim. Permissions on the claim's
    // own names are checked later (see `revoking.test.ts`).
    const isClaimRoute = path.startsWith("/v1/claims/");
    const needsAllNames =
      needs === "admin" ||
      needs === "backup" ||
      (needs === "operate" && !hasNameParam && !isClaimRoute) ||
      id === "list-sessions" ||
      id === "list-notes";
    expect((await status(billing, "billing/x")) === 403).toBe(needsAllNames);
    expect((await status(billing, "billing")) === 403).toBe(needsAllNames || hasNameParam);
    const isBeyondReaders = ["acquire", "operate", "admin"].includes(needs) || needsAllNames;
    expect((await status(reader, "billing/x")) === 403).toBe(isBeyondReaders);
    expect(await status(first, "billing/x")).not.toBe(403);
  });
});

describe("a scoped token", () => {
  it("cannot acquire other names, directly or in a batch, and no claim is created", async () => {
    const sessionId = await openSession(billing);
    const claim = { sessionId, claimId: "not-mine" };
    const operations = [
      { op: "acquire", ...claim, lock: "billingx/a" },
      { op: "acquire", sessionId, claimId: "mine", lock: "billing/a" },
    ];

    const rejected = await send(billing, "POST", "/v1/claims", { ...claim, lock: "billing" });
    const inside = await send(billing, "POST", "/v1/claims", {
      ...claim,
      resources: [{ semaphore: "pool", capacity: 1 }],
    });
    const { body } = await send(billing, "POST", "/v1/batch", { operations });

    expect([rejected.status, rejected.body["needs"]]).toEqual([403, { role: "acquire", names: "billing" }]);
    expect(inside.status).toBe(403);
    expect((body["results"] as readonly Json[]).map(({ status }) => status)).toEqual([403, 200]);
    expect((await send(first, "GET", "/v1/claims/not-mine")).status).toBe(404);
  });

  it("sees only what it may read, in lists and by ID", async () => {
    const sessionId = await openSession(first);
    for (const lock of ["billing/seen", "public", "hidden"])
      await send(first, "POST", "/v1/claims", { sessionId, claimId: `of-${lock.replace("/", "-")}`, lock });
    await send(first, "PUT", "/v1/semaphores/hidden:pool", { capacity: 1 });
    await send(first, "PUT", "/v1/semaphores/billing/pool", { capacity: 1 });
    const names = async (path: string, field: string): Promise<readonly unknown[]> =>
      ((await send(reader, "GET", path)).body["items"] as readonly Json[]).map((item) => item[field]);
    const hidden = (await send(first, "GET", "/v1/claims/of-hidden")).body;
    const [{ sequencer = "" } = {}] = hidden["resources"] as { sequencer?: string }[];
    const checked = await send(reader, "POST", "/v1/sequencers:check", { sequencers: [sequencer] });

    expect(await names("/v1/locks?prefix=hidden", "lock")).toEqual([]);
    expect(await names("/v1/locks", "lock")).toEqual(expect.arrayContaining(["billing/seen", "public"]));
    expect(await names("/v1/semaphores", "semaphore")).toEqual(["billing/pool"]);
    expect((await send(reader, "GET", "/v1/claims/of-public")).status).toBe(200);
    expect((await send(reader, "GET", "/v1/claims/of-hidden")).status).toBe(404);
    expect(checked.body["results"]).toMatchObject([{ status: "unknown" }]);
  });

  it("has its own session namespace, which other tokens cannot access", async () => {
    const id = "the-same-id-for-all";
    const other = await createToken("other", { role: "acquire", names: "*" });
    await openSession(billing, id);
    await send(billing, "POST", "/v1/claims", { sessionId: id, claimId: "kept", lock: "billing/kept" });

    for (const token of [other, first]) {
      expect((await send(token, "POST", `/v1/sessions/${id}:keepalive`)).status).toBe(404);
      expect((await send(token, "GET", `/v1/sessions/${id}/claims?pollMs=0`)).status).toBe(404);
      await openSession(token, id);
      const release = await send(token, "DELETE", "/v1/claims/kept", { sessionId: id });
      // With this token, the same ID refers to a different claim, one that was never held.
      expect([release.status, release.body["reason"]]).toEqual([200, "cancelled"]);
    }
    expect((await send(billing, "GET", `/v1/sessions/${id}`)).body).toMatchObject({
      sessionId: id,
      claimCount: 1,
    });
    expect((await send(billing, "POST", `/v1/sessions/${id}:keepalive`)).status).toBe(200);
    expect((await send(billing, "DELETE", "/v1/claims/kept", { sessionId: id })).status).toBe(200);
    expect((await send(billing, "DELETE", `/v1/sessions/${id}`)).status).toBe(200);
  });
});

describe("a token", () => {
  it("can be changed or deleted with immediate effect, even on an open connection", async () => {
    const token = await createToken("short", { role: "read", names: "*" });
    const frames = await openFrames(server.url, as(token));
    const byFrame = async (): Promise<number> => {
      try {
        return (await frames.request("GET", "/v1/locks/a")).status;
      } catch (error) {
        // A ping may already have detected the invalid token and closed the connection.
        if (String(error).includes("the token is no longer valid")) return 401;
        throw error;
      }
    };
    const seen = async (): Promise<readonly unknown[]> => [
      (await send(token, "GET", "/v1/locks/a")).status,
      await byFrame(),
    ];

    expect(await seen()).toEqual([200, 200]);
    const changed = await send(first, "PUT", "/v1/tokens/short", { grants: [{ role: "read", names: "b" }] });
    expect([changed.status, changed.body["token"]]).toEqual([200, undefined]);
    expect(await seen()).toEqual([403, 403]);
    const { body } = await send(first, "PUT", "/v1/tokens/short", { newSecret: true });
    expect(await seen()).toEqual([401, 401]);
    expect((await send(body["token"] as string, "GET", "/v1/locks/b")).status).toBe(200);
    expect((await send(first, "DELETE", "/v1/tokens/short")).status).toBe(200);
    expect((await send(body["token"] as string, "GET", "/v1/locks/b")).status).toBe(401);
    expect((await send(first, "DELETE", "/v1/tokens/short")).status).toBe(404);
    frames.socket.close();
  });

  it("accepts its old secret only during the rotation grace period", async () => {
    const before = await createToken("rotated", { role: "read", names: "*" });
    const statusOf = async (secret: string) => (await send(secret, "GET", "/v1/locks/a")).status;
    const set = async (body: object) => (await send(first, "PUT", "/v1/tokens/rotated", body)).body;

    const kept = await set({ newSecret: true, oldSecretMs: 60_000 });
    const after = kept["token"] as string;
    const others = await set({ grants: [{ role: "acquire", names: "*" }] });

    expect([kept["oldSecretUntil"], others["oldSecretUntil"]]).toEqual([
      expect.any(String),
      kept["oldSecretUntil"],
    ]);
    expect([await statusOf(before), await statusOf(after)]).toEqual([200, 200]);
    expect(await set({ oldSecretMs: 0 })).not.toHaveProperty("oldSecretUntil");
    expect([await statusOf(before), await statusOf(after)]).toEqual([401, 200]);
    const { token: last } = await set({ newSecret: true, oldSecretMs: 300 });
    while ((await statusOf(after)) === 200) await new Promise((resolve) => setTimeout(resolve, 20));
    expect(await statusOf(after)).toBe(401);
    expect(await statusOf(last as string)).toBe(200);
  });

  it("that lacks a permission on a possibly stale follower is redirected to the leader instead of being denied", async () => {
    const behind = await serve(
      stubNode({
        status: () => followerOf("n2"),
        notLeading: () => notLeader,
        read: (reply) => reply(notLeader),
        staleView: () => server.node.staleView(),
      }),
      { http: { access: () => securedAccess } },
    );
    const status = async (method: string, path: string): Promise<number> =>
      (await behind.request(method, path, method === "GET" ? undefined : {}, as(reader))).status;

    expect(await status("POST", "/v1/locks/public:acquire")).toBe(307);
    expect(await status("GET", "/v1/locks/hidden?consistency=stale")).toBe(307);
    expect(await status("GET", "/v1/locks/public?consistency=stale")).toBe(200);
    expect(await status("POST", "/v1/cluster:snapshot")).toBe(403);
    await behind.server.close();
  });

  it("does not inherit the sessions of a deleted token with the same name", async () => {
    const grant = { role: "acquire", names: "*" };
    const id = await openSession(await createToken("reborn", grant));
    await send(first, "DELETE", "/v1/tokens/reborn");
    await new Promise((resolve) => setTimeout(resolve, 5));

    expect(
      (await send(await createToken("reborn", grant), "POST", `/v1/sessions/${id}:keepalive`)).status,
    ).toBe(404);
  });

  it("deleted mid-poll is rejected from the next request on, and loses its locks at lease expiry", async () => {
    const deleted = await createToken("gone", { role: "acquire", names: "*" });
    const { sessionId } = (await send(deleted, "POST", "/v1/sessions", { ttlMs: 400, lockDelayMs: 0 })).body;
    await send(deleted, "POST", "/v1/claims", { sessionId, claimId: "gone-holds", lock: "left" });
    const waiter = await openSession(first);
    await send(first, "POST", "/v1/claims", { sessionId: waiter, claimId: "in-its-way", lock: "busy" });
    const request = { sessionId, claimId: "gone-waits", lock: "busy", waitMs: 60_000, pollMs: 0 };
    expect((await send(deleted, "POST", "/v1/claims", request)).status).toBe(202);
    const polling = send(deleted, "GET", "/v1/claims/gone-waits?pollMs=200");
    await send(first, "DELETE", "/v1/tokens/gone");

    expect((await polling).status).toBeLessThan(300);
    expect((await send(deleted, "GET", "/v1/claims/gone-waits?pollMs=200")).status).toBe(401);
    expect((await send(deleted, "POST", `/v1/sessions/${sessionId}:keepalive`)).status).toBe(401);
    const next = { sessionId: waiter, lock: "left", waitMs: 10_000, pollMs: 10_000 };
    expect((await send(first, "POST", "/v1/claims", next)).status).toBe(200);
  });

  it("that has expired can still renew sessions and release locks, but cannot acquire locks", async () => {
    const token = await createToken("brief", { role: "acquire", names: "*" });
    const sessionId = await openSession(token);
    await send(token, "POST", "/v1/claims", { sessionId, claimId: "brief-holds", lock: "brief" });
    const expire = (expiresAt: string): Promise<ApiTestResponse> =>
      send(first, "PUT", "/v1/tokens/brief", { expiresAt });
    const { body } = await expire("2026-01-31T01:00:00+01:00");
    expect([body["expiresAt"], body["grants"]]).toEqual([
      "2026-01-31T00:00:00.000Z",
      [{ role: "acquire", names: "*" }],
    ]);

    const taken = await send(token, "POST", "/v1/claims", { sessionId, lock: "new" });
    const operations = [
      { op: "acquire", sessionId, lock: "new" },
      { op: "keepalive", sessionId },
    ];
    const batch = await send(token, "POST", "/v1/batch", { operations });
    const seen = [
      taken.body["reason"],
      (await send(token, "POST", "/v1/sessions", {})).status,
      (await send(token, "GET", "/v1/locks")).status,
      (batch.body["results"] as readonly Json[]).map(({ status }) => status),
      (await send(token, "POST", `/v1/sessions/${sessionId}:keepalive`)).status,
      (await send(token, "GET", "/v1/whoami")).body["expiresAt"],
    ];
    expect(seen).toEqual(["expired", 401, 401, [401, 200], 200, "2026-01-31T00:00:00.000Z"]);

    expect((await send(token, "DELETE", "/v1/claims/brief-holds", { sessionId })).status).toBe(200);
    expect((await expire("soon")).status).toBe(422);
    expect((await expire("1960-01-01T00:00:00Z")).status).toBe(422);
    expect((await expire("2026-13-99T99:99:99Z")).status).toBe(422);
    expect((await expire("never")).body["expiresAt"]).toBeUndefined();
    expect((await send(token, "POST", "/v1/sessions", {})).status).toBe(201);
  });

  it("that has expired can resend an acquire, and find the leader, until its session ends", async () => {
    const token = await createToken("waits", { role: "acquire", names: "*" });
    const sessionId = await openSession(token);
    const held = { sessionId, claimId: "waits-holds", lock: "waits/own" };
    const waiting = { sessionId, claimId: "waits-queued", lock: "waits/busy", waitMs: 60_000, pollMs: 0 };
    await send(first, "POST", "/v1/claims", { sessionId: await openSession(first), lock: waiting.lock });
    for (const claim of [held, waiting]) await send(token, "POST", "/v1/claims", claim);
    await send(first, "PUT", "/v1/tokens/waits", { expiresAt: "2026-01-31T00:00:00Z" });
    const statuses = async (): Promise<number[]> => [
      (await send(token, "POST", "/v1/claims", held)).status,
      (await send(token, "POST", "/v1/claims", waiting)).status,
      (await send(token, "POST", "/v1/claims", { ...held, lock: "waits/other" })).status,
      (await send(token, "POST", "/v1/claims", { sessionId, claimId: "waits-new", lock: "waits/new" }))
        .status,
      (await send(token, "GET", "/v1/locks/waits/own")).status,
      (await send(token, "GET", "/v1/locks/waits/busy")).status,
      (await send(token, "GET", "/v1/cluster")).status,
    ];

    expect(await statuses()).toEqual([200, 202, 409, 401, 200, 401, 200]);
    await send(token, "DELETE", `/v1/sessions/${sessionId}`);
    expect(await statuses()).toEqual(Array(7).fill(401));
  });

  it("is checked again for each request on a connection", async () => {
    const { status } = await server.request("GET", "/v1/locks/billing/x", undefined, as(billing));
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const statusWith = (token: string | undefined): Promise<number> =>
      new Promise((resolve, reject) => {
        const headers = token === undefined ? {} : as(token);
        get(`${server.url}/v1/locks/billing/x`, { agent, headers }, (response) => {
          response.resume().on("end", () => resolve(response.statusCode ?? 0));
        }).on("error", reject);
      });

    const seen = [
      await statusWith(billing),
      await statusWith(undefined),
      await statusWith(first),
      await statusWith(`${billing}x`),
    ];
    expect([status, ...seen]).toEqual([200, 200, 401, 200, 401]);
    agent.destroy();
  });

  it("with read-only access cannot cancel a claim by disconnecting from a poll", async () => {
    const holder = await openSession(first);
    const waiter = await openSession(first);
    await send(first, "POST", "/v1/claims", { sessionId: holder, lock: "public" });
    const claim = { sessionId: waiter, claimId: "waits-on", lock: "public", waitMs: 60_000, pollMs: 0 };
    expect((await send(first, "POST", "/v1/claims", claim)).status).toBe(202);
    const hangUp = new AbortController();
    const headers = { ...as(reader), "holdfast-session": waiter };
    const polling = fetch(`${server.url}/v1/claims/waits-on`, { headers, signal: hangUp.signal });
    await until(() => openPolls === 1);
    hangUp.abort();
    await expect(polling).rejects.toThrow();
    await until(() => openPolls === 0);
    // A cancellation would be applied before this write.
    await openSession(first);

    expect((await send(first, "GET", "/v1/claims/waits-on?pollMs=0")).body["state"]).toBe("waiting");
  });

  it.each([
    ["is unchanged", 200, undefined],
    ["has other grants", 200, "PUT"],
    ["was deleted", 401, "DELETE"],
  ])("that %s gets %i for a keepalive once a new leader serves", async (_, status, method) => {
    const path = `/v1/tokens/renews-${status}-${method?.toLowerCase()}`;
    const grants = (names: string) => ({ grants: [{ role: "acquire", names }] });
    const token = String((await send(first, "PUT", path, grants("a/"))).body["token"]);
    const sessionId = await openSession(token);
    let confirm: (() => void) | undefined;
    let isServing = false;
    const node = stubNode({
      staleView: () => server.node.staleView(),
      keepAlive: (item, reply) => server.node.keepAlive(item, reply),
      read: (reply) => server.node.read(reply),
      afterTakeover: (resume) => (confirm = resume),
    });
    Object.defineProperty(node, "isServing", { get: () => isServing });
    const newLeader = await serve(node, { http: { access: () => securedAccess } });
    const renewing = newLeader.request("POST", `/v1/sessions/${sessionId}:keepalive`, {}, as(token));
    await until(() => confirm !== undefined);

    if (method !== undefined) await send(first, method, path, method === "PUT" ? grants("b/") : undefined);
    isServing = true;
    confirm?.();

    expect((await renewing).status).toBe(status);
    await newLeader.server.close();
  });

  it("is checked again if the node takes over while it reads the body", async () => {
    const grants = [{ role: "acquire", names: "*" }];
    const token = String((await send(first, "PUT", "/v1/tokens/slow", { grants })).body["token"]);
    let isServing = false;
    const node = Object.defineProperty(delegate(server.node, {}), "isServing", { get: () => isServing });
    const { app } = appFor(node, { access: () => securedAccess });
    app.addHook("preParsing", async () => {
      await send(first, "DELETE", "/v1/tokens/slow");
      isServing = true;
    });

    const response = await app.inject({
      method: "POST",
      url: "/v1/sequencers:check",
      headers: as(token),
      body: { sequencers: ["x"] },
    });

    expect(response.statusCode).toBe(401);
  });

  it("requires a valid name and valid grants", async () => {
    const put = async (name: string, body: object): Promise<number> =>
      (await send(first, "PUT", `/v1/tokens/${name}`, body)).status;
    const read = { role: "read", names: "*" };

    expect(await put("admin", { grants: [read] })).toBe(422);
    expect(await put("a%20b", { grants: [read] })).toBe(422);
    expect(await put("new", {})).toBe(422);
    expect(await put("new", { grants: [read, read] })).toBe(422);
    expect(await put("new", { grants: [{ role: "read", names: "billing/*" }] })).toBe(422);
    expect(await put("new", { grants: [{ role: "admin", names: "billing/" }] })).toBe(422);
    expect(await put("new", { grants: [{ role: "king", names: "*" }] })).toBe(422);
  });

  it("that a follower does not recognize gets a redirect to the leader, never local data", async () => {
    const follower = stubNode({
      status: () => followerOf("n2"),
      notLeading: () => notLeader,
      read: (reply) => reply(notLeader),
    });
    const behind = await serve(follower, { http: { access: () => securedAccess } });
    const status = async (path: string): Promise<number> =>
      (await behind.request("GET", path, undefined, as(billing))).status;

    expect(await status("/v1/locks/a?consistency=stale")).toBe(307);
    expect(await status("/v1/cluster")).toBe(401);
    await behind.server.close();
  });
});
