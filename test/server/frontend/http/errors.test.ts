/**
 * Triggers every error code in the catalog over a real connection. Omitting a code from this file causes a
 * compile error.
 */
import { createHash } from "node:crypto";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type ErrorCode, errorCodes, errorEntry, errorType } from "../../../../src/api/errors.ts";
import { tokenBytes, tokenOf } from "../../../../src/api/tokens.ts";
import { InvariantError } from "../../../../src/base/assert.ts";
import { createLockState } from "../../../../src/core/locks/packed/state.ts";
import type { HoldfastNode } from "../../../../src/server/node/contract.ts";
import { Files, issued } from "../../../support/certificates.ts";
import { until } from "../../../support/wait.ts";
import { expectDocumented } from "../documented.ts";
import {
  type ApiTestResponse,
  rawConnection,
  type ServeOptions,
  type ServerFixture,
  serve,
  startServer,
  stubNode,
} from "../harness.ts";

const session = "a-session-of-mine";
const other = "another-session-1";
let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({
    settings: { sessions: 6, defaultTtlMs: 60_000 },
  });
  await send("POST", "/v1/sessions", { sessionId: session });
  await send("POST", "/v1/sessions", { sessionId: other });
  await send("POST", "/v1/claims", { sessionId: other, lock: "taken", claimId: "taken" });
});

afterAll(() => server.close());

function sessionHeader(payload: object | undefined): Readonly<Record<string, string>> {
  return payload !== undefined && "sessionId" in payload ? {} : { "holdfast-session": session };
}

function send(method: string, path: string, payload?: object): Promise<ApiTestResponse> {
  return server.request(method, path, payload, sessionHeader(payload));
}

/** Sends one request to a server backed by a stub node. */
async function sendToStub(
  node: Partial<HoldfastNode> | undefined,
  [method, path]: readonly [method: string, path: string],
  options: ServeOptions = {},
): Promise<ApiTestResponse> {
  const served = await serve(node === undefined ? undefined : stubNode(node), options);
  const response = await served.request(method, path, undefined, { "holdfast-session": session });
  await served.server.close();
  return response;
}

/** Sends raw bytes that no client library would produce. */
async function sendRaw(
  text: string,
  target: readonly [method: string, path: string],
  { port } = server.server,
): Promise<ApiTestResponse> {
  const received = await rawConnection(port, text).receive();
  const [head = "", json = ""] = received.split("\r\n\r\n");
  const [line = "", ...lines] = head.split("\r\n");
  const headers = Object.fromEntries(lines.map((header) => header.toLowerCase().split(": ")));
  const response = { status: Number(line.split(" ")[1]), headers, body: JSON.parse(json) };
  expectDocumented(...target, response);
  return response;
}

