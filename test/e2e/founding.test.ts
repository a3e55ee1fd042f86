/**
 * Tests node identity, bootstrap and data corruption with real processes (RAFT "Identity, founding, damage").
 * A node's directory may be wiped, swapped, copied or damaged. Such a node never casts a vote that could
 * cause data loss. It reports what happened, and the other nodes keep serving.
 */
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { Cluster, type ClusterNode, eventually } from "../support/cluster.ts";
import { pause } from "../support/wait.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.create({ inProcess: true });
});

afterAll(async () => {
  await cluster.destroy();
});

/**
 * Starts any stopped nodes and waits until all three are ready. Each test must leave the nodes' data
 * directories usable.
 */
async function readyNodes(): Promise<[ClusterNode, ClusterNode, ClusterNode]> {
  for (const node of cluster.nodes) if (!node.isRunning) node.start();
  for (const node of cluster.nodes) await cluster.ready(node);
  return cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
}

/** Runs `act`, then restores the node's data directory to its previous contents. */
async function withDataRestored(node: ClusterNode, act: () => Promise<void>): Promise<void> {
  const kept = `${node.dataPath}-kept`;
  cpSync(node.dataPath, kept, { recursive: true });
  await act();
  rmSync(node.dataPath, { recursive: true });
  renameSync(kept, node.dataPath);
}

async function wipe(node: ClusterNode): Promise<void> {
  rmSync(node.dataPath, { recursive: true });
  await node.init();
}

/** Returns the response status, retrying on 503 as a client would. */
function statusAfterRetries(url: string, init?: RequestInit): Promise<number> {
  const check = async (): Promise<number | undefined> => {
    const response = await fetch(url, init);
    await response.arrayBuffer();
    return response.status === 503 ? undefined : response.status;
  };
  return eventually(check, () => `${url} still responds with 503`);
}

