/** A release below the version floor cannot share a cluster with this build, and upgrades by a full stop. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { statusOf } from "../../support/cluster.ts";
import { pause } from "../../support/wait.ts";
import { Api } from "./api.ts";
import { createLongLivedClaims } from "./long-lived-claims.ts";
import { reachVersion } from "./nodes.ts";
import { startCluster } from "./releases.ts";

/** 0.7.0. */
const release = "1b1a022e";
const releasedVersion = 13;

it("a node beside nodes of 0.7.0 names the remedy, and a full stop keeps their locks", async ({ skip }) => {
  skip(!hasCommit(release), "the release is not in the git history");
  const cluster = await startCluster(join(buildRelease(release), "bin/holdfast.js"));
  await reachVersion(cluster, releasedVersion);
  const api = new Api(cluster);
  const claims = await createLongLivedClaims(api, "kept");
  const upgraded = cluster.node("n1");

  await upgraded.stop();
  upgraded.start();

  await expect
    .poll(() => readFileSync(upgraded.logPath, "utf8"), { timeout: 60_000 })
    .toMatch(/roll the cluster to 0\.8\.0 first, or stop all nodes/);
  // The old nodes must survive repeated rejections.
  await pause(5_000);
  expect(await statusOf(`${upgraded.url}/readyz`)).not.toBe(200);
  for (const id of ["n2", "n3"]) await cluster.ready(cluster.node(id));
  await claims.verify();

  await Promise.all(cluster.nodes.map((node) => node.stop()));
  for (const node of cluster.nodes) node.start();

  for (const node of cluster.nodes) await cluster.ready(node);
  await reachVersion(cluster, newestVersion);
  await claims.verify();
  await claims.resolve();
});