const triggers: Readonly<Record<ErrorCode, () => Promise<ApiTestResponse>>> = {
  "not-leader": () =>
    sendToStub({ read: (reply) => reply({ kind: "not-leader", leader: "n2" }) }, ["GET", "/v1/locks/a"]),
  "bad-request": () => send("GET", "/v1/locks/%E4"),
  "not-holder": () => send("DELETE", "/v1/claims/taken"),
  "foreign-origin": () => server.request("GET", "/v1/locks/a", undefined, { origin: "http://evil.example" }),
  unauthenticated: async () => {
    const access = { adminHash: () => undefined, anonymous: () => "none" as const };
    return sendToStub({}, ["GET", "/v1/locks/a"], { http: { access: () => access } });
  },
  forbidden: async () => {
    const secret = tokenOf(new Uint8Array(tokenBytes));
    const hash = createHash("sha256").update(secret).digest("hex");
    const token = { name: "t", hash, grants: [], expiresWallMs: undefined, createdWallMs: 0, revision: 1 };
    const tokens = new Map([["t", token]]);
    const view = { state: { ...createLockState(), tokens }, clusterTimeMs: 0, revision: 1 };
    const access = { adminHash: () => undefined, anonymous: () => "none" as const };
    const node = stubNode({ staleView: () => view, read: (reply) => reply({ kind: "confirmed", view }) });
    const served = await serve(node, { http: { access: () => access } });
    const response = await served.request("GET", "/v1/locks/a", undefined, { "holdfast-token": secret });
    await served.server.close();
    return response;
  },
  "not-found": () => send("GET", "/v1/claims/never-was"),
  "method-not-allowed": () => send("PATCH", "/v1/locks/a"),
  "request-timeout": async () => {
    const shortTimeouts = await serve(stubNode(), {
      limits: { headersMs: 100, requestMs: 100, checkMs: 20 },
    });
    const response = await sendRaw("GET /livez HTTP/1.1\r\n", ["GET", "/livez"], shortTimeouts.server);
    await shortTimeouts.server.close();
    return response;
  },
  "session-conflict": () => send("POST", "/v1/sessions", { sessionId: session, label: "other" }),
  "claim-conflict": () => send("POST", "/v1/claims", { sessionId: session, lock: "a", claimId: "taken" }),
  "claim-ended": async () => {
    await send("DELETE", "/v1/claims/released");
    return send("POST", "/v1/claims", { sessionId: session, lock: "a", claimId: "released" });
  },
  "claim-lost": async () => {
    await send("POST", "/v1/claims", { sessionId: session, lock: "lost", claimId: "lost", maxHoldMs: 10 });
    await until(() => server.node.staleView().state.claims.get("lost")?.state === "ended");
    return send("DELETE", "/v1/claims/lost");
  },
  "note-conflict": async () => {
    await send("POST", "/v1/claims", { sessionId: session, lock: "noted", claimId: "noted" });
    await send("POST", "/v1/claims/noted:note", { sessionId: session, note: "later" });
    return send("POST", "/v1/claims/noted:note", { sessionId: session, note: "earlier", seen: 1 });
  },
  "note-changed": async () => {
    await send("POST", "/v1/claims", { sessionId: session, lock: "changed", claimId: "changed" });
    return send("POST", "/v1/claims/changed:note", { sessionId: session, note: "2", replaces: "1" });
  },
  "already-held": async () => {
    await send("POST", "/v1/claims", { sessionId: session, lock: "own", claimId: "own", owner: "me" });
    return send("POST", "/v1/claims", { sessionId: session, lock: "own", mode: "shared", owner: "me" });
  },
  "already-waiting": async () => {
    const waiting = { sessionId: session, lock: "taken", waitMs: 60_000, pollMs: 0, onDisconnect: "keep" };
    await send("POST", "/v1/claims", { ...waiting, owner: "patient" });
    return send("POST", "/v1/claims", { sessionId: session, lock: "free", owner: "patient" });
  },
  deadlock: async () => {
    const reads = { sessionId: session, lock: "read", mode: "shared", owner: "reader" };
    await send("POST", "/v1/claims", reads);
    return send("POST", "/v1/claims", { ...reads, mode: "exclusive", waitMs: 60_000 });
  },
  superseded: async () => {
    const deploy = { sessionId: session, lock: "taken", waitMs: 60_000, latest: "web", onDisconnect: "keep" };
    const older = { ...deploy, claimId: "older" };
    await send("POST", "/v1/claims", { ...older, pollMs: 0 });
    await send("POST", "/v1/claims", { ...deploy, pollMs: 0 });
    return send("POST", "/v1/claims", older);
  },
  "kind-mismatch": () => send("PUT", "/v1/semaphores/taken", { capacity: 1 }),
  "capacity-conflict": async () => {
    await send("PUT", "/v1/semaphores/pool", { capacity: 3 });
    return send("POST", "/v1/semaphores/pool:acquire", { sessionId: session, capacity: 2, slots: true });
  },
  "in-use": async () => {
    await send("POST", "/v1/semaphores/busy:acquire", { sessionId: session, capacity: 2 });
    return send("DELETE", "/v1/semaphores/busy");
  },
  "exceeds-capacity": () =>
    send("POST", "/v1/semaphores/few:acquire", { sessionId: session, capacity: 2, permits: 3 }),
  "config-conflict": () => send("POST", "/v1/cluster:transfer-leadership", {}),
  "session-expired": async () => {
    const sessionId = "a-session-to-end";
    await send("POST", "/v1/sessions", { sessionId });
    await server.request("DELETE", `/v1/sessions/${sessionId}`);
    return send("POST", `/v1/sessions/${sessionId}:keepalive`);
  },
  "too-large": () =>
    sendRaw(
      `POST /v1/sessions HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nConnection: close\r\nContent-Length: 70000\r\n\r\n${"x".repeat(70_000)}`,
      ["POST", "/v1/sessions"],
    ),
  "uri-too-long": () => send("GET", `/v1/locks/${"a".repeat(5_000)}`),
  "unsupported-media-type": () =>
    server.request("POST", "/v1/sessions", "{}", { "content-type": "text/plain" }),
  "unknown-host": () =>
    sendRaw("GET /v1/locks/a HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n", [
      "GET",
      "/v1/locks/a",
    ]),
  "wrong-cluster": () => server.request("GET", "/v1/locks/a", undefined, { "holdfast-cluster": "another" }),
  "upgrade-required": () => send("GET", "/v1/connect"),
  "tls-required": async () => {
    const tls = { certificates: new Files(issued("n1")), isPlainAllowed: () => false };
    const secure = await serve(stubNode(), { http: { tls } });
    const text = "GET /v1/cluster HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n";
    const response = await sendRaw(text, ["GET", "/v1/cluster"], secure.server);
    await secure.server.close();
    return response;
  },
  invalid: () => send("POST", "/v1/sessions", { tllMs: 1 }),
  locked: () => send("POST", "/v1/claims", { sessionId: session, lock: "taken" }),
  "wait-timeout": () => send("POST", "/v1/claims", { sessionId: session, lock: "taken", waitMs: 20 }),
  quota: async () => {
    for (let i = 0; i < 6; i++) await send("POST", "/v1/sessions", {});
    return send("POST", "/v1/sessions", {});
  },
  "headers-too-large": () =>
    sendRaw(`GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nA: ${"a".repeat(25_000)}\r\n\r\n`, ["GET", "/livez"]),
  internal: async () => {
    const bugs: unknown[] = [];
    const read = (): never => {
      throw new Error("a bug");
    };
    const response = await sendToStub({ read }, ["GET", "/v1/locks/a"], {
      http: { internalError: (error) => bugs.push(error) },
    });
    expect(bugs).toEqual([expect.objectContaining({ message: "a bug" })]);
    return response;
  },
  "no-leader": () => sendToStub(undefined, ["GET", "/v1/locks/a"]),
  indeterminate: () =>
    sendToStub({ propose: (_proposal, reply) => reply({ kind: "indeterminate" }) }, [
      "DELETE",
      "/v1/claims/a",
    ]),
  overloaded: () =>
    sendToStub({ keepAlive: (_item, reply) => reply({ kind: "overloaded", reason: "log-full" }) }, [
      "POST",
      `/v1/sessions/${session}:keepalive`,
    ]),
  "shutting-down": async () => {
    let wasCalled = false;
    const hang = (): void => {
      wasCalled = true;
    };
    const served = await serve(stubNode({ read: hang }));
    const response = served.request("GET", "/v1/locks/a");
    await until(() => wasCalled);
    await served.server.close();
    return response;
  },
};

