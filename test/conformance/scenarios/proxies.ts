/** A client needs only one address, and never mistakes a proxy's response for a node's. */
import { readFileSync, writeFileSync } from "node:fs";
import { expect } from "vitest";
import { Cluster } from "../../support/cluster.ts";
import { pause } from "../../support/wait.ts";
import { dropPacketsAt } from "../black-hole.ts";
import { succeeded } from "../driver.ts";
import { documentedConfig, nginxSkipReason, startNginx } from "../nginx.ts";
import type { OwnResponse } from "../proxy.ts";
import type { Scenario, Scene } from "../scene.ts";
import { expectToSurvive } from "./cluster.ts";

const ttlMs = 9_000;

/** Starts the nodes with default settings, but advertising other addresses than they listen on. */
async function startBehindFirewall(scene: Scene, firewall: "refuses" | "drops"): Promise<void> {
  const { cluster, operator } = scene;
  const advertised = await cluster.spareAddresses(cluster.nodes.length);
  let yaml = readFileSync(cluster.configPath, "utf8");
  for (const [i, { endpoint }] of cluster.nodes.entries()) yaml = yaml.replace(endpoint, advertised[i] ?? "");
  writeFileSync(cluster.configPath, yaml);
  if (firewall === "drops")
    scene.defer(await dropPacketsAt(advertised.map((one) => Number(one.split(":")[1]))));
  operator.followsRedirects = false;
  for (const node of cluster.nodes) {
    await node.init();
    node.start({ environment: { HOLDFAST_LISTEN_HTTP: node.endpoint } });
  }
  for (const node of cluster.nodes) await cluster.ready(node);
}

function behindNginx(firewall: "refuses" | "drops"): Scenario {
  return {
    title: `holds, waits and watches through nginx and a killed leader, while a firewall ${firewall} direct connections`,
    isCostly: true,
    needs: ["failover"],
    skipReason: nginxSkipReason,
    cluster: () => Cluster.create({ init: () => undefined }),
    prepare: (scene) => startBehindFirewall(scene, firewall),
    async run(scene) {
      const url = await startNginx(scene, documentedConfig(scene.cluster.urls));
      const { client } = await scene.client({ ttlMs, timeoutMs: 10_000, nodeUrls: [url] });
      const watch =
        client.features.includes("changes") && client.send("changes", { prefix: scene.name("w/") });
      const expectChange = async (count: number): Promise<void> => {
        await scene.operator.compete(scene.name(`w/${count}`));
        if (watch) await scene.until(`change ${count}`, () => client.eventsOf(watch).length === count);
      };
      await expectChange(1);

      await expectToSurvive(scene, client, async () => {
        await (await scene.cluster.leader()).kill();
        await pause(ttlMs + 1_000);
      });

      await expectChange(2);
      await client.release(await client.lock(scene.name("later")));
    },
  };
}

const ownResponses: readonly OwnResponse[] = [
  { status: "404 Not Found", json: { status: 404, code: "not-found", detail: "no route" } },
  { status: "404 Not Found" },
  { status: "401 Unauthorized", json: { message: "Unauthorized" } },
  { status: "502 Bad Gateway" },
  { status: "200 OK", json: {} },
];

export const proxies: readonly Scenario[] = [
  behindNginx("drops"),
  behindNginx("refuses"),
  {
    title: "neither loses nor leaks a lock when a proxy responds to keepalives and releases itself",
    needs: ["failover"],
    async run(scene) {
      const { client, proxy } = await scene.client({ ttlMs });
      const kept = await client.lock(scene.name("kept"));

      for (const response of ownResponses) {
        const hold = await client.lock(scene.name("released"));
        const rejected = proxy.respondItself(response);
        await scene.until("a keepalive", () => rejected.some((request) => request.includes(":keepalive")));
        const release = client.send("release", { hold: hold.id });
        await pause(1_000);
        proxy.respondItself(undefined);

        await succeeded(release);
        expect(await scene.operator.heldUnder(scene.prefix), response.status).toEqual([scene.name("kept")]);
        expect(await client.holds(kept), response.status).toBe(true);
        await proxy.response(/"leaseMs"/);
      }
    },
  },
  {
    title: "keeps an endpoint's path prefix behind nginx, but not for a redirect's target",
    needs: ["failover"],
    skipReason: nginxSkipReason,
    async run(scene) {
      const leader = await scene.cluster.leader();
      const follower = scene.cluster.nodes.find((node) => node !== leader) ?? leader;
      const url = await startNginx(
        scene,
        `server {
          listen 7400;
          proxy_http_version 1.1;
          proxy_set_header Upgrade $http_upgrade;
          proxy_set_header Connection $http_connection;
          location /to/leader/ { proxy_pass ${leader.url}/; }
          location /to/follower/ { proxy_pass ${follower.url}/; }
          location / { return 404; }
        }`,
      );

      for (const prefix of ["to/leader", "to/follower/"]) {
        const { client } = await scene.client({ nodeUrls: [`${url}/${prefix}`] });
        const rival = await scene.operator.compete(scene.name("a"));
        const wait = client.request(scene.name("a"));
        await Promise.race([scene.untilQueued(scene.name("a")), succeeded(wait)]);
        await rival.release();
        await client.release(await succeeded(wait));
      }

      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([]);
    },
  },
  {
    title: "fails at once and names the path if a node or a gateway has no route under it",
    needs: ["failover"],
    async run(scene) {
      for (const ownResponse of [undefined, { status: "404 Not Found" }]) {
        const { client, proxy } = await scene.client({
          timeoutMs: 600_000,
          spell: (url) => `${url}/anything`,
        });
        proxy.respondItself(ownResponse);

        const { message } = await client.request(scene.name("a")).reply;

        expect(message).toMatch(/\/anything responded with .*404, so its path is probably wrong/);
      }
    },
  },
  {
    title: "keeps its lock if only some of its endpoints have a wrong path",
    needs: ["failover"],
    async run(scene) {
      let count = 0;
      const { client, proxy } = await scene.client({
        ttlMs,
        spell: (url) => (count++ === 0 ? `${url}/anything` : url),
      });
      const hold = await client.lock(scene.name("a"));

      proxy.reset();
      await pause(ttlMs + 1_000);

      expect(await client.holds(hold)).toBe(true);
      await client.release(hold);
      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([]);
    },
  },
  {
    title: "names a proxy's failure when a timed wait reaches no node",
    needs: ["shutdown"],
    async run(scene) {
      const { client, proxy } = await scene.client({ timeoutMs: 5_000 });
      proxy.gateway = { failures: 0, timeoutMs: 60_000 };
      await scene.warmUp(client);
      await client.lock(scene.name("a"));
      proxy.respondItself({ status: "503 Service Unavailable" });

      const { message } = await client.request(scene.name("b"), { waitMs: 3_000 }).reply;

      // The deadline may cut the last attempt short.
      expect(message).toMatch(/:\d+.*( 503|did not respond)/);
    },
  },
];
