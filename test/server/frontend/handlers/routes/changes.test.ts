/** Tests GET /v1/changes, the feed of lock changes. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Changes } from "../../../../../src/server/node/change-feed.ts";
import { until } from "../../../../support/wait.ts";
import {
  type ApiTestResponse,
  delegate,
  firstToken as first,
  followerOf,
  type Json,
  memberOf,
  rawConnection,
  type ServerFixture,
  securedAccess,
  serve,
  startServer,
  stubNode,
} from "../../harness.ts";

let server: ServerFixture;
let sessionId: string;
/** While true, the node acts as a follower. */
let isFollower = false;
/** Counts status() calls. A request without `since` calls status() once when it starts. */
let statusCalls = 0;

beforeAll(async () => {
  server = await startServer({
    http: { access: () => securedAccess, connections: 2_000 },
    wrap: (node) =>
      delegate(node, {
        notLeading: () => (isFollower ? { kind: "not-leader", leader: "n1" } : node.notLeading()),
        status() {
          statusCalls++;
          return node.status();
        },
      }),
  });
  sessionId = (await send("POST", "/v1/sessions", { label: "ann" })).body["sessionId"] as string;
});

afterAll(() => server.close());

const send = (method: string, path: string, body?: object, token = first): Promise<ApiTestResponse> =>
  server.request(method, path, body, { "holdfast-token": token });

const changes = (query = "", token?: string): Promise<ApiTestResponse> =>
  send("GET", `/v1/changes${query}`, undefined, token);

async function acquire(lock: string, more: object = {}): Promise<string> {
  const { body } = await send("POST", "/v1/claims", { sessionId, lock, ...more });
  return body["claimId"] as string;
}

const release = (claimId: string): Promise<ApiTestResponse> =>
  send("DELETE", `/v1/claims/${claimId}`, { sessionId });

const now = async (): Promise<number> => (await changes()).body["revision"] as number;

function summarize({ body }: ApiTestResponse): readonly string[] {
  return (body["changes"] as readonly Json[]).map((change) => {
    const resources = change["resources"] as readonly { lock?: string; semaphore?: string }[];
    return `${resources.map(({ lock, semaphore }) => lock ?? semaphore).join("+")} ${change["reason"] ?? change["state"]}`;
  });
}

describe("GET /v1/changes", () => {
  it("starts at the current revision and continues from `since`", async () => {
    const start = await changes();
    const claimId = await acquire("go/on");
    await release(claimId);

    const { body } = await changes(`?since=${start.body["revision"]}`);

    expect(start.body["changes"]).toEqual([]);
    expect(body["changes"]).toMatchObject([
      {
        state: "held",
        resources: [{ lock: "go/on", mode: "exclusive" }],
        label: "ann",
        claimId,
        waitedMs: 0,
      },
      { state: "ended", reason: "released", claimId },
    ]);
    expect((await changes(`?since=${body["revision"]}`)).body["changes"]).toEqual([]);
  });

  it("long-polls until a change matches the name or prefix", async () => {
    const since = await now();
    const before = statusCalls;
    const responses = [
      changes(`?prefix=mine/&since=${since}&pollMs=20000`),
      changes(`?name=mine/b&since=${since}&pollMs=20000`),
      changes("?prefix=mine/&pollMs=20000"),
    ];
    await until(() => statusCalls > before);
    await acquire("others");
    await acquire("mine/b");

    for (const response of await Promise.all(responses)) expect(summarize(response)).toEqual(["mine/b held"]);
  });

  it("returns the newest changes for a name or prefix with `last`", async () => {
    for (let i = 0; i < 3; i++) await release(await acquire("last"));
    await acquire("last/other");

    expect(summarize(await changes("?name=last&last=3"))).toEqual([
      "last released",
      "last held",
      "last released",
    ]);
    expect(summarize(await changes("?prefix=last&last=2"))).toEqual(["last released", "last/other held"]);
  });

  it("rejects invalid query parameters", async () => {
    const rejected = [
      "?last=0",
      "?last=1001",
      "?last=1&since=2",
      "?last=1&pollMs=5",
      "?pollMs=99999",
      "?since=x",
    ];
    for (const query of rejected) expect((await changes(query)).status).toBe(422);
  });

  it("truncates a long response at a revision boundary and sets `more`", async () => {
    const since = await now();
    const label = "l".repeat(256);
    const own = (await send("POST", "/v1/sessions", { label })).body["sessionId"] as string;
    const lock = (i: number): string => `long/${i}/`.padEnd(500, "n");
    const operations = Array.from({ length: 250 }, (_, i) => ({
      op: "acquire",
      sessionId: own,
      lock: lock(i),
    }));
    await send("POST", "/v1/batch", { operations });
    await send("DELETE", `/v1/sessions/${own}`);

    const seen: Json[] = [];
    let responseCount = 0;
    for (let body: Json = { revision: since, more: true }; body["more"] === true; responseCount++) {
      body = (await changes(`?since=${body["revision"]}`)).body;
      seen.push(...(body["changes"] as readonly Json[]));
      expect(seen.at(-1)?.["revision"]).toBeLessThanOrEqual(body["revision"] as number);
    }

    expect(responseCount).toBe(2);
    expect(seen.map(({ state }) => state)).toEqual([...Array(250).fill("held"), ...Array(250).fill("ended")]);
  });
});