describe("an HTTP error response", () => {
  it.each(errorCodes)("for %s is a problem document that matches the error catalog", async (code) => {
    const { status, headers, body } = await triggers[code]();

    const entry = errorEntry(code);
    expect(body).toMatchObject({
      type: errorType(code),
      title: entry.title,
      status: entry.status,
      code,
      retryable: entry.retryable,
      detail: expect.stringMatching(/./),
      instance: headers["holdfast-request-id"],
    });
    expect(status).toBe(entry.status);
    expect(body["retryAfterMs"]).toBe(entry.retryAfterMs);
    expect(headers).toMatchObject({
      "content-type": "application/problem+json; charset=utf-8",
      "cache-control": "no-store",
      "holdfast-node": "n1",
    });
    expect(headers["retry-after"]).toBe(entry.retryAfterMs === undefined ? undefined : "1");
  });

  it("for an invariant violation also triggers the internal error handler, even from a node callback", async () => {
    const bugs: unknown[] = [];
    const broken = new InvariantError("broken");
    const read = (): never => {
      throw broken;
    };

    const { status } = await sendToStub({ read }, ["GET", "/v1/locks/a"], {
      http: { internalError: (error) => bugs.push(error) },
    });

    expect([status, bugs]).toEqual([500, [broken]]);
  });

  it("for an unsupported media type shows how to send JSON with curl", async () => {
    const { body } = await triggers["unsupported-media-type"]();

    expect(body["detail"]).toContain("curl: -H 'content-type: application/json' -d");
  });

  it("for an exceeded quota names the limit", async () => {
    const { body } = await triggers.quota();

    expect(body).toMatchObject({ limit: "sessions", max: 6 });
  });
});
