/**
 * Tests clients that stay connected to a follower, which forwards their requests to the leader. Most of these
 * clients should not notice a leader change.
 */
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { until } from "../../../support/wait.ts";
import { type FrameClient, openFrames } from "../frame-client.ts";
import { delegate, firstToken, type ServerFixture, startServer } from "../harness.ts";

/** Three nodes with separate logs. The `leader` variable selects which one acts as the leader. */
const names = ["a", "b", "c"] as const;
type Name = (typeof names)[number];

let nodes: Record<Name, ServerFixture>;
let leader: Name | undefined;
let term: number;
let redirectedClients: number;
/** Messages to these members are dropped. */
let unreachable: Set<Name>;
/** The dropped messages, concatenated. */
let dropped: string;
/** If true, the transport accepts no messages. */
let isCongested: boolean;
/** The last message that the congested transport rejected. */
let backlog: string;
/** Length of the longest peer message, and the total length of all peer messages. */
let longest: number;
let total: number;
const clients: FrameClient[] = [];

beforeEach(async () => {
  [leader, term, redirectedClients, unreachable] = ["a", 1, 0, new Set()];
  [longest, total, isCongested, dropped, backlog] = [0, 0, false, "", ""];
  const started = await Promise.all(names.map(async (name) => [name, await start(name)] as const));
  nodes = Object.fromEntries(started) as Record<Name, ServerFixture>;
  await leaderChecked();
});

afterEach(async () => {
  for (const { socket } of clients.splice(0)) socket.terminate();
  for (const node of Object.values(nodes)) await node.close();
});

function start(name: Name): Promise<ServerFixture> {
  return startServer({
    wrap: (node) => {
      const notLeader = () => ({ kind: "not-leader", leader: leader && "n2" }) as const;
      const wrapped = delegate(node, {
        notLeading: () => (leader === name ? undefined : notLeader()),
        propose: (proposal, reply) => (leader === name ? node.propose(proposal, reply) : reply(notLeader())),
        keepAlive: (item, reply) => (leader === name ? node.keepAlive(item, reply) : reply(notLeader())),
        read: (reply) => (leader === name ? node.read(reply) : reply(notLeader())),
      });
      return Object.defineProperty(wrapped, "term", { get: () => term });
    },
    http: {
      otherMembers: {
        get redirectedClients() {
          return redirectedClients;
        },
        leader: () => (leader === name ? undefined : leader),
        send: (to, message) => {
          if (isCongested) {
            backlog = message;
            return false;
          }
          longest = Math.max(longest, message.length);
          total += message.length;
          setImmediate(() => {
            if (unreachable.has(to as Name)) dropped += message;
            else nodes[to as Name].server.handlePeerMessage(name, message);
          });
          return true;
        },
      },
    },
  });
}

async function connectTo(name: Name): Promise<FrameClient> {
  const client = await openFrames(nodes[name].url);
  clients.push(client);
  return client;
}

/** Opens the session on every node, because the nodes do not share state. */
async function openEverywhere(sessionId: string): Promise<void> {
  const before = leader;
  for (const name of names) {
    leader = name;
    await nodes[name].request("POST", "/v1/sessions", { sessionId });
  }
  leader = before;
  await leaderChecked();
}

/** Returns a keepalive frame exactly as our clients serialize it. */
function renewal(n: number, sessionId: string): string {
  return `{"n":${n},"method":"POST","path":"/v1/sessions/${sessionId}:keepalive","body":{}}`;
}

/** Resolves once every node has had time to check which node is the leader. */
function leaderChecked(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 120));
}

function elect(name: Name): void {
  leader = name;
  term++;
}

it("a follower forwards WebSocket requests to the leader", async () => {
  const client = await connectTo("b");

  const opened = await client.request("POST", "/v1/sessions", { sessionId: "session-at-b-123" });
  const held = await client.request("POST", "/v1/locks/x:acquire", { claimId: "x-1" }, "session-at-b-123");

  expect([opened.status, held.body["state"]]).toEqual([201, "held"]);
  expect(nodes.a.node.staleView().state.claims.get("x-1")?.state).toBe("held");
  expect(nodes.b.node.staleView().state.claims.size).toBe(0);
});

