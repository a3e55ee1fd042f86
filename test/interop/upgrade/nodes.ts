/**
 * Node operations for the upgrade test: taking snapshots, forcing a snapshot install and transferring
 * leadership.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { present } from "../../../src/base/assert.ts";
import type { MachineState } from "../../../src/core/locks/records.ts";
import { SnapshotReader } from "../../../src/server/node/snapshot-reader.ts";
import { bodyOf, type Cluster, type ClusterNode, eventually } from "../../support/cluster.ts";
import type { Api } from "./api.ts";

/** Returns the path of the new snapshot. */
export async function takeSnapshot(node: ClusterNode): Promise<string> {
  const response = await fetch(`${node.url}/v1/cluster:snapshot`, { method: "POST" });
  const text = await response.text();
  if (!response.ok) throw new Error(`${node.id} failed to take a snapshot: ${text}`);
  return snapshotPath(node, (JSON.parse(text) as { readonly index: number }).index);
}

/**
 * Restarts `follower` with `program`, and forces the leader to send it a snapshot. Before the restart, both
 * other nodes compact away the log entries that the follower needs. Returns the path of the installed
 * snapshot. The cluster must be under load.
 */
export async function restartBehindLog(
  cluster: Cluster,
  follower: ClusterNode,
  program: string,
): Promise<string> {
  await follower.stop();
  const others = cluster.nodes.filter((node) => node !== follower);
  // The follower may have stored entries that the leader has not applied yet. A margin of 30 is far more than
  // the number of entries ever in flight.
  const beyondFollower = (await revisionOf(await cluster.leader())) + 30;
  const compact = async (node: ClusterNode): Promise<void> => {
    // A node keeps its log back to the second-newest snapshot, so two snapshots are needed to compact the
    // log.
    const isCompacted = async (): Promise<boolean> => {
      if ((await revisionOf(node)) <= beyondFollower) return false;
      await takeSnapshot(node);
      return lastLogged(node, /compact boundary=(\d+)/g) > beyondFollower;
    };
    await eventually(isCompacted, () => `${node.id} did not compact its log\n${node.stderr}`);
  };
  await Promise.all(others.map(compact));
  follower.start({ program: [program] });
  await cluster.ready(follower);
  const installed = await eventually(
    async () => lastLogged(follower, /install snapshot=(\d+)/g) || undefined,
    () => `${follower.id} did not install a snapshot\n${follower.stderr}`,
  );
  return snapshotPath(follower, installed);
}

export async function moveLeadership(cluster: Cluster, api: Api, node: ClusterNode): Promise<void> {
  const leads = async (): Promise<boolean> => {
    await api.send("POST /v1/cluster:transfer-leadership", { to: node.id }, [200, 202, 409]);
    return (await cluster.leader()) === node;
  };
  await eventually(leads, () => `${node.id} did not become the leader\n${node.stderr}`);
}

export async function reachVersion(cluster: Cluster, version: number): Promise<void> {
  const reach = (node: ClusterNode): Promise<boolean> =>
    eventually(
      async () => (await versionOf(node)) === version,
      () => `${node.id} did not reach version ${version}\n${node.stderr}`,
    );
  await Promise.all(cluster.nodes.map(reach));
}

/** Returns the node's lock machine version, read from a fresh snapshot. */
export async function versionOf(node: ClusterNode): Promise<number> {
  return readSnapshot(await takeSnapshot(node)).version;
}

export function readSnapshot(path: string): MachineState {
  const reader = new SnapshotReader();
  reader.add(readFileSync(path));
  return reader.end().state;
}

function snapshotPath({ dataPath }: ClusterNode, index: number): string {
  return join(dataPath, "snapshots", `${index}.snap`);
}

async function revisionOf(node: ClusterNode): Promise<number> {
  const status = await eventually(
    () => bodyOf(`${node.url}/v1/cluster`),
    () => `${node.id} is not responding`,
  );
  return Number(present(status["revision"], "the revision"));
}

/**
 * Returns the number that `pattern` captures in the last matching log line since the node started. Returns 0
 * if no line matches.
 */
function lastLogged(node: ClusterNode, pattern: RegExp): number {
  return Number([...node.stderr.matchAll(pattern)].at(-1)?.[1] ?? 0);
}
