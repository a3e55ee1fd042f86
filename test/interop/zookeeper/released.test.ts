/** Runs the bridge of release 0.3.0, built from the git history, beside the current one. */
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { startBridge } from "../../bridges/zookeeper/bridges.ts";
import { calls, flags, type Reply, ZooKeeperClient } from "../../bridges/zookeeper/client.ts";
import { endAll } from "../../cli/process.ts";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { Cluster } from "../../support/cluster.ts";

const release = "0810776a";

/** Returns the data, stat and children of every node below `path`. */
async function dump(client: ZooKeeperClient, path = ""): Promise<readonly Reply[]> {
  const { children = [] } = await client.call(calls.getChildren(path || "/"));
  const replies: Reply[] = [{ ...(await client.call(calls.getData(path || "/"))), path, children }];
  for (const name of children) replies.push(...(await dump(client, `${path}/${name}`)));
  return replies;
}

it.runIf(hasCommit(release))("nodes, sessions and locks of release 0.3.0 read back unchanged", async () => {
  const folder = buildRelease(release);
  const cluster = await Cluster.start({ size: 1, inProcess: true });
  onTestFinished(async () => {
    await endAll();
    await cluster.destroy();
  });
  const command = [join(folder, "bin/holdfast.js"), "bridge", "zookeeper"];
  const old = await startBridge(cluster.urls, { command });
  const client = await ZooKeeperClient.open(old.address, 60_000);
  const writes = [
    calls.create("/null"),
    calls.create("/empty", Buffer.alloc(0)),
    calls.setData("/empty", Buffer.alloc(0)),
    calls.create("/binary", Buffer.from([0, 34, 92, 200, 255])),
    calls.create("/long", Buffer.alloc(3_900, "x")),
    ...["100%", "a\\b", "e\u0301", "\u00e9"].map((name) => calls.create(`/${name}`, Buffer.from(name))),
    calls.create("/job", undefined, flags.container),
    calls.create("/job/lock-", Buffer.from("me"), flags.ephemeral | flags.sequential),
    calls.create("/null/n_", undefined, flags.sequential),
  ];
  for (const write of writes) expect((await client.call(write)).error).toBe(0);
  const stored = await dump(client);
  const fence = await client.call(calls.getData("/job/lock-0000000001/fence"));

  expect(await client.connect((await startBridge(cluster.urls)).address)).toBe(true);

  expect(stored).toHaveLength(12);
  expect(await dump(client)).toEqual(stored);
  expect(await client.call(calls.getData("/job/lock-0000000001/fence"))).toEqual({ ...fence, error: 0 });

  // Both bridges then update one node concurrently.
  const other = await ZooKeeperClient.open(old.address, 60_000);
  const update = (each: ZooKeeperClient) =>
    Array.from({ length: 20 }, () => each.call(calls.setData("/long", undefined)));
  const replies = await Promise.all([client, other].flatMap(update));
  expect(new Set(replies.map(({ stat }) => stat?.version)).size).toBe(40);
  expect(await dump(other)).toEqual(await dump(client));
});