it("a forwarded acquire gets a 102 and then the grant, or is cancelled if its client disconnects", async () => {
  const [first, second, third] = [await connectTo("b"), await connectTo("c"), await connectTo("b")];
  await openEverywhere("session-for-queue");
  const acquireBody = (claimId: string) => ({ claimId, waitMs: 60_000, sessionId: "session-for-queue" });
  const path = "/v1/locks/q:acquire";
  await first.request("POST", path, acquireBody("q-1"));

  second.send({ n: 1, method: "POST", path, body: acquireBody("q-2") });
  third.send({ n: 1, method: "POST", path, body: acquireBody("q-3") });
  await until(() =>
    [second, third].every(({ frames }) => frames.flat().some(({ status }) => status === 102)),
  );
  third.socket.terminate();
  await until(() => nodes.a.node.staleView().state.claims.get("q-3")?.state === "ended");
  await first.request("DELETE", "/v1/claims/q-1", { sessionId: "session-for-queue" });

  expect(await second.responseTo(1)).toMatchObject({ status: 200, body: { state: "held", claimId: "q-2" } });
});

it("a follower redirects the first few clients to the leader and forwards the remaining clients' requests", async () => {
  redirectedClients = 2;

  const outcomes = [];
  for (let i = 0; i < 4; i++)
    outcomes.push(
      await connectTo("b").then(
        () => "stays",
        (error: Error) => error.message,
      ),
    );

  expect(outcomes).toEqual([
    expect.stringContaining("307"),
    expect.stringContaining("307"),
    "stays",
    "stays",
  ]);
});

it("a forwarded keepalive is retried on the new leader if the old one never responded", async () => {
  const client = await connectTo("c");
  await openEverywhere("session-that-lives");
  await client.request("GET", "/v1/cluster");

  unreachable.add("a");
  client.send(renewal(1, "session-that-lives"));
  await leaderChecked();
  elect("b");

  expect(await client.responseTo(1)).toMatchObject({ status: 200, body: { leaseMs: expect.any(Number) } });
  expect(client.closed()).toBeUndefined();
});

it("a follower disconnects a client whose forwarded request has an unknown outcome", async () => {
  const [busy, idle] = [await connectTo("c"), await connectTo("c")];
  await idle.request("GET", "/v1/cluster");

  unreachable.add("a");
  busy.send({ n: 1, method: "POST", path: "/v1/sessions", body: { sessionId: "session-in-doubt" } });
  await leaderChecked();
  nodes.c.server.handlePeerDisconnect("a");

  await until(() => busy.closed() !== undefined);
  unreachable.clear();
  expect((await idle.request("GET", "/v1/cluster")).status).toBe(200);
});

it.each([
  [
    "loses its connection to the leader",
    async () =>
      ["a", "b"].map((name, i) => nodes[name as Name].server.handlePeerDisconnect(i === 0 ? "b" : "a")),
  ],
  ["stops", () => nodes.b.server.close()],
])("a waiter keeps its queue position when the follower that forwarded its request %s", async (_, lose) => {
  const [holder, waiting] = [await connectTo("a"), await connectTo("b")];
  await openEverywhere("session-that-waits");
  const path = "/v1/locks/p:acquire";
  const acquireBody = (claimId: string) => ({ claimId, waitMs: 60_000, sessionId: "session-that-waits" });
  await holder.request("POST", path, acquireBody("p-1"));
  waiting.send({ n: 1, method: "POST", path, body: acquireBody("p-2") });
  await until(() => waiting.frames.flat().some(({ status }) => status === 102));

  await lose();
  await until(() => waiting.closed() !== undefined);
  await leaderChecked();
  const { state } = nodes.a.node.staleView();
  const stateAfterLoss = state.claims.get("p-2")?.state;
  const again = await connectTo("c");
  again.send({ n: 1, method: "POST", path, body: acquireBody("p-2") });
  await holder.request("DELETE", "/v1/claims/p-1", { sessionId: "session-that-waits" });

  expect(stateAfterLoss).toBe("waiting");
  expect(await again.responseTo(1)).toMatchObject({ status: 200, body: { state: "held", claimId: "p-2" } });
});

it("a follower briefly queues requests while it waits for a new leader, then fails them with no-leader", async () => {
  const client = await connectTo("c");
  await openEverywhere("session-of-patience");
  await client.request("GET", "/v1/cluster");

  leader = undefined;
  client.send(renewal(1, "session-of-patience"));
  await leaderChecked();
  elect("b");
  const waited = await client.responseTo(1);
  leader = undefined;
  client.send(renewal(2, "session-of-patience"));
  const rejected = await client.responseTo(2);

  expect(waited.status).toBe(200);
  expect(rejected).toMatchObject({ status: 503, body: { code: "no-leader" } });
});

