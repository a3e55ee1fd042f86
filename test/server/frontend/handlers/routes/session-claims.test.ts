/**
 * Tests GET /v1/sessions/{id}/claims: a single long poll that covers all of a session's claims and keeps them
 * attached.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { SessionListener } from "../../../../../src/server/node/contract.ts";
import { scaled } from "../../../../support/scale.ts";
import { until } from "../../../../support/wait.ts";
import {
  type ApiTestResponse,
  appFor,
  delegate,
  followerOf,
  type Json,
  rawConnection,
  type ServerFixture,
  startServer,
  stubNode,
} from "../../harness.ts";

let server: ServerFixture;
let names = 0;
/** Total number of long polls that have started waiting on the server. */
let watched = 0;

beforeAll(async () => {
  server = await startServer({
    settings: { disconnectGraceMs: 80 },
    wrap: (node) =>
      delegate(node, {
        watchSession(sessionId, listener) {
          watched++;
          return node.watchSession(sessionId, listener);
        },
      }),
  });
});

afterAll(() => server.close());

const poll = (sessionId: string, query = ""): Promise<ApiTestResponse> =>
  server.request("GET", `/v1/sessions/${sessionId}/claims${query}`);

async function acquire(body: object): Promise<ApiTestResponse> {
  return server.request("POST", "/v1/claims", { pollMs: 0, onDisconnect: "keep", ...body });
}

function release(claimId: string, sessionId: string): Promise<ApiTestResponse> {
  return server.request("DELETE", `/v1/claims/${claimId}`, { sessionId });
}

/** Starts a long poll and resolves once the poll is waiting on the server. */
async function startPoll(
  sessionId: string,
  query: string,
): Promise<{ readonly response: Promise<ApiTestResponse> }> {
  const before = watched;
  const response = poll(sessionId, query);
  await until(() => watched > before);
  return { response };
}

function claimsOf({ body }: ApiTestResponse): readonly Json[] {
  return body["claims"] as readonly Json[];
}

function stateOf(claimId: string): string | undefined {
  return server.node.staleView().state.claims.get(claimId)?.state;
}

