/** A resend gets a call past a silent node. It must not cost a slow cluster much, nor leave a ghost grant. */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { type Driver, succeeded } from "../driver.ts";
import type { Scenario, Scene } from "../scene.ts";

/** Repeats a cycle until one is prompt, so that the client finds the cluster quiet. */
function untilQuiet(scene: Scene, client: Driver): Promise<void> {
  return scene.until("a prompt cycle", async () => {
    const startedMs = performance.now();
    await client.release(await client.lock(scene.name("warm-up")));
    return performance.now() - startedMs < 200;
  });
}

export const resends: readonly Scenario[] = [
  {
    title: "is not granted a released lock when its first try arrives late",
    needs: ["callbacks"],
    async run(scene) {
      const nodeUrls = [scene.cluster.node("n1").url];
      const { client, proxy } = await scene.client({ nodeUrls });
      await Promise.all([untilQuiet(scene, client), proxy.response(/"members"/)]);
      proxy.partition(nodeUrls);
      await client.release(await client.lock(scene.name("a")));

      proxy.heal();
      await pause(500);

      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([]);
    },
  },
  {
    title: "sends a request at most three times when the cluster turns slow, and only once from then on",
    needs: ["callbacks"],
    async run(scene) {
      const { client, proxy } = await scene.client();
      await untilQuiet(scene, client);
      proxy.responseDelayMs = 2_000;
      const grantsFor = async (name: string): Promise<number> => {
        const before = proxy.grants;
        await client.lock(scene.name(name), { waitMs: 0 });
        await pause(2_500);
        return proxy.grants - before;
      };

      expect(await grantsFor("first")).toBeLessThanOrEqual(3);
      expect(await grantsFor("second")).toBe(1);
    },
  },
  {
    title: "does not resend a named holder's acquire while its first try is open",
    needs: ["callbacks", "named"],
    async run(scene) {
      const { client, proxy } = await scene.client({ as: scene.name("holder") });
      await untilQuiet(scene, client);
      proxy.responseDelayMs = 2_000;
      const before = proxy.grants;

      await client.lock(scene.name("a"), { waitMs: 0 });
      await pause(2_500);

      expect(proxy.grants - before).toBe(1);
    },
  },
  {
    title: "uses no connection that a NAT has dropped during a freeze of 70 s",
    isCostly: true,
    needs: ["callbacks"],
    timeoutMs: 120_000,
    async run(scene) {
      const { client, proxy } = await scene.client({ ttlMs: 15_000 });
      await untilQuiet(scene, client);
      // The keepalives open the other connections.
      await pause(6_000);
      // The response to a keepalive arrives during the freeze.
      proxy.responseDelayMs = 200;
      await proxy.nextRequest();
      client.signal("SIGSTOP");
      await pause(1_000);
      proxy.responseDelayMs = 0;
      // By then, a node's ping is waiting on each WebSocket.
      await pause(51_000);
      proxy.dropSilently();
      await pause(18_000);
      const call = client.request(scene.name("a"));

      client.signal("SIGCONT");

      await succeeded(call);
      expect(proxy.droppedRequests).toBe(0);
    },
  },
];
