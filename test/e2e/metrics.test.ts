/**
 * Checks that the `/metrics` responses of three real nodes are consistent with each other and with the
 * requests that were sent.
 */
import { afterAll, beforeAll, expect, it } from "vitest";
import { metricCatalog, metricPrefix } from "../../src/server/metrics/catalog.ts";
import { Cluster, timeoutSignal } from "../support/cluster.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ inProcess: true });
});

afterAll(async () => {
  await cluster.destroy();
});

async function scrape(url: string): Promise<{ readonly type: string; readonly text: string }> {
  const response = await fetch(`${url}/metrics`, { signal: timeoutSignal(10_000) });
  expect(response.status).toBe(200);
  return { type: response.headers.get("content-type") ?? "", text: await response.text() };
}

function valueOf(text: string, sample: string): number {
  const line = text.split("\n").find((each) => each.startsWith(`${sample} `));
  if (line === undefined) throw new Error(`sample ${sample} is missing`);
  return Number(line.slice(sample.length + 1));
}

it("every node publishes all cataloged metrics, requests are counted, and exactly one node reports that it is serving", async () => {
  const leader = await cluster.leader();
  const sessionId = "metrics-are-no-secret";
  const post = (path: string, body: object): Promise<Response> =>
    fetch(leader.url + path, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
      signal: timeoutSignal(10_000),
    });
  await post("/v1/sessions", { sessionId, ttlMs: 60_000 });
  for (let i = 0; i < 5; i++) await post(`/v1/locks/lock-${i}:acquire`, { sessionId, claimId: `claim-${i}` });
  await post("/v1/locks/lock-0:acquire", { sessionId, claimId: "claim-x" });

  const roundTripsIn = (text: string) => [
    ...text.matchAll(/^holdfast_raft_peer_round_trip_seconds\{member="n\d"\} (.+)$/gm),
  ];
  let { text: leaderMetrics } = await scrape(leader.url);
  // A new leader has round-trip times only after its first heartbeats are acknowledged.
  while (roundTripsIn(leaderMetrics).length < 2) leaderMetrics = (await scrape(leader.url)).text;
  const all = await Promise.all(cluster.urls.map((url) => scrape(url)));

  for (const { type, text } of all) {
    expect(type).toContain("text/plain");
    for (const name of Object.keys(metricCatalog)) expect(text).toContain(`# TYPE ${metricPrefix}${name} `);
    // Client-supplied names must never appear in labels.
    expect(text).not.toMatch(/metrics-are-no-secret|claim-0|lock-0/);
    expect(valueOf(text, "holdfast_storage_write_seconds_count")).toBeGreaterThan(0);
    expect(valueOf(text, "holdfast_raft_has_leader")).toBe(1);
  }
  expect(all.reduce((sum, { text }) => sum + valueOf(text, "holdfast_raft_is_serving"), 0)).toBe(1);
  expect(valueOf(leaderMetrics, 'holdfast_http_requests_total{route="acquire-lock",status="200"}')).toBe(5);
  expect(valueOf(leaderMetrics, 'holdfast_http_requests_total{route="acquire-lock",status="423"}')).toBe(1);
  expect(valueOf(leaderMetrics, 'holdfast_claims{state="held"}')).toBe(5);
  expect(leaderMetrics.match(/^holdfast_raft_peer_match_index\{/gm)).toHaveLength(2);
  for (const [, seconds] of roundTripsIn(leaderMetrics)) expect(Number(seconds)).toBeGreaterThan(0);
});

it("all nodes count the same applied entries, and entries replayed after a restart are not counted again", async () => {
  const leader = await cluster.leader();
  const granted = 'holdfast_claims_granted_total{mode="exclusive"}';
  const { text: leaderMetrics } = await scrape(leader.url);
  const revision = valueOf(leaderMetrics, "holdfast_raft_applied_index");
  const counted = valueOf(leaderMetrics, granted);
  expect(counted).toBe(5);
  expect(valueOf(leaderMetrics, 'holdfast_waits_ended_total{reason="refused"}')).toBe(1);
  expect(valueOf(leaderMetrics, "holdfast_claim_wait_seconds_count")).toBe(5);
  expect(valueOf(leaderMetrics, "holdfast_sessions_opened_total")).toBe(1);
  expect(valueOf(leaderMetrics, 'holdfast_http_problems_total{code="locked"}')).toBe(1);
  expect(
    valueOf(leaderMetrics, 'holdfast_raft_proposal_seconds_count{result="applied"}'),
  ).toBeGreaterThanOrEqual(7);

  const follower = cluster.nodes.find(({ id }) => id !== leader.id);
  if (follower === undefined) throw new Error("no follower");
  const followed = await scrapeAtRevision(follower.url, revision);
  await follower.stop();
  follower.start();
  const restarted = await scrapeAtRevision(follower.url, revision);

  expect(valueOf(followed, granted)).toBe(counted);
  expect(valueOf(restarted, granted)).toBe(0);
  expect(valueOf(restarted, "holdfast_sessions_opened_total")).toBe(0);
  expect(valueOf(restarted, 'holdfast_claims{state="held"}')).toBe(5);
});

/** Returns the node's metrics once it has applied `revision`. */
async function scrapeAtRevision(url: string, revision: number): Promise<string> {
  for (let tries = 0; tries < 400; tries++) {
    const text = await scrape(url).then(
      (scraped) => scraped.text,
      () => "",
    );
    const applied = /^holdfast_raft_applied_index (\d+)$/m.exec(text)?.[1];
    if (applied !== undefined && Number(applied) >= revision) return text;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  throw new Error(`${url} has not applied ${revision}`);
}

it("a node waiting for bootstrap serves process metrics, and rejects POST /metrics", async () => {
  const alone = await Cluster.create();
  try {
    const node = alone.nodes[0];
    if (node === undefined) throw new Error("no node");
    node.start();
    for (let tries = 0; tries < 200; tries++) {
      const isUp = await fetch(`${node.url}/livez`).then(
        () => true,
        () => false,
      );
      if (isUp) break;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }

    expect(valueOf((await scrape(node.url)).text, "holdfast_late_ticks_total")).toBe(0);
    expect((await fetch(`${node.url}/metrics`, { method: "POST" })).status).toBe(405);
  } finally {
    await alone.destroy();
  }
});
