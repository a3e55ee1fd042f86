/**
 * Tests redirects and 503s from a node that is a follower, has no known leader, or is stopping. Most tests
 * use a stub node.
 */
import { describe, expect, it } from "vitest";
import { routeResponses } from "../../../../src/api/route-responses.ts";
import { matchRoute, routeIds } from "../../../../src/api/routes.ts";
import type { ClaimListener } from "../../../../src/server/node/contract.ts";
import { until } from "../../../support/wait.ts";
import { expectDocumented } from "../documented.ts";
import { appFor, delegate, followerOf, memberOf, rawConnection, startServer, stubNode } from "../harness.ts";

const sessionId = "a-session-of-mine";

/** One request for each route that only the leader may serve. */
const leaderOnlyRequests = [
  ["POST", "/v1/sessions", {}],
  ["GET", "/v1/sessions?limit=7", undefined],
  ["GET", `/v1/sessions/${sessionId}`, undefined],
  ["POST", `/v1/sessions/${sessionId}:keepalive`, {}],
  ["DELETE", `/v1/sessions/${sessionId}`, undefined],
  ["POST", "/v1/locks/a/b%2Fc:d%3A%F0%9F%94%92:acquire", { sessionId }],
  ["GET", "/v1/locks/a%2Fb?consistency=linearizable", undefined],
  ["GET", "/v1/locks?prefix=a%2f&limit=3", undefined],
  ["GET", "/v1/oldest?limit=7", undefined],
  ["POST", "/v1/claims", { sessionId, lock: "a" }],
  ["GET", "/v1/claims/c?pollMs=5", undefined],
  ["DELETE", "/v1/claims/c", undefined],
  ["POST", "/v1/cluster:transfer-leadership", {}],
  ["GET", "/v1/cluster/backup", undefined],
  ["POST", "/v1/cluster/members", { id: "n4" }],
  ["DELETE", "/v1/cluster/members/n2", undefined],
  ["POST", "/v1/sessions/0123456789abcdef:kill", { reason: "stuck" }],
  ["GET", `/v1/sessions/${sessionId}/claims?since=7&pollMs=5`, undefined],
  ["POST", "/v1/locks/a:acquire", { sessionId, mode: "shared", owner: "o", maxHoldMs: 5 }],
  ["POST", "/v1/semaphores/user:42%2fx:acquire", { sessionId, permits: 2, capacity: 3 }],
  ["GET", "/v1/semaphores?prefix=a%2F&limit=3&cursor=YQ", undefined],
  ["GET", "/v1/semaphores/a:b%3Ac", undefined],
  ["PUT", "/v1/semaphores/a/b%2Fc:d", { capacity: 3 }],
  ["DELETE", "/v1/semaphores/%61", undefined],
  ["POST", "/v1/claims/c:shrink", { permits: 1 }],
  ["POST", "/v1/claims/c:note", { note: "x" }],
  ["POST", "/v1/claims/c:reserve-note", { note: "x" }],
  ["POST", "/v1/claims/c:start-attempt", { attemptId: "attempt-1" }],
  ["POST", "/v1/claims/c:start-attempt", { attemptId: "attempt-1", overdueAfterMs: 1_000 }],
  ["POST", "/v1/claims/c:report", { outcome: "failed" }],
  ["GET", "/v1/jobs?prefix=a", undefined],
  ["DELETE", "/v1/jobs/a/b", undefined],
  ["GET", "/v1/notes?prefix=a", undefined],
  ["POST", "/v1/notes:remove", { prefix: "a" }],
  ["POST", "/v1/claims/c:revoke", { reason: "stuck" }],
  ["POST", "/v1/hand-backs/a:end", { fence: 1, reason: "stuck" }],
  ["POST", "/v1/claims/c:sign", { sessionId }],
  ["POST", "/v1/sequencers:check", { sequencers: ["x"] }],
  ["POST", "/v1/batch", { operations: [{ op: "get", claimId: "c" }] }],
  ["GET", "/v1/connect", undefined],
  ["GET", "/v1/cluster/settings", undefined],
  ["PUT", "/v1/cluster/settings", { lockDelayMs: 1 }],
  ["GET", "/v1/tokens", undefined],
  ["PUT", "/v1/tokens/ci", { grants: [{ role: "read", names: "*" }] }],
  ["DELETE", "/v1/tokens/ci", undefined],
  ["POST", "/v1/tokens/ci:end-sessions", { reason: "seen" }],
] as const;

function followerStub(leader: string | undefined) {
  return stubNode({
    status: () => followerOf(leader),
    notLeading: () => ({ kind: "not-leader", leader }),
    propose: (_proposal, reply) => reply({ kind: "not-leader", leader }),
    keepAlive: (_item, reply) => reply({ kind: "not-leader", leader }),
    read: (reply) => reply({ kind: "not-leader", leader }),
  });
}