describe("listing a session's claims", () => {
  it("returns the first page even for a very large number of claims", async () => {
    // In a deep test run, this count exceeds the maximum number of arguments to a function call.
    const claims = scaled(130_000);
    const large = await startServer({ settings: { claimsPerSession: claims + 250 } });
    try {
      // The session is never renewed, and on a slow machine this test outlasts the default TTL.
      const sessionId = await large.openSession({ ttlMs: 3_600_000 });
      for (let from = 0; from < claims; from += 250) {
        const operations = Array.from({ length: 250 }, (_, i) => {
          const claimId = `c${from + i}`;
          return { op: "acquire", sessionId, claimId, lock: claimId };
        });
        expect((await large.request("POST", "/v1/batch", { operations })).status).toBe(200);
      }

      const response = await large.request("GET", `/v1/sessions/${sessionId}/claims`);

      expect(response).toMatchObject({ status: 200, body: { more: true } });
      expect(claimsOf(response)[0]).toMatchObject({ claimId: "c0" });
    } finally {
      await large.close();
    }
  });

  it("sets `forgotten` if claims that ended after `since` have been discarded", async () => {
    const small = await startServer({ settings: { rememberedClaimsPerSession: 20 } });
    try {
      const holder = await small.openSession();
      const sessionId = await small.openSession();
      await small.request("POST", "/v1/locks/a:acquire", { sessionId: holder });
      const path = `/v1/sessions/${sessionId}/claims`;
      const { body: first } = await small.request("GET", `${path}?pollMs=0`);
      const tries = Array.from({ length: 50 }, () => ({ op: "acquire", lock: "a", sessionId }));
      await small.request("POST", "/v1/batch", { operations: tries });

      const { body: next } = await small.request("GET", `${path}?pollMs=0&since=${first["revision"]}`);
      const { body: last } = await small.request("GET", `${path}?pollMs=0&since=${next["revision"]}`);

      expect(first).not.toHaveProperty("forgotten");
      expect(next).toMatchObject({ forgotten: true });
      expect(next["claims"]).toHaveLength(20);
      expect(last).not.toHaveProperty("forgotten");
    } finally {
      await small.close();
    }
  });

  it("includes ended claims, ordered by last change", async () => {
    const sessionId = await server.openSession();
    const n = ++names;
    await acquire({ sessionId, claimId: `a-${n}`, lock: `a-${n}` });
    await acquire({ sessionId, claimId: `b-${n}`, lock: `b-${n}` });
    await acquire({ sessionId, claimId: `c-${n}`, lock: `a-${n}`, waitMs: 60_000 });
    await release(`b-${n}`, sessionId);

    const { status, body, headers } = await poll(sessionId);

    const standalone = [];
    for (const id of ["a", "c", "b"])
      standalone.push((await server.request("GET", `/v1/claims/${id}-${n}?pollMs=0`)).body);
    expect(status).toBe(200);
    expect(body).toEqual({
      sessionRef: expect.stringMatching(/^[0-9a-f]{16}$/),
      revision: Number(headers["holdfast-revision"]),
      claims: [
        { ...standalone[0], heldMs: expect.any(Number) },
        {
          ...standalone[1],
          waitedMs: expect.any(Number),
          waitLeftMs: expect.any(Number),
          blockedBy: [{ ...((standalone[1]?.["blockedBy"] ?? []) as Json[])[0], heldMs: expect.any(Number) }],
        },
        standalone[2],
      ],
    });
    expect(JSON.stringify(body)).not.toContain(sessionId);
  });

  it("does not repeat any claim when `since` is the previous response's revision", async () => {
    const sessionId = await server.openSession();
    await acquire({ sessionId, claimId: `a-${++names}`, lock: `a-${names}` });
    const first = await poll(sessionId);
    const since = first.body["revision"];
    const again = await poll(sessionId, `?since=${since}&pollMs=0`);
    await acquire({ sessionId, claimId: `b-${names}`, lock: `b-${names}` });

    const later = await poll(sessionId, `?since=${since}&pollMs=0`);

    expect(claimsOf(again)).toEqual([]);
    expect(again.body).not.toHaveProperty("more");
    expect(claimsOf(later)).toMatchObject([{ claimId: `b-${names}` }]);
  });

  it("returns an empty list when pollMs elapses", async () => {
    const sessionId = await server.openSession();

    const { status, body } = await poll(sessionId, "?pollMs=20");

    expect([status, body["claims"]]).toEqual([200, []]);
  });

  it("requires the session ID and does not accept the ref", async () => {
    const sessionId = await server.openSession();
    const { body } = await server.request("GET", `/v1/sessions/${sessionId}`);

    const byRef = await poll(String(body["sessionRef"]), "?pollMs=0");

    expect([byRef.status, byRef.body["code"]]).toEqual([404, "not-found"]);
  });

  it("distinguishes an unknown session (404) from an ended one (410) and from invalid input (422)", async () => {
    const sessionId = await server.openSession();
    await server.request("DELETE", `/v1/sessions/${sessionId}`);

    expect((await poll("never-was-a-session")).status).toBe(404);
    expect((await poll(sessionId)).body["code"]).toBe("session-expired");
    expect((await poll("short")).status).toBe(422);
    for (const query of [
      "?since=-1",
      "?since=x",
      "?since=1&since=2",
      "?pollMs=25001",
      "?pollMs=1e3",
      "?limit=1",
      "?since=9999999999999999",
    ]) {
      expect([query, (await poll(sessionId, query)).status]).toEqual([query, 422]);
    }
  });

  it("paginates without splitting a revision, and returns each claim exactly once", async () => {
    // One release grants 300 shared claims in a single revision, with other claims before and after.
    const sessionId = await server.openSession();
    const other = await server.openSession();
    const n = ++names;
    await acquire({ sessionId: other, claimId: `x-${n}`, lock: `x-${n}` });
    for (let i = 0; i < 2; i++)
      await acquire({ sessionId, claimId: `first-${n}-${i}`, lock: `first-${n}-${i}` });
    const readers = Array.from({ length: 300 }, (_, i) => ({
      op: "acquire",
      sessionId,
      claimId: `r-${n}-${i}`,
      lock: `x-${n}`,
      mode: "shared",
      waitMs: 60_000,
    }));
    await server.request("POST", "/v1/batch", { operations: readers.slice(0, 150) });
    await server.request("POST", "/v1/batch", { operations: readers.slice(150) });
    await release(`x-${n}`, other);
    for (let i = 0; i < 3; i++)
      await acquire({ sessionId, claimId: `last-${n}-${i}`, lock: `last-${n}-${i}` });

    const seen: Json[] = [];
    const sizes: number[] = [];
    let since: unknown = 0;
    for (let isMore = true; isMore; ) {
      const page = await poll(sessionId, `?since=${since}&pollMs=0`);
      seen.push(...claimsOf(page));
      sizes.push(claimsOf(page).length);
      since = page.body["revision"];
      isMore = page.body["more"] === true;
    }

    expect(sizes).toEqual([302, 3]);
    expect(new Set(seen.map(({ claimId }) => claimId)).size).toBe(305);
    expect(new Set(seen.slice(2, 302).map(({ revision }) => revision)).size).toBe(1);
  });
});

