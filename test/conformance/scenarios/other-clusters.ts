/** A lock from another cluster excludes no one, so a client changes clusters only where it was told to look. */
import { expect } from "vitest";
import { bodyOf } from "../../support/cluster.ts";
import { pause } from "../../support/wait.ts";
import { ClientProxy } from "../proxy.ts";
import { type Scenario, type Scene, shortTtlMs, startCluster } from "../scene.ts";

async function startOther(scene: Scene): Promise<string> {
  const other = await startCluster(1);
  scene.defer(() => other.destroy());
  return other.node("n1").url;
}

export const otherClusters: readonly Scenario[] = [
  {
    title: "takes no lock until a majority of its endpoints have responded, and names the silent ones",
    needs: ["failover"],
    async run(scene) {
      const [url = ""] = scene.cluster.urls;
      const [down = ""] = await scene.cluster.spareAddresses(1);
      const { client } = await scene.client({ nodeUrls: [`http://${down}`, url], timeoutMs: 3_000 });

      await scene.until("an error about the majority", async () => {
        const { error, message } = await client.request(scene.name("a")).reply;
        expect(error).toBe("other");
        return String(message).includes(`no response from http://${down}`);
      });

      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([]);
    },
  },
  {
    title: "waits for an endpoint that decides the majority, and rejects it if it is in another cluster",
    needs: ["failover"],
    async run(scene) {
      const other = await startOther(scene);
      const late = await ClientProxy.start([other]);
      scene.defer(() => late.close());
      late.isDown = true;
      const { client } = await scene.client({
        nodeUrls: [late.urlOf(other), ...scene.cluster.urls.slice(0, 1)],
      });

      const call = client.request(scene.name("a"));
      await pause(1_500);
      late.isDown = false;

      expect(await call.reply).toMatchObject({
        error: "other",
        message: expect.stringContaining("two clusters"),
      });
      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([]);
    },
  },
  {
    title: "needs no response from a minority of aliases, nor from the cluster's members",
    needs: ["failover"],
    async run(scene) {
      const { urls } = scene.cluster;
      const leader = (await scene.cluster.leader()).url;
      const followers = urls.filter((url) => url !== leader);
      const down = `http://${await scene.cluster.spareAddresses(1)}`;
      const alias = (url: string): string => url.replace("127.0.0.1", "localhost");
      const aliased = await scene.client({ nodeUrls: [down, leader, ...followers.slice(1)], spell: alias });
      const advertised = await scene.client({ nodeUrls: [...followers, leader] });
      advertised.proxy.divert(followers, down);

      await Promise.all([aliased.client.lock(scene.name("a")), advertised.client.lock(scene.name("b"))]);
    },
  },
  {
    title: "takes no lock in a cluster that a minority of its endpoints lead to, after its own has gone",
    isCostly: true,
    needs: ["shutdown"],
    async run(scene) {
      const other = await startOther(scene);
      const { urls } = scene.cluster;
      const { client, proxy } = await scene.client({ timeoutMs: 3_000 });
      await scene.warmUp(client);

      proxy.divert(urls.slice(1), `http://${await scene.cluster.spareAddresses(1)}`);
      proxy.divert(urls.slice(0, 1), other);

      await scene.until("an error about the majority", async () => {
        const { error, message } = await client.request(scene.name("a")).reply;
        expect(error).toBe("other");
        return String(message).includes("no response from");
      });
    },
  },
  {
    title: "checks an advertised first endpoint if it has reached the cluster at another address",
    isCostly: true,
    needs: ["failover"],
    async run(scene) {
      const { urls } = scene.cluster;
      let count = 0;
      const spell = (url: string): string => (count++ === 0 ? url : url.replace("127.0.0.1", "localhost"));
      const { client, proxy } = await scene.client({ spell });
      proxy.divert(urls.slice(0, 1), await startOther(scene));

      // The other two are a majority, so the first acquire need not wait for that response.
      let locks = 0;
      await scene.until("the rejection", async () => {
        await pause(200);
        return /two clusters/.test(String((await client.request(scene.name(`${locks++}`)).reply)["message"]));
      });
    },
  },
  {
    title: "never uses another cluster at an advertised address",
    needs: ["failover"],
    async run(scene) {
      const other = await startOther(scene);
      const leader = await scene.cluster.leader();
      const [configured = "", ...advertised] = scene.cluster.urls.toSorted(
        (a, b) => Number(a === leader.url) - Number(b === leader.url),
      );
      const { client, proxy } = await scene.client({ nodeUrls: [configured], timeoutMs: 8_000 });
      proxy.divert(advertised, other);

      const { fence } = await client.lock(scene.name("a"));
      expect((await scene.operator.holderOf(scene.name("a"))).fence).toBe(fence);
      proxy.divert([configured], `http://${await scene.cluster.spareAddresses(1)}`);

      expect((await client.request(scene.name("b")).reply).error).toBe("other");
      expect(await bodyOf(`${other}/v1/sessions`)).toMatchObject({ items: [] });
    },
  },
  {
    title: "reports its holds as lost and continues when another cluster replaces the configured one",
    needs: ["failover"],
    async run(scene) {
      const other = await startOther(scene);
      // The lease outlasts the scenario, so it cannot be the reason for the loss.
      const { client, proxy } = await scene.client({ ttlMs: 60_000 });
      const hold = await client.lock(scene.name("a"));

      proxy.divert(scene.cluster.urls, other);

      // The call that discovers the new cluster may fail with its session.
      const { error } = await client.request(scene.name("b")).reply;
      if (error !== undefined) await client.lock(scene.name("b"));
      await scene.untilEvent(client, hold, "lost");
      expect(await bodyOf(`${other}/v1/locks?state=held`)).toMatchObject({
        items: [{ lock: scene.name("b") }],
      });
    },
  },
  {
    title: "does not renew a named holder's lock with that name's session in another cluster",
    needs: ["failover", "named"],
    async run(scene) {
      const other = await startOther(scene);
      const as = `holder-${scene.prefix.slice(0, -1)}`;
      const namesake = await scene.client({ as, nodeUrls: [other] });
      await namesake.client.lock(scene.name("b"));
      const { client, proxy } = await scene.client({ as, ttlMs: shortTtlMs });
      const hold = await client.lock(scene.name("a"));

      proxy.divert(scene.cluster.urls, other);

      await scene.untilEvent(client, hold, "lost");
    },
  },
  {
    title: "reports a loss if its release discovers that the cluster was replaced",
    needs: ["shutdown"],
    async run(scene) {
      const other = await startOther(scene);
      const { client, proxy } = await scene.client();
      const call = client.send("work", { name: scene.name("a"), via: "lock" });
      await scene.untilEvent(client, call, "working");

      proxy.divert(scene.cluster.urls, other);
      await client.call("resume", { hold: call.id });

      expect((await call.reply).error).toBe("lost");
    },
  },
  {
    title: "keeps its holds if a load balancer sends a single request to another cluster",
    needs: ["shutdown"],
    cluster: () => startCluster(1),
    async run(scene) {
      const other = await startOther(scene);
      const { urls } = scene.cluster;
      const { client, proxy } = await scene.client();
      proxy.gateway = { failures: 0, timeoutMs: 60_000 };
      const hold = await client.lock(scene.name("a"));

      proxy.divert(urls, other);
      const rejected = proxy.response(/"status":421/);
      const call = client.request(scene.name("b"));
      await rejected;
      proxy.divert(urls, scene.cluster.node("n1").url);

      expect(await call.reply).toHaveProperty("fence");
      expect(await client.holds(hold)).toBe(true);
    },
  },
  {
    title: "stays in its cluster if a load balancer sends several connections in a row to another",
    needs: ["shutdown"],
    cluster: () => startCluster(1),
    async run(scene) {
      const other = await startOther(scene);
      const { client, proxy } = await scene.client();
      const hold = await client.lock(scene.name("a"));
      await (await scene.operator.compete(scene.name("b"))).granted();

      for (const gateway of [undefined, { failures: 0, timeoutMs: 60_000 }]) {
        proxy.gateway = gateway;
        proxy.strays = Array.from({ length: 6 }, () => other);
        proxy.reset();

        const reply = await client.request(scene.name("b"), { waitMs: 0 }).reply;
        expect(reply).toMatchObject({ error: "not-acquired" });
        expect(await client.holds(hold)).toBe(true);
      }
    },
  },
];