describe("a follower", () => {
  it("has a redirect test in this file for every leader-only route", () => {
    const covered = new Set<string>();
    for (const [method, url] of leaderOnlyRequests) {
      const match = matchRoute(method, url.split("?")[0] ?? "");
      if (match.kind === "route") covered.add(match.id);
    }
    const localRoutes = routeIds.filter((id) => ["node", "process"].includes(routeResponses[id].by));
    // Any node serves the change feed and the history. A follower redirects the request only for a token that
    // the follower does not recognize.
    localRoutes.push("get-changes", "get-history", "get-history-stats");

    expect([...covered, ...localRoutes].sort()).toEqual([...routeIds].sort());
  });

  it.each(leaderOnlyRequests)(
    "redirects %s %s with the exact path and query, or returns 503 without a leader",
    async (method, url, payload) => {
      const body = payload === undefined ? undefined : { payload };
      const request = { method, url, headers: { "holdfast-session": sessionId }, ...body };

      const response = await appFor(followerStub("n2")).app.inject(request);
      const leaderless = await appFor(followerStub(undefined)).app.inject(request);

      expect([response.statusCode, leaderless.statusCode]).toEqual([307, 503]);
      expect(response.headers).toMatchObject({
        location: `http://127.0.0.1:7401${url}`,
        "holdfast-leader": "http://127.0.0.1:7401",
        "cache-control": "no-store",
        "holdfast-node": "n1",
        "holdfast-term": "7",
        "content-type": "application/problem+json; charset=utf-8",
      });
      expect(response.json()).toMatchObject({ code: "not-leader", retryable: true, leader: "n2" });
      expect(leaderless.headers["retry-after"]).toBe("1");
      expect(leaderless.json()).toMatchObject({ code: "no-leader", retryable: true, retryAfterMs: 500 });
      for (const each of [response, leaderless])
        expectDocumented(method, url, { status: each.statusCode, body: each.json() });
    },
  );

  it("does not validate requests against its local settings, which may be stale (Guarantees rule 1)", async () => {
    const { app } = appFor(followerStub("n2"));
    const payload = { sessionId, lockDelayMs: 60_001, waitMs: 1e12, metadata: { a: "x".repeat(5_000) } };

    const response = await app.inject({ method: "POST", url: "/v1/locks/a:acquire", payload });

    expect(response.statusCode).toBe(307);
  });

  it("returns 503 if it does not know the leader's address", async () => {
    const { app } = appFor(followerStub("n9"));

    expect((await app.inject({ method: "GET", url: "/v1/locks/a" })).json().code).toBe("no-leader");
  });

  it("uses only the path of an absolute-form request when it redirects", async () => {
    const { app } = appFor(followerStub("n2"));
    await app.ready();

    const response = await app.inject({ method: "GET", url: "http://10.0.0.7/v1/locks/a" });

    expect(response.headers["location"]).toBe("http://127.0.0.1:7401/v1/locks/a");
  });

  it("serves the health and cluster status routes locally", async () => {
    const { app } = appFor(followerStub("n2"));

    expect((await app.inject("/livez")).json()).toEqual({ status: "ok" });
    expect((await app.inject("/readyz?probe=1")).json()).toEqual({ status: "ready" });
    expect((await app.inject("/v1/cluster")).json()).toMatchObject({
      node: "n1",
      leader: "n2",
      term: 7,
      members: [
        { id: "n1", http: "http://127.0.0.1:7400", role: "follower", state: "up" },
        { id: "n2", http: "http://127.0.0.1:7401/", role: "leader", state: "up", lastContactMs: 12 },
      ],
      counts: { sessions: 0, claimsHeld: 0, claimsWaiting: 0, locks: 0, logBytes: 0 },
    });
  });
});

describe("/readyz", () => {
  it.each([
    [{ leader: undefined }, "no leader"],
    [{ isBootstrapped: false }, "settings"],
    [{ role: "leader" as const, leader: "n1", isServing: false }, "not yet committed"],
    [{ missing: 2 }, "2 committed entries"],
    [{ leader: undefined, members: [] }, "no leader is known"],
    [
      { leader: undefined, members: [memberOf("n1"), memberOf("n3", { state: "down" as const })] },
      "no leader is known, and n3 cannot be reached",
    ],
    [
      { leader: undefined, members: [memberOf("n1"), memberOf("n2")] },
      "holdfast cluster add n1 --peer HOST:PORT --http HOST:PORT",
    ],
    [
      { missing: 9, fetching: { index: 70, from: "n2", bytes: 3 * 2 ** 19, total: 2 ** 22 } },
      "fetching a snapshot up to entry 70 from n2: 1.5 of 4.0 MiB received",
    ],
  ])("returns 503 with a reason when the node's status is %j", async (status, reason) => {
    const { app } = appFor(stubNode({ status: () => ({ ...followerOf("n2"), ...status }) }));

    const response = await app.inject("/readyz");

    expect(response.statusCode).toBe(503);
    expect(response.json()).toEqual({ status: "unready", reasons: [expect.stringContaining(reason)] });
  });

  it("returns 503 with a reason before the node is part of a cluster, while /livez returns 200", async () => {
    const { app } = appFor(undefined);

    const ready = await app.inject("/readyz");
    const alive = await app.inject("/livez");
    const lockResponse = await app.inject("/v1/locks/a");

    expect([ready.statusCode, ready.json()]).toEqual([
      503,
      { status: "unready", reasons: ["waiting for n2, n3"] },
    ]);
    expect(alive.statusCode).toBe(200);
    expect([lockResponse.statusCode, lockResponse.json().code]).toEqual([503, "no-leader"]);
    expect(lockResponse.json().detail).toContain("waiting for n2, n3");
    expect(lockResponse.headers["holdfast-node"]).toBe("n1");
  });
});

