import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { leaseView } from "../../../../../src/server/frontend/handlers/render/lease-view.ts";
import { until } from "../../../../support/wait.ts";
import { type ServerFixture, startServer } from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({ settings: { sessions: 1_000 } });
});

afterAll(() => server.close());

const { request, openSession } = {
  request: ((...args) => server.request(...args)) as ServerFixture["request"],
  openSession: ((body) => server.openSession(body)) as ServerFixture["openSession"],
};

describe("opening a session", () => {
  it("generates a 128-bit ID and returns the lease", async () => {
    const { status, body, headers } = await request("POST", "/v1/sessions", {});

    expect(status).toBe(201);
    expect(body).toMatchObject({
      sessionId: expect.stringMatching(/^[0-9a-f]{32}$/),
      sessionRef: expect.stringMatching(/^[0-9a-f]{16}$/),
      state: "live",
      ttlMs: 15_000,
      leaseMs: 13_500,
      expiresInMs: 15_000,
      label: "",
      metadata: {},
      createdAt: expect.stringMatching(/^\d{4}-\d\d-\d\dT.*Z$/),
    });
    expect(body["renewAfterMs"]).toBeLessThanOrEqual(1_500);
    expect(body["renewAfterMs"]).toBeGreaterThanOrEqual(1_275);
    expect(body).not.toHaveProperty("ended");
    expect(headers["holdfast-revision"]).toBe(String(body["revision"]));
  });

  it("treats an empty body as an empty object, with or without a content type", async () => {
    expect((await request("POST", "/v1/sessions")).status).toBe(201);
    expect((await request("POST", "/v1/sessions", "")).status).toBe(201);
  });

  it("renews an existing session if the fields are the same, regardless of metadata key order", async () => {
    const sessionId = "the-same-session-1";
    const first = { sessionId, ttlMs: 20_000, label: "job", metadata: { b: "2", a: "1" } };
    const again = { metadata: { a: "1", b: "2" }, label: "job", ttlMs: 20_000, sessionId };
    const created = await request("POST", "/v1/sessions", first);

    const found = await request("POST", "/v1/sessions", again);

    expect(created.status).toBe(201);
    expect(found.status).toBe(200);
    expect(found.body).toMatchObject({ sessionId, ended: [], revokes: [], metadata: { a: "1", b: "2" } });
    expect(found.body["revision"]).toBeGreaterThan(created.body["revision"] as number);
  });

  it("returns 410 for the ID of an ended session", async () => {
    const sessionId = await openSession();
    await request("DELETE", `/v1/sessions/${sessionId}`);

    const { status, body } = await request("POST", "/v1/sessions", { sessionId });

    expect([status, body["code"]]).toEqual([410, "session-expired"]);
    expect(body["ended"]).toMatchObject({ state: "ended", reason: "closed", endedAt: expect.any(String) });
    // The caller is already opening a session, so the generic advice would not help.
    expect(body["detail"]).toContain("Choose another `sessionId`");
    expect(body["detail"]).not.toContain("Open a new session");
  });

  it("with an invalid ID returns an error that describes the format in words, not as a regular expression", async () => {
    const { body } = await request("POST", "/v1/sessions", { sessionId: "fourteen-chars" });

    expect(body["detail"]).toBe("/sessionId must be 16 to 64 characters from A-Z a-z 0-9 . _ ~ -");
  });

  it.each<[body: object, path: string, details?: object]>([
    [{ sesionId: "x".repeat(16) }, "/sesionId", { unknown: true }],
    [{ sessionId: "short" }, "/sessionId"],
    [{ sessionId: `${"x".repeat(16)}:y` }, "/sessionId"],
    [{ ttlMs: "15000" }, "/ttlMs"],
    [{ ttlMs: 0 }, "/ttlMs"],
    [{ ttlMs: 1.5 }, "/ttlMs"],
    [{ ttlMs: 1_814_400_001 }, "/ttlMs", { max: 1_814_400_000 }],
    [{ ttlMs: 1e300 }, "/ttlMs", { max: Number.MAX_SAFE_INTEGER }],
    [{ ttlMs: null }, "/ttlMs"],
    [{ lockDelayMs: -1 }, "/lockDelayMs"],
    [{ lockDelayMs: 60_001 }, "/lockDelayMs", { max: 60_000 }],
    [{ label: 7 }, "/label"],
    [{ label: "x".repeat(257) }, "/label"],
    [{ metadata: [] }, "/metadata"],
    [{ metadata: { a: 1 } }, "/metadata/a"],
    [{ metadata: { a: "x".repeat(4_096) } }, "/metadata"],
    [{ metadata: { a: "é".repeat(2_048) } }, "/metadata"],
  ])("rejects %j at %s", async (body, path, details) => {
    const response = await request("POST", "/v1/sessions", body);

    expect([response.status, response.body["code"]]).toEqual([422, "invalid"]);
    expect(response.body["errors"]).toEqual([{ path, message: expect.any(String), ...details }]);
  });

  it("rejects strings with lone surrogates", async () => {
    for (const body of [
      '{"label":"\\ud800"}',
      '{"metadata":{"\\udc00":""}}',
      '{"metadata":{"a":"\\ud800"}}',
    ]) {
      expect((await request("POST", "/v1/sessions", body)).status).toBe(422);
    }
  });

  it("accepts metadata at exactly the size limit", async () => {
    const metadata = { a: "x".repeat(4_095) };

    expect((await request("POST", "/v1/sessions", { metadata })).status).toBe(201);
  });
});

