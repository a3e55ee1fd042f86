/** Tests per-token quotas, and the isolation of sessions, claims and claim IDs between tokens. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Claim } from "../../../../../src/core/locks/records.ts";
import { keptClaimId } from "../../../../../src/server/frontend/handlers/request/session-ref.ts";
import {
  type ApiTestResponse,
  firstToken as first,
  type ServerFixture,
  securedAccess,
  startServer,
} from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({ http: { access: () => securedAccess }, settings: { sessions: 1_000 } });
});

afterAll(() => server.close());

const send = (token: string, method: string, path: string, body?: object): Promise<ApiTestResponse> =>
  server.request(method, path, body, { "holdfast-token": token });

async function createToken(name: string, limits: object = {}): Promise<string> {
  const grants = [{ role: "acquire", names: "*" }];
  return (await send(first, "PUT", `/v1/tokens/${name}`, { grants, ...limits })).body["token"] as string;
}

async function openSession(token: string, sessionId?: string): Promise<string> {
  return (await send(token, "POST", "/v1/sessions", { sessionId })).body["sessionId"] as string;
}

const listed = async (name: string): Promise<unknown> =>
  ((await send(first, "GET", "/v1/tokens")).body["items"] as readonly { name: string }[]).find(
    (token) => token.name === name,
  );

describe("token quotas", () => {
  it("are enforced with a suggested remedy, and their usage appears in the token list", async () => {
    const ci = await createToken("ci", { sessionsMax: 1, claimsMax: 1 });
    const sessionId = await openSession(ci);
    await send(ci, "POST", "/v1/claims", { sessionId, lock: "a" });

    const rejected = [
      await send(ci, "POST", "/v1/sessions", {}),
      await send(ci, "POST", "/v1/claims", { sessionId, lock: "b" }),
    ];

    expect(rejected.map(({ status, body }) => [status, body["code"], body["limit"], body["max"]])).toEqual([
      [429, "quota", "sessionsMax", 1],
      [429, "quota", "claimsMax", 1],
    ]);
    expect(rejected[0]?.body["detail"]).toMatch(
      /Quota exceeded: .* for token "ci".*Close sessions.*holdfast token set/,
    );
    expect(await listed("ci")).toMatchObject({
      sessionsMax: 1,
      claimsMax: 1,
      counts: { sessions: 1, claims: 1 },
    });
  });

  it("are unaffected by a permission change, and a quota of 0 restores the default (90% of the cluster limit)", async () => {
    await createToken("kept", { sessionsMax: 5, claimsMax: 7 });

    const changed = await send(first, "PUT", "/v1/tokens/kept", { grants: [{ role: "read", names: "*" }] });
    const freed = await send(first, "PUT", "/v1/tokens/kept", { sessionsMax: 0 });

    expect(changed.body).toMatchObject({ sessionsMax: 5, claimsMax: 7, counts: { sessions: 0, claims: 0 } });
    expect(freed.body).toMatchObject({ sessionsMax: 900, claimsMax: 7 });
    expect((await send(first, "PUT", "/v1/tokens/kept", { sessionsMax: -1 })).status).toBe(422);
  });
});

describe("ending a token's sessions", () => {
  const end = (name: string, more: object = {}): Promise<ApiTestResponse> =>
    send(first, "POST", `/v1/tokens/${name}:end-sessions`, { reason: "its secret was seen", ...more });

  it("takes one request and affects only that token, even after its deletion", async () => {
    const [leaked, other] = [await createToken("leaked"), await createToken("bystander")];
    const [own, theirs] = [await openSession(leaked), await openSession(other)];
    await openSession(leaked);
    await send(leaked, "POST", "/v1/claims", { sessionId: own, lock: "leaked" });
    const { body } = await send(leaked, "GET", `/v1/sessions/${own}`);
    await send(first, "DELETE", "/v1/tokens/leaked");

    const ended = await end("leaked");
    const again = await end("leaked");

    expect([ended, again].map(({ status, body }) => [status, body])).toEqual([
      [200, { name: "leaked", ended: 2, left: 0 }],
      [200, { name: "leaked", ended: 0, left: 0 }],
    ]);
    const seen = await send(first, "GET", `/v1/sessions/${body["sessionRef"]}`);
    expect(seen.body["ended"]).toMatchObject({ reason: "killed", note: "its secret was seen" });
    expect((await send(other, "GET", `/v1/sessions/${theirs}`)).status).toBe(200);
    expect((await send(first, "GET", "/v1/locks/leaked")).body["state"]).toBe("delayed");
  });

  it("works for more sessions than fit in one batch of proposals, and frees their locks if holderIsGone is set", async () => {
    const many = await createToken("many");
    for (let i = 0; i < 149; i++) await openSession(many);
    const sessionId = await openSession(many);
    await send(many, "POST", "/v1/claims", { sessionId, lock: "of-many", lockDelayMs: 0 });

    const { body } = await end("many", { holderIsGone: true });

    expect(body).toEqual({ name: "many", ended: 150, left: 0 });
    expect(await listed("many")).toMatchObject({ counts: { sessions: 0, claims: 0 } });
    expect((await send(first, "GET", "/v1/locks/of-many")).body["state"]).toBe("free");
  });

  it("is rejected for the admin token or without a valid reason", async () => {
    expect((await end("admin")).status).toBe(422);
    expect((await end("many", { reason: "" })).status).toBe(422);
    expect((await end("many", { reason: "\u001b[2J" })).status).toBe(422);
  });
});

describe("a claim ID", () => {
  const long = "x".repeat(60);

  it.each(["nightly-backup", "a", long])("cannot be taken by another token: %s", async (claimId) => {
    const [thief, owner] = [await createToken("thief"), await createToken("owner")];
    const [theirs, sessionId] = [await openSession(thief), await openSession(owner)];
    await send(thief, "DELETE", `/v1/claims/${claimId}`, { sessionId: theirs });
    const request = { sessionId, claimId, lock: `of-${claimId}` };

    const held = await send(owner, "POST", "/v1/claims", request);
    const again = await send(owner, "POST", "/v1/claims", request);
    const seen = await send(owner, "GET", `/v1/claims/${claimId}`);
    const blocked = await send(thief, "POST", "/v1/claims", {
      ...request,
      sessionId: theirs,
      claimId: "late",
    });
    const [blocker] = blocked.body["blockedBy"] as readonly [{ readonly claimId: string }];
    const seenByOther = await send(thief, "GET", `/v1/claims/${blocker.claimId}`);
    const released = await send(owner, "DELETE", `/v1/claims/${claimId}`, { sessionId });

    const { fence } = held.body;
    expect([held, again, seen, seenByOther].map(({ body }) => [body["state"], body["fence"]])).toEqual(
      Array(4).fill(["held", fence]),
    );
    expect(fence).toBeGreaterThan(0);
    if (claimId !== long)
      expect([held, seen, released].map(({ body }) => body["claimId"])).toEqual(Array(3).fill(claimId));
    expect([released.status, released.body["reason"]]).toEqual([200, "released"]);
    for (const name of ["thief", "owner"]) await send(first, "DELETE", `/v1/tokens/${name}`);
  });

  it("is reported as the client chose it after the hold ends, even if another token uses the same ID", async () => {
    const [thief, owner] = [await createToken("thief-2"), await createToken("owner-2")];
    const [theirs, sessionId] = [await openSession(thief), await openSession(owner)];
    await send(thief, "POST", "/v1/claims", { sessionId: theirs, claimId: "job", lock: "theirs" });
    await send(owner, "POST", "/v1/claims", { sessionId, claimId: "job", lock: "mine", maxHoldMs: 1 });
    let ended: readonly unknown[] = [];
    while (ended.length === 0) {
      const { body } = await send(owner, "POST", `/v1/sessions/${sessionId}:keepalive`);
      ended = body["ended"] as readonly unknown[];
    }

    expect(ended).toMatchObject([{ claimId: "job", reason: "max-hold" }]);
    const { body } = await send(owner, "GET", `/v1/sessions/${sessionId}/claims?pollMs=0`);
    expect(body["claims"]).toMatchObject([{ claimId: "job", state: "ended" }]);
  });

  it("that imitates another token's internal ID suffix cannot be used to cancel that token's claim", async () => {
    const [thief, owner] = [await createToken("thief-3"), await createToken("owner-3")];
    const [theirs, sessionId] = [await openSession(thief), await openSession(owner)];
    await send(thief, "POST", "/v1/claims", { sessionId: theirs, claimId: "id", lock: "x" });
    const waits = { sessionId, claimId: "id", lock: "x", waitMs: 60_000, pollMs: 0 };
    const { headers } = await send(owner, "POST", "/v1/claims", waits);
    const kept = String(headers["location"]).replace("/v1/claims/", "");
    const operations = [
      { op: "release", sessionId: theirs, claimId: kept },
      { op: "get", claimId: kept },
    ];
    const { body } = await send(thief, "POST", "/v1/batch", { operations });

    expect(kept).toMatch(/^id~[0-9a-f]{12}$/);
    expect(body["results"]).toMatchObject([
      { body: { reason: "cancelled" } },
      { body: { state: "waiting" } },
    ]);
    expect((await send(owner, "GET", "/v1/claims/id?pollMs=0")).body["state"]).toBe("waiting");
    expect((await send(owner, "GET", `/v1/claims/${kept}?pollMs=0`)).body["claimId"]).toBe("id");
  });

  it("gets no per-token suffix if its session predates version 4 and so has no recorded token", () => {
    const claim = (id: string, session: object): Claim => ({ id, session }) as unknown as Claim;
    const caller = { grants: [], realm: "ci 1" };
    const keptWith = (session: object): string =>
      keptClaimId(caller, "job", (id) => (id === "job" ? claim(id, session) : undefined));

    expect(keptWith({ id: "hashed=", realm: undefined })).toBe("job");
    expect(keptWith({ id: "hashed=", realm: "ci 1" })).toBe("job");
    expect(keptWith({ id: "hashed=", realm: "ci 2" })).toMatch(/^job~/);
    expect(keptWith({ id: "plain", realm: undefined })).toMatch(/^job~/);
  });
});
