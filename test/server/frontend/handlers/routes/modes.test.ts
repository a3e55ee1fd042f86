/** Tests shared mode, owners, max-hold and session kills over HTTP. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "../../../../support/wait.ts";
import { type ApiTestResponse, type ServerFixture, startServer } from "../../harness.ts";

let server: ServerFixture;
let names = 0;

beforeAll(async () => {
  server = await startServer();
});

afterAll(() => server.close());

async function arrange(): Promise<{ lock: string; mine: string; theirs: string; n: number }> {
  const n = ++names;
  const mine = await server.openSession({ label: "mine" });
  return { lock: `modes/${n}`, mine, theirs: await server.openSession({ label: "theirs" }), n };
}

const acquire = (lock: string, body: object): Promise<ApiTestResponse> =>
  server.request("POST", `/v1/locks/${lock}:acquire`, body);
const getLock = (lock: string): Promise<ApiTestResponse> => server.request("GET", `/v1/locks/${lock}`);

async function refOf(sessionId: string): Promise<string> {
  return String((await server.request("GET", `/v1/sessions/${sessionId}`)).body["sessionRef"]);
}

function codeOf({ status, body }: ApiTestResponse): readonly unknown[] {
  return [status, body["code"]];
}

describe("shared mode", () => {
  it("grants the lock to several readers and lists each holder", async () => {
    const { lock, mine, theirs, n } = await arrange();

    const first = await acquire(lock, { sessionId: mine, claimId: `a-${n}`, mode: "shared" });
    const second = await acquire(lock, {
      sessionId: theirs,
      claimId: `b-${n}`,
      mode: "shared",
      owner: "job",
    });
    const { body } = await getLock(lock);

    expect([first.status, second.status]).toEqual([200, 200]);
    expect(first.body["resources"]).toEqual([{ lock, mode: "shared", sequencer: expect.any(String) }]);
    expect(body).toEqual({
      lock,
      readRevision: expect.any(Number),
      state: "held",
      mode: "shared",
      holders: [
        {
          claimId: `a-${n}`,
          sessionRef: first.body["sessionRef"],
          label: "mine",
          fence: first.body["fence"],
          heldMs: expect.any(Number),
          lease: { ttlMs: 15_000, expiresInMs: expect.any(Number), named: false, renewed: true },
          metadata: {},
        },
        {
          claimId: `b-${n}`,
          sessionRef: second.body["sessionRef"],
          owner: "job",
          label: "theirs",
          fence: second.body["fence"],
          heldMs: expect.any(Number),
          lease: { ttlMs: 15_000, expiresInMs: expect.any(Number), named: false, renewed: true },
          metadata: {},
        },
      ],
      queue: [],
      queueLength: 0,
      revision: expect.any(Number),
    });
    expect(JSON.stringify([first.body, second.body, body])).not.toMatch(new RegExp(`${mine}|${theirs}`));
  });
});

describe("an owner", () => {
  it("gets already-held for its own lock, and appears as the blocker to other owners", async () => {
    const { lock, mine, n } = await arrange();
    const held = await acquire(lock, { sessionId: mine, claimId: `a-${n}`, owner: "me" });

    const again = await acquire(lock, { sessionId: mine, claimId: `b-${n}`, owner: "me" });
    const other = await acquire(lock, { sessionId: mine, owner: "you" });

    expect(held.body["owner"]).toBe("me");
    expect(again.body).toMatchObject({
      code: "already-held",
      claimId: `a-${n}`,
      claim: { state: "held", fence: held.body["fence"] },
    });
    expect(other.body["blockedBy"]).toMatchObject([{ owner: "me" }]);
  });

  it("with a waiting claim gets already-waiting on a second acquire, and the error includes the first claim", async () => {
    const { lock, mine, theirs, n } = await arrange();
    await acquire(lock, { sessionId: theirs });
    const waiting = { sessionId: mine, waitMs: 60_000, pollMs: 0, onDisconnect: "keep", owner: "me" };
    const first = await acquire(lock, { ...waiting, claimId: `a-${n}` });

    const { body } = await acquire(`${lock}-other`, { ...waiting, claimId: `b-${n}` });

    expect(first.body["owner"]).toBe("me");
    expect(body).toMatchObject({
      code: "already-waiting",
      claimId: `a-${n}`,
      claim: { state: "waiting", position: 1 },
    });
  });
});

describe("a max-hold limit", () => {
  it("is reported both during the hold and after it expires", async () => {
    const { lock, mine, theirs, n } = await arrange();
    const held = await acquire(lock, { sessionId: mine, claimId: `a-${n}`, maxHoldMs: 500, lockDelayMs: 0 });
    await until(() => server.node.staleView().state.claims.get(`a-${n}`)?.state === "ended");

    const { body } = await getLock(lock);
    const tried = await acquire(lock, { sessionId: theirs });
    const keepAlive = await server.request("POST", `/v1/sessions/${mine}:keepalive`);
    const { revision } = keepAlive.body;
    const seen = await server.request("POST", `/v1/sessions/${mine}:keepalive`, { seen: revision });

    expect(held.body["maxHoldLeftMs"]).toBeGreaterThan(0);
    expect(held.body["maxHoldLeftMs"]).toBeLessThanOrEqual(500);
    expect(body).toMatchObject({ state: "delayed", holders: [], availableInMs: expect.any(Number) });
    expect(body["delayedBy"]).toMatchObject({ claimId: `a-${n}`, reason: "max-hold" });
    expect(body).not.toHaveProperty("mode");
    expect([...codeOf(tried), tried.body["reason"]]).toEqual([423, "locked", "hand-back"]);
    expect(tried.body["availableInMs"]).toBeGreaterThan(0);
    const end = { claimId: `a-${n}`, reason: "max-hold", revision: expect.any(Number) };
    expect([keepAlive.body["ended"], seen.body["ended"]]).toEqual([[end], []]);
  });

  it("may be at most one year", async () => {
    const { lock, mine } = await arrange();
    const year = 31_536_000_000;

    expect(codeOf(await acquire(lock, { sessionId: mine, maxHoldMs: year + 1 }))).toEqual([422, "invalid"]);
    expect((await acquire(lock, { sessionId: mine, maxHoldMs: year })).status).toBe(200);
  });
});

describe("killing a session", () => {
  const kill = (ref: string, body: unknown = { reason: "stuck" }): Promise<ApiTestResponse> =>
    server.request("POST", `/v1/sessions/${ref}:kill`, body);

  it("by its ref is idempotent, and the reason appears in the client's error and on the session's locks", async () => {
    const { lock, mine, n } = await arrange();
    const ref = await refOf(mine);
    await acquire(lock, { sessionId: mine, claimId: `a-${n}`, lockDelayMs: 0 });

    const killed = await kill(ref, { reason: "hangs since noon" });
    const again = await kill(ref, { reason: "once more" });
    const { body } = await getLock(lock);
    const kept = await server.request("POST", `/v1/sessions/${mine}:keepalive`);
    const forced = await kill(ref, { reason: "it is gone", holderIsGone: true });

    expect([killed.status, killed.body]).toEqual([
      200,
      {
        sessionRef: ref,
        state: "ended",
        reason: "killed",
        note: "hangs since noon",
        createdAt: expect.any(String),
        endedAt: expect.stringMatching(/Z$/),
        revision: expect.any(Number),
      },
    ]);
    expect([again.status, again.body]).toEqual([200, killed.body]);
    expect(body["delayedBy"]).toMatchObject({ reason: "session-killed", note: "hangs since noon" });
    expect([...codeOf(kept), kept.body["ended"]]).toEqual([410, "session-expired", killed.body]);
    expect(forced.body).toEqual({ ...killed.body, mutualExclusion: "by fence only" });
    expect((await getLock(lock)).body["state"]).toBe("free");
    expect(JSON.stringify([killed.body, kept.body])).not.toContain(mine);
  });

  it("fails the session's waiting acquire requests", async () => {
    const { lock, mine, theirs, n } = await arrange();
    await acquire(lock, { sessionId: theirs });
    const waiting = acquire(lock, { sessionId: mine, claimId: `a-${n}`, waitMs: 60_000 });
    await until(() => server.node.staleView().state.claims.get(`a-${n}`)?.state === "waiting");

    await kill(await refOf(mine));

    expect([...codeOf(await waiting), (await waiting).body["ended"]]).toMatchObject([
      410,
      "session-expired",
      { reason: "killed", note: "stuck" },
    ]);
  });

  it("requires a known ref and a valid reason", async () => {
    const { mine } = await arrange();
    const ref = await refOf(mine);

    expect(codeOf(await kill("0123456789abcdef"))).toEqual([404, "not-found"]);
    expect(codeOf(await kill("short"))).toEqual([422, "invalid"]);
    // The session ID is not accepted as a ref. Only the session's own client uses the ID, for example to
    // close the session.
    expect(codeOf(await kill(mine))).toEqual([404, "not-found"]);
    for (const body of [
      {},
      { reason: "" },
      { reason: "a\nb" },
      { reason: "x".repeat(257) },
      { reason: "a", force: true },
      { reason: 7 },
    ]) {
      expect([body, ...codeOf(await kill(ref, body))]).toEqual([body, 422, "invalid"]);
    }
    expect((await server.request("DELETE", `/v1/sessions/${mine}`)).status).toBe(200);
    expect(codeOf(await kill(ref))).toEqual([410, "session-expired"]);
  });
});
