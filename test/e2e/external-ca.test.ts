/** Follows "Use your own CA" in security.md: moves a running cluster to an OpenSSL CA and renews, under load. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect, it, onTestFinished } from "vitest";
import { createHoldfast } from "../../src/index.ts";
import type { ClusterNode } from "../support/cluster.ts";
import { type Issued, OpensslCa } from "../support/openssl.ts";
import { SecuredCluster } from "../support/secured-cluster.ts";
import { until } from "../support/wait.ts";

it("moves to an external CA, renews and changes the intermediate, without a restart or a lost lock", async () => {
  const secured = await SecuredCluster.create();
  const { cluster, tls } = secured;
  onTestFinished(() => cluster.destroy());
  const openssl = new OpensslCa(cluster.directory);
  const root = openssl.authority("Root");
  const first = openssl.authority("First", { by: root });
  const second = openssl.authority("Second", { by: root, isRsa: true });
  const bothRoots = readFileSync(join(tls, "ca.crt"), "utf8") + root.certificate;
  const install = (id: string, by: Issued, name = `${id}.locks.example`): Issued => {
    const leaf = openssl.leaf(`DNS:${name},IP:127.0.0.1`, { by });
    writeFileSync(join(tls, id, "node.crt"), by.certificate + leaf.certificate);
    writeFileSync(join(tls, id, "node.key"), leaf.key);
    return leaf;
  };
  const trust = async (roots: string): Promise<void> => {
    for (const folder of ["", "n1", "n2", "n3"]) writeFileSync(join(tls, folder, "ca.crt"), roots);
    for (const node of cluster.nodes) await secured.reload(node);
  };
  await secured.start();
  const token = readFileSync(join(tls, "admin.token"), "utf8");
  const client = createHoldfast({ endpoints: secured.urls, ca: bothRoots, token, ttlMs: 60_000 });
  const held = await client.lock("held");
  const load = { rounds: 0, isRunning: true };
  const loading = (async (): Promise<void> => {
    while (load.isRunning) await client.withLock("busy", () => load.rounds++);
  })();

  secured.configure({ memberIdentity: "dns:{id}.locks.example" });
  expect(await secured.admin("cert", "--config", cluster.configPath, "--external")).toContain(
    "DNS:n2.locks.example",
  );
  await trust(bothRoots);
  for (const by of [first, first, second]) {
    for (const node of cluster.nodes) {
      const leaf = install(node.id, by);
      await secured.reload(node);
      expect(await serialServedBy(node, root)).toBe(new X509Certificate(leaf.certificate).serialNumber);
      const { rounds } = load;
      await until(() => load.rounds > rounds + 10);
    }
    await trust(root.certificate);
  }
  await secured.leader();
  load.isRunning = false;
  await loading;

  expect(held.signal.aborted).toBe(false);
  await secured.admin("check", held.sequencer);
  await client.close();
  expect(await secured.admin("config", "check", cluster.configPath)).not.toContain("warning");
  for (const { logPath } of cluster.nodes) expect(readFileSync(logPath, "utf8")).not.toContain("tls-ends");

  const n3 = cluster.node("n3");
  await n3.stop();
  for (const name of ["*.locks.example", "n3.billing.example"]) {
    install("n3", second, name);
    n3.start();
    expect((await n3.exit).code).toBe(78);
  }
  // A node whose own cluster file accepts that name still fails at its peers.
  n3.start({ environment: { HOLDFAST_SECURITY_MEMBER_IDENTITY: "dns:{id}.billing.example" } });
  await until(() => cluster.node("n1").stderr.includes("does not identify exactly one cluster member"));
});

async function serialServedBy({ url }: ClusterNode, root: Issued): Promise<string> {
  const socket = connect({ host: "127.0.0.1", port: Number(new URL(url).port), ca: root.certificate });
  await once(socket, "secureConnect");
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}
