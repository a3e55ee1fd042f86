/** Slow responses, outages and internal failures cost no more than they must, and are reported as such. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { succeeded } from "../driver.ts";
import { type Scenario, shortTtlMs, startCluster } from "../scene.ts";

const timeoutMs = 3_000;

export const outages: readonly Scenario[] = [
  {
    title: "keeps its lock while every response takes a third of its TTL",
    needs: ["failover"],
    async run(scene) {
      const ttlMs = 21_000;
      const { client, proxy } = await scene.client({ ttlMs });
      const hold = await client.lock(scene.name("a"));
      await pause(2_000);

      proxy.responseDelayMs = ttlMs / 3;
      await pause(ttlMs + 1_000);

      expect(await client.holds(hold), "a slow response counted as lost").toBe(true);
    },
  },
  {
    title: "records a job after an outage that outlasts its request timeout",
    needs: ["callbacks"],
    async run(scene) {
      const { client, proxy } = await scene.client({ timeoutMs });
      await scene.warmUp(client);
      const call = client.send("work", { name: scene.name("a"), via: "once" });
      await scene.untilEvent(client, call, "working");

      proxy.isDown = true;
      proxy.reset();
      await client.call("resume", { hold: call.id });
      await pause(2 * timeoutMs);
      proxy.isDown = false;

      await succeeded(call);
      expect(await scene.operator.isDone(scene.name("a"), "k")).toBe(true);
    },
  },
  {
    title: "reports a job that succeeded but could not be recorded",
    needs: ["callbacks"],
    async run(scene) {
      const { client, proxy } = await scene.client({ ttlMs: 2 * shortTtlMs, timeoutMs });
      await scene.warmUp(client);
      const call = client.send("work", { name: scene.name("a"), via: "once" });
      await scene.untilEvent(client, call, "working");

      proxy.partition();
      await client.call("resume", { hold: call.id });

      expect((await call.reply).error).toBe("not-recorded");
    },
  },
  {
    title: "completes a release after an outage that outlasts its request timeout",
    needs: ["callbacks"],
    async run(scene) {
      const { client, proxy } = await scene.client({ timeoutMs });
      await scene.warmUp(client);
      const hold = await client.lock(scene.name("a"));
      const rival = await scene.operator.compete(scene.name("a"));

      proxy.isDown = true;
      proxy.reset();
      await client.send("release", { hold: hold.id }).reply;
      proxy.isDown = false;

      await rival.granted();
    },
  },
  {
    title: "records its job, and frees its holds and waits, after an outage that outlasts its lease",
    needs: ["outcomes"],
    // A claim that is left to expire blocks its lock for longer than the scenario may take.
    cluster: () => startCluster(1, (yaml) => yaml.replace("lockDelayMs: 0", "lockDelayMs: 60000")),
    timeoutMs: 60_000,
    async run(scene) {
      const { operator, cluster } = scene;
      const [held, awaited, job] = [scene.name("held"), scene.name("awaited"), scene.name("job")];
      // The timeout is also how long a run waits for the restart.
      const { client } = await scene.client({ ttlMs: shortTtlMs, timeoutMs: 15_000 });
      const blocker = await operator.compete(awaited);
      const hold = await client.lock(held);
      client.request(awaited).reply.catch(() => undefined);
      const call = client.send("work", { name: job, via: "once" });
      await scene.untilQueued(awaited);
      await scene.untilEvent(client, call, "working");
      const rivals = await Promise.all([held, awaited, job].map((name) => operator.compete(name)));

      await Promise.all(cluster.nodes.map((node) => node.kill()));
      await client.call("resume", { hold: call.id });
      await scene.untilEvent(client, hold, "lost");
      const release = client.send("release", { hold: hold.id });
      // A library call returns without the cluster, whereas a run waits for it.
      if (client.features.includes("callbacks")) await call.reply;
      await Promise.all(cluster.nodes.map((node) => node.start()));
      await blocker.release();

      await Promise.all([call.reply, release.reply, ...rivals.map((rival) => rival.granted())]);
      expect(await rivals[2]?.isDone("k")).toBe(true);
    },
  },
  {
    title: "opens its session although every call has a short deadline and one endpoint is silent",
    needs: ["callbacks"],
    async run(scene) {
      const silent = createServer((socket) => socket.resume().on("error", () => undefined));
      await once(silent.listen(0, "127.0.0.1"), "listening");
      scene.defer(() => silent.close());
      const silentUrl = `http://127.0.0.1:${(silent.address() as AddressInfo).port}`;
      const { client } = await scene.client({ nodeUrls: [silentUrl, ...scene.cluster.urls] });

      await scene.until("a grant", async () => {
        return (await client.request(scene.name("a"), { deadlineMs: 250 }).reply).error === undefined;
      });
    },
  },
  {
    title: "notifies its holders after an internal failure, and then works again",
    needs: ["break"],
    async run(scene) {
      const { client, proxy } = await scene.client({ ttlMs: shortTtlMs });
      const hold = await client.lock(scene.name("a"));

      await client.call("break");
      proxy.reset();

      await (await scene.operator.compete(scene.name("a"))).granted();
      // No `check` comes first, because that would make the client read its clock.
      await scene.untilEvent(client, hold, "lost");
      await client.call("repair");
      const next = await client.lock(scene.name("b"));
      await pause(shortTtlMs + 1_000);
      expect(await client.holds(next)).toBe(true);
    },
  },
  {
    title: "never reports an unreachable cluster as a lock that another client holds",
    needs: ["failover"],
    async run(scene) {
      const { client, proxy } = await scene.client({ timeoutMs });
      const errors = () =>
        Promise.all(
          [0, 1_000].map(async (waitMs) => (await client.request(scene.name("a"), { waitMs }).reply).error),
        );

      proxy.partition();
      expect(await errors()).toEqual(["other", "other"]);
      proxy.reset();
      proxy.heal();
      await scene.until(
        "a session",
        async () => (await client.request(scene.name("b")).reply).error === undefined,
      );
      proxy.partition();
      expect(await errors()).toEqual(["other", "other"]);
    },
  },
  ...[true, false].map(
    (hasWebSockets): Scenario => ({
      title: `ends only a limited wait while a proxy ${hasWebSockets ? "with" : "without"} WebSockets returns 503`,
      needs: ["callbacks"],
      async run(scene) {
        const name = scene.name("a");
        // The lease outlasts the scenario, so it cannot end the wait.
        const { client, proxy } = await scene.client({ timeoutMs });
        if (!hasWebSockets) proxy.gateway = { failures: 0, timeoutMs: 60_000 };
        await scene.warmUp(client);
        const rival = await scene.operator.compete(name);
        await (await scene.operator.compete(`${name}-limited`)).granted();
        const unlimited = client.request(name);
        await scene.untilQueued(name);
        const limited = client.request(`${name}-limited`, { waitMs: 5_000 });
        await scene.untilQueued(`${name}-limited`);
        await client.lock(`${name}-free`);

        proxy.respondItself({ status: "503 Service Unavailable" });
        expect(await limited.reply).toHaveProperty("error");

        proxy.respondItself(undefined);
        await rival.release();
        await succeeded(unlimited);
      },
    }),
  ),
];
