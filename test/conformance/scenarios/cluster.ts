/** While a quorum is reachable, a holder keeps its lock and a waiter its position. */
import { expect } from "vitest";
import { type Cluster, type ClusterNode } from "../../support/cluster.ts";
import { pause } from "../../support/wait.ts";
import { type Driver, succeeded } from "../driver.ts";
import { type Scenario, type Scene, shortTtlMs, startCluster } from "../scene.ts";

/** Runs `fault` while the client holds one lock and is first in the queue of another. */
export async function expectToSurvive(
  scene: Scene,
  client: Driver,
  fault: () => Promise<void>,
): Promise<void> {
  const { operator } = scene;
  const [held, awaited] = [scene.name("held"), scene.name("awaited")];
  const hold = await client.lock(held);
  const rival = await operator.compete(awaited);
  const wait = client.request(awaited);
  await scene.untilQueued(awaited);
  if (client.features.includes("position")) await operator.compete(awaited);

  await fault();
  await rival.release();

  expect((await operator.lock(awaited)).holders[0]?.label, "the waiter lost its position").not.toBe("rival");
  expect((await succeeded(wait))["fence"]).toBe((await operator.holderOf(awaited)).fence);
  expect(await client.holds(hold)).toBe(true);
  expect((await operator.holderOf(held)).fence).toBe(hold["fence"]);
  await client.release(hold);
}

function silence({ operator }: Scene, node: ClusterNode): void {
  node.signal("SIGSTOP");
  operator.avoided.add(node.url);
}

function followerOf({ nodes }: Cluster, leader: ClusterNode): ClusterNode {
  return nodes.find((node) => node !== leader) ?? leader;
}

export const cluster: readonly Scenario[] = [
  {
    title: "continues when the leader is killed, even if that was its only endpoint",
    needs: ["failover"],
    cluster: startCluster,
    async run(scene) {
      const leader = await scene.cluster.leader();
      const { client, proxy } = await scene.client({ nodeUrls: [leader.url] });
      const discovered = proxy.response(/"members"/);
      await expectToSurvive(scene, client, async () => {
        await discovered;
        await leader.kill();
      });
    },
  },
  {
    title: "keeps its lock when its only endpoint fails before the first keepalive",
    isCostly: true,
    needs: ["failover"],
    async run(scene) {
      const ttlMs = 15_000;
      const nodeUrls = [scene.cluster.node("n1").url];
      const { client, proxy } = await scene.client({ nodeUrls, ttlMs });
      const [hold] = await Promise.all([client.lock(scene.name("a")), proxy.response(/"members"/)]);

      proxy.partition(nodeUrls);
      await pause(ttlMs);

      expect(await client.holds(hold)).toBe(true);
    },
  },
  {
    title: "continues when the leader goes silent",
    needs: ["failover"],
    cluster: startCluster,
    async run(scene) {
      const { client } = await scene.client();
      await expectToSurvive(scene, client, async () => silence(scene, await scene.cluster.leader()));
    },
  },
  {
    title: "continues when the follower that it uses goes silent",
    needs: ["failover"],
    cluster: () => startCluster(3, (yaml) => yaml.replace("redirectedClients: 250", "redirectedClients: 0")),
    async run(scene) {
      const follower = followerOf(scene.cluster, await scene.cluster.leader());
      const { client } = await scene.client({ nodeUrls: [follower.url] });
      await expectToSurvive(scene, client, async () => silence(scene, follower));
    },
  },
  {
    title: "continues after all nodes have been unresponsive for less than its lease",
    async run(scene) {
      const { client, proxy } = await scene.client({ ttlMs: 3 * shortTtlMs });
      await expectToSurvive(scene, client, async () => {
        proxy.partition();
        await pause(shortTtlMs + 1_000);
        proxy.heal();
      });
    },
  },
  {
    title: "keeps its session through a follower when it is cut off from the leader alone",
    needs: ["failover"],
    async run(scene) {
      const ttlMs = 2 * shortTtlMs;
      const { client, proxy } = await scene.client({ ttlMs });
      await expectToSurvive(scene, client, async () => {
        proxy.partition([(await scene.cluster.leader()).url]);
        await pause(ttlMs + 1_000);
        proxy.heal();
      });
    },
  },
  {
    title: "works behind a load balancer that responds with 502 and limits requests to 15 s",
    isCostly: true,
    async run(scene) {
      const { client, proxy } = await scene.client();
      const timeoutMs = 15_000;
      proxy.gateway = { failures: 4, timeoutMs };
      await expectToSurvive(scene, client, () => pause(timeoutMs + 1_000));
    },
  },
  {
    title: "gets a valid lease from a cluster that starts responding more than a TTL late",
    async run(scene) {
      const { client, proxy } = await scene.client({ ttlMs: shortTtlMs });
      proxy.partition();
      const call = client.request(scene.name("a"));
      await pause(shortTtlMs + 1_000);

      proxy.heal();

      const hold = await succeeded(call);
      expect(await client.holds(hold)).toBe(true);
      expect((await scene.operator.holderOf(scene.name("a"))).fence).toBe(hold["fence"]);
    },
  },
];
