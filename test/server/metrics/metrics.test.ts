/**
 * Tests that metric values are correct. Also checks that the catalog, the docs pages and the published
 * metrics agree.
 */

import { readFileSync } from "node:fs";
import { afterEach, describe, expect, it } from "vitest";
import { type MetricEntry, metricCatalog, metricPrefix } from "../../../src/server/metrics/catalog.ts";
import { type Gauges, Metrics } from "../../../src/server/metrics/metrics.ts";
import { memberOf } from "../frontend/harness.ts";

const pages = ["reference/metrics.md", "operations/monitoring.md"].map(
  (path) => new URL(`../../../docs/${path}`, import.meta.url),
);

const open: Metrics[] = [];
afterEach(() => {
  for (const metrics of open.splice(0)) metrics.close();
});

function metricsOf(readGauges: () => Gauges | undefined = () => undefined): Metrics {
  const metrics = new Metrics({ version: "1.2.3", readGauges });
  open.push(metrics);
  return metrics;
}

function gaugesOf(members: Gauges["status"]["members"], role: "leader" | "follower" = "leader"): Gauges {
  return {
    status: {
      name: "n1",
      leader: "n1",
      role,
      term: 7,
      clusterId: "c",
      commitIndex: 90,
      appliedIndex: 80,
      lastIndex: 100,
      missing: 10,
      problems: ["behind"],
      stalenessMs: 1_500,
      fetching: undefined,
      logBytes: 4_096,
      isBootstrapped: true,
      isServing: role === "leader",
      quietMs: 1_500,
      members,
      configuration: { index: 0, phase: "at-rest", isCommitted: true, quorum: 2 },
      joiners: [],
    },
    sessions: 3,
    claimsHeld: 4,
    oldestHoldMs: 90_000,
    longestWaitMs: 1_500,
    claimsWaiting: 5,
    locks: 6,
    semaphores: 2,
    jobs: [],
    notes: 3,
    noteBytes: 900,
    noteBytesMax: 10_000,
    memory: {
      source: "cgroup",
      totalBytes: 900_000,
      usedBytes: 5_000,
      usedBytesMax: 90_000,
      kinds: { claims: 5_000 },
      consumers: [{ name: "ci", bytes: 5_000 }],
      textLength: 10,
      textLengthMax: 1_000,
      rememberedClaims: 0,
    },
    clusterTimeMs: 61_500,
    connections: 7,
    connectionsMax: 10,
    watchers: 8,
    issuers: [{ url: "https://issuer.example", isFailing: true, hasKeys: true }],
  };
}

/** Returns a map from `name{labels}` to value. */
async function samplesOf(metrics: Metrics): Promise<ReadonlyMap<string, number>> {
  const lines = (await metrics.text()).split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    lines.map((line) => {
      const at = line.lastIndexOf(" ");
      return [line.slice(0, at), Number(line.slice(at + 1))];
    }),
  );
}

/** Returns true if the name is in the catalog or belongs to one of a histogram's series. */
function isPublished(name: string): boolean {
  const baseName = name.replace(/_(bucket|sum|count)$/, "") as keyof typeof metricCatalog;
  return name in metricCatalog || (metricCatalog[baseName] as MetricEntry | undefined)?.kind === "histogram";
}

describe("the metrics catalog", () => {
  const entries = Object.entries(metricCatalog) as [string, MetricEntry][];

  it("matches the published metrics and their types exactly", async () => {
    const text = await metricsOf().text();

    const kinds = [...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name, kind]) => `${name} ${kind}`);
    expect(kinds.sort()).toEqual(entries.map(([name, { kind }]) => `${metricPrefix}${name} ${kind}`).sort());
  });

  it("follows the Prometheus naming conventions for counters, units and labels", () => {
    for (const [name, { kind, labels = [], buckets }] of entries) {
      expect(name).toMatch(/^[a-z][a-z_]*$/);
      expect(name.endsWith("_total"), name).toBe(kind === "counter");
      expect(name).not.toMatch(/_ms$|millis/);
      expect(buckets !== undefined, name).toBe(kind === "histogram");
      for (const label of labels) expect(label).toMatch(/^[a-z]+$/);
    }
  });

  it("contains every metric that the docs pages mention", () => {
    const names = pages.flatMap((page) => readFileSync(page, "utf8").match(/holdfast_[a-z_]+/g) ?? []);

    expect(names.length).toBeGreaterThan(50);
    expect(names.filter((name) => !isPublished(name.slice(metricPrefix.length)))).toEqual([]);
  });
});

