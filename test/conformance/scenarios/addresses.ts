/** Names are not addresses: a client follows names that move, and members that are replaced. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { ClusterNode, holdfast } from "../../support/cluster.ts";
import { pause } from "../../support/wait.ts";
import { succeeded } from "../driver.ts";
import { canReplaceHosts, HostNames } from "../host-names.ts";
import { type Scenario, type Scene, shortTtlMs, startCluster } from "../scene.ts";

const skipReason = canReplaceHosts ? undefined : "it needs a mount namespace";
const ttlMs = 9_000;

async function holderByName(scene: Scene, addresses: readonly string[]) {
  const hostNames = new HostNames(addresses);
  scene.defer(() => hostNames.remove());
  const { client, proxy } = await scene.client({ ttlMs, hostNames });
  const hold = await client.lock(scene.name("a"));
  await proxy.response(/"leaseMs"/);
  return { client, proxy, hostNames, hold };
}

export const addresses: readonly Scenario[] = [
  {
    title: "keeps its lock while no name resolves, even if its connections break",
    needs: ["failover"],
    skipReason,
    async run(scene) {
      const { client, proxy, hostNames, hold } = await holderByName(scene, ["127.0.0.1"]);

      hostNames.resolveTo([]);
      proxy.reset();
      await pause(ttlMs + 1_000);

      expect(await client.holds(hold)).toBe(true);
    },
  },
  {
    title: "tries every address of a name, and follows names that move",
    needs: ["failover"],
    skipReason,
    async run(scene) {
      const { client, proxy, hostNames, hold } = await holderByName(scene, ["127.0.0.3", "127.0.0.1"]);

      hostNames.resolveTo(["127.0.0.3", "127.0.0.2"]);
      await proxy.moveTo("127.0.0.2");
      await pause(ttlMs + 1_000);

      expect(await client.holds(hold)).toBe(true);
    },
  },
  {
    title: "keeps its position when leadership moves to a node that it knows by another name",
    needs: ["failover"],
    cluster: startCluster,
    async run(scene) {
      const leader = await scene.cluster.leader();
      const { client } = await scene.client({ spell: (url) => url.replace("127.0.0.1", "localhost") });
      const rival = await scene.operator.compete(scene.name("a"));
      const wait = client.request(scene.name("a"));
      await scene.untilQueued(scene.name("a"));
      await scene.operator.compete(scene.name("a"));

      await holdfast(["cluster", "transfer-leadership"], [leader.url]);
      await pause(2_000);
      await rival.release();

      expect((await scene.operator.holderOf(scene.name("a"))).label).not.toBe("rival");
      await succeeded(wait);
    },
  },
  {
    title: "keeps its lock when every member that it knew is replaced",
    needs: ["failover"],
    cluster: () => startCluster(1),
    async run(scene) {
      const { cluster } = scene;
      const old = cluster.node("n1");
      const [http, peer] = await cluster.spareAddresses(2);
      const config = join(cluster.directory, "grown.yaml");
      const entry = `  - { id: n2, peer: "${peer}", http: "${http}" }\n`;
      writeFileSync(config, readFileSync(cluster.configPath, "utf8").replace(/^members:\n/m, `$&${entry}`));
      const next = new ClusterNode({ id: "n2", url: `http://${http}`, directory: cluster.directory, config });
      scene.defer(() => next.kill());
      await next.init({ joins: true });
      next.start();
      const { client, proxy } = await scene.client({ ttlMs, laterUrls: [next.url] });
      const hold = await client.lock(scene.name("a"));
      await proxy.response(/"leaseMs"/);

      const change = async (...args: string[]) =>
        (await holdfast(["cluster", ...args], [old.url])).code === 0;
      // Until it is added, the same response lists the node under `joining`, which clients ignore.
      const discovered = proxy.response(/"members":\[[^\]]*"n2"/);
      await scene.until("the new member", () => change("add", "n2"));
      await discovered;
      // The client must not learn of the new member from a redirect.
      proxy.partition([old.url]);
      expect(await change("remove", "n1")).toBe(true);
      await pause(ttlMs + 1_000);

      expect(await client.holds(hold)).toBe(true);
    },
  },
  {
    title: "reports its loss and acquires again after the cluster is restored from a backup",
    isCostly: true,
    needs: ["failover"],
    cluster: () => startCluster(1),
    async run(scene) {
      const { cluster } = scene;
      const node = cluster.node("n1");
      const backup = join(cluster.directory, "all.backup");
      const { client } = await scene.client({ ttlMs: shortTtlMs });
      const hold = await client.lock(scene.name("a"));
      expect(await holdfast(["cluster", "backup", backup], cluster.urls)).toMatchObject({ code: 0 });

      await node.kill();
      rmSync(node.dataPath, { recursive: true });
      const target = [
        "--config",
        cluster.configPath,
        "--id",
        "n1",
        "--data",
        node.dataPath,
        "--holders-are-gone",
      ];
      expect(await holdfast(["cluster", "restore", backup, ...target], [])).toMatchObject({ code: 0 });
      node.start();

      await scene.untilEvent(client, hold, "lost");
      expect((await client.lock(scene.name("b")))["fence"]).toBeGreaterThan(hold["fence"] as number);
    },
  },
];
