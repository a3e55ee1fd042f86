import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "../../../../support/wait.ts";
import { type ApiTestResponse, type Json, type ServerFixture, startServer } from "../../harness.ts";

let server: ServerFixture;
let names = 0;

beforeAll(async () => {
  server = await startServer();
});

afterAll(() => server.close());

/** Returns a fresh lock name and two sessions for one test. */
async function arrange(): Promise<{ lock: string; path: string; mine: string; theirs: string }> {
  const lock = `test/${++names}`;
  const mine = await server.openSession({ label: "mine" });
  const theirs = await server.openSession({ label: "theirs" });
  return { lock, path: `/v1/locks/${lock}:acquire`, mine, theirs };
}

function acquire(path: string, body: object): Promise<ApiTestResponse> {
  return server.request("POST", path, body);
}

function release(claimId: string, sessionId: string): Promise<ApiTestResponse> {
  return server.request("DELETE", `/v1/claims/${claimId}`, undefined, { "holdfast-session": sessionId });
}

async function untilWaiting(claimId: string): Promise<void> {
  await until(() => server.node.staleView().state.claims.get(claimId)?.state === "waiting");
}

describe("an acquire request", () => {
  it("is granted a free lock immediately", async () => {
    const { path, lock, mine } = await arrange();

    const { status, body } = await acquire(path, { sessionId: mine });

    expect(status).toBe(200);
    expect(body).toEqual({
      claimId: expect.stringMatching(/^c_[0-9a-f]{24}$/),
      sessionRef: expect.stringMatching(/^[0-9a-f]{16}$/),
      state: "held",
      resources: [
        { lock, mode: "exclusive", sequencer: expect.stringMatching(/^hf1\.[\w-]+\.[0-9a-f]{8}$/) },
      ],
      fence: expect.any(Number),
      waitedMs: 0,
      heldMs: expect.any(Number),
      heldSince: expect.stringMatching(/Z$/),
      revision: expect.any(Number),
    });
  });

  it("requires one valid session ID, which may be in a header", async () => {
    const { path, mine, theirs } = await arrange();
    const header = { "holdfast-session": mine };

    const byHeader = await server.request("POST", path, {}, header);
    const none = await server.request("POST", path, {});
    const two = await server.request("POST", path, { sessionId: theirs }, header);
    const garbage = await server.request("POST", path, {}, { "holdfast-session": "no id" });

    expect(byHeader.status).toBe(200);
    for (const { status, body } of [none, two, garbage])
      expect([status, body["code"]]).toEqual([400, "bad-request"]);
  });

  it("without waitMs fails with 423 on a held lock and reports the holder", async () => {
    const { path, mine, theirs } = await arrange();
    await acquire(path, { sessionId: theirs, claimId: `theirs-${names}`, metadata: { url: "http://x" } });

    const { status, body } = await acquire(path, { sessionId: mine, claimId: `mine-${names}` });

    expect(status).toBe(423);
    expect(body).toMatchObject({
      code: "locked",
      reason: "held",
      retryable: false,
      claimId: `mine-${names}`,
      queueLength: 0,
      blockedBy: [
        {
          claimId: `theirs-${names}`,
          label: "theirs",
          heldMs: expect.any(Number),
          metadata: { url: "http://x" },
        },
      ],
    });
  });

  it("reports the holder's metadata on a retried try-lock for as long as the hold lasts", async () => {
    const { path, mine, theirs } = await arrange();
    const holder = { sessionId: theirs, claimId: `theirs-${names}` };
    const metadataShown = async (): Promise<unknown> => {
      const { body } = await acquire(path, { sessionId: mine, claimId: `mine-${names}` });
      return (body["blockedBy"] as readonly Json[])[0]?.["metadata"];
    };
    await acquire(path, { ...holder, metadata: { url: "http://x" } });

    const seen = [await metadataShown(), await metadataShown()];
    await release(holder.claimId, theirs);
    seen.push(await metadataShown());

    expect(seen).toEqual([{ url: "http://x" }, { url: "http://x" }, {}]);
  });

  it("may name the lock with `lock` or `resources` in POST /v1/claims", async () => {
    const { lock, mine, theirs } = await arrange();

    const byLock = await acquire("/v1/claims", { sessionId: mine, lock });
    const byResources = await acquire("/v1/claims", {
      sessionId: theirs,
      resources: [{ lock, mode: "exclusive" }],
    });

    expect(byLock.body).toMatchObject({ state: "held", resources: [{ lock }] });
    expect(byResources.body).toMatchObject({ code: "locked" });
  });

  it("fails with claim-conflict if its claim ID is in use for another lock", async () => {
    const { path, mine } = await arrange();
    const request = { sessionId: mine, claimId: `taken-${names}` };
    await acquire(path, request);

    const { body } = await acquire("/v1/locks/another:acquire", request);

    expect(body).toMatchObject({ code: "claim-conflict", forgotten: false });
  });

  it.each<[fields: object, path: string, details?: object]>([
    [{}, "/lock"],
    [{ lock: "a", resources: [{ lock: "a" }] }, "/lock"],
    [{ lock: "_a" }, "/lock"],
    [{ lock: "a/../b" }, "/lock"],
    [{ lock: "e\u0301" }, "/lock"],
    [{ resources: [] }, "/resources"],
    [{ resources: Array(65).fill({ lock: "a" }) }, "/resources"],
    [{ resources: [{ lock: "a" }, { lock: "a" }] }, "/resources/1/lock"],
    [{ resources: [{}] }, "/resources/0/lock"],
    [{ resources: [{ lock: "a", semaphore: "b" }] }, "/resources/0/lock"],
    [{ resources: [{ semaphore: "_b" }] }, "/resources/0/semaphore"],
    [{ resources: [{ lock: "\u0000" }] }, "/resources/0/lock"],
    [{ resources: [{ lock: "a", permits: 1 }] }, "/resources/0/permits"],
    [{ resources: [{ lock: "a" }], mode: "exclusive" }, "/mode"],
    [{ lock: "a", semaphore: "a" }, "/lock"],
    [{ semaphore: "a", mode: "shared" }, "/mode"],
    [{ semaphore: "a", permits: 0 }, "/permits"],
    [{ semaphore: "a", capacity: 0 }, "/capacity"],
    [{ semaphore: "a", permits: 1.5 }, "/permits"],
    [{ lock: "a", capacity: 1 }, "/capacity"],
    [{ lock: "a", mode: "update" }, "/mode"],
    [{ lock: "a", owner: "" }, "/owner"],
    [{ lock: "a", owner: "a\nb" }, "/owner"],
    [{ lock: "a", maxHoldMs: 0 }, "/maxHoldMs"],
    [{ lock: "a", claimId: ".." }, "/claimId"],
    [{ lock: "a", claimId: "a b" }, "/claimId"],
    [{ lock: "a", waitMs: -1 }, "/waitMs"],
    [{ lock: "a", waitMs: 86_400_001 }, "/waitMs", { max: 86_400_000 }],
    [{ lock: "a", pollMs: 25_001 }, "/pollMs", { max: 25_000 }],
    [{ lock: "a", lockDelayMs: 60_001 }, "/lockDelayMs", { max: 60_000 }],
    [{ lock: "a", metadata: { a: "x".repeat(4_096) } }, "/metadata"],
    [{ lock: "a", onDisconnect: "drop" }, "/onDisconnect"],
  ])("with %j is rejected with a validation error for the field %s", async (fields, path, details) => {
    const { mine } = await arrange();

    const { status, body } = await acquire("/v1/claims", { sessionId: mine, ...fields });

    expect([status, body["code"]]).toEqual([422, "invalid"]);
    expect(body["errors"]).toEqual([{ path, message: expect.any(String), ...details }]);
  });

  it.each([
    ["/v1/locks/_system:acquire", 422],
    ["/v1/locks/a//b:acquire", 422],
    ["/v1/locks/:acquire", 422],
    ["/v1/locks/e%CC%81:acquire", 422],
    ["/v1/locks/a%00:acquire", 422],
    ["/v1/locks/a%5Cb:acquire", 422],
    ["/v1/locks/%2E%2E%2Fx:acquire", 422],
    [`/v1/locks/${"x".repeat(513)}:acquire`, 422],
    ["/v1/locks/%E4:acquire", 400],
    ["/v1/locks/%:acquire", 400],
  ])("to the path %s fails with %i", async (path, status) => {
    const { mine } = await arrange();

    expect((await acquire(path, { sessionId: mine })).status).toBe(status);
  });

  it("treats raw and percent-encoded spellings of a name as the same lock", async () => {
    const { mine, theirs } = await arrange();
    await acquire("/v1/locks/a/b:%F0%9F%94%92:acquire", { sessionId: mine });

    const other = await acquire("/v1/locks/a%2Fb%3A%F0%9F%94%92:acquire", { sessionId: theirs });
    const read = await server.request("GET", "/v1/locks/a/b:%F0%9F%94%92");

    expect(other.status).toBe(423);
    expect(read.body).toMatchObject({ lock: "a/b:🔒", state: "held" });
  });
});

