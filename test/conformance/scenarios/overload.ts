/** Other clients' load does not cost a holder its lock. */
import { Agent, get } from "node:http";
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { Gateway, problem, resultForEach } from "../gateway.ts";
import { type Scenario, startCluster } from "../scene.ts";

const ttlMs = 9_000;

/** Takes a node's free connection slots, and keeps them until `agents` are destroyed. */
async function takeFreeSlots(url: string, agents: Agent[]): Promise<void> {
  for (let status: number | undefined = 200; status !== 503; ) {
    const agent = new Agent({ keepAlive: true });
    agents.push(agent);
    status = await new Promise((resolve, reject) => {
      get(`${url}/v1/locks`, { agent }, (response) => resolve(response.resume().statusCode)).on(
        "error",
        reject,
      );
    });
  }
}

export const overload: readonly Scenario[] = [
  {
    title: "sends the time that its caller has left, and is not acquired if the queue is too long for that",
    needs: ["failover"],
    async run(scene) {
      const { client, gateway } = await Gateway.start(scene);
      const tooLong = problem(429, "quota", { limit: "expectedWaitMs", max: 1, reason: "queue-too-long" });
      gateway.intercept = (each) =>
        each.operations[0]?.op === "acquire" ? resultForEach(each, tooLong) : each.forward();

      const { error } = await client.request(scene.name("a"), { waitMs: 60_000 }).reply;

      const acquires = gateway.operations.filter(({ op }) => op === "acquire");
      expect([error, new Set(acquires.map(({ claimId }) => claimId)).size]).toEqual(["not-acquired", 1]);
      expect(acquires[0]?.waitMs).toBeGreaterThan(30_000);
      expect(acquires[0]?.waitMs).toBeLessThan(66_000);
    },
  },
  {
    title: "keeps and releases its lock over new connections while the node is at its connection limit",
    isCostly: true,
    needs: ["failover"],
    cluster: () => startCluster(1, (yaml) => yaml.replace("connections: 10000", "connections: 16")),
    async run(scene) {
      const { url } = scene.cluster.node("n1");
      const agents: Agent[] = [];
      const freeSlots = (): void => {
        for (const agent of agents) agent.destroy();
      };
      const stayFull = async (ms: number): Promise<void> => {
        for (const untilMs = performance.now() + ms; performance.now() < untilMs; await pause(100))
          await takeFreeSlots(url, agents);
      };
      scene.defer(freeSlots);
      const { client, proxy } = await scene.client({ ttlMs });
      const hold = await client.lock(scene.name("a"));
      await proxy.response(/"leaseMs"/);

      proxy.isDown = true;
      proxy.reset();
      await stayFull(500);
      proxy.isDown = false;
      // This acquire is rejected for as long as the node is full, and must not hold up the other requests.
      client.request(scene.name("b"));
      await stayFull(ttlMs + 1_000);

      expect(await client.holds(hold)).toBe(true);
      await client.release(hold);
      freeSlots();
      expect((await scene.operator.lock(scene.name("a"))).holders).toEqual([]);
    },
  },
];
