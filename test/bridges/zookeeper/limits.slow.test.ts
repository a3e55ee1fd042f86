/** The ZooKeeper bridge's limits, four-letter commands, readiness check and metrics. */
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { endAll } from "../../cli/process.ts";
import { ClientProxy } from "../../conformance/proxy.ts";
import { Cluster } from "../../support/cluster.ts";
import { program } from "../../support/root.ts";
import { type Bridge, startBridge } from "./bridges.ts";
import { calls, errors, ZooKeeperClient } from "./client.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ size: 1, inProcess: true });
});
afterEach(endAll);
afterAll(() => cluster.destroy());

function start(options: readonly string[], urls = cluster.urls): Promise<Bridge> {
  return startBridge(urls, { command: [program, "bridge", "zookeeper", ...options] });
}

function send({ address }: Bridge, command: string): Promise<string> {
  return text(connect(Number(address.split(":")[1]), "127.0.0.1").end(command));
}

describe("the ZooKeeper bridge", () => {
  it("rejects creates at --nodes-max, even within one commit, until a node is deleted", async () => {
    const bridge = await start(["--nodes-max", "3"]);
    const client = await ZooKeeperClient.open(bridge.address);

    const replies = await Promise.all(["/a", "/b", "/c"].map((path) => client.call(calls.create(path))));

    expect(replies.map(({ error }) => error)).toEqual([0, 0, errors.system]);
    await bridge.waitForOutput("stderr", /rejected \/c: there are 3 nodes \(--nodes-max\)/);
    await client.call(calls.delete("/a"));
    expect((await client.call(calls.create("/c"))).error).toBe(0);
  });

  it("rejects watches at --watches-max, until one fires or its connection closes", async () => {
    const bridge = await start(["--watches-max", "2"]);
    const [one, two] = [
      await ZooKeeperClient.open(bridge.address),
      await ZooKeeperClient.open(bridge.address),
    ];
    const watch = async (client: ZooKeeperClient, path: string) =>
      (await client.call(calls.exists(path, true))).error !== errors.system;

    expect([await watch(one, "/x"), await watch(one, "/y"), await watch(two, "/z")]).toEqual([
      true,
      true,
      false,
    ]);

    await two.call(calls.create("/x"));
    expect([await watch(two, "/z"), await watch(two, "/w")]).toEqual([true, false]);
    one.link?.destroy();
    await expect.poll(() => watch(two, "/w")).toBe(true);
  });

  it("rejects connections at --connections-per-address-max, until one closes", async () => {
    const bridge = await start(["--connections-per-address-max", "1"]);
    const client = await ZooKeeperClient.open(bridge.address);

    await expect(ZooKeeperClient.open(bridge.address)).rejects.toThrow("closed the connection");

    await bridge.waitForOutput("stderr", /127\.0\.0\.1 has 1 \(--connections-per-address-max\)/);
    client.link?.destroy();
    await expect.poll(() => send(bridge, "ruok")).toBe("imok");
  });

  it("is ready only while the cluster responds, and serves metrics regardless", async () => {
    const proxy = await ClientProxy.start(cluster.urls);
    onTestFinished(() => proxy.close());
    const bridge = await start(
      ["--monitor", "0"],
      cluster.urls.map((url) => proxy.urlOf(url)),
    );
    const [url] = /http:\S+/.exec(await bridge.waitForOutput("stderr", /http:\S+\n/)) ?? [];
    const readiness = async () => (await fetch(`${url}/readyz`)).status;
    const client = await ZooKeeperClient.open(bridge.address);
    await client.call(calls.exists("/", true));
    await client.call({ opcode: 7, body: [], fields: [] });
    await expect.poll(readiness).toBe(200);
    await expect.poll(() => send(bridge, "srvr")).toMatch(/^Zookeeper version: 3\.8.*\nMode: follower\n/s);

    proxy.partition();

    const metrics = await (await fetch(`${url}/metrics`)).text();
    for (const name of ["connections", "watches", "rejections_total"])
      expect(metrics).toContain(`\nholdfast_bridge_${name} 1\n`);
    expect(
      await Promise.all([readiness(), ...["srvr", "ruok", "envi", "mntr"].map((word) => send(bridge, word))]),
    ).toEqual([
      503,
      "This ZooKeeper instance is not currently serving requests\n",
      "imok",
      "Environment:\nzookeeper.version=3.8.0-holdfast\n",
      "mntr is not supported. Use ruok, srvr or envi.\n",
    ]);
    proxy.heal();
    await expect.poll(readiness).toBe(200);
  });
});
