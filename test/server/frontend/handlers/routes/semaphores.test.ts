/**
 * Tests the semaphore routes (create, acquire, shrink, resize, delete, get, list) with their exact bodies,
 * statuses and codes.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "../../../../support/wait.ts";
import { type ApiTestResponse, appFor, type ServerFixture, startServer, stubNode } from "../../harness.ts";

let server: ServerFixture;
let names = 0;
let mine: string;
let theirs: string;

beforeAll(async () => {
  server = await startServer();
  mine = await server.openSession({ label: "mine" });
  theirs = await server.openSession({ label: "theirs" });
});

afterAll(() => server.close());

const freshName = (): string => `pool/${++names}`;
const put = (name: string, capacity: number): Promise<ApiTestResponse> =>
  server.request("PUT", `/v1/semaphores/${name}`, { capacity });
const acquire = (name: string, body: object): Promise<ApiTestResponse> =>
  server.request("POST", `/v1/semaphores/${name}:acquire`, body);
const getSemaphore = (name: string): Promise<ApiTestResponse> =>
  server.request("GET", `/v1/semaphores/${name}`);
const remove = (name: string): Promise<ApiTestResponse> => server.request("DELETE", `/v1/semaphores/${name}`);
const release = (claimId: string, sessionId: string): Promise<ApiTestResponse> =>
  server.request("DELETE", `/v1/claims/${claimId}`, undefined, { "holdfast-session": sessionId });

function codeOf({ status, body }: ApiTestResponse): readonly unknown[] {
  return [status, body["code"]];
}

describe("numbered permit slots", () => {
  it("appear in the holder's claim and in the semaphore's holder list", async () => {
    const name = freshName();
    const held = await acquire(name, {
      sessionId: mine,
      claimId: `n-${names}`,
      permits: 2,
      capacity: 4,
      slots: true,
    });
    const other = await server.request("POST", "/v1/claims", {
      sessionId: theirs,
      resources: [{ semaphore: name, slots: true }, { lock: `${name}/lock` }],
    });
    const plain = await acquire(name, { sessionId: theirs, slots: false });
    const { body } = await getSemaphore(name);

    const resourcesIn = (response: ApiTestResponse) => response.body["resources"];
    expect(resourcesIn(held)).toMatchObject([{ semaphore: name, permits: 2, slots: [0, 1] }]);
    expect(resourcesIn(other)).toMatchObject([{ slots: [2] }, { mode: "exclusive" }]);
    expect(Object.keys((resourcesIn(plain) as readonly object[])[0] ?? {})).not.toContain("slots");
    expect(body["holders"]).toMatchObject([{ slots: [0, 1] }, { slots: [2] }, { permits: 1 }]);
    expect(body).toMatchObject({ capacity: 4, available: 0, isSet: false });
  });

  it("are available only for semaphores, and only for claims of at most 64 permits", async () => {
    const many = await acquire(freshName(), { sessionId: mine, permits: 65, capacity: 100, slots: true });
    const lock = await server.request("POST", "/v1/claims", {
      sessionId: mine,
      lock: freshName(),
      slots: true,
    });

    expect([many, lock].map(({ status, body }) => [status, body["errors"]])).toMatchInlineSnapshot(`
      [
        [
          422,
          [
            {
              "message": "must be at most 64 with \`slots\`",
              "path": "/permits",
            },
          ],
        ],
        [
          422,
          [
            {
              "message": "is valid only for semaphores",
              "path": "/slots",
            },
          ],
        ],
      ]
    `);
  });
});

describe("creating a semaphore", () => {
  it("with PUT is idempotent: 201 the first time, then 200", async () => {
    const name = freshName();

    const created = await put(name, 5);
    const again = await put(name, 5);
    const other = await acquire(name, { sessionId: mine, capacity: 4, slots: true });

    expect(created.status).toBe(201);
    expect(created.body).toEqual({
      semaphore: name,
      capacity: 5,
      available: 5,
      cooling: 0,
      isSet: true,
      holders: [],
      queue: [],
      queueLength: 0,
      revision: expect.any(Number),
    });
    expect([again.status, again.body]).toEqual([200, { ...created.body, revision: expect.any(Number) }]);
    expect(other.body).toMatchObject({ code: "capacity-conflict", capacity: 5 });
  });

  it.each([
    [{}],
    [{ capacity: -1 }],
    [{ capacity: 1.5 }],
    [{ capacity: "3" }],
    [{ capacity: 1e12 }],
    [{ capacity: 1, x: 1 }],
  ])("rejects the PUT body %j", async (body) => {
    expect(codeOf(await server.request("PUT", `/v1/semaphores/${freshName()}`, body))).toEqual([
      422,
      "invalid",
    ]);
  });
});

describe("semaphore permits", () => {
  it("are granted with a fencing token and a sequencer, and listed without the session ID", async () => {
    const name = freshName();
    await put(name, 5);
    const body = { sessionId: mine, claimId: `a-${names}`, permits: 2, metadata: { url: "x" } };

    const { status, body: claim } = await acquire(name, body);
    const shown = await getSemaphore(name);

    expect(status).toBe(200);
    expect(claim).toEqual({
      claimId: `a-${names}`,
      sessionRef: expect.stringMatching(/^[0-9a-f]{16}$/),
      state: "held",
      resources: [{ semaphore: name, permits: 2, sequencer: expect.stringMatching(/^hf1\./) }],
      fence: expect.any(Number),
      waitedMs: 0,
      heldMs: expect.any(Number),
      heldSince: expect.stringMatching(/Z$/),
      revision: expect.any(Number),
    });
    expect(shown.body).toEqual({
      readRevision: expect.any(Number),
      semaphore: name,
      capacity: 5,
      available: 3,
      cooling: 0,
      isSet: true,
      holders: [
        {
          claimId: `a-${names}`,
          sessionRef: claim["sessionRef"],
          label: "mine",
          fence: claim["fence"],
          heldMs: expect.any(Number),
          lease: { ttlMs: 15_000, expiresInMs: expect.any(Number), named: false, renewed: true },
          metadata: { url: "x" },
          permits: 2,
        },
      ],
      queue: [],
      queueLength: 0,
      revision: expect.any(Number),
    });
    expect(JSON.stringify([claim, shown.body])).not.toContain(mine);
  });

  it("can be waited for, and the response and queue show the permit count and blockers", async () => {
    const name = freshName();
    const [a, b] = [`a-${names}`, `b-${names}`];
    await put(name, 3);
    await acquire(name, { sessionId: mine, claimId: a, permits: 2 });
    const big = await acquire(name, {
      sessionId: theirs,
      claimId: b,
      permits: 3,
      waitMs: 60_000,
      pollMs: 0,
      owner: "job",
    });

    const shown = await getSemaphore(name);
    const poll = server.request("GET", `/v1/claims/${b}`);
    await release(a, mine);
    const granted = await poll;

    expect([big.status, big.headers["location"]]).toEqual([202, `/v1/claims/${b}`]);
    expect(big.body).toEqual({
      claimId: b,
      sessionRef: expect.any(String),
      state: "waiting",
      resources: [{ semaphore: name, permits: 3 }],
      owner: "job",
      position: 1,
      waitedMs: expect.any(Number),
      waitLeftMs: 60_000,
      reason: "capacity",
      blockedBy: [
        {
          claimId: a,
          sessionRef: expect.any(String),
          label: "mine",
          heldMs: expect.any(Number),
          metadata: {},
        },
      ],
      queueLength: 1,
      revision: expect.any(Number),
    });
    expect(shown.body["queue"]).toEqual([
      {
        claimId: b,
        lease: expect.objectContaining({ ttlMs: 15_000, named: false }),
        sessionRef: expect.any(String),
        owner: "job",
        waitedMs: expect.any(Number),
        label: "theirs",
        permits: 3,
      },
    ]);
    expect(granted.body).toMatchObject({ state: "held", resources: [{ permits: 3 }] });
  });

  it("in lock-delay are reported as `cooling` and block new grants", async () => {
    const name = freshName();
    await put(name, 3);
    await acquire(name, { sessionId: mine, permits: 2, lockDelayMs: 30_000, maxHoldMs: 1 });
    await until(() => server.node.staleView().state.resources.get(name)?.holders.size === 0);

    const { body } = await acquire(name, { sessionId: theirs, permits: 2 });

    expect((await getSemaphore(name)).body).toMatchObject({ available: 1, cooling: 2, capacity: 3 });
    expect([body["code"], body["reason"]]).toEqual(["locked", "lock-delay"]);
    expect(body["availableInMs"]).toBeGreaterThan(0);
  });
});

describe("shrinking a claim", () => {
  const shrink = (claimId: string, body: object, sessionId?: string): Promise<ApiTestResponse> =>
    server.request("POST", `/v1/claims/${claimId}:shrink`, body, {
      ...(sessionId === undefined ? undefined : { "holdfast-session": sessionId }),
    });

  it("returns the claim with its remaining permits, whether the session ID is in a header or in the body", async () => {
    const name = freshName();
    await put(name, 5);
    const held = await acquire(name, { sessionId: mine, claimId: `a-${names}`, permits: 4 });

    const shrunk = await shrink(`a-${names}`, { permits: 1 }, mine);
    const again = await shrink(`a-${names}`, { permits: 1, sessionId: mine });

    expect([shrunk.status, again.status]).toEqual([200, 200]);
    expect(shrunk.body).toEqual({
      ...held.body,
      resources: [{ semaphore: name, permits: 1, sequencer: expect.any(String) }],
      heldMs: expect.any(Number),
      revision: expect.any(Number),
    });
  });

  it("is rejected if the permit count, claim or session is invalid", async () => {
    const name = freshName();
    await put(name, 5);
    await acquire(name, { sessionId: mine, claimId: `a-${names}`, permits: 2 });
    await server.request("POST", `/v1/locks/l-${names}:acquire`, { sessionId: mine, claimId: `l-${names}` });

    const more = await shrink(`a-${names}`, { permits: 3 }, mine);
    const lock = await shrink(`l-${names}`, { permits: 1 }, mine);

    expect(codeOf(more)).toEqual([422, "invalid"]);
    expect(more.body["errors"]).toEqual([{ path: "/permits", message: expect.any(String) }]);
    expect(codeOf(lock)).toEqual([422, "invalid"]);
    expect(codeOf(await shrink(`a-${names}`, { permits: 1 }, theirs))).toEqual([403, "not-holder"]);
    expect(codeOf(await shrink(`a-${names}`, { permits: 1 }))).toEqual([400, "bad-request"]);
    expect(codeOf(await shrink(`a-${names}`, { permits: 0 }, mine))).toEqual([422, "invalid"]);
    expect(codeOf(await shrink(`a-${names}`, {}, mine))).toEqual([422, "invalid"]);
    expect(codeOf(await shrink("never-was", { permits: 1 }, mine))).toEqual([404, "not-found"]);
    await release(`a-${names}`, mine);
    expect(codeOf(await shrink(`a-${names}`, { permits: 1 }, mine))).toEqual([409, "claim-ended"]);
  });
});

describe("a request for more permits than the capacity", () => {
  it("fails with exceeds-capacity, even if the capacity was lowered while it waited", async () => {
    const name = freshName();
    await put(name, 3);
    await acquire(name, { sessionId: mine });
    const body = { sessionId: theirs, claimId: `b-${names}`, permits: 3, waitMs: 60_000 };
    const waiting = acquire(name, body);
    await until(() => server.node.staleView().state.claims.get(`b-${names}`)?.state === "waiting");

    const lowered = await put(name, 0);
    const rejected = [
      await acquire(name, { sessionId: mine, permits: 3 }),
      await waiting,
      await acquire(name, body),
    ];
    const read = await server.request("GET", `/v1/claims/b-${names}`);

    expect(lowered.body).toMatchObject({ capacity: 0, available: -1, holders: [{}] });
    for (const response of rejected) expect(codeOf(response)).toEqual([422, "exceeds-capacity"]);
    expect(rejected[0]?.body).toMatchObject({ permits: 3, capacity: 0 });
    expect(rejected[1]?.body).toMatchObject({ claimId: `b-${names}`, permits: 3 });
    expect(read.body).toMatchObject({ state: "ended", reason: "exceeds-capacity" });
  });
});

describe("deleting a semaphore", () => {
  it("succeeds only when it has no holders or waiters, and otherwise fails with in-use", async () => {
    const name = freshName();
    await put(name, 1);
    await acquire(name, { sessionId: mine, claimId: `a-${names}` });
    await acquire(name, { sessionId: theirs, claimId: `b-${names}`, waitMs: 60_000, pollMs: 0 });

    const rejected = await remove(name);
    await release(`b-${names}`, theirs);
    await release(`a-${names}`, mine);
    const removed = await remove(name);

    expect(rejected.body).toMatchObject({ code: "in-use", holders: 1, queueLength: 1 });
    const deleted = { semaphore: name, state: "deleted", revision: expect.any(Number) };
    expect([removed.status, removed.body]).toEqual([200, deleted]);
    expect(codeOf(await remove(name))).toEqual([404, "not-found"]);
    expect(codeOf(await getSemaphore(name))).toEqual([404, "not-found"]);
  });

  it("rejects unknown fields instead of ignoring them", async () => {
    const name = freshName();
    await put(name, 1);

    const { status, body } = await server.request("DELETE", `/v1/semaphores/${name}`, { ifIdle: true });

    expect([status, body["code"]]).toEqual([422, "invalid"]);
    expect((await getSemaphore(name)).status).toBe(200);
  });
});

describe("a name in use as a lock or a semaphore", () => {
  it("rejects requests for the other kind with a 409 that reports the current kind", async () => {
    const semaphore = freshName();
    const lock = freshName();
    await put(semaphore, 1);
    await server.request("POST", `/v1/locks/${lock}:acquire`, { sessionId: mine });

    const responses = [
      await server.request("GET", `/v1/locks/${semaphore}`),
      await server.request("POST", `/v1/locks/${semaphore}:acquire`, { sessionId: mine }),
      await server.request("POST", "/v1/claims", { sessionId: mine, lock: semaphore }),
      await getSemaphore(lock),
      await put(lock, 1),
      await remove(lock),
      await acquire(lock, { sessionId: mine, capacity: 1 }),
    ];

    for (const response of responses) expect(codeOf(response)).toEqual([409, "kind-mismatch"]);
    expect(responses.map(({ body }) => [body["name"], body["is"]])).toEqual([
      ...Array.from({ length: 3 }, () => [semaphore, "semaphore"]),
      ...Array.from({ length: 4 }, () => [lock, "lock"]),
    ]);
  });
});

describe("semaphore names in URLs", () => {
  it("span the rest of the path, raw or percent-encoded", async () => {
    await put("user:42", 2);
    await put("a/b%3Ac/%F0%9F%94%92", 2);

    const verb = await acquire("user:42", { sessionId: mine });
    const raw = await acquire("a/b:c%2F%F0%9F%94%92", { sessionId: mine });
    const verbLike = await put("x:acquire", 1);
    const read = await getSemaphore("x:acquire");

    expect(verb.body["resources"]).toMatchObject([{ semaphore: "user:42" }]);
    expect(raw.body["resources"]).toMatchObject([{ semaphore: "a/b:c/🔒" }]);
    expect([verbLike.body["semaphore"], read.body["semaphore"]]).toEqual(["x:acquire", "x:acquire"]);
  });

  it.each([
    ["/v1/semaphores/_x", 422],
    ["/v1/semaphores/%E4", 400],
  ])("are validated for every method: %s returns %i", async (path, status) => {
    for (const [method, body] of [
      ["GET", undefined],
      ["PUT", { capacity: 1 }],
      ["DELETE", undefined],
    ] as const) {
      expect([method, (await server.request(method, path, body)).status]).toEqual([method, status]);
    }
  });

  it("with an unknown verb return a 404 that lists the valid verbs", async () => {
    const { status, body } = await server.request("POST", "/v1/semaphores/x:release", { sessionId: mine });

    expect([status, body["code"], body["verbs"]]).toEqual([404, "not-found", ["acquire"]]);
  });
});

describe("listing semaphores", () => {
  it("paginates by name within a prefix, omitting queues and locks", async () => {
    for (const name of ["list/b", "list/a", "list/ä", "list/c:1"]) await put(encodeURIComponent(name), 1);
    await server.request("POST", "/v1/locks/list%2Flock:acquire", { sessionId: mine });
    const found: unknown[] = [];
    let cursor = "";
    do {
      const { body } = await server.request("GET", `/v1/semaphores?prefix=list/&limit=3${cursor}`);
      found.push(...(body["items"] as unknown[]));
      cursor = body["cursor"] === undefined ? "" : `&cursor=${String(body["cursor"])}`;
    } while (cursor !== "");

    expect(found).toMatchObject(
      ["list/a", "list/b", "list/c:1", "list/ä"].map((semaphore) => ({ semaphore })),
    );
    expect(found[0]).toEqual({
      semaphore: "list/a",
      capacity: 1,
      available: 1,
      cooling: 0,
      isSet: true,
      holders: [],
      queueLength: 0,
      revision: expect.any(Number),
    });
  });

  it.each([["limit=0"], ["limit=1001"], ["cursor=*"], ["state=held"], ["prefix=a&prefix=b"]])(
    "rejects the query %s",
    async (query) => {
      expect(codeOf(await server.request("GET", `/v1/semaphores?${query}`))).toEqual([422, "invalid"]);
    },
  );
});

describe("stale reads of semaphores", () => {
  it("are served by a follower, which redirects to the leader if it does not know the semaphore", async () => {
    await put("stale", 1);
    const view = server.node.staleView();
    const node = stubNode({
      staleView: () => view,
      read: (reply) => reply({ kind: "not-leader", leader: "n2" }),
    });
    const { app } = appFor(node);
    const staleRead = (url: string) => app.inject({ method: "GET", url: `${url}?consistency=stale` });

    const known = await staleRead("/v1/semaphores/stale");
    const list = await staleRead("/v1/semaphores");
    const settings = await staleRead("/v1/cluster/settings");
    const unknown = await staleRead("/v1/semaphores/unknown");
    const otherKind = await staleRead("/v1/locks/stale");

    for (const response of [known, list, settings]) {
      expect([response.statusCode, response.headers["holdfast-staleness-ms"]]).toEqual([200, "12"]);
    }
    expect(unknown.headers["location"]).toBe("http://127.0.0.1:7401/v1/semaphores/unknown?consistency=stale");
    expect(otherKind.statusCode).toBe(307);
  });
});