describe("keeping a session alive", () => {
  it("renews the session and returns the lease duration", async () => {
    const sessionId = await openSession({ ttlMs: 30_000 });

    const { status, body, headers } = await request("POST", `/v1/sessions/${sessionId}:keepalive`);

    expect(status).toBe(200);
    expect(body).toMatchObject({ ttlMs: 30_000, leaseMs: 27_000, ended: [], revokes: [] });
    expect(headers["holdfast-revision"]).toBe(String(body["revision"]));
  });

  it("accepts `seen` up to the current revision and rejects a higher one", async () => {
    const sessionId = await openSession();
    const { body } = await request("POST", `/v1/sessions/${sessionId}:keepalive`, { seen: 0 });
    const seen = body["revision"] as number;

    const again = await request("POST", `/v1/sessions/${sessionId}:keepalive`, { seen });
    const ahead = await request("POST", `/v1/sessions/${sessionId}:keepalive`, { seen: seen + 1_000 });

    expect(again.status).toBe(200);
    expect([ahead.status, ahead.body["code"]]).toEqual([422, "invalid"]);
    expect(ahead.body["errors"]).toMatchObject([{ path: "/seen" }]);
  });

  it("returns 410 with the end time and reason for an expired session", async () => {
    const sessionId = await openSession({ ttlMs: 400 });
    await until(() => server.node.staleView().state.tombstones.has(sessionId));

    const expired = await request("POST", `/v1/sessions/${sessionId}:keepalive`);

    expect([expired.status, expired.body["code"]]).toEqual([410, "session-expired"]);
    expect(expired.body["ended"]).toMatchObject({ reason: "expired", endedAt: expect.any(String) });
  });

  it("rejects a malformed session ID or an invalid `seen`", async () => {
    expect((await request("POST", "/v1/sessions/short:keepalive")).status).toBe(422);
    const sessionId = await openSession();
    for (const seen of [-1, 1.5, "1", null]) {
      expect((await request("POST", `/v1/sessions/${sessionId}:keepalive`, { seen })).status).toBe(422);
    }
  });
});

