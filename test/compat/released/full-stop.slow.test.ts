/** A cluster of any release upgrades by stopping all nodes, and starting them on the current build. */
import { cpSync, readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import type { HeldClaimView } from "../../../src/api/types.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { versionOf } from "../../interop/upgrade/nodes.ts";
import { Cluster, holdfast } from "../../support/cluster.ts";
import { releases } from "../recording.ts";
import type { ExpectedState } from "./record-data.ts";
import { responsesOf } from "./use.ts";

test.each(releases)("three nodes start on the data of release %s, and keep its state", async (release) => {
  const folder = new URL(`${release}/cluster/`, import.meta.url);
  const recorded = readFileSync(new URL("expected.json", folder), "utf8");
  const { responses, finishedJobs } = JSON.parse(recorded) as ExpectedState;
  const fences = Array.from(recorded.matchAll(/"fence":(\d+)/g), ([, fence]) => Number(fence));
  const cluster = await Cluster.create({
    edit: (yaml) => yaml.replace(/^clusterName: .*/m, "clusterName: recorded"),
    init: ({ id, dataPath }) => cpSync(new URL(id, folder), dataPath, { recursive: true }),
  });
  onTestFinished(() => cluster.destroy());
  const lagging = cluster.node("n3");

  for (const node of cluster.nodes) node.start();

  const { url } = await cluster.leader();
  expect(await responsesOf(url, Object.keys(responses))).toMatchObject(responses);
  await cluster.makeLeader(lagging);
  await cluster.ready(lagging);
  expect(lagging.stderr).toContain("install snapshot=");
  expect(await responsesOf(lagging.url, Object.keys(responses))).toMatchObject(responses);
  for (const node of cluster.nodes)
    await expect.poll(() => versionOf(node), { timeout: 60_000 }).toBe(newestVersion);
  for (const job of finishedJobs) {
    const rerun = await holdfast(["run", job, "--once", "monday", "--", "echo", "ran"], cluster.urls);
    expect(rerun).toMatchObject({ code: 0, stdout: "" });
  }
  const { stdout } = await holdfast(["acquire", "new", "--ttl", "15s", "-o", "json"], cluster.urls);
  expect(fences).not.toEqual([]);
  expect((JSON.parse(stdout) as HeldClaimView).fence).toBeGreaterThan(Math.max(...fences));
});