describe("a waiting acquire request", () => {
  it("blocks until the lock is released, then returns the grant", async () => {
    const { path, mine, theirs } = await arrange();
    await acquire(path, { sessionId: theirs, claimId: `first-${names}` });
    const second = acquire(path, { sessionId: mine, claimId: `second-${names}`, waitMs: 60_000 });
    await untilWaiting(`second-${names}`);

    await release(`first-${names}`, theirs);
    const { status, body } = await second;

    expect(status).toBe(200);
    expect(body).toMatchObject({ state: "held", waitedMs: expect.any(Number) });
  });

  it("with pollMs 0 immediately returns 202 and the claim's queue status", async () => {
    const { path, lock, mine, theirs } = await arrange();
    await acquire(path, { sessionId: theirs, claimId: `first-${names}` });
    const request = { sessionId: mine, waitMs: 60_000, pollMs: 0 };

    const { status, headers, body } = await acquire(path, { ...request, claimId: `second-${names}` });
    await acquire(path, { ...request, claimId: `third-${names}` });
    const third = await server.request("GET", `/v1/claims/third-${names}?pollMs=0`);
    const shown = await server.request("GET", `/v1/locks/${lock}`);

    expect([status, headers["location"]]).toEqual([202, `/v1/claims/second-${names}`]);
    expect(body).toMatchObject({
      state: "waiting",
      position: 1,
      reason: "held",
      queueLength: 1,
      waitLeftMs: 60_000,
      blockedBy: [{ claimId: `first-${names}`, label: "theirs" }],
    });
    expect([third.status, third.headers["location"]]).toEqual([202, `/v1/claims/third-${names}`]);
    expect(third.body["position"]).toBe(2);
    expect(shown.body).toMatchObject({
      state: "held",
      mode: "exclusive",
      holders: [{ claimId: `first-${names}`, fence: expect.any(Number) }],
      queue: [{ claimId: `second-${names}`, mode: "exclusive" }, { claimId: `third-${names}` }],
      queueLength: 2,
    });
  });

  it("returns 202 when pollMs elapses and keeps its queue position", async () => {
    const { path, mine, theirs } = await arrange();
    await acquire(path, { sessionId: theirs, claimId: `first-${names}` });
    const { status } = await acquire(path, {
      sessionId: mine,
      claimId: `second-${names}`,
      waitMs: 60_000,
      pollMs: 20,
    });

    const poll = server.request("GET", `/v1/claims/second-${names}?pollMs=20000`);
    await release(`first-${names}`, theirs);
    const granted = await poll;

    expect(status).toBe(202);
    expect(granted.status).toBe(200);
    expect(granted.body).toMatchObject({ claimId: `second-${names}`, state: "held" });
  });

  it("returns 423 wait-timeout when waitMs elapses, and again on a retry", async () => {
    const { path, mine, theirs } = await arrange();
    await acquire(path, { sessionId: theirs, claimId: `first-${names}` });
    const body = { sessionId: mine, claimId: `second-${names}`, waitMs: 30 };

    const { status, body: problem } = await acquire(path, body);
    const again = await acquire(path, body);
    const read = await server.request("GET", `/v1/claims/second-${names}`);

    expect(status).toBe(423);
    expect(problem).toMatchObject({ code: "wait-timeout", reason: "held", blockedBy: [{ label: "theirs" }] });
    expect([again.status, again.body["code"]]).toEqual([423, "wait-timeout"]);
    expect([read.status, read.body["state"], read.body["reason"]]).toEqual([200, "ended", "wait-timeout"]);
  });

  it("fails with claim-ended when its claim is cancelled", async () => {
    const { path, mine, theirs } = await arrange();
    await acquire(path, { sessionId: theirs });
    const second = acquire(path, { sessionId: mine, claimId: `second-${names}`, waitMs: 60_000 });
    await untilWaiting(`second-${names}`);

    const cancelled = await release(`second-${names}`, mine);
    const { status, body } = await second;

    expect(cancelled.body).toMatchObject({ state: "ended", reason: "cancelled" });
    expect([status, body["code"], body["reason"]]).toEqual([409, "claim-ended", "cancelled"]);
  });
});