it("a node serves clients directly while leader and resumes forwarding after stepping down", async () => {
  const client = await connectTo("b");
  await openEverywhere("session-that-stays");
  const holder = async (claimId: string): Promise<Name | undefined> => {
    await client.request("POST", `/v1/locks/${claimId}:acquire`, { claimId }, "session-that-stays");
    return names.find((name) => nodes[name].node.staleView().state.claims.get(claimId) !== undefined);
  };

  const holders = [await holder("one")];
  for (const [next, claimId] of [
    ["b", "two"],
    ["c", "three"],
    ["a", "four"],
  ] as const) {
    elect(next);
    await leaderChecked();
    holders.push(await holder(claimId));
  }

  expect(holders).toEqual(["a", "b", "c", "a"]);
  expect(client.closed()).toBeUndefined();
});

it("large responses to one client, read or unread, do not starve other clients", {
  timeout: 120_000,
}, async () => {
  const [greedy, paused, other] = [await connectTo("b"), await connectTo("b"), await connectTo("b")];
  const sessionId = "session-of-many-1";
  await other.request("POST", "/v1/sessions", { sessionId });
  const hold = { sessionId, mode: "shared", metadata: { a: "\u0001".repeat(4_000) } };
  await Promise.all(Array.from({ length: 40 }, () => other.request("POST", "/v1/locks/x:acquire", hold)));
  total = 0;
  const requests = Array.from({ length: 100 }, (_, n) => ({ n: n + 1, method: "GET", path: "/v1/locks/x" }));

  paused.socket.pause();
  paused.send(requests);
  greedy.send(requests);
  const renewed = await other.request("POST", `/v1/sessions/${sessionId}:keepalive`);
  const inBetween = total;
  const responses = await Promise.all(requests.map(({ n }) => greedy.responseTo(n)));

  expect(renewed.status).toBe(200);
  expect(inBetween).toBeLessThan(20_000_000);
  expect(longest).toBeLessThan(2_000_000);
  // If both clients received every response, the total would be 190 MB.
  expect(total).toBeLessThan(140_000_000);
  expect(responses.every(({ status, body }) => status === 200 || body["reason"] === "connection")).toBe(true);
});

describe("a keepalive that asks for proxying", () => {
  const headers = { "holdfast-pass-on": "yes" };
  const sessionId = "session-that-rotates";
  const path = `/v1/sessions/${sessionId}:keepalive`;
  let client: FrameClient;

  beforeEach(async () => {
    redirectedClients = 100;
    await openEverywhere(sessionId);
    client = await openFrames(nodes.b.url, headers);
    clients.push(client);
  });

  async function renewOverBoth(): Promise<unknown[]> {
    const responses = await Promise.all([
      nodes.b.request("POST", path, {}, headers),
      client.request("POST", path, {}),
    ]);
    return responses.map(({ status, body }) => body["code"] ?? status);
  }

  it.each(["b", "c"] as const)(
    "is held after a long leaderless period, until %s is elected",
    async (next) => {
      leader = undefined;
      expect(await renewOverBoth()).toEqual(["no-leader", "no-leader"]);
      clients.push(await openFrames(nodes.b.url, headers));

      const held = renewOverBoth();
      await leaderChecked();
      elect(next);

      expect(await held).toEqual([200, 200]);
    },
  );

  it("follows the new leader if this node steps down while serving it", async () => {
    elect("b");
    await leaderChecked();
    const { mock } = vi.spyOn(nodes.b.node, "keepAlive").mockImplementation(() => undefined);
    const pending = renewOverBoth();
    await until(() => mock.calls.length === 2);

    elect("c");
    for (const [, reply] of mock.calls) reply({ kind: "not-leader", leader: "n2" });

    expect([...(await pending), ...(await renewOverBoth())]).toEqual([200, 200, 200, 200]);
  });

  it("carries the token of its WebSocket to the leader", async () => {
    const withToken = await openFrames(nodes.b.url, { ...headers, "holdfast-token": firstToken });
    clients.push(withToken);
    unreachable.add("a");

    withToken.send(renewal(1, sessionId));
    await until(() => dropped.includes(":keepalive"));

    expect(dropped).toContain(firstToken);
  });

  it("is no longer held when the node shuts down", async () => {
    leader = undefined;
    await renewOverBoth();
    client.send(renewal(100, sessionId));
    await client.request("GET", "/v1/settings");

    await nodes.b.server.close();

    expect((await client.responseTo(100)).body["code"]).toBe("shutting-down");
  });
});

