/**
 * Runs the bridge on the data directories in `test/compat/fixtures/zookeeper`. Each was written by a node and a
 * bridge of one release. The bridge was then killed, so its client's session is still open.
 */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { endAll } from "../../cli/process.ts";
import { Cluster } from "../../support/cluster.ts";
import { root } from "../../support/root.ts";
import { startBridge } from "./bridges.ts";
import { calls, errors, flags, type Reply, ZooKeeperClient } from "./client.ts";

/** What a client read through the release's own bridge. */
interface Expected {
  readonly session: { readonly id: string; readonly password: string };
  readonly nodes: readonly Reply[];
  readonly fence: Reply;
}

const fixtures = join(root, "test/compat/fixtures/zookeeper");

function startOnDataOf(release: string): Promise<Cluster> {
  return Cluster.start({
    size: 1,
    inProcess: true,
    edit: (yaml) => yaml.replace(/^clusterName: .*/m, "clusterName: recorded"),
    init: ({ id, dataPath }) => cpSync(join(fixtures, release, id), dataPath, { recursive: true }),
  });
}

async function stop(cluster: Cluster): Promise<void> {
  await endAll();
  await cluster.destroy();
}

/** Returns the data, stat and children of every node below `path`. */
async function dump(client: ZooKeeperClient, path = ""): Promise<readonly Reply[]> {
  const { children = [] } = await client.call(calls.getChildren(path || "/"));
  const replies: Reply[] = [{ ...(await client.call(calls.getData(path || "/"))), path, children }];
  for (const name of children) replies.push(...(await dump(client, `${path}/${name}`)));
  return replies;
}

describe("nodes that release 0.2.0 stored", () => {
  const binary = Buffer.from([0, 34, 92, 200, 255]);
  /** Each needs another kind of escaping in a lock name. */
  const oddNames = ["100%", "a\\b", "e\u0301", "\u00e9", " padded "];
  let cluster: Cluster;
  let first: string;
  let second: string;

  beforeAll(async () => {
    cluster = await startOnDataOf("0aef9792");
    [{ address: first }, { address: second }] = await Promise.all([
      startBridge(cluster.urls),
      startBridge(cluster.urls),
    ]);
  });

  afterAll(() => stop(cluster));

  it("keep their names, data and versions", async () => {
    const client = await ZooKeeperClient.open(first);

    const names = [...oddNames, "item-0000000006"].sort();
    expect((await client.call(calls.getChildren("/old"))).children).toEqual(names);
    const stat = { version: 1, numChildren: 6 };
    expect(await client.call(calls.getData("/old"))).toMatchObject({ data: binary.toString("latin1"), stat });
    for (const name of oddNames)
      expect((await client.call(calls.getData(`/old/${name}`))).data).toBe(
        Buffer.from(name).toString("latin1"),
      );
  });

  it("cannot be overwritten if they are ephemeral, because they would then never expire", async () => {
    const client = await ZooKeeperClient.open(first);

    expect((await client.call(calls.setData("/old-member", binary))).error).toBe(errors.system);
  });

  it("can be changed, with higher zxids and sequence numbers than before", async () => {
    const [writer, reader] = [await ZooKeeperClient.open(first), await ZooKeeperClient.open(second)];
    const before = await reader.call(calls.exists("/old/item-0000000006"));

    const created = await writer.call(calls.create("/old/item-", undefined, flags.sequential));
    for (const name of oddNames) await writer.call(calls.delete(`/old/${name}`));

    expect(created.stat?.czxid).toBeGreaterThan(before.stat?.czxid ?? Infinity);
    expect((await reader.call(calls.getChildren("/old"))).children).toEqual([
      "item-0000000006",
      "item-0000000007",
    ]);
    expect((await writer.call(calls.create("/full/child"))).error).toBe(0);
    expect((await reader.call(calls.exists("/full"))).stat?.dataLength).toBe(3_990);
  });
});

it("nodes, sessions and locks of release 0.3.0 read back unchanged", async () => {
  const release = "0810776a";
  const expected = JSON.parse(readFileSync(join(fixtures, release, "expected.json"), "utf8")) as Expected;
  const cluster = await startOnDataOf(release);
  onTestFinished(() => stop(cluster));
  const client = ZooKeeperClient.ofSession(
    expected.session.id,
    Buffer.from(expected.session.password, "hex"),
  );

  expect(await client.connect((await startBridge(cluster.urls)).address)).toBe(true);

  expect(await dump(client)).toEqual(expected.nodes);
  expect(await client.call(calls.getData("/job/lock-0000000001/fence"))).toEqual(expected.fence);
});