describe("a release request", () => {
  it("is idempotent, and a later acquire with the same ID reports how the claim ended", async () => {
    const { path, mine } = await arrange();
    const claimId = `over-${names}`;
    const { body: claim } = await acquire(path, { sessionId: mine, claimId });

    const first = await release(claimId, mine);
    const again = await release(claimId, mine);
    const late = await acquire(path, { sessionId: mine, claimId });

    expect(first.status).toBe(200);
    expect(first.body).toMatchObject({
      state: "ended",
      reason: "released",
      fence: claim["fence"],
      heldMs: expect.any(Number),
    });
    expect(again.body).toEqual(first.body);
    expect(late.body).toMatchObject({ code: "claim-ended", claim: { state: "ended", reason: "released" } });
  });

  it("fails with 403 from another session and with 400 without a session", async () => {
    const { path, lock, mine, theirs } = await arrange();
    await acquire(path, { sessionId: mine, claimId: `mine-${names}` });

    const other = await release(`mine-${names}`, theirs);
    const withoutSession = await server.request("DELETE", `/v1/claims/mine-${names}`);

    expect([other.status, other.body["code"]]).toEqual([403, "not-holder"]);
    expect([withoutSession.status, withoutSession.body["code"]]).toEqual([400, "bad-request"]);
    expect((await server.request("GET", `/v1/locks/${lock}`)).body["state"]).toBe("held");
  });

  it("returns 409 claim-lost after session expiry, and the lock stays in lock-delay", async () => {
    const { path, lock, theirs } = await arrange();
    const mine = await server.openSession({ ttlMs: 3_000 });
    await acquire(path, { sessionId: mine, claimId: `lost-${names}`, lockDelayMs: 30_000 });
    await until(() => server.node.staleView().state.tombstones.has(mine));

    const released = await release(`lost-${names}`, mine);
    const tried = await acquire(path, { sessionId: theirs });
    const { body } = await server.request("GET", `/v1/locks/${lock}`);

    expect([released.status, released.body["code"], released.body["reason"]]).toEqual([
      409,
      "claim-lost",
      "session-expired",
    ]);
    expect([tried.status, tried.body["reason"]]).toEqual([423, "lock-delay"]);
    expect(tried.body["availableInMs"]).toBeGreaterThan(0);
    expect(tried.body["delayedBy"]).toEqual(body["delayedBy"]);
    expect(body).toMatchObject({ state: "delayed", availableInMs: expect.any(Number), holders: [] });
    expect(body["delayedBy"]).toMatchObject({ claimId: `lost-${names}`, reason: "session-expired" });
  });
});

describe("reading a claim", () => {
  it("returns 404 for an unknown ID and 422 for an invalid one", async () => {
    const unknown = await server.request("GET", "/v1/claims/never-was");
    const impossible = await server.request("GET", "/v1/claims/a%20b");

    expect([unknown.status, unknown.body["code"]]).toEqual([404, "not-found"]);
    expect([impossible.status, impossible.body["code"]]).toEqual([422, "invalid"]);
  });

  it.each([
    ["pollMs=25001"],
    ["pollMs=-1"],
    ["pollMs=1e3"],
    ["pollMs=1&pollMs=2"],
    ["poll=1"],
    ["consistency=maybe"],
  ])("rejects the query %s", async (query) => {
    const { status, body } = await server.request("GET", `/v1/claims/x?${query}`);

    expect([status, body["code"]]).toEqual([422, "invalid"]);
  });
});
