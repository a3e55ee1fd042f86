/**
 * Runs a cluster of the current build and saves the files that the cluster writes. The cluster goes through
 * membership changes and ends up with one member. A test therefore needs only one process to serve the data.
 */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { HeldClaimView } from "../../../src/api/types.ts";
import { ClusterNode, eventually, holdfast, statusOf } from "../../support/cluster.ts";

const clientPort = 21_000;
const peerPort = 21_010;
const dayMs = 86_400_000;

/**
 * Writes to `folder` the files that users keep across upgrades: a data directory, a backup, a claim file and
 * a sequencer.
 */
export async function recordData(folder: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-record-"));
  const [n1, n2, n3] = [1, 2, 3].map((number) => createNode(directory, number)) as [
    ClusterNode,
    ClusterNode,
    ClusterNode,
  ];
  const command = async (...args: readonly string[]): Promise<void> => {
    const { code, stderr } = await holdfast(args, [n1.url]);
    if (code !== 0) throw new Error(`${args.join(" ")} exited with ${code}: ${stderr}`);
  };
  try {
    for (const node of [n1, n2]) {
      await node.init();
      node.start();
    }
    await ready(n1);
    await command("cluster", "settings", "set", "lockDelayMs", "700ms");
    // Without this setting, a waiting claim that no client polls would end 10 s after startup.
    await command("cluster", "settings", "set", "disconnectGraceMs", "24h");
    await fill(n1);
    const alone = (await (await fetch(`${n1.url}/v1/claims/alone`)).json()) as HeldClaimView;
    writeFileSync(join(folder, "sequencer"), alone.resources[0]?.sequencer ?? "");
    await n3.init({ joins: true });
    n3.start();
    await ready(n3, 503);
    await command("cluster", "add", "n3");
    // Each restart makes the store flush its write-ahead log to a table file.
    await restart(n1);
    await command("cluster", "remove", "n2");
    await command("cluster", "snapshot");
    await command("acquire", "taken/between", "--session", deploys);
    await restart(n1);
    await command("cluster", "snapshot");
    await command("cluster", "backup", join(folder, "all.backup"));
    // These entries come after the latest snapshot, so they exist only in the log.
    await command("cluster", "remove", "n3");
    await command("acquire", "taken/last", "--session", deploys);
    const kept = ["--ttl", "24h", "--label", "files@test", "--claim-file", join(folder, "claim.json")];
    await command("acquire", "kept/in-a-file", ...kept);
    await n1.stop();
    cpSync(n1.dataPath, join(folder, "n1"), { recursive: true });
  } finally {
    for (const node of [n1, n2, n3]) await node.kill();
    rmSync(directory, { recursive: true, force: true });
  }
}

function createNode(directory: string, number: number): ClusterNode {
  const config = join(directory, `n${number}.yaml`);
  const members = (number === 3 ? [1, 2, 3] : [1, 2]).map(
    (one) => `  - { id: n${one}, peer: 127.0.0.1:${peerPort + one}, http: 127.0.0.1:${clientPort + one} }\n`,
  );
  writeFileSync(config, `clusterName: recorded\nmembers:\n${members.join("")}`);
  return new ClusterNode({
    id: `n${number}`,
    url: `http://127.0.0.1:${clientPort + number}`,
    directory,
    config,
  });
}

async function ready(node: ClusterNode, status = 200): Promise<void> {
  const isReady = async (): Promise<boolean> => (await statusOf(`${node.url}/readyz`)) === status;
  await eventually(isReady, () => `${node.id} is not ready: ${node.stderr}`);
}

async function restart(node: ClusterNode): Promise<void> {
  await node.stop();
  node.start();
  await ready(node);
}

/** Follows redirects to the leader. Throws on any error status except 423 (locked). */
async function send(node: ClusterNode, request: string, body: object): Promise<void> {
  const [method = "", path = ""] = request.split(" ");
  const headers = { "content-type": "application/json" };
  const response = await fetch(node.url + path, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  if (response.status >= 400 && response.status !== 423) throw new Error(`${request}: ${text}`);
}

const deploys = "session-of-deploys";
const reports = "session-of-reports";
const closed = "session-that-is-closed";

/** Creates exclusive and shared holds, semaphore permits, waiting claims and ended claims. */
async function fill(node: ClusterNode): Promise<void> {
  for (const sessionId of [deploys, reports, closed])
    await send(node, "POST /v1/sessions", {
      sessionId,
      ttlMs: dayMs,
      label: `${sessionId}@test`,
      metadata: { team: "web" },
    });
  await send(node, "PUT /v1/semaphores/gpu", { capacity: 4 });
  const claims: readonly (readonly [sessionId: string, claimId: string, body: object])[] = [
    [deploys, "alone", { lock: "deploy/web", owner: "thread-1", metadata: { version: "17" } }],
    [reports, "behind", { lock: "deploy/web", owner: "thread-2", waitMs: dayMs }],
    [deploys, "reader-1", { lock: "wiki", mode: "shared", maxHoldMs: 365 * dayMs }],
    [reports, "reader-2", { lock: "wiki", mode: "shared" }],
    [deploys, "writer", { lock: "wiki", waitMs: dayMs }],
    [deploys, "two", { semaphore: "gpu", permits: 2 }],
    [reports, "one", { semaphore: "gpu" }],
    [reports, "many", { semaphore: "gpu", permits: 3, waitMs: dayMs }],
    [reports, "seat", { semaphore: "seats", capacity: 2 }],
    [reports, "refused", { lock: "deploy/web" }],
    [deploys, "released", { lock: "done" }],
    [reports, "cancelled", { lock: "deploy/web", waitMs: dayMs }],
    [closed, "closed", { lock: "done/with" }],
    ...Array.from({ length: 5 }, (_, i) => [deploys, `many-${i}`, { lock: `many/${i}` }] as const),
  ];
  for (const [sessionId, claimId, body] of claims)
    await send(node, "POST /v1/claims", { sessionId, claimId, onDisconnect: "keep", pollMs: 0, ...body });
  await send(node, "DELETE /v1/claims/released", { sessionId: deploys });
  await send(node, "DELETE /v1/claims/cancelled", { sessionId: reports });
  await send(node, `DELETE /v1/sessions/${closed}`, {});
}
