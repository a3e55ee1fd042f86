/** Tests `POST /v1/claims/{id}:revoke` (Guarantees §8). */
import { afterAll, beforeAll, expect, it } from "vitest";
import { type RouteId, routeIds, routeOf } from "../../../../../src/api/routes.ts";
import { openFrames } from "../../frame-client.ts";
import {
  type ApiTestResponse,
  firstToken as first,
  type ServerFixture,
  securedAccess,
  startServer,
} from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer();
});

afterAll(() => server.close());

const revoke = (claimId: string, body: object): Promise<ApiTestResponse> =>
  server.request("POST", `/v1/claims/${claimId}:revoke`, { reason: "hotfix first", ...body });

const statusOf = ({ status, body }: ApiTestResponse) => [status, body["code"] ?? body["reason"]];

async function acquire(
  sessionId: string,
  claimId: string,
  lock: string,
  more: object = {},
): Promise<ApiTestResponse> {
  return server.request("POST", "/v1/claims", { sessionId, claimId, lock, lockDelayMs: 0, ...more });
}

it("a revocation with a grace period notifies the holder and does not affect its other locks", async () => {
  const mine = await server.openSession();
  await acquire(mine, "soon", "soon/a", { maxHoldMs: 3_600_000 });
  await acquire(mine, "other", "soon/b");

  const soon = await revoke("soon", { inMs: 60_000 });
  const later = await revoke("soon", { inMs: 90_000 });
  const keepAlive = await server.request("POST", `/v1/sessions/${mine}:keepalive`, {});
  const shown = await server.request("GET", "/v1/claims/soon");
  const lock = await server.request("GET", "/v1/locks/soon%2Fa");
  const { changes, revoked } = (await server.request("GET", "/v1/changes?name=soon%2Fa&last=9")).body;

  expect([soon.status, soon.body]).toMatchObject([
    200,
    { state: "held", revoke: { reason: "hotfix first" } },
  ]);
  expect(keepAlive.body["revokes"]).toEqual([
    { claimId: "soon", leftMs: expect.any(Number), reason: "hotfix first" },
  ]);
  for (const { body } of [later, shown]) expect(Number(body["maxHoldLeftMs"])).toBeLessThanOrEqual(60_000);
  expect((await server.request("GET", "/v1/claims/other")).body).toMatchObject({ state: "held" });
  expect(lock.body["holders"]).toMatchObject([{ claimId: "soon", revoke: { reason: "hotfix first" } }]);
  // The revocation does not appear as a second grant.
  expect(changes).toMatchObject([{ claimId: "soon", state: "held" }]);
  const change = { claimId: "soon", state: "revoked", resources: [{ lock: "soon/a" }] };
  expect(revoked).toMatchObject([{ ...change, revoke: { leftMs: 60_000, reason: "hotfix first" } }, change]);
});

it("an immediate revocation ends a held or waiting claim, and with holderIsGone reports that only fencing protects the lock", async () => {
  const [mine, theirs] = [await server.openSession(), await server.openSession()];
  await acquire(mine, "now", "now/a");
  await acquire(theirs, "waits", "now/a", { waitMs: 60_000, pollMs: 0, onDisconnect: "keep" });

  const wait = await revoke("waits", {});
  const ended = await revoke("now", {});
  const { body } = await server.request("POST", `/v1/sessions/${mine}:keepalive`, {});
  const forced = await revoke("now", { holderIsGone: true });
  const next = await acquire(theirs, "next", "now/a");

  for (const response of [wait, ended, forced])
    expect(response.body).toMatchObject({ state: "ended", reason: "revoked" });
  expect(body["ended"]).toMatchObject([{ claimId: "now", reason: "revoked", note: "hotfix first" }]);
  expect([ended, forced].map((response) => response.body["mutualExclusion"])).toEqual([
    undefined,
    "by fence only",
  ]);
  expect(next.status).toBe(200);
});

