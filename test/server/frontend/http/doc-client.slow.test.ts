/**
 * Tests the example client docs/examples/client.mjs against a real server, through a follower, and under
 * failures.
 */
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { until } from "../../../support/wait.ts";
import {
  delegate,
  followerOf,
  type ServedNode,
  type ServerFixture,
  serve,
  startServer,
  stubNode,
  urlsOf,
} from "../harness.ts";

interface Hold {
  readonly fence: number;
  readonly signal: AbortSignal;
  release(): Promise<unknown>;
}

interface Session {
  readonly signal: AbortSignal;
  acquire(lock: string, options?: object): Promise<Hold>;
  close(): Promise<unknown>;
}

const page = new URL("../../../../docs/examples/client.mjs", import.meta.url);
const { openSession } = (await import(page.href)) as {
  openSession(url: string, options?: object): Promise<Session>;
};

let server: ServerFixture;
let follower: ServedNode;
let failsKeepAlives = false;

beforeAll(async () => {
  server = await startServer({
    wrap: (node) =>
      delegate(node, {
        keepAlive(item, reply) {
          if (failsKeepAlives) reply({ kind: "indeterminate" });
          else node.keepAlive(item, reply);
        },
      }),
  });
  const notLeader = { kind: "not-leader", leader: "n2" } as const;
  follower = await serve(
    stubNode({
      status: () => followerOf("n2"),
      propose: (_proposal, reply) => reply(notLeader),
      keepAlive: (_item, reply) => reply(notLeader),
      read: (reply) => reply(notLeader),
    }),
    { http: { urlOf: urlsOf({ n2: server.url }) } },
  );
});

afterAll(async () => {
  await follower.server.close();
  await server.close();
});

describe.each([
  ["the leader", () => server.url],
  ["a follower that redirects", () => follower.url],
])("docs/examples/client.mjs connected to %s", (_where, url) => {
  it("passes a lock between sessions with increasing fencing tokens", async () => {
    const [one, two] = [await openSession(url(), { label: "one" }), await openSession(url())];
    const first = await one.acquire("turns/a:b");
    const second = two.acquire("turns/a:b", { waitMs: 60_000 });
    await until(() => server.node.staleView().state.waitingCount === 1);

    await first.release();
    const hold = await second;

    expect(hold.fence).toBeGreaterThan(first.fence);
    expect([hold.signal.aborted, two.signal.aborted]).toEqual([false, false]);
    await hold.release();
    await one.close();
    await two.close();
    expect(one.signal.aborted).toBe(true);
  });

  it("keeps polling after a 202", async () => {
    const [one, two] = [await openSession(url()), await openSession(url())];
    const first = await one.acquire("polled");
    const second = two.acquire("polled", { waitMs: 60_000, pollMs: 0 });
    await until(() => server.node.staleView().state.waitingCount === 1);

    await first.release();

    expect((await second).fence).toBeGreaterThan(first.fence);
    await one.close();
    await two.close();
  });

  it("reports why a lock was not granted", async () => {
    const [one, two] = [await openSession(url()), await openSession(url())];
    await one.acquire("refused");

    await expect(two.acquire("refused")).rejects.toMatchObject({ code: "locked", reason: "held" });
    await expect(two.acquire("refused", { waitMs: 10 })).rejects.toMatchObject({ code: "wait-timeout" });
    await expect(two.acquire("a//b")).rejects.toMatchObject({ code: "invalid" });
    await one.close();
    await two.close();
  });

  it("aborts a hold when the server ends it", async () => {
    const session = await openSession(url(), { ttlMs: 6_000 });
    const hold = await session.acquire(`taken-${new URL(url()).port}`, { maxHoldMs: 50 });

    await until(() => hold.signal.aborted);

    expect((hold.signal.reason as Error).message).toBe("max-hold");
    expect(session.signal.aborted).toBe(false);
    await expect(hold.release()).rejects.toMatchObject({ code: "claim-lost" });
    await session.close();
  });

  it("aborts the session's signal when the session is killed", async () => {
    const session = await openSession(url(), { ttlMs: 6_000, label: `killed-${url()}` });
    const { body } = await server.request("GET", "/v1/sessions?limit=1000");
    const found = (body["items"] as { label: string; sessionRef: string }[]).find(
      ({ label }) => label === `killed-${url()}`,
    );

    await server.request("POST", `/v1/sessions/${found?.sessionRef}:kill`, { reason: "test" });
    await until(() => session.signal.aborted);

    expect(session.signal.reason).toMatchObject({ code: "session-expired" });
  });
});

describe("docs/examples/client.mjs", () => {
  it("aborts a hold when a revocation's grace period expires", async () => {
    const stub = vi.spyOn(globalThis, "fetch");
    onTestFinished(() => stub.mockRestore());
    const revokes: object[] = [];
    stub.mockImplementation(async (url, init) => {
      const { claimId } = JSON.parse(String(init?.body ?? "{}")) as { readonly claimId?: string };
      if (String(url).endsWith(":acquire")) revokes.push({ claimId, leftMs: 50, reason: "hotfix" });
      return Response.json({ state: "held", leaseMs: 600_000, renewAfterMs: 100, ended: [], revokes });
    });
    const session = await openSession(server.url);
    const hold = await session.acquire("revoked");

    await until(() => hold.signal.aborted);

    expect([(hold.signal.reason as Error).message, session.signal.aborted]).toEqual(["revoked", false]);
    await session.close();
  });

  it("keeps its session alive beyond the TTL", async () => {
    const session = await openSession(follower.url, { ttlMs: 6_000 });
    const lost = await server.openSession({ ttlMs: 6_000 });
    await session.acquire("alive");

    // Wait until another session with the same TTL, which is never renewed, has expired.
    await until(() => server.node.staleView().state.tombstones.has(lost));

    expect(session.signal.aborted).toBe(false);
    await session.close();
  });

  it("aborts a hold based on its local clock, before the server can grant the lock to another client", async () => {
    const session = await openSession(server.url, { ttlMs: 3_000 });
    const hold = await session.acquire("cut-off");
    const { state } = server.node.staleView();
    let holders = 0;
    session.signal.addEventListener("abort", () => {
      holders = state.resources.get("cut-off")?.holders.size ?? 0;
    });
    failsKeepAlives = true;

    await until(() => session.signal.aborted);
    failsKeepAlives = false;

    expect([hold.signal.aborted, holders]).toEqual([true, 1]);
    await until(() => state.resources.get("cut-off")?.holders.size !== 1);
  });
});
