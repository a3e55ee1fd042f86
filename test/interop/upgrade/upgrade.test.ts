/**
 * Runs a rolling upgrade from the last release (built from git) under random load. The old and new builds
 * each install a snapshot written by the other, and then serve that state as leader. `TEST_SEED` selects a
 * different workload.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { present } from "../../../src/base/assert.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { imageOf } from "../../../src/core/locks/snapshot/image.ts";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { addUsedFeatures } from "../../compat/features.ts";
import { readRecording } from "../../compat/recording.ts";
import { lastRelease as release } from "../../compat/released/breaks.ts";
import { type Cluster, type ClusterNode } from "../../support/cluster.ts";
import { program as currentProgram } from "../../support/root.ts";
import { testSeed as seed } from "../../support/seed.ts";
import { Api } from "./api.ts";
import { createLongLivedClaims, type LongLivedClaims } from "./long-lived-claims.ts";
import {
  moveLeadership,
  reachVersion,
  readSnapshot,
  restartBehindLog,
  takeSnapshot,
  versionOf,
} from "./nodes.ts";
import { startCluster } from "./releases.ts";
import { expectSharedJobs } from "./shared-jobs.ts";
import { Workload } from "./workload.ts";

it(`a cluster on release ${release} loses no state in a rolling upgrade (seed ${seed})`, async ({ skip }) => {
  skip(!hasCommit(release), "the release is not in the git history");
  const oldProgram = join(buildRelease(release), "bin/holdfast.js");
  const oldVersion = releasedVersion();
  const cluster = await startCluster(oldProgram);
  const [n1, n2, n3] = [cluster.node("n1"), cluster.node("n2"), cluster.node("n3")];
  await reachVersion(cluster, oldVersion);
  await expectSharedJobs(cluster, oldProgram, "job-before");

  const api = new Api(cluster);
  const workload = new Workload(api, seed);
  onTestFinished(() => workload.stop());
  const longLived: LongLivedClaims[] = [];
  /**
   * Transfers leadership to `leader`, checks that it serves all acknowledged state, and writes more state.
   */
  const serveFrom = async (leader: ClusterNode): Promise<void> => {
    await moveLeadership(cluster, api, leader);
    longLived.push(await createLongLivedClaims(api, `standing-${longLived.length}`));
    for (const claims of longLived) await claims.verify();
    await workload.progress();
  };

  // All nodes run the old release, and each will restart from a snapshot that it wrote.
  await serveFrom(n1);
  for (const path of await Promise.all(cluster.nodes.map(takeSnapshot))) expectLongLivedClaims(path);

  // An old leader sends its snapshot to a new follower.
  expectLongLivedClaims(await restartBehindLog(cluster, n1, currentProgram));
  await serveFrom(n1);
  await restart(cluster, n2);
  await serveFrom(n2);

  // A new leader sends its snapshot to an old follower.
  expectLongLivedClaims(await restartBehindLog(cluster, n3, oldProgram));
  await serveFrom(n3);
  expect(await versionOf(n1)).toBe(oldVersion);

  await restart(cluster, n3);
  await reachVersion(cluster, newestVersion);
  await serveFrom(n3);

  // Each node replays entries from before the upgrade, while the workload continues.
  await Promise.all(cluster.nodes.map((node) => node.stop()));
  for (const node of cluster.nodes) node.start();
  for (const node of cluster.nodes) await cluster.ready(node);
  await serveFrom(n3);

  // The state also survives a snapshot in the newest layout.
  expectLongLivedClaims(await takeSnapshot(n1));
  await restart(cluster, n1);
  await serveFrom(n1);
  await workload.finish();
  for (const claims of longLived) await claims.resolve();
  await expectSharedJobs(cluster, oldProgram, "job-after");
  for (const node of cluster.nodes) expect(readFileSync(node.logPath, "utf8")).not.toContain("disagreement");
});

function releasedVersion(): number {
  const last = readRecording(release).histories.at(-1)?.snapshots.at(-1);
  return present(last, "a recorded snapshot").state.version;
}

/** Restarts the node with the current build. */
async function restart(cluster: Cluster, node: ClusterNode): Promise<void> {
  expect((await node.stop()).code).toBe(0);
  node.start();
  await cluster.ready(node);
}

/**
 * Checks that the snapshot uses the trailing fields of the claim record. Otherwise the test would not cover
 * the compatibility of those fields.
 */
function expectLongLivedClaims(snapshotPath: string): void {
  const used = new Set<string>();
  for (const record of imageOf(readSnapshot(snapshotPath))) addUsedFeatures(record, "", used);
  const wanted = [
    "(claim).slots[][]:number",
    "(claim).queueOrder:number",
    "(claim).revocation",
    "(claim).terms.latestNumber:number",
    "(note)",
  ];
  expect(wanted.filter((feature) => !used.has(feature))).toEqual([]);
}