describe("change feed authorization", () => {
  it("shows a token only the names it may read, even within a multi-lock claim", async () => {
    const grants = [{ role: "read", names: "open/" }];
    const token = (await send("PUT", "/v1/tokens/reader", { grants })).body["token"] as string;
    const since = await now();
    await acquire("secret/a");
    await acquire("open/a");
    const resources = [{ lock: "secret/b" }, { lock: "open/b" }];
    await send("POST", "/v1/claims", { sessionId, resources });

    expect(summarize(await changes(`?since=${since}`, token))).toEqual(["open/a held", "open/b held"]);
    expect(summarize(await changes(`?since=${since}`))).toEqual([
      "secret/a held",
      "open/a held",
      "secret/b+open/b held",
    ]);
    expect((await changes("?name=secret/a", token)).status).toBe(403);
    expect(summarize(await changes("?prefix=secret/&last=5", token))).toEqual([]);
  });

  it("fails a pending long poll once its token is deleted", async () => {
    const grants = [{ role: "read", names: "*" }];
    const token = (await send("PUT", "/v1/tokens/gone", { grants })).body["token"] as string;
    const since = await now();
    const before = statusCalls;
    const poll = changes(`?prefix=after&since=${since}&pollMs=20000`, token);
    await until(() => statusCalls > before);
    await send("DELETE", "/v1/tokens/gone");
    await acquire("after/it");

    expect(await poll).toMatchObject({ status: 401, body: { code: "unauthenticated" } });
  });

  it("requires a token", async () => {
    const { status } = await server.request("GET", "/v1/changes");
    expect(status).toBe(401);
  });
});

