/** Tests the ZooKeeper bridge on a secured cluster, with the permissions that the manual asks for. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { startBridge } from "../../bridges/zookeeper/bridges.ts";
import { calls, errors, flags, ZooKeeperClient } from "../../bridges/zookeeper/client.ts";
import { endAll, run } from "../../cli/process.ts";
import { Cluster } from "../../support/cluster.ts";

it("the ZooKeeper bridge uses TLS and its token's permissions, and picks up a rotated token", async () => {
  const cluster = await Cluster.create({ size: 1 });
  onTestFinished(() => endAll().then(() => cluster.destroy()));
  await run(["cert", "--config", cluster.configPath]);
  appendFileSync(cluster.configPath, "security: { tls: tls }\n");
  for (const node of cluster.nodes) node.start();
  const urls = cluster.urls.map((url) => url.replace("http:", "https:"));
  const [ca = "", admin = "", token = ""] = ["tls/ca.crt", "tls/admin.token", "bridge.token"].map((path) =>
    join(cluster.directory, path),
  );
  const access = ["--endpoint", urls.join(), "--ca", ca, "--token-file", admin, "--timeout", "30s"];
  const issue = async (...more: readonly string[]) =>
    (
      await run([
        "token",
        "set",
        "bridge",
        "acquire:zk",
        "acquire:zk/",
        "acquire:mine",
        "--to",
        token,
        ...more,
        ...access,
      ])
    ).code;
  await expect.poll(issue).toBe(0);
  const bridge = await startBridge(urls, { environment: { HOLDFAST_CA: ca, HOLDFAST_TOKEN_FILE: token } });
  const client = await ZooKeeperClient.open(bridge.address);
  const contendFor = async (path: string): Promise<number> => {
    await client.call(calls.create(path));
    await client.call(calls.create(`${path}/lock-`, undefined, flags.ephemeral | flags.sequential));
    return (await client.call(calls.getChildren(path))).error;
  };

  expect(await contendFor("/foreign")).toBe(errors.noAuth);
  expect(await issue("--new-secret", "--now")).toBe(0);
  expect(await contendFor("/mine")).toBe(0);
});