describe("closing a session", () => {
  it("reports how the session ended and is idempotent", async () => {
    const sessionId = await openSession();
    const closed = await request("DELETE", `/v1/sessions/${sessionId}`);
    const again = await request("DELETE", `/v1/sessions/${sessionId}`, undefined, {
      "holdfast-session": sessionId,
    });

    expect(closed.status).toBe(200);
    expect(closed.body).toMatchObject({ state: "ended", reason: "closed" });
    expect(again.body).toEqual(closed.body);
  });

  it("is rejected if the header names a different session", async () => {
    const sessionId = await openSession();
    const other = await openSession();

    const { status } = await request("DELETE", `/v1/sessions/${sessionId}`, undefined, {
      "holdfast-session": other,
    });

    expect(status).toBe(400);
  });

  it("requires the session ID, so knowing the public ref is not enough", async () => {
    const sessionId = await openSession();
    const { body } = await request("GET", `/v1/sessions/${sessionId}`);

    const { status } = await request("DELETE", `/v1/sessions/${body["sessionRef"]}`);

    expect(status).toBe(404);
    expect((await request("GET", `/v1/sessions/${sessionId}`)).status).toBe(200);
  });
});

describe("reading sessions", () => {
  it("reveals the session ID only to a caller that queried by that ID", async () => {
    const sessionId = await openSession({ label: "looked at" });
    await request("POST", "/v1/locks/mine:acquire", { sessionId, claimId: "mine-1" });
    const own = await request("GET", `/v1/sessions/${sessionId}`);
    const ref = own.body["sessionRef"] as string;

    const other = await request("GET", `/v1/sessions/${ref}`);
    const list = await request("GET", "/v1/sessions?limit=1000");

    const claims = [{ claimId: "mine-1", state: "held" }];
    expect(own.body).toMatchObject({ sessionId, sessionRef: ref, claims, claimCount: 1 });
    expect(other.body).toMatchObject({ sessionRef: ref, label: "looked at" });
    expect(JSON.stringify([other.body, list.body])).not.toContain(sessionId);
    expect(list.body["items"]).toContainEqual(expect.objectContaining({ sessionRef: ref }));
  });

  it("resolves a ref correctly even if it equals another session's ID", async () => {
    const sessionId = await openSession({ label: "the true one" });
    const ref = String((await request("GET", `/v1/sessions/${sessionId}`)).body["sessionRef"]);
    await openSession({ sessionId: ref, label: "in its way" });

    const { body } = await request("GET", `/v1/sessions/${ref}`);

    expect(body).toMatchObject({ sessionRef: ref, label: "the true one" });
    expect(body).not.toHaveProperty("sessionId");
  });

  it("paginates through all sessions in order, each exactly once", async () => {
    for (let i = 0; i < 5; i++) await openSession();
    const refs: string[] = [];
    let cursor: string | undefined;
    do {
      const { body } = await request(
        "GET",
        `/v1/sessions?limit=2${cursor === undefined ? "" : `&cursor=${cursor}`}`,
      );
      refs.push(...(body["items"] as { sessionRef: string }[]).map((item) => item.sessionRef));
      cursor = body["cursor"] as string | undefined;
    } while (cursor !== undefined);

    const live = [...server.node.staleView().state.sessions.values()].map(({ ref }) => ref);
    expect(refs).toEqual(live.sort());
  });

  it.each([
    ["limit=0"],
    ["limit=1001"],
    ["limit=x"],
    ["limit=-1"],
    ["cursor=%%%25"],
    ["cursor=!"],
    ["cursor="],
    ["size=3"],
    ["limit=1&limit=2"],
  ])("rejects the query %s", async (query) => {
    expect([400, 422]).toContain((await request("GET", `/v1/sessions?${query}`)).status);
  });
});

it.each([
  [15_000, 150, 1_500],
  [15_000, 300, 3_000],
  [15_000, 100_000, 5_000],
  [120_000, 1_000, 12_000],
  [86_400_000, 1, 1_200_000],
])("a TTL of %i ms among %i sessions is renewed within %i ms", (ttlMs, sessions, intervalMs) => {
  const { renewAfterMs } = leaseView({ ttlMs, ref: "3b4c2c0e244f2642" }, 7, sessions);

  expect(renewAfterMs).toBeLessThanOrEqual(intervalMs);
  expect(renewAfterMs).toBeGreaterThanOrEqual(0.85 * intervalMs);
});