describe("losing leadership mid-request", () => {
  it("makes a write's outcome indeterminate, and the response includes the server-generated IDs", async () => {
    const node = stubNode({ propose: (_proposal, reply) => reply({ kind: "indeterminate" }) });
    const { app } = appFor(node);

    const opened = await app.inject({ method: "POST", url: "/v1/sessions", payload: {} });
    const acquired = await app.inject({
      method: "POST",
      url: "/v1/claims",
      payload: { sessionId, lock: "a" },
    });
    const released = await app.inject({
      method: "DELETE",
      url: "/v1/claims/c",
      headers: { "holdfast-session": sessionId },
    });

    for (const response of [opened, acquired, released]) {
      expect([response.statusCode, response.json().code]).toEqual([503, "indeterminate"]);
    }
    expect(opened.json().sessionId).toMatch(/^[0-9a-f]{32}$/);
    expect(acquired.json().claimId).toMatch(/^c_[0-9a-f]{24}$/);
  });

  it("redirects a waiting client only if the client knows its claim ID", async () => {
    const server = await startServer();
    const mine = await server.openSession();
    await server.request("POST", "/v1/locks/a:acquire", { sessionId: mine });
    const listeners = new Map<string, ClaimListener>();
    const node = stubNode({
      status: () => followerOf("n2"),
      staleView: () => server.node.staleView(),
      propose: (proposal, reply) => server.node.propose(proposal, reply),
      recordResponded: (claimId) => server.node.recordResponded(claimId),
      watchClaim: (claimId, listener) => {
        listeners.set(claimId, listener);
        return () => listeners.delete(claimId);
      },
    });
    const { app } = appFor(node);
    const body = { sessionId: mine, lock: "a", waitMs: 60_000 };
    const named = app.inject({ method: "POST", url: "/v1/claims", payload: { ...body, claimId: "named" } });
    const unnamed = app.inject({ method: "POST", url: "/v1/claims", payload: body });
    void named.then(() => undefined);
    void unnamed.then(() => undefined);
    await until(() => listeners.size === 2);

    for (const listener of listeners.values()) listener(undefined, server.node.staleView());

    expect((await named).statusCode).toBe(307);
    expect((await unnamed).statusCode).toBe(202);
    expect((await unnamed).headers["location"]).toBe(`/v1/claims/${(await unnamed).json().claimId}`);
    await server.close();
  });
});

describe("a stopping node", () => {
  it("fails long polls and reports pending writes as indeterminate before closing its connections", async () => {
    let isStuck = false;
    let stuck = 0;
    const server = await startServer({
      wrap: (node) =>
        delegate(node, {
          propose(proposal, reply) {
            if (isStuck) stuck++;
            else node.propose(proposal, reply);
          },
        }),
    });
    const mine = await server.openSession();
    await server.request("POST", "/v1/locks/a:acquire", { sessionId: mine });
    const held = server.request("POST", "/v1/locks/a:acquire", {
      sessionId: mine,
      claimId: "w",
      waitMs: 60_000,
    });
    await until(() => server.node.staleView().state.claims.get("w")?.state === "waiting");
    isStuck = true;
    const pendingWrite = server.request("POST", "/v1/sessions", {});
    const idle = rawConnection(server.server.port, "");
    const halfSent = rawConnection(server.server.port, "POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\n");
    await until(() => stuck === 1 && halfSent.socket.bytesWritten > 0 && !idle.socket.connecting);

    const closing = server.server.close();
    const responses = await Promise.all([held, pendingWrite]);
    await Promise.all([closing, server.close(), idle.receive(), halfSent.receive()]);

    expect(responses[0].body).toMatchObject({ code: "shutting-down", status: 503, retryable: true });
    expect(responses[1].body).toMatchObject({ code: "indeterminate", sessionId: expect.any(String) });
    await expect(server.request("GET", "/livez")).rejects.toThrow();
    // The claim keeps waiting, because another node may take over soon.
    expect(server.node.staleView().state.claims.get("w")?.state).toBe("waiting");
  });
});

describe("the HTTP listener", () => {
  it("reports the address if its port is in use", async () => {
    const server = await startServer();

    const second = startServer({ http: { listen: { host: "127.0.0.1", port: server.server.port } } });

    await expect(second).rejects.toMatchObject({
      name: "HttpListenError",
      cause: { code: "EADDRINUSE" },
      message: `cannot listen on 127.0.0.1:${server.server.port}: the port is in use by another process`,
    });
    await server.close();
  });
});
