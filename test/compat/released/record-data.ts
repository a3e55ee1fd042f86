/** Runs clusters of a release, and saves the files that they write. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { HeldClaimView } from "../../../src/api/types.ts";
import { ClusterNode, eventually, holdfast, statusOf } from "../../support/cluster.ts";
import { pause } from "../../support/wait.ts";
import { responsesOf, type Used } from "./use.ts";

/** The contents of `cluster/expected.json`. */
export interface ExpectedState {
  /** What the release responded just before it stopped. */
  readonly responses: Used["answers"];
  /** The locks whose job has run with `--once monday`. The first releases have no such option. */
  readonly finishedJobs: readonly string[];
}

/** The routes that show the replicated state of a recorded cluster. */
export const statePaths: readonly string[] = [
  "/v1/locks",
  "/v1/locks/deploy/web",
  "/v1/locks/wiki",
  "/v1/semaphores",
  "/v1/semaphores/gpu",
  "/v1/sessions",
  "/v1/sessions/session-of-reports",
  "/v1/sessions/session-that-is-closed",
  "/v1/claims/released",
  "/v1/claims/cancelled",
  "/v1/claims/refused",
  "/v1/cluster/settings",
];

/** A node also dials the addresses in its log, so these lie below the ports that tests use. */
const clientPort = 11_000;
const peerPort = 11_010;
const dayMs = 86_400_000;

/**
 * Writes to `folder` the files that users keep across upgrades: a data directory, a backup, a claim file and
 * a sequencer. The cluster runs the current build, goes through membership changes and ends up with one
 * member. A test therefore needs only one process to serve the data.
 */
export async function recordData(folder: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-record-"));
  const n1 = createNode(directory, 1, [1, 2]);
  const n2 = createNode(directory, 2, [1, 2]);
  const n3 = createNode(directory, 3);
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

/**
 * Writes to `folder` the data directories of three nodes that ran `program` and were all stopped. Each log has
 * entries after the node's last snapshot. n3 stopped early, and lacks entries that the others have compacted.
 */
export async function recordCluster(folder: string, program: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-record-"));
  const [n1, n2, n3] = [createNode(directory, 1), createNode(directory, 2), createNode(directory, 3)];
  const nodes = [n1, n2, n3];
  const command = (...args: readonly string[]): string =>
    execFileSync(process.execPath, [program, ...args], {
      env: { PATH: process.env["PATH"], HOLDFAST_ENDPOINTS: n1.url },
      encoding: "utf8",
    });
  const acquire = (lock: string): string => command("acquire", lock, "--session", deploys);
  const snapshot = (...some: readonly ClusterNode[]): Promise<unknown> =>
    Promise.all(some.map((node) => send(node, "POST /v1/cluster:snapshot", {})));
  try {
    for (const node of nodes) {
      command(
        "init",
        "--config",
        join(directory, `${node.id}.yaml`),
        "--id",
        node.id,
        "--data",
        node.dataPath,
      );
      node.start({ program: [program] });
    }
    for (const node of nodes) await ready(node);
    // The leader raises the cluster version once it has heard from every member.
    await pause(3_000);
    command("cluster", "settings", "set", "disconnectGraceMs", "24h");
    await fill(n1);
    await snapshot(n1, n2, n3);
    acquire("taken/by-all");
    await n3.stop();
    // A node keeps its log back to the second-newest snapshot.
    for (const lock of ["taken/first", "taken/second", "taken/third"]) {
      acquire(lock);
      await snapshot(n1, n2);
    }
    acquire("taken/last");
    const finishedJobs = command("run", "--help").includes("--once") ? ["nightly"] : [];
    for (const job of finishedJobs)
      command("run", job, "--once", "monday", "--label", "cron@test", "--", "true");
    const expected: ExpectedState = { responses: await responsesOf(n1.url, statePaths), finishedJobs };
    await Promise.all([n1.stop(), n2.stop()]);
    for (const { id, dataPath } of nodes) cpSync(dataPath, join(folder, id), { recursive: true });
    // Only the running leader knows whether it has seen a renewal.
    const json = JSON.stringify(expected, (key, value: unknown) => (key === "renewed" ? undefined : value));
    writeFileSync(join(folder, "expected.json"), `${json}\n`);
  } finally {
    for (const node of nodes) await node.kill();
    rmSync(directory, { recursive: true, force: true });
  }
}

function createNode(directory: string, number: number, numbers: readonly number[] = [1, 2, 3]): ClusterNode {
  const config = join(directory, `n${number}.yaml`);
  const members = numbers.map(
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
