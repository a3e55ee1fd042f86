/** Tests rejections that need a node in a rare state: in an upgrade, bootstrapping, deposed or removed. */
import { Server } from "node:net";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { floorVersion } from "../../../../src/core/locks/old-rules.ts";
import type { HttpServerOptions } from "../../../../src/server/frontend/handlers/contract.ts";
import type { HoldfastNode, View } from "../../../../src/server/node/contract.ts";
import {
  appFor,
  delegate,
  firstToken,
  followerOf,
  type ServerFixture,
  securedAccess,
  serve,
  startServer,
  stubNode,
} from "../harness.ts";

const sessionId = "the-session-of-this-test";
const notLeader = { kind: "not-leader", leader: "n2" } as const;
const access = () => securedAccess;
const admin = { "holdfast-token": firstToken };
let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({ http: { access } });
  await server.request("POST", "/v1/sessions", { sessionId, ttlMs: 300_000 }, admin);
  const claim = { sessionId, claimId: "c", lock: "a", mode: "shared" };
  expect((await server.request("POST", "/v1/claims", claim, admin)).body["state"]).toBe("held");
});

afterAll(() => server.close());

/** Sends one request, such as `GET /readyz`, to the node with some of its methods replaced. */
async function send(
  overrides: Partial<HoldfastNode>,
  line: string,
  body?: object,
  http: Partial<HttpServerOptions> = {},
) {
  const served = await serve(delegate(server.node, overrides), { http: { access, ...http } });
  onTestFinished(() => served.server.close());
  const [method = "", path = ""] = line.split(" ");
  return served.request(method, path, body, admin);
}

/** Returns overrides for a node whose state has these fields, and that accepts no proposal. */
function withState(fields: Partial<View["state"]>): Partial<HoldfastNode> {
  const current = server.node.staleView();
  const view = { ...current, state: { ...current.state, ...fields } };
  return {
    staleView: () => view,
    leaderView: () => view,
    read: (reply) => reply({ kind: "confirmed", view }),
    propose: (_proposal, reply) => reply({ kind: "indeterminate" }),
  };
}

it.each([
  ["once", "POST /v1/claims/c:start-attempt", { sessionId, attemptId: "attempt-1", once: true, jobKey: "k" }],
  ["a step lease", "POST /v1/sessions", { stepOf: { sessionId, claimId: "c" } }],
] as const)(
  "a request that uses %s is rejected while a member may run 0.8.0",
  async (_feature, line, body) => {
    const before = await send(withState({ version: floorVersion }), line, body);
    const after = await send(withState({ version: floorVersion + 1 }), line, body);

    expect([before.body, after.body]).toMatchObject([
      { code: "config-conflict", reason: "version" },
      { code: "indeterminate" },
    ]);
  },
);

it("a read of the settings is retryable while the cluster is bootstrapping", async () => {
  expect(await send(withState({ settings: undefined }), "GET /v1/cluster/settings", undefined)).toMatchObject(
    {
      status: 503,
      body: { code: "no-leader" },
    },
  );
});

it("a removed node is unready, and redirects a request for the cluster's status", async () => {
  const node: Partial<HoldfastNode> = {
    status: () => ({ ...followerOf("n2"), isRemoved: true }),
    notLeading: () => notLeader,
  };

  expect((await send(node, "GET /readyz")).status).toBe(503);
  expect((await send(node, "GET /v1/cluster")).status).toBe(307);
});

describe("a leader that is deposed during the request", () => {
  it("redirects a leadership transfer", async () => {
    const response = await send(
      { transferLeadership: () => notLeader },
      "POST /v1/cluster:transfer-leadership",
      {},
    );

    expect(response.status).toBe(307);
  });

  it("reports a queued claim's generated ID if it cannot confirm the end of the poll", async () => {
    const acquire = { sessionId, lock: "a", waitMs: 300_000, pollMs: 1 };

    const { status, body } = await send({ read: (reply) => reply(notLeader) }, "POST /v1/claims", acquire);

    expect([status, body["state"]]).toEqual([202, "waiting"]);
    expect((await send({}, `DELETE /v1/claims/${body["claimId"]}`, { sessionId })).status).toBe(200);
  });

  it("does not report that it has ended a token's sessions", async () => {
    const { body } = await send({}, "PUT /v1/tokens/ci", { grants: [{ role: "acquire", names: "*" }] });
    await server.request(
      "POST",
      "/v1/sessions",
      { ttlMs: 300_000 },
      { "holdfast-token": String(body["token"]) },
    );

    const response = await send(withState({}), "POST /v1/tokens/ci:end-sessions", { reason: "leaked" });

    expect(response.body["code"]).toBe("indeterminate");
  });
});

it("a snapshot that fails is retryable, and the response has the cause", async () => {
  const { body } = await send(
    { snapshot: (reply) => reply({ kind: "failed", why: "out of memory" }) },
    "GET /v1/cluster/backup",
  );

  expect(body).toMatchObject({
    code: "overloaded",
    reason: "snapshot",
    detail: expect.stringContaining("out of memory"),
  });
});