describe("a client that cannot follow a redirect", () => {
  const passOnHeader = { "holdfast-pass-on": "yes" };

  async function hold(claimId: string): Promise<void> {
    const sessionId = `session-of-${claimId}`;
    await nodes.a.request("POST", "/v1/sessions", { sessionId });
    await nodes.a.request("POST", "/v1/claims", { claimId, sessionId, lock: claimId });
  }

  it("can use Holdfast-Pass-On to have any request proxied to the leader", async () => {
    redirectedClients = 100;
    await hold("held-at-a");
    const revoke = (headers: Record<string, string>) =>
      nodes.b.request("POST", "/v1/claims/held-at-a:revoke", { reason: "hotfix", inMs: 60_000 }, headers);

    const [redirected, done] = [await revoke({}), await revoke(passOnHeader)];
    const unknown = await nodes.b.request("POST", "/v1/claims/nobodys:revoke", { reason: "x" }, passOnHeader);
    const opened = await nodes.b.request("POST", "/v1/sessions", {}, passOnHeader);

    expect([redirected, done, unknown, opened].map(({ status }) => status)).toEqual([307, 200, 404, 201]);
    expect(done.body).toMatchObject({ claimId: "held-at-a", revoke: { reason: "hotfix" } });
    expect(done.headers["holdfast-node"]).toBe(redirected.headers["holdfast-node"]);
    expect(done.headers).not.toHaveProperty("location");
  });

  it("can renew its session, release a lock and close the session through a follower over HTTP", async () => {
    await hold("kept-open");
    const headers = { ...passOnHeader, "holdfast-session": "session-of-kept-open" };

    const renewed = await nodes.b.request("POST", "/v1/sessions/session-of-kept-open:keepalive", {}, headers);
    const released = await nodes.b.request("DELETE", "/v1/claims/kept-open", undefined, headers);
    const closed = await nodes.b.request("DELETE", "/v1/sessions/session-of-kept-open", undefined, headers);

    expect(renewed).toMatchObject({ status: 200, body: { leaseMs: expect.any(Number) } });
    expect(released).toMatchObject({ status: 200, body: { reason: "released" } });
    expect(closed.status).toBe(200);
    for (const response of [renewed, released, closed])
      expect(response.headers).not.toHaveProperty("holdfast-revision");
  });

  it("can open a WebSocket to a follower that redirects all other clients", async () => {
    redirectedClients = 100;
    await hold("kept-open");
    await expect(connectTo("b")).rejects.toThrow("307");
    const client = await openFrames(nodes.b.url, passOnHeader);
    clients.push(client);

    client.socket.send(renewal(1, "session-of-kept-open"));

    expect(await client.responseTo(1)).toMatchObject({ status: 200 });
  });

  it("learns the staleness of a stale read that the follower defers to the leader", async () => {
    await hold("only-at-a");

    const { status, headers } = await nodes.b.request("GET", "/v1/claims/only-at-a?consistency=stale");

    expect([status, headers["holdfast-staleness-ms"]]).toEqual([200, expect.stringMatching(/^\d+$/)]);
  });

  it("learns the generated claim ID if the outcome of its acquire is unknown", async () => {
    await hold("contended");
    const sessionId = await nodes.a.openSession();
    const pending = nodes.b.request("POST", "/v1/locks/contended:acquire", { sessionId, waitMs: 60_000 });
    const { state } = nodes.a.node.staleView();
    await until(() => state.waitingCount === 1);

    nodes.b.server.handlePeerDisconnect("a");

    const { body } = await pending;
    expect(body["code"]).toBe("indeterminate");
    expect(state.claims.get(String(body["claimId"]))?.state).toBe("waiting");
  });

  it("learns the generated session ID if the response to its proxied open is lost", async () => {
    unreachable.add("b");
    const pending = nodes.b.request("POST", "/v1/sessions", {});
    await until(() => dropped.includes("sessionRef"));

    nodes.b.server.handlePeerDisconnect("a");

    const { code, sessionId } = (await pending).body;
    const retried = await nodes.a.request("POST", "/v1/sessions", { sessionId });
    expect([code, retried.status]).toEqual(["indeterminate", 200]);
  });

  it("may send a malformed Holdfast-Session only to proxied routes that ignore it", async () => {
    const sessionId = await nodes.a.openSession();
    const post = async (path: string, body: object) =>
      (await nodes.b.request("POST", path, body, { "holdfast-session": "" })).status;

    expect(await post("/v1/sessions", {})).toBe(201);
    expect(await post(`/v1/sessions/${sessionId}:keepalive`, {})).toBe(200);
    expect(await post("/v1/claims", { sessionId, lock: "x" })).toBe(422);
  });

  it("causes no internal error with a deeply nested proxied body", async () => {
    const batch = `{"operations":[{"op":${"[".repeat(50_000)}${"]".repeat(50_000)}}]}`;

    const { status } = await nodes.b.request("POST", "/v1/batch", batch);

    // The depth limit depends on the runtime. Below it, the leader rejects only the operation.
    expect([400, 200]).toContain(status);
  });

  it("is served locally if the follower becomes the leader while the request waits for one", async () => {
    await openEverywhere("session-of-a-holder");
    unreachable.add("a");
    const pending = nodes.b.request("POST", "/v1/sessions/session-of-a-holder:keepalive", {});
    await until(() => dropped.includes(":keepalive"));

    elect("b");

    expect((await pending).status).toBe(200);
  });

  it.each([
    ["no-leader", { claimId: "chosen" }],
    ["indeterminate", {}],
  ])("gets %s instead of the redirect of a leader that has just stepped down (%j)", async (code, ids) => {
    const sessionId = await nodes.a.openSession();
    vi.spyOn(nodes.a.node, "propose").mockImplementation((_, reply) =>
      reply({ kind: "not-leader", leader: "n2" }),
    );

    const response = await nodes.b.request("POST", "/v1/claims", { sessionId, lock: "x", ...ids });

    expect(response).toMatchObject({ status: 503, body: { code } });
  });

  it("learns the generated claim ID if the leader reports an unknown outcome", async () => {
    const sessionId = await nodes.a.openSession();
    const propose = vi.spyOn(nodes.a.node, "propose");
    propose.mockImplementation((_, reply) => reply({ kind: "indeterminate" }));

    const { body } = await nodes.b.request("POST", "/v1/claims", { sessionId, lock: "x" });

    expect(body["code"]).toBe("indeterminate");
    expect(propose.mock.calls[0]?.[0]).toMatchObject({ claimId: body["claimId"] });
  });

  it("learns when to retry if the leader is overloaded", async () => {
    vi.spyOn(nodes.a.node, "propose").mockImplementation((_, reply) =>
      reply({ kind: "overloaded", reason: "queue" }),
    );

    const { body, headers } = await nodes.b.request("POST", "/v1/sessions", {});

    expect([body["code"], headers["retry-after"]]).toEqual(["overloaded", expect.stringMatching(/^\d+$/)]);
  });

  it("has its renewal and its disconnect forwarded after the link to the leader was congested", async () => {
    await hold("contended");
    const waiter = await connectTo("b");
    const body = { sessionId: await nodes.a.openSession(), waitMs: 600_000 };
    waiter.send({ n: 1, method: "POST", path: "/v1/locks/contended:acquire", body });
    const { state } = nodes.a.node.staleView();
    await until(() => state.waitingCount === 1);
    isCongested = true;
    const read = nodes.b.request("GET", "/v1/locks/contended");
    await leaderChecked();

    waiter.socket.terminate();
    const renewed = nodes.b.request("POST", "/v1/sessions/session-of-contended:keepalive", {});
    await leaderChecked();
    isCongested = false;

    expect([(await renewed).status, (await read).status]).toEqual([200, 200]);
    await nodes.b.request("GET", "/v1/locks/contended");
    expect((await nodes.b.request("GET", "/v1/locks/contended")).body["queueLength"]).toBe(0);
  });

  it("has its release queued on a congested link, of which records may use only 2 MB", async () => {
    await hold("finished");
    const [writer, holder] = [await connectTo("b"), await connectTo("b")];
    const body = { sessionId: "session-of-finished", note: "x".repeat(50_000) };
    const path = "/v1/claims/finished:note";
    isCongested = true;

    for (let n = 0; n < 100; n++) writer.send({ n, method: "POST", path, body });
    await until(() => backlog.length > 2 << 20);
    await leaderChecked();
    const released = holder.request("DELETE", "/v1/claims/finished", { sessionId: body.sessionId });
    await until(() => backlog.includes("DELETE"));
    isCongested = false;

    expect(backlog.length).toBeLessThan((2 << 20) + 2 * body.note.length);
    expect((await released).status).toBe(200);
    await writer.responseTo(99);
  });

  it("gets an `indeterminate` error if the outcome of its forwarded request is unknown", async () => {
    await hold("in-doubt");
    unreachable.add("a");
    const pending = nodes.b.request("POST", "/v1/claims/in-doubt:revoke", { reason: "hotfix" }, passOnHeader);
    await until(() => dropped.includes("in-doubt:revoke"));
    nodes.b.server.handlePeerDisconnect("a");
    expect((await pending).body).toMatchObject({ status: 503, code: "indeterminate" });
  });
});