describe("a long poll on a session's claims", () => {
  it("returns when a claim shrinks", async () => {
    const sessionId = await server.openSession();
    const pool = `shrunk-pool-${sessionId}`;
    await server.request("POST", `/v1/semaphores/${pool}:acquire`, {
      sessionId,
      claimId: `shrunk-${sessionId}`,
      permits: 3,
      capacity: 3,
    });
    const { body: first } = await poll(sessionId, "?pollMs=0");
    const { response } = await startPoll(sessionId, `?since=${first["revision"]}`);
    await server.request("POST", `/v1/claims/shrunk-${sessionId}:shrink`, { sessionId, permits: 1 });

    expect(claimsOf(await response)).toMatchObject([{ resources: [{ semaphore: pool, permits: 1 }] }]);
  });

  it("returns when a max-hold expires", async () => {
    const sessionId = await server.openSession();
    const n = ++names;
    const grant = await acquire({ sessionId, claimId: `m-${n}`, lock: `m-${n}`, maxHoldMs: 60 });
    const { response } = await startPoll(sessionId, `?since=${grant.body["revision"]}`);

    expect(claimsOf(await response)).toEqual([
      {
        claimId: `m-${n}`,
        sessionRef: grant.body["sessionRef"],
        state: "ended",
        reason: "max-hold",
        fence: grant.body["fence"],
        heldMs: 60,
        revision: expect.any(Number),
      },
    ]);
  });

  it("fails with 410 when the session ends", async () => {
    const sessionId = await server.openSession();
    const grant = await acquire({ sessionId, lock: `e-${++names}` });
    const { response } = await startPoll(sessionId, `?since=${grant.body["revision"]}`);

    await server.request("DELETE", `/v1/sessions/${sessionId}`);

    expect([(await response).status, (await response).body["code"]]).toEqual([410, "session-expired"]);
  });
});

describe("an open session poll", () => {
  it("keeps the session's waiting claim queued, and the claim is cancelled when the poll disconnects", async () => {
    const sessionId = await server.openSession();
    const other = await server.openSession();
    const n = ++names;
    await acquire({ sessionId: other, lock: `x-${n}` });
    const before = watched;
    const connection = rawConnection(
      server.server.port,
      `GET /v1/sessions/${sessionId}/claims HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`,
    );
    await until(() => watched > before);
    const waiting = { lock: `x-${n}`, waitMs: 60_000, onDisconnect: "cancel" };
    await acquire({ ...waiting, sessionId, claimId: `polled-${n}` });
    // This later claim is not polled. Its cancellation shows that the grace period has also passed for the
    // first claim.
    await acquire({ ...waiting, sessionId: other, claimId: `gone-${n}` });
    await until(() => stateOf(`gone-${n}`) === "ended");

    const whilePolled = stateOf(`polled-${n}`);
    connection.socket.destroy();
    await until(() => stateOf(`polled-${n}`) === "ended");

    expect(whilePolled).toBe("waiting");
    expect(server.node.staleView().state.claims.get(`polled-${n}`)?.end?.reason).toBe("cancelled");
  });
});

describe("a leader change", () => {
  it("redirects session polls to the new leader, or fails them with no-leader", async () => {
    const sessionId = await server.openSession();
    let leader: string | undefined = "n2";
    const listeners: SessionListener[] = [];
    const node = stubNode({
      status: () => followerOf(leader),
      staleView: () => server.node.staleView(),
      read: (reply) => reply({ kind: "confirmed", view: server.node.staleView() }),
      watchSession: (_sessionId, listener) => {
        listeners.push(listener);
        return () => undefined;
      },
    });
    const { app } = appFor(node);
    const url = `/v1/sessions/${sessionId}/claims?since=0&pollMs=20000`;
    const pollUntilDeposed = async () => {
      const before = listeners.length;
      const response = app.inject({ method: "GET", url });
      void response.then(() => undefined);
      await until(() => listeners.length > before);
      listeners.pop()?.(undefined);
      return response;
    };

    const redirected = await pollUntilDeposed();
    leader = undefined;
    const lost = await pollUntilDeposed();

    expect([redirected.statusCode, redirected.headers["location"]]).toEqual([
      307,
      `http://127.0.0.1:7401${url}`,
    ]);
    expect([lost.statusCode, lost.json().code]).toEqual([503, "no-leader"]);
  });
});