it("a revocation requires a live claim and the operate role on its name", async () => {
  const mine = await server.openSession();
  await acquire(mine, "over", "over/a");
  await server.request("DELETE", "/v1/claims/over", { sessionId: mine });
  const secured = await startServer({ http: { access: () => securedAccess } });
  const send = (token: string, method: string, path: string, body: object): Promise<ApiTestResponse> =>
    secured.request(method, path, body, { "holdfast-token": token });
  const grants = [
    { role: "operate", names: "web/" },
    { role: "acquire", names: "*" },
  ];
  const token = String((await send(first, "PUT", "/v1/tokens/web", { grants })).body["token"]);
  const sessionId = String((await send(token, "POST", "/v1/sessions", {})).body["sessionId"]);
  for (const lock of ["web/a", "db/a"])
    await send(token, "POST", "/v1/claims", { sessionId, lock, claimId: lock.slice(0, 2) });
  const revoked = await Promise.all(
    ["we", "db"].map((id) => send(token, "POST", `/v1/claims/${id}:revoke`, { reason: "mine" })),
  );
  const { body: keepAlive } = await send(token, "POST", `/v1/sessions/${sessionId}:keepalive`, {});
  await secured.close();

  expect(revoked.map(({ status }) => status)).toEqual([200, 403]);
  // The holder can see from the note which token revoked the lock.
  expect(keepAlive["ended"]).toMatchObject([{ note: "mine (web)" }]);
  expect(statusOf(await revoke("over", {}))).toEqual([409, "claim-ended"]);
  expect(statusOf(await revoke("never", {}))).toEqual([404, "not-found"]);
  expect(statusOf(await revoke("over", { reason: "a\nb" }))).toEqual([422, "invalid"]);
});

it("every claim route treats a claim as unknown if the caller is not allowed to read its names", async () => {
  const secured = await startServer({ http: { access: () => securedAccess } });
  const send = (token: string, method: string, path: string, body?: object): Promise<ApiTestResponse> =>
    secured.request(method, path, body, { "holdfast-token": token });
  const tokenFor = async (name: string, role: string): Promise<string> =>
    String(
      (await send(first, "PUT", `/v1/tokens/${name}`, { grants: [{ role, names: `${name}/` }] })).body[
        "token"
      ],
    );
  const [app, pay] = [await tokenFor("app", "operate"), await tokenFor("pay", "acquire")];
  const [mine, theirs] = await Promise.all(
    [app, pay].map(async (token) =>
      String((await send(token, "POST", "/v1/sessions", {})).body["sessionId"]),
    ),
  );
  const bodies: Partial<Record<RouteId, object | undefined>> = {
    "get-claim": undefined,
    "release-claim": { sessionId: mine },
    "shrink-claim": { sessionId: mine, permits: 1 },
    "write-note": { sessionId: mine, note: "x" },
    "reserve-note": { sessionId: mine, note: "x" },
    "start-attempt": { sessionId: mine, attemptId: "attempt-1" },
    "report-job": { sessionId: mine, outcome: "failed" },
    "revoke-claim": { reason: "x" },
    "sign-claim": { sessionId: mine },
  };
  const routes = routeIds.filter((id) => routeOf(id).path.startsWith("/v1/claims/{id}"));
  const frames = await openFrames(secured.url, { "holdfast-token": app });

  const results: string[] = [];
  for (const id of routes) {
    const { method, verb } = routeOf(id);
    for (const transport of ["http", "frames"]) {
      const claimId = `${transport}-${id}`;
      await send(pay, "POST", "/v1/claims", { sessionId: theirs, claimId, lock: `pay/merger/${claimId}` });
      const path = `/v1/claims/${claimId}${verb === undefined ? "" : `:${verb}`}`;
      const pending =
        transport === "http" ? send(app, method, path, bodies[id]) : frames.request(method, path, bodies[id]);
      const { status, body } = await pending;
      expect(JSON.stringify(body)).not.toContain("merger");
      results.push(`${id} ${status}`);
    }
  }
  await secured.close();

  expect(routes).toEqual(Object.keys(bodies));
  // Releasing an unknown claim succeeds, because its acquire may still be in flight.
  expect(new Set(results)).toEqual(
    new Set([
      "get-claim 404",
      "write-note 404",
      "reserve-note 404",
      "start-attempt 404",
      "report-job 404",
      "release-claim 200",
      "shrink-claim 404",
      "revoke-claim 404",
      "sign-claim 404",
    ]),
  );
});
