/**
 * Tests snapshots with real nodes and disks. The log of a busy node must stay short. A member that was down
 * must catch up from another member's snapshot. Damaged snapshot files must be detected at the next startup.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { bodyOf, Cluster, type ClusterNode, eventually } from "../support/cluster.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ inProcess: true });
});

afterAll(async () => {
  await cluster.destroy();
});

const session = "snapshot-session-1";

/** Waits until all three nodes are running and at the same revision, and returns the leader. */
async function readyLeader(): Promise<ClusterNode> {
  for (const node of cluster.nodes) if (!node.isRunning) node.start();
  for (const node of cluster.nodes) await cluster.ready(node);
  await untilCaughtUp();
  return cluster.leader();
}

function send(node: ClusterNode, path: string, body: object): Promise<Response> {
  return fetch(node.url + path, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
}

async function post(node: ClusterNode, path: string, body: object): Promise<number> {
  const response = await send(node, path, body);
  await response.arrayBuffer();
  return response.status;
}

async function postForJson(node: ClusterNode, path: string, body: object): Promise<Record<string, unknown>> {
  return (await (await send(node, path, body)).json()) as Record<string, unknown>;
}

/** Acquires the locks `name-0`, `name-1` and so on, and never releases them. */
async function acquireMany({
  leader,
  name,
  count,
}: {
  leader: ClusterNode;
  name: string;
  count: number;
}): Promise<void> {
  expect(await post(leader, "/v1/sessions", { sessionId: session, ttlMs: 600_000 })).toBeLessThan(300);
  for (let from = 0; from < count; from += 50) {
    const operations = Array.from({ length: Math.min(50, count - from) }, (_, i) => {
      const lock = `${name}-${from + i}`;
      return { op: "acquire", sessionId: session, claimId: lock, lock };
    });
    const results = (await postForJson(leader, "/v1/batch", { operations }))["results"] as readonly Result[];
    expect(new Set(results.map(({ status }) => status))).toEqual(new Set([200]));
  }
}

interface Result {
  readonly status: number;
}

function filesOf(node: ClusterNode): readonly string[] {
  return readdirSync(join(node.dataPath, "snapshots")).filter((name) => name.endsWith(".snap"));
}

/** Flips one bit in the middle of a snapshot file. */
function damage(node: ClusterNode, name: string): void {
  const path = join(node.dataPath, "snapshots", name);
  const bytes = readFileSync(path);
  bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] as number) ^ 16;
  writeFileSync(path, bytes);
}

async function revisionOf(node: ClusterNode): Promise<unknown> {
  return (await bodyOf(`${node.url}/v1/cluster`))?.["revision"];
}

/** Waits until all running members report the same revision. */
async function untilCaughtUp(): Promise<void> {
  const check = async (): Promise<boolean> => {
    const revisions = await Promise.all(cluster.nodes.filter(({ isRunning }) => isRunning).map(revisionOf));
    return revisions[0] !== undefined && new Set(revisions).size === 1;
  };
  await eventually(check, () => "the members have not reached the same revision");
}

/** Returns the index up to which the node has compacted its log. */
function boundaryOf(node: ClusterNode): number {
  const logged = node.stderr.match(/compact boundary=\d+/g)?.at(-1) ?? "=0";
  return Number(logged.slice(logged.indexOf("=") + 1));
}

/** Takes two snapshots with writes in between, because the log is retained back to the second-newest one. */
async function snapshotTwice(node: ClusterNode, leader: ClusterNode, name: string): Promise<void> {
  for (const part of ["a", "b"]) {
    await acquireMany({ leader, name: `${name}-${part}`, count: 5 });
    await untilCaughtUp();
    expect(await post(node, "/v1/cluster:snapshot", {})).toBe(200);
  }
}

/**
 * Asserts that the locks are held. Retries across nodes, because leadership may change at any time on a busy
 * machine.
 */
async function expectHeld(names: readonly string[]): Promise<void> {
  for (const name of names) {
    const wanted = { lock: name, state: "held", holders: [{ claimId: name }] };
    expect(await getFromAnyNode(`/v1/locks/${name}`)).toMatchObject(wanted);
  }
}

async function getFromAnyNode(path: string): Promise<unknown> {
  const { nodes } = cluster;
  let attempts = 0;
  const check = async (): Promise<unknown> => {
    const node = nodes[attempts++ % nodes.length] as ClusterNode;
    const response = await fetch(`${node.url}${path}`).catch(() => undefined);
    return response === undefined || response.status === 503 ? undefined : await response.json();
  };
  return eventually(check, () => "no node responds");
}

it("a lagging member catches up from a snapshot and serves that state after a leader change", async () => {
  const { nodes } = cluster;
  const leader = await readyLeader();
  const lagging = nodes.find((node) => node !== leader) as ClusterNode;
  await acquireMany({ leader, name: "before", count: 100 });
  const before = Number(await revisionOf(leader));
  await lagging.kill();
  await acquireMany({ leader, name: "while", count: 300 });
  for (const node of nodes) if (node !== lagging) await snapshotTwice(node, leader, `of-${node.id}`);
  await eventually(
    async () => boundaryOf(leader) > before,
    () => "the leader has not compacted its log",
  );
  expect(filesOf(leader).length).toBeLessThanOrEqual(3);

  const newest = Number(await revisionOf(leader));
  lagging.start();
  await cluster.ready(lagging);
  expect(Number(await revisionOf(lagging))).toBeGreaterThanOrEqual(newest);
  await untilCaughtUp();

  expect(lagging.stderr).toMatch(/ fetch-done .*\n[^]* install /);
  // From here on, electing a leader requires the vote of the member that caught up.
  const third = nodes.find((node) => node !== leader && node !== lagging) as ClusterNode;
  await third.kill();
  await leader.stop();
  third.start();
  await expectHeld(["before-7", "while-0", "while-299"]);
});

it("a node falls back from a damaged snapshot to the previous one, and fails to start if all are damaged", async () => {
  const { nodes } = cluster;
  const leader = await readyLeader();
  const victim = nodes.find((node) => node !== leader) as ClusterNode;
  await acquireMany({ leader, name: "lock", count: 100 });
  await snapshotTwice(victim, leader, "more");
  await victim.stop();
  const newest = byIndex(filesOf(victim)).at(-1);
  damage(victim, newest as string);

  victim.start();
  await cluster.ready(victim);
  await untilCaughtUp();
  expect(victim.stderr).toContain(`the snapshot at ${Number.parseInt(newest as string, 10)} is unusable`);

  await victim.stop();
  for (const name of filesOf(victim)) damage(victim, name);
  victim.start({ inProcess: false });
  expect(await victim.exit).toEqual({ code: 70, signal: null });
  expect(victim.stderr).toMatch(/is damaged: the snapshot at \d+ is unusable: .*sum/);
  await expectHeld(["lock-0", "lock-99"]);
});

function byIndex(names: readonly string[]): readonly string[] {
  return [...names].sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
}