function openSession(url: string, sessionId: string): Promise<number> {
  return statusAfterRetries(`${url}/v1/sessions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ sessionId, ttlMs: 60_000 }),
  });
}

function sessionStatus(url: string, sessionId: string): Promise<number> {
  return statusAfterRetries(`${url}/v1/sessions/${sessionId}`);
}

async function clusterId(url: string): Promise<string> {
  const response = await fetch(`${url}/v1/cluster`);
  return String(((await response.json()) as { clusterId: string }).clusterId);
}

it("bootstrap needs every initial member, and waiting nodes report which one is missing", async () => {
  const [a, b, c] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  a.start();
  b.start();
  await eventually(
    async () => a.stderr.includes("n3"),
    () => `n1 has not logged that it is waiting for n3\n${a.stderr}`,
  );

  let reasons = "";
  const check = async (): Promise<boolean> => {
    reasons = await fetch(`${a.url}/readyz`).then((response) => response.text(), String);
    return reasons.includes("n3");
  };
  await eventually(check, () => `/readyz returned: ${reasons}`);
  expect(reasons).toContain("unready");

  c.start();
  await cluster.leader();
  expect(new Set(await Promise.all(cluster.urls.map(clusterId))).size).toBe(1);
});

it("a wiped initial member is rejected while another member is down, and no second cluster forms", async () => {
  const [a, b, c] = await readyNodes();
  await openSession(a.url, "kept-through-the-wipe");
  const id = await clusterId(a.url);
  await c.stop();
  await b.stop();
  await withDataRestored(b, async () => {
    await wipe(b);
    b.start({ inProcess: false });
    expect(await b.exit).toMatchObject({ code: 78 });
  });

  expect(b.stderr).toMatch(/wiped|incarnation|init/i);
  expect(a.isRunning).toBe(true);

  c.start();
  await cluster.leader();
  expect(await clusterId(a.url)).toBe(id);
  expect(await sessionStatus(a.url, "kept-through-the-wipe")).toBe(200);
});

it("wiping all nodes bootstraps a cluster with a new ID, which rejects a node of the old cluster", async () => {
  const [a, , c] = await readyNodes();
  const before = await clusterId(a.url);
  await openSession(a.url, "of-the-first-life-00");
  for (const node of cluster.nodes) await node.stop();
  const first = `${c.dataPath}-first`;
  cpSync(c.dataPath, first, { recursive: true });
  for (const node of cluster.nodes) await wipe(node);
  await pause(1_100);
  for (const node of cluster.nodes) node.start();
  const leader = await cluster.leader();

  expect(await clusterId(leader.url)).not.toBe(before);
  expect(await sessionStatus(leader.url, "of-the-first-life-00")).toBe(404);

  // Same node names and addresses, but a different cluster.
  await cluster.ready(c);
  await c.stop();
  c.start({ data: first });
  expect(await c.exit).toMatchObject({ code: 78 });
  expect(c.stderr).toMatch(/cluster/);
  await cluster.leader();
  expect(await openSession(a.url, "after-the-stranger-00")).toBe(201);
});

it("a node rejects a data directory that has a different node name or cluster name", async () => {
  const [a, b] = await readyNodes();
  await a.stop();
  await b.stop();

  a.start({ data: b.dataPath });
  expect(await a.exit).toMatchObject({ code: 78 });

  const renamed = join(cluster.directory, "renamed.yaml");
  writeFileSync(
    renamed,
    readFileSync(cluster.configPath, "utf8").replace("clusterName: example", "clusterName: other"),
  );
  a.start({ config: renamed });
  expect(await a.exit).toMatchObject({ code: 78 });
});

it("a node started from a stale copy of its directory is rejected by peers that saw newer state", async () => {
  const [, , c] = await readyNodes();
  await c.stop();
  const copy = `${c.dataPath}-copy`;
  cpSync(c.dataPath, copy, { recursive: true });
  c.start();
  await cluster.ready(c);
  for (let i = 0; i < 5; i++) await openSession(cluster.urls[0] as string, `newer-than-the-copy-${i}`);
  await c.stop();
  // During this startup, the handshake reports the node's current step to its peers.
  c.start();
  await cluster.ready(c);
  await c.stop();

  c.start({ data: copy });

  expect(await c.exit).toMatchObject({ code: 70 });
  expect(c.stderr).toMatch(/outdated|rolled/i);
  await cluster.leader();
});

it("a second node running on a copy of a live node's directory is rejected", async () => {
  await readyNodes();
  const leader = await cluster.leader();
  const victim = cluster.nodes.find((node) => node !== leader) as ClusterNode;
  await victim.stop();
  const copy = `${victim.dataPath}-copy`;
  cpSync(victim.dataPath, copy, { recursive: true });
  victim.start();
  await cluster.ready(victim);

  // The duplicate node needs its own listen ports in order to start, but it connects to the real peers.
  const config = join(cluster.directory, "twin.yaml");
  const yaml = readFileSync(cluster.configPath, "utf8");
  const ports = await cluster.spareAddresses(2);
  writeFileSync(config, `${yaml}\nlisten: { http: ${ports[0]}, peer: ${ports[1]} }\n`);
  const twin = cluster.another(victim.id);
  twin.start({ config, data: copy, inProcess: true });

  const exit = await twin.exit;
  expect([70, 78]).toContain(exit.code);
  expect(twin.stderr).toMatch(/duplicate|another process|outdated|same/i);
  await cluster.ready(victim);
});

it("a node with a damaged store exits with the reason, and the cluster loses no acknowledged write", async () => {
  const [a, , c] = await readyNodes();
  for (let i = 0; i < 20; i++) await openSession(a.url, `before-the-damage-00${i}`);
  await c.stop();
  await withDataRestored(c, async () => {
    const store = join(c.dataPath, "store");
    const file = join(store, readdirSync(store).find((name) => name.endsWith(".log")) as string);
    const bytes = readFileSync(file);
    const middle = Math.floor(bytes.length / 3);
    bytes[middle] = (bytes[middle] as number) ^ 0x10;
    writeFileSync(file, bytes);
    c.start();
    expect(await c.exit).toMatchObject({ code: 70 });
  });

  expect(c.stderr).toMatch(/damaged|lost/i);
  await cluster.leader();
  for (let i = 0; i < 20; i++) expect(await sessionStatus(a.url, `before-the-damage-00${i}`)).toBe(200);
  expect(await openSession(a.url, "after-the-damage-000")).toBe(201);
});

it("with two of three nodes down, the third returns no-leader and recovers when one comes back", async () => {
  const [a, b, c] = await readyNodes();
  await openSession(a.url, "kept-through-it-all-0");
  await b.kill();
  await c.kill();
  const rejectionCode = async (): Promise<string | undefined> => {
    const response = await fetch(`${a.url}/v1/sessions/kept-through-it-all-0`, { redirect: "manual" });
    const { code } = (await response.json()) as { readonly code?: string };
    return response.status === 503 ? code : undefined;
  };
  expect(await eventually(rejectionCode, () => "n1 is still serving requests")).toBe("no-leader");
  expect((await fetch(`${a.url}/livez`)).status).toBe(200);

  b.start();
  await cluster.leader();
  expect(await sessionStatus(a.url, "kept-through-it-all-0")).toBe(200);
  expect(await openSession(a.url, "after-it-all-00000000")).toBe(201);
});
