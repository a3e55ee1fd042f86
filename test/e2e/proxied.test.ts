/** A client that reaches only one follower of a secured cluster gets what it would get from the leader. */
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { routeResponses } from "../../src/api/route-responses.ts";
import { routeIds, routeOf } from "../../src/api/routes.ts";
import { readBackup } from "../../src/server/snapshots/backup-file.ts";
import type { ClusterNode } from "../support/cluster.ts";
import { SecuredCluster } from "../support/secured-cluster.ts";
import { until } from "../support/wait.ts";

let secured: SecuredCluster;
let leader: ClusterNode;
let follower: ClusterNode;
let admin: string;

beforeAll(async () => {
  // The tests assume that the leader stays. With the default timing, a stall of 300 ms replaces it.
  secured = await SecuredCluster.create(3, (yaml) =>
    yaml.replace("electionTimeoutMs: 750", "electionTimeoutMs: 2500"),
  );
  await secured.start();
  leader = await secured.leader();
  follower = secured.cluster.nodes.find((node) => node !== leader) as ClusterNode;
  admin = readFileSync(join(secured.tls, "admin.token"), "utf8").trim();
});

afterAll(() => secured.cluster.destroy());

interface Options {
  readonly to?: ClusterNode;
  readonly token?: string;
  readonly headers?: Record<string, string>;
  readonly signal?: AbortSignal;
}

async function send(
  line: string,
  body?: object,
  { to = follower, token = admin, headers, signal }: Options = {},
) {
  const [method, path] = line.split(" ");
  const sent = request(to.url.replace("http:", "https:") + path, {
    method,
    signal,
    ca: readFileSync(join(secured.tls, "ca.crt")),
    localAddress: "127.0.0.9",
    headers: {
      authorization: `Bearer ${token}`,
      ...(body && { "content-type": "application/json", "content-length": JSON.stringify(body).length }),
      ...(headers ?? { "holdfast-pass-on": "yes" }),
    },
  }).end(body && JSON.stringify(body));
  const response = await new Promise<import("node:http").IncomingMessage>((resolve, reject) =>
    sent.on("response", resolve).on("error", reject),
  );
  const bytes = Buffer.concat(await response.toArray());
  const isJson = response.headers["content-type"]?.includes("json") && bytes.length > 0;
  return {
    status: response.statusCode,
    headers: response.headers,
    bytes,
    body: isJson ? JSON.parse(String(bytes)) : {},
  };
}

const openSession = async (token = admin): Promise<string> =>
  (await send("POST /v1/sessions", { ttlMs: 600_000 }, { token })).body.sessionId;

const createToken = async (name: string, body: object): Promise<string> =>
  (await send(`PUT /v1/tokens/${name}`, body)).body.token;

const queueLengthOf = async (name: string): Promise<number> =>
  (await send(`GET /v1/locks/${name}`)).body.queueLength;

/** Holds the lock, and returns the body of an acquire that waits for it. */
async function contend(lock: string) {
  const holder = { sessionId: await openSession() };
  await send("POST /v1/claims", { ...holder, lock, claimId: `${lock}-held` });
  const release = () => send(`DELETE /v1/claims/${lock}-held`, holder);
  return { waiter: { sessionId: await openSession(), lock, claimId: lock, waitMs: 600_000 }, release };
}

