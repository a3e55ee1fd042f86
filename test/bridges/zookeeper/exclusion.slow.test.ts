/** `ZOOKEEPER_BRIDGE=PATH/bin/holdfast.js` runs the property against the bridge of another build. */
import { afterAll, beforeAll, it } from "vitest";
import { createHoldfast } from "../../../src/index.ts";
import { endAll } from "../../cli/process.ts";
import { ClientProxy } from "../../conformance/proxy.ts";
import { Cluster } from "../../support/cluster.ts";
import { program } from "../../support/root.ts";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { startBridge } from "./bridges.ts";
import { checkContention, type Setup } from "./contention.ts";

let cluster: Cluster;
let setup: Setup;

beforeAll(async () => {
  cluster = await Cluster.start({ size: 1, inProcess: true });
  const command = [process.env["ZOOKEEPER_BRIDGE"] ?? program, "bridge", "zookeeper"];
  const start = async () => {
    const proxy = await ClientProxy.start(cluster.urls);
    const urls = cluster.urls.map((url) => proxy.urlOf(url));
    return { proxy, address: (await startBridge(urls, { command })).address };
  };
  const holdfast = createHoldfast({ endpoints: cluster.urls });
  setup = { clusterUrl: cluster.urls[0] ?? "", holdfast, bridges: await Promise.all([start(), start()]) };
});

afterAll(async () => {
  await setup.holdfast.close();
  await endAll();
  for (const { proxy } of setup.bridges) proxy.close();
  await cluster.destroy();
});

it.each(testSeeds(scaled(20, 3)))(
  "a claim covers every recipe holder and does not outlive its node (seed %i)",
  (seed) => checkContention(seed, setup),
);
