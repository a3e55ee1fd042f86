/** Runs the ZooKeeper bridge of the last release, built from git, beside the current one. */
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { startBridge } from "../../bridges/zookeeper/bridges.ts";
import { calls, flags, ZooKeeperClient } from "../../bridges/zookeeper/client.ts";
import { endAll } from "../../cli/process.ts";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { lastRelease as release } from "../../compat/released/breaks.ts";
import { Cluster } from "../../support/cluster.ts";

it(`the bridges of this build and of release ${release} share sessions and nodes`, async ({ skip }) => {
  skip(!hasCommit(release), "the release is not in the git history");
  const command = [join(buildRelease(release), "bin/holdfast.js"), "bridge", "zookeeper"];
  const cluster = await Cluster.start({ size: 1, inProcess: true });
  onTestFinished(async () => {
    await endAll();
    await cluster.destroy();
  });
  const [old, current] = await Promise.all([
    startBridge(cluster.urls, { command }),
    startBridge(cluster.urls),
  ]);
  const [moving, staying] = [
    await ZooKeeperClient.open(old.address),
    await ZooKeeperClient.open(old.address),
  ];
  await moving.call(calls.create("/shared"));
  await moving.call(calls.create("/shared/member", undefined, flags.ephemeral));
  const update = (client: ZooKeeperClient) =>
    Array.from({ length: 20 }, () => client.call(calls.setData("/shared", undefined)));

  expect(await moving.connect(current.address)).toBe(true);
  const replies = await Promise.all([moving, staying].flatMap(update));

  expect(new Set(replies.map(({ stat }) => stat?.version)).size).toBe(40);
  for (const client of [moving, staying])
    expect((await client.call(calls.exists("/shared"))).stat).toMatchObject({ version: 40, numChildren: 1 });
});
