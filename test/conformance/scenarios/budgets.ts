/** Handshakes are the scarce resource when a fleet starts, so a slow cluster must not make a client need more. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { dropPacketsAt } from "../black-hole.ts";
import { succeeded } from "../driver.ts";
import type { ClientProxy } from "../proxy.ts";
import { type Scenario, shortTtlMs, startCluster } from "../scene.ts";

const defaultTtlMs = 15_000;

function expectWithin({ used }: Pick<ClientProxy, "used">, budget: ClientProxy["used"]): void {
  expect(used.connections, "connections").toBeLessThanOrEqual(budget.connections);
  expect(used.requests, "requests").toBeLessThanOrEqual(budget.requests);
}

function budgetsWith(delayMs: number): readonly Scenario[] {
  const when = delayMs === 0 ? "" : ", when every response takes 2 s";
  return [
    {
      title: `stays within its budget for a first lock${when}`,
      needs: ["failover"],
      run: (scene) =>
        scene.until("a first lock within the budget", async () => {
          const { client, proxy } = await scene.client();
          proxy.responseDelayMs = delayMs;
          const startedMs = performance.now();

          const hold = await client.lock(scene.name("a"));
          const used = { ...proxy.used };
          const stalledMs = performance.now() - startedMs - proxy.delayedMs;
          await client.release(hold);

          // A stall of this machine after a prompt response looks like a sick node, which is worth a connection.
          const mayHaveStalled = delayMs === 0 && performance.now() - startedMs >= 250;
          if (mayHaveStalled && proxy.used.connections > 1) return false;
          // An upgrade and its first request take 4 s, so a stall of one more makes that try overdue.
          if (stalledMs >= 1_000 && used.connections > 1) return false;
          expectWithin({ used }, { connections: 1, requests: 4 });
          // A run also closes its session, and gives each of those requests only 2 s.
          expectWithin(proxy, { connections: delayMs === 0 ? 1 : 2, requests: 7 });
          return true;
        }),
    },
    {
      title: `stays within its budget for a wait${when}`,
      needs: ["failover"],
      async run(scene) {
        const { client, proxy } = await scene.client();
        proxy.responseDelayMs = delayMs;
        const rival = await scene.operator.compete(scene.name("a"));
        const wait = client.request(scene.name("a"));
        await scene.untilQueued(scene.name("a"));
        await pause(3_000);

        await rival.release();
        await client.release(await succeeded(wait));

        // The wait and the failover poll each occupy one, and may do so at both nodes if the client moves to the leader.
        expectWithin(proxy, { connections: 5, requests: 14 });
      },
    },
    {
      title: `stays within its budget for an idle minute and a failover${when}`,
      isCostly: true,
      needs: ["failover"],
      cluster: startCluster,
      timeoutMs: 150_000,
      async run(scene) {
        const { client, proxy } = await scene.client({ ttlMs: defaultTtlMs });
        proxy.responseDelayMs = delayMs;
        const hold = await client.lock(scene.name("a"));

        await pause(60_000);
        // TypeScript's renewal thread has its own three.
        expectWithin(proxy, { connections: 4, requests: 56 });

        await (await scene.cluster.leader()).kill();
        await pause(defaultTtlMs);
        // The proxy also accepts connections for the dead node.
        expectWithin(proxy, { connections: 8, requests: 80 });
        expect(await client.holds(hold)).toBe(true);
      },
    },
  ];
}

export const budgets: readonly Scenario[] = [
  ...budgetsWith(0),
  ...budgetsWith(2_000),
  {
    title: "does not keep reconnecting during a wait while the cluster is short of connections",
    isCostly: true,
    needs: ["failover"],
    async run(scene) {
      const { url } = await scene.cluster.leader();
      const { client, proxy } = await scene.client({ nodeUrls: [url], ttlMs: shortTtlMs });
      proxy.keepAliveNodes = 1;
      await scene.operator.compete(scene.name("a"));
      client.request(scene.name("a"));
      await scene.untilQueued(scene.name("a"));

      await pause(20_000);

      expect(proxy.used.connections).toBeLessThanOrEqual(6);
    },
  },
  {
    title:
      "gets its first lock within a short timeout although a firewall drops the packets to most endpoints",
    isCostly: true,
    needs: ["failover"],
    async run(scene) {
      const dropped = await scene.cluster.spareAddresses(2);
      scene.defer(await dropPacketsAt(dropped.map((address) => Number(address.split(":")[1]))));
      const nodeUrls = [...dropped.map((address) => `http://${address}`), scene.cluster.node("n1").url];
      const { client, proxy } = await scene.client({ nodeUrls, timeoutMs: 4_000 });
      for (const [i, address] of dropped.entries())
        proxy.advertise(scene.cluster.node(`n${i + 2}`).url, `http://${address}`);

      const { fence } = await client.lock(scene.name("a"));

      expect((await scene.operator.holderOf(scene.name("a"))).fence).toBe(fence);
    },
  },
  {
    title: "gets its first lock although the first two endpoints that it tries hang",
    isCostly: true,
    needs: ["failover"],
    async run(scene) {
      const hung = new Set<number>();
      const listen = async (index: number): Promise<string> => {
        const server = createServer((socket) => {
          if (hung.size < 2) hung.add(index);
          if (hung.has(index)) socket.on("error", () => undefined).resume();
          else pipeline(socket, connect(ports[index] ?? 0, "127.0.0.1"), socket, () => undefined);
        }).listen(0, "127.0.0.1");
        scene.defer(() => void server.close());
        await once(server, "listening");
        return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
      };
      const nodeUrls = await Promise.all([0, 1, 2].map(listen));
      const { client, proxy } = await scene.client({ nodeUrls, timeoutMs: 10_000 });
      const ports = scene.cluster.urls.map((url, i) =>
        Number(new URL(proxy.advertise(url, nodeUrls[i] ?? "")).port),
      );

      const { fence } = await client.lock(scene.name("a"));

      expect((await scene.operator.holderOf(scene.name("a"))).fence).toBe(fence);
    },
  },
];