it("a request that cannot be encoded as a log entry is reported as a bug", async () => {
  const internalError = vi.fn();

  const { status } = await send(
    { propose: (_proposal, reply) => reply({ kind: "unwritable" }) },
    "POST /v1/sessions",
    {},
    { internalError },
  );

  expect([status, internalError.mock.calls.length]).toEqual([500, 1]);
});

it.each([
  ["GET /v1/jobs?limit=0", "limit", undefined],
  ["GET /v1/oldest?limit=0", "limit", undefined],
  ["POST /v1/claims/c:note", "/replaces", { sessionId, note: "x", replaces: "\ud800" }],
  ["POST /v1/claims/c:note", "/note", { sessionId, note: "", once: true }],
  ["POST /v1/claims/c:note", "/lock", { sessionId, note: "on a shared hold" }],
  ["POST /v1/claims/c:start-attempt", "id", { sessionId, attemptId: "attempt-1", overdueAfterMs: 3_600_000 }],
  ["PUT /v1/tokens/t", "/grants/0/names", { grants: [{ role: "read", names: "a\u0000" }] }],
])("%s names an invalid %s", async (line, path, body) => {
  expect((await send({}, line, body)).body).toMatchObject({ code: "invalid", errors: [{ path }] });
});

it.each([
  ["POST /v1/sessions", {}, "token-unknown", "unauthenticated"],
  ["PUT /v1/tokens/t", { grants: [{ role: "read", names: "*" }] }, "token-conflict", "config-conflict"],
] as const)("%s with %j reports the outcome %s as %s", async (line, body, kind, code) => {
  const applied = { kind: "applied", outcome: { kind, name: "t" }, revision: 1, clusterTimeMs: 0 } as const;

  const response = await send({ propose: (_proposal, reply) => reply(applied) }, line, body);

  expect(response.body["code"]).toBe(code);
});

it("a holder cannot write a note after its token has lost the lock's name", async () => {
  const grant = (names: string) => send({}, "PUT /v1/tokens/moved", { grants: [{ role: "acquire", names }] });
  const headers = { "holdfast-token": String((await grant("old/")).body["token"]) };
  await server.request("POST", "/v1/sessions", { sessionId, ttlMs: 300_000 }, headers);
  await server.request("POST", "/v1/claims", { sessionId, claimId: "m", lock: "old/a" }, headers);
  const write = () => server.request("POST", "/v1/claims/m:note", { sessionId, note: "x" }, headers);
  expect((await write()).status).toBe(200);

  await grant("new/");

  expect((await write()).status).toBe(403);
});

it.each(["/v1/locks/%ff", "/v1/locks?prefix=%ff", "/%"])("the malformed URL %s gets 400", async (path) => {
  expect((await send({}, `GET ${path}`)).body["code"]).toBe("bad-request");
});

it.each([
  ["EACCES", "permission denied for this port"],
  ["EADDRNOTAVAIL", "the address is not assigned to this host"],
  ["ENOTFOUND", "the host name cannot be resolved"],
  ["EMFILE", "the system's message"],
])("a listener that fails with %s reports the cause", async (code, cause) => {
  const listen = vi.spyOn(Server.prototype, "listen").mockImplementation(function (this: Server) {
    this.emit("error", Object.assign(new Error("the system's message"), { code }));
    return this;
  });
  onTestFinished(() => listen.mockRestore());

  await expect(serve(undefined)).rejects.toThrow(`cannot listen on 127.0.0.1:0: ${cause}`);
});

describe("the poll of a claim with a generated ID", () => {
  const acquire = { sessionId, lock: "a", waitMs: 300_000, pollMs: 1 };
  const view = stubNode().staleView();

  it("reports the ID if its last read is rejected under load", async () => {
    const { app, context } = appFor(server.node, { access });
    let submitted = 0;
    context.requestQueue.submit = (_class, request) =>
      submitted++ === 0 ? request.handle() : request.reject();

    const response = await app.inject({ method: "POST", url: "/v1/claims", headers: admin, body: acquire });

    expect([submitted, response.json()]).toMatchObject([
      2,
      { state: "waiting", claimId: expect.any(String) },
    ]);
  });

  it("reports the ID if the claim is no longer waiting when leadership ends", async () => {
    const watchClaim: HoldfastNode["watchClaim"] = (_id, listener) => {
      listener(undefined, view);
      return () => undefined;
    };

    const { body } = await send({ watchClaim, staleView: () => view }, "POST /v1/claims", acquire);

    expect(body).toMatchObject({ code: "indeterminate", claimId: expect.any(String) });
  });

  it("gets 404 if the claim has been forgotten", async () => {
    const { body } = await send(
      { read: (reply) => reply({ kind: "confirmed", view }) },
      "POST /v1/claims",
      acquire,
    );

    expect(body).toMatchObject({ status: 404, missing: "claim" });
  });
});
