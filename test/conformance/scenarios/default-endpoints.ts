/** A missing local cluster is reported early. One that starts late, restarts or is slow gets the whole timeout. */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { succeeded } from "../driver.ts";
import { canCreateNetwork, PrivateNetwork } from "../private-network.ts";
import type { Scenario, Scene } from "../scene.ts";

/** `holdfast run` always gets a timeout from its driver, and lacks this feature. */
const common = {
  needs: ["callbacks"],
  skipReason: canCreateNetwork ? undefined : "it needs a network namespace",
} as const;
/** Longer than a client waits for a missing cluster. */
const outageMs = 4_000;

/** A timeout of 0 means the client's default. */
async function startClient(scene: Scene, timeoutMs = 0) {
  const network = await PrivateNetwork.create();
  scene.defer(() => network.remove());
  const { client, proxy } = await scene.client({ timeoutMs, network });
  const { url } = await scene.cluster.leader();
  return { client, proxy, network, listen: () => network.listen(proxy.urlOf(url)) };
}

export const defaultEndpoints: readonly Scenario[] = [
  {
    ...common,
    title: "suggests `holdfast dev` before its default timeout if nothing listens at the default endpoints",
    async run(scene) {
      const { client } = await startClient(scene);
      const startedMs = performance.now();

      const { message } = await client.request(scene.name("a")).reply;

      expect(message).toContain("`holdfast dev`");
      expect(performance.now() - startedMs).toBeLessThan(9_000);
    },
  },
  {
    ...common,
    title: "waits for a node to start at the default endpoints if it has a timeout of its own",
    async run(scene) {
      const { client, listen } = await startClient(scene, 30_000);
      const call = client.request(scene.name("a"));

      await pause(outageMs);
      await listen();

      await succeeded(call);
    },
  },
  {
    ...common,
    title: "waits for a node at the default endpoints that is unavailable at first, or that restarts",
    async run(scene) {
      const { client, proxy, network, listen } = await startClient(scene);
      await listen();
      proxy.respondItself({ status: "503 Service Unavailable" });
      const first = client.request(scene.name("a"));
      await pause(outageMs);
      proxy.respondItself(undefined);
      await succeeded(first);

      network.refuse();
      await pause(500); // The next call must meet only refused connections.
      const second = client.request(scene.name("b"));
      await pause(outageMs);
      await listen();

      await succeeded(second);
    },
  },
];