describe("a node serving the change feed", () => {
  it("waits until it has caught up to `since`, and never returns older changes", async () => {
    const since = (await now()) + 2;
    isFollower = true;
    const before = statusCalls;
    const response = changes(`?prefix=late&since=${since}&pollMs=20000`);
    await until(() => statusCalls > before);
    isFollower = false;
    await acquire("late/1");
    await acquire("late/2");
    await acquire("late/3");

    expect(summarize(await response)).toEqual(["late/3 held"]);
  });

  it("reports a gap and returns all retained changes if the requested revision predates a restore", async () => {
    await acquire("restored/1");
    const since = (await now()) + 1_000;
    isFollower = true;
    const atFollower = await changes(`?since=${since}&pollMs=10`);
    isFollower = false;
    const here = await changes(`?prefix=restored/&since=${since}&pollMs=20000`);

    expect(atFollower.status).toBe(307);
    expect(summarize(here)).toEqual(["restored/1 held"]);
    expect(here.body["forgotten"]).toBe(true);
    expect(here.body["revision"]).toBe(await now());
  });

  it("sets `forgotten` if it has discarded changes after `since`", async () => {
    const forgetful = await startServer({ wrap: (node) => delegate(node, { changes: shortHistory }) });
    const { body } = await forgetful.request("GET", "/v1/changes?since=1&pollMs=20000");
    const next = await forgetful.request("GET", "/v1/changes?since=2");
    await forgetful.close();

    expect(body).toMatchObject({ forgotten: true, changes: [] });
    expect(next.body).not.toHaveProperty("forgotten");
  });

  it("sets `unchanged` when a poll times out, but only if nothing was written and all members are up", async () => {
    const since = await now();
    const quiet = await changes(`?prefix=none&since=${since}&pollMs=10`);
    await acquire("written/elsewhere");
    const written = await changes(`?prefix=none&since=${since}&pollMs=10`);
    const { members, ...status } = followerOf("n1");
    const down = members.map((member) => ({ ...member, state: "down" as const }));
    const alone = await serve(
      stubNode({
        notLeading: () => ({ kind: "not-leader", leader: "n1" }),
        status: () => ({ ...status, appliedIndex: 99, members: down }),
      }),
    );
    const degraded = await alone.request("GET", "/v1/changes?since=99&pollMs=10");
    await alone.server.close();

    expect(quiet.body).toEqual({ revision: since, changes: [], unchanged: true });
    expect(written.body).toEqual({ revision: await now(), changes: [] });
    expect(degraded.body).toEqual({ revision: 99, changes: [] });
  });

  const shortHistory = new Changes(2);

  it.each(["behind", "disk-stalled"] as const)(
    "redirects new and pending polls to the leader once the node is %s",
    async (problem) => {
      let problems: readonly (typeof problem)[] = [];
      const status = () => ({ ...followerOf("n2"), problems, members: [memberOf("n1", { problems })] });
      const degraded = await serve(
        stubNode({ notLeading: () => ({ kind: "not-leader", leader: "n2" }), status }),
      );
      const poll = () => degraded.request("GET", "/v1/changes?since=0&pollMs=25000");
      const pending = poll();
      await until(() => degraded.server.watchers === 1);

      problems = [problem];
      const responses = [await pending, await poll()];
      await degraded.server.close();

      for (const { status, headers } of responses)
        expect([status, headers["holdfast-leader"]]).toEqual([307, "http://127.0.0.1:7401"]);
    },
  );

  it("responds with no-leader when there is no leader", async () => {
    const cut = { notLeading: () => ({ kind: "not-leader", leader: undefined }) as const };
    const alone = await serve(stubNode({ ...cut, status: () => followerOf(undefined) }));
    const responses = [
      await alone.request("GET", "/v1/changes"),
      await alone.request("GET", "/v1/changes?since=9&pollMs=10"),
    ];
    await alone.server.close();

    expect(responses.map(({ body }) => body["code"])).toEqual(["no-leader", "no-leader"]);
  });

  it("limits long polls per token and frees their slots on disconnect", async () => {
    const grants = [{ role: "read", names: "*" }];
    const other = (await send("PUT", "/v1/tokens/other", { grants })).body["token"] as string;
    const since = await now();
    const request = `GET /v1/changes?prefix=none&since=${since}&pollMs=25000 HTTP/1.1\r\nHost: localhost\r\nHoldfast-Token: ${first}\r\n\r\n`;
    const watchers = Array.from({ length: 910 }, () => rawConnection(server.server.port, request));
    await until(() => watchers.filter(({ received }) => received() !== "").length === 10);
    const counted = server.server.watchers;
    const rejected = await changes(`?since=${since}&pollMs=9`);
    const immediate = await changes("?last=5");
    const others = [await changes("?last=5", other), await changes(`?since=${since}&pollMs=9`, other)];
    for (const { socket } of watchers) socket.destroy();

    expect(counted).toBe(900);
    expect(rejected).toMatchObject({ status: 503, body: { code: "overloaded", reason: "watchers" } });
    expect([immediate, ...others].map(({ status }) => status)).toEqual([200, 200, 200]);
    await until(() => server.server.watchers === 0);
    expect((await changes(`?since=${since}&pollMs=9`)).status).toBe(200);
  });
});