describe("published metrics", () => {
  it("include the load only while the node reports one", async () => {
    const topToken = { name: "web", percent: 80, requestsPerSecond: 400 };
    let load: Gauges["load"] = { busyPercent: 95, millicores: 900, requestsPerSecond: 500, topToken };
    const metrics = metricsOf(() => ({ ...gaugesOf([]), load }));
    const published = async () =>
      [...(await samplesOf(metrics))].filter(([name]) => name.startsWith("holdfast_leader_"));

    expect(await published()).toEqual([
      ["holdfast_leader_busy_ratio", 0.95],
      ["holdfast_leader_requests_per_second", 500],
      ['holdfast_leader_top_token_ratio{token="web"}', 0.8],
    ]);
    load = undefined;
    expect(await published()).toEqual([]);
  });

  it("count writes, responses, late ticks and Raft events", async () => {
    const metrics = metricsOf();
    metrics.recordWrite(3, 4);
    metrics.recordWrite(0, 30);
    metrics.recordResponse("acquire-lock", 200, 12);
    metrics.recordResponse("acquire-lock", 200, 8);
    metrics.recordResponse("none", 404, 1);
    metrics.recordProblem("locked");
    metrics.recordProposal("applied", 7);
    metrics.recordProposal("indeterminate", 900);
    metrics.recordRead("confirmed", 3);
    metrics.recordTick({ lateMs: 300, isLate: true });
    metrics.recordEvent({ kind: "role", role: "leader", term: 2, leader: "n1@a", reason: "won the vote" });
    metrics.recordEvent({ kind: "campaign", phase: "vote", term: 2, reason: "pre-vote won" });
    metrics.recordEvent({ kind: "snapshot-made", index: 50, bytes: 1_000, ms: 250 });
    metrics.recordEvent({ kind: "install", snapshot: 70, lost: 3 });
    metrics.recordEvent({ kind: "snapshot-begun", index: 60, entries: 10 });

    // Scrape twice, to check that a scrape does not reset anything.
    await metrics.text();
    const samples = await samplesOf(metrics);

    const expected = {
      holdfast_storage_write_seconds_count: 2,
      'holdfast_storage_write_seconds_bucket{le="0.005"}': 1,
      holdfast_storage_write_entries_sum: 3,
      'holdfast_http_requests_total{route="acquire-lock",status="200"}': 2,
      'holdfast_http_requests_total{route="none",status="404"}': 1,
      'holdfast_http_request_seconds_total{route="acquire-lock"}': 0.02,
      'holdfast_http_problems_total{code="locked"}': 1,
      'holdfast_raft_proposals_total{result="indeterminate"}': 1,
      'holdfast_raft_reads_total{result="confirmed"}': 1,
      'holdfast_raft_proposal_seconds_count{result="applied"}': 1,
      'holdfast_raft_proposal_seconds_sum{result="applied"}': 0.007,
      'holdfast_raft_proposal_seconds_sum{result="indeterminate"}': 0.9,
      'holdfast_raft_proposal_seconds_bucket{result="indeterminate",le="0.5"}': 0,
      'holdfast_raft_read_seconds_sum{result="confirmed"}': 0.003,
      holdfast_late_ticks_total: 1,
      'holdfast_raft_role_changes_total{role="leader"}': 1,
      'holdfast_raft_campaigns_total{phase="vote",reason="pre-vote won"}': 1,
      'holdfast_snapshots_total{result="made"}': 1,
      holdfast_snapshot_bytes: 1_000,
      holdfast_snapshot_index: 70,
      holdfast_snapshot_installs_total: 1,
    };
    for (const [name, value] of Object.entries(expected)) expect(samples.get(name), name).toBeCloseTo(value);
    expect(samples.get('holdfast_cpu_seconds_total{mode="user"}')).toBeGreaterThan(0);
    expect(samples.get(`holdfast_build_info{version="1.2.3",node="${process.version}"}`)).toBe(1);
  });

  it("report an event loop stall to every scraper, not only the first", async () => {
    const metrics = metricsOf();
    for (const lateMs of [0, 1, 200, 2]) metrics.recordTick({ lateMs, isLate: false });

    const worst = 'holdfast_event_loop_delay_seconds{quantile="1"}';
    const first = (await samplesOf(metrics)).get(worst);
    const second = (await samplesOf(metrics)).get(worst);

    expect(first).toBeCloseTo(0.2);
    expect(second).toBeCloseTo(0.2);
  });

  it("include gauges for the node and its state, and for current peers only", async () => {
    const inFlight = { inflightAppends: 2, inflightBytes: 700, roundTripMs: 1.5 };
    let gauges: Gauges | undefined = gaugesOf([
      memberOf("n1", { role: "leader", state: "up", matchIndex: 100, lastContactMs: 0 }),
      memberOf("n2", { role: "follower", state: "up", matchIndex: 97, lastContactMs: 50, ...inFlight }),
      memberOf("n3", { role: "follower", state: "down", matchIndex: undefined, lastContactMs: undefined }),
    ]);
    const metrics = metricsOf(() => gauges);

    const asLeader = await samplesOf(metrics);
    gauges = gaugesOf(
      [memberOf("n2", { role: "leader", state: "up", matchIndex: 3, lastContactMs: 50 })],
      "follower",
    );
    const asFollower = await samplesOf(metrics);

    const expected = {
      holdfast_raft_term: 7,
      holdfast_raft_is_leader: 1,
      holdfast_raft_applied_index: 80,
      holdfast_raft_changing_members: 0,
      'holdfast_raft_members{part="voter"}': 3,
      'holdfast_raft_members{part="learner"}': 0,
      holdfast_raft_joiners: 0,
      holdfast_raft_quiet_seconds: 1.5,
      'holdfast_raft_peer_lag_entries{member="n2"}': 3,
      'holdfast_raft_peer_inflight_appends{member="n2"}': 2,
      'holdfast_raft_peer_inflight_bytes{member="n2"}': 700,
      'holdfast_raft_peer_round_trip_seconds{member="n2"}': 0.0015,
      'holdfast_raft_peer_up{member="n3"}': 0,
      'holdfast_claims{state="waiting"}': 5,
      'holdfast_resources{kind="semaphore"}': 2,
      holdfast_cluster_time_seconds: 61.5,
      holdfast_oldest_hold_seconds: 90,
      holdfast_longest_wait_seconds: 1.5,
      holdfast_watchers: 8,
      'holdfast_issuer_up{issuer="https://issuer.example"}': 0,
    };
    for (const [name, value] of Object.entries(expected)) expect(asLeader.get(name), name).toBe(value);
    expect([...asLeader.keys()].filter((name) => name.includes('member="n1"'))).toEqual([]);
    expect(asFollower.get("holdfast_raft_is_leader")).toBe(0);
    expect([...asFollower.keys()].filter((name) => name.includes('member="n3"'))).toEqual([]);
    expect(asFollower.has('holdfast_raft_peer_lag_entries{member="n2"}')).toBe(false);
  });

  it("omit an unknown value instead of reporting 0", async () => {
    const { status, ...rest } = gaugesOf([], "follower");

    const samples = await samplesOf(
      metricsOf(() => ({ ...rest, status: { ...status, quietMs: undefined } })),
    );

    expect(samples.has("holdfast_raft_quiet_seconds")).toBe(false);
  });
});