describe("a follower", () => {
  it("redirects a plain request", async () => {
    const { status, headers } = await send("POST /v1/sessions", {}, { headers: {} });

    expect([status, headers["holdfast-leader"]]).toEqual([307, leader.url.replace("http:", "https:")]);
  });

  const leaderRoutes = routeIds.filter((id) => ["read", "write"].includes(routeResponses[id].by));
  const sessionId = "a-session-that-never-was";
  const bodies: Record<string, object> = {
    "open-session": { sessionId: "too-long-a-ttl-for-this", ttlMs: 2 ** 50 },
    "acquire-lock": { sessionId },
    "acquire-semaphore": { sessionId },
    claim: { sessionId, lock: "x" },
    "release-claim": { sessionId },
    "shrink-claim": { sessionId, permits: 1 },
    "write-note": { sessionId, note: "x" },
    "reserve-note": { sessionId, note: "x" },
    "start-attempt": { sessionId, attemptId: "attempt-1" },
    "report-job": { sessionId, outcome: "failed" },
    "sign-claim": { sessionId },
    "kill-session": { reason: "x" },
    "revoke-claim": { reason: "x" },
    "end-hand-back": { fence: 1, reason: "x" },
    "end-token-sessions": { reason: "x" },
    "remove-notes": { lock: "x" },
    "set-semaphore": { capacity: 2 },
    "check-sequencers": { sequencers: ["x"] },
    batch: { operations: [{ op: "get", claimId: "x" }] },
    "post-members": { id: "n9" },
    "transfer-leadership": { to: "n9" },
    "put-settings": { lockDelayMs: 1_000 },
    "set-token": { grants: [{ role: "read", names: "*" }] },
  };

  it.each(leaderRoutes)("responds to %s as the leader does", async (id) => {
    const { method, path, verb } = routeOf(id);
    const line = (name: string) =>
      `${method} ${path.replace("{id}", sessionId).replace("{name}", `${id}-${name}`)}${verb ? `:${verb}` : ""}`;
    const summaryOf = ({ status, body, headers }: Awaited<ReturnType<typeof send>>) => [
      status,
      body.code,
      Object.keys(body),
      headers["content-type"],
    ];

    const direct = await send(line("a"), bodies[id], { to: leader });
    const proxied = await send(line("b"), bodies[id]);

    expect(summaryOf(proxied)).toEqual(summaryOf(direct));
    expect(proxied.headers["holdfast-node"]).toBe(follower.id);
  });

  it("proxies long polls, more than 64 at a time", async () => {
    const { waiter, release } = await contend("polled");
    const queued = await send("POST /v1/claims", { ...waiter, pollMs: 50 });
    const head = await send("HEAD /v1/claims/polled");
    const acquire = send("POST /v1/claims", waiter);
    const polls = [];
    // A burst of 100 handshakes can overload a slow node, which then rightly rejects requests.
    while (polls.length < 100) {
      polls.push(...Array.from({ length: 10 }, () => send("GET /v1/claims/polled")));
      await queueLengthOf("polled");
    }

    await release();

    expect([queued.status, queued.headers.location, head.status]).toEqual([202, "/v1/claims/polled", 202]);
    for (const { body } of await Promise.all([acquire, ...polls]))
      expect(body.state, body.detail).toBe("held");
  });

  it("cancels a wait when the client disconnects", async () => {
    await send("PUT /v1/cluster/settings", { disconnectGraceMs: 3_600_000 });
    const { waiter } = await contend("abandoned");
    const controller = new AbortController();
    const pending = send("POST /v1/claims", waiter, { signal: controller.signal });
    await until(async () => (await queueLengthOf("abandoned")) === 1);

    controller.abort();

    await expect(pending).rejects.toThrow("aborted");
    // A poll that overtook the disconnect would keep the claim waiting.
    await until(async () => (await queueLengthOf("abandoned")) === 0);
    expect((await send("GET /v1/claims/abandoned")).body).toMatchObject({ reason: "cancelled" });
  });

  it("leaves permissions and quotas to the leader, which logs the caller's address", async () => {
    const token = await createToken("narrow", {
      grants: [{ role: "acquire", names: "mine/" }],
      sessionsMax: 1,
    });
    const own = { sessionId: await openSession(token) };

    const allowed = await send("POST /v1/claims", { ...own, lock: "mine/a" }, { token });
    const forbidden = await send("POST /v1/claims", { ...own, lock: "theirs" }, { token });
    const overQuota = await send("POST /v1/sessions", {}, { token });
    await send("DELETE /v1/tokens/narrow");
    const unknown = await send("GET /v1/locks/mine/a", undefined, { token });

    expect([allowed, forbidden, overQuota, unknown].map(({ status }) => status)).toEqual([
      200, 403, 429, 401,
    ]);
    expect(overQuota.headers["retry-after"]).toBeDefined();
    expect(unknown.headers["www-authenticate"]).toBe("Bearer");
    await until(() => leader.stderr.includes("narrow"));
    const logged = leader.stderr.split("\n").find((line) => line.includes("narrow"));
    expect(logged).toContain("127.0.0.9");
  });

  it("serves a backup with every acknowledged write, to a token with that role only", async () => {
    const reader = await createToken("reader", { grants: [{ role: "read", names: "*" }] });
    follower.signal("SIGSTOP");
    const grants = [{ role: "backup", names: "*" }];
    const { token } = (await send("PUT /v1/tokens/nightly", { grants }, { to: leader })).body;
    const pending = send("GET /v1/cluster/backup", undefined, { token });
    follower.signal("SIGCONT");

    const file = join(secured.cluster.directory, "proxied.backup");
    writeFileSync(file, (await pending).bytes);

    expect((await readBackup(file)).loaded.state.tokens.has("nightly")).toBe(true);
    expect((await send("GET /v1/cluster/backup", undefined, { token: reader })).status).toBe(403);
  });

  it("rejects a request for another cluster before it checks the token", async () => {
    const { clusterId } = (await send("GET /v1/cluster")).body;
    const expecting = (id: string) => ({ "holdfast-cluster": id, "holdfast-pass-on": "yes" });

    const foreign = await send("POST /v1/sessions", {}, { token: "hft_x", headers: expecting("another") });
    const own = await send("POST /v1/sessions", {}, { headers: expecting(clusterId) });

    expect([foreign.status, foreign.body.code, own.status]).toEqual([421, "wrong-cluster", 201]);
    expect([foreign, own].map(({ headers }) => headers["holdfast-cluster"])).toEqual([clusterId, clusterId]);
  });

  it("does not cancel a wait when it shuts down", async () => {
    const { waiter, release } = await contend("moved");
    const pending = send("POST /v1/claims", waiter);
    await until(async () => (await queueLengthOf("moved")) === 1);

    await follower.stop();

    expect((await pending).body).toMatchObject({ status: 503, retryable: true });
    follower = secured.cluster.nodes.find((node) => node !== leader && node.isRunning) as ClusterNode;
    await release();
    expect((await send("POST /v1/claims", waiter)).body.state).toBe("held");
  });
});
