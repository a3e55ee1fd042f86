/**
 * Tests containers that bootstrap a new cluster after losing all their disks, while clients still hold valid
 * leases from the previous cluster.
 */
import { rmSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { createHoldfast } from "../../src/index.ts";
import { Cluster, type ClusterNode } from "../support/cluster.ts";

const ttlMs = 3_500;
const init = (node: ClusterNode) => node.init({ ifNeeded: true });

let cluster: Cluster;
let node: ClusterNode;

beforeAll(async () => {
  const edit = (yaml: string): string =>
    yaml
      .replace(/tickMs: \d+/, "tickMs: 20")
      .replace(/heartbeatMs: \d+/, "heartbeatMs: 60")
      .replace(/electionTimeoutMs: \d+/, "electionTimeoutMs: 200")
      .replace(/defaultTtlMs: \d+/, `defaultTtlMs: ${ttlMs}`);
  cluster = await Cluster.create({ size: 1, edit, init });
  [node] = cluster.nodes as [ClusterNode];
  node.start();
  await cluster.leader();
});

afterAll(() => cluster.destroy());

it("a re-bootstrapped cluster grants no lock until the previous cluster's leases have expired", async () => {
  const post = async (path: string, body: object): Promise<Record<string, unknown>> => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(node.url + path, { method: "POST", headers, body: JSON.stringify(body) });
    return (await response.json()) as Record<string, unknown>;
  };
  const { sessionId, ttlMs: granted } = await post("/v1/sessions", {});
  const heldFromMs = performance.now();
  expect(await post("/v1/claims", { sessionId, lock: "nightly" })).toMatchObject({ state: "held" });
  await node.kill();
  rmSync(node.dataPath, { recursive: true });
  await init(node);

  node.start();
  const next = createHoldfast({ endpoints: cluster.urls, timeoutMs: 60_000 });
  const lock = await next.lock("nightly", { waitMs: 60_000 });
  const heldMs = performance.now() - heldFromMs;
  await lock.release();
  await next.close();

  expect(granted).toBe(ttlMs);
  expect(heldMs).toBeGreaterThan(ttlMs);
  expect(node.stderr).toContain("its clients may consider their locks valid");
});
