/** Runs a cluster of any build until the test ends. */
import { execFileSync } from "node:child_process";
import { onTestFinished } from "vitest";
import { parse, stringify } from "yaml";
import { Cluster } from "../../support/cluster.ts";

export async function startCluster(program: string): Promise<Cluster> {
  const cluster = await Cluster.create({
    // The example cluster file may have keys that the old release does not support.
    edit(yaml) {
      const { clusterName, members } = parse(yaml) as Readonly<Record<string, unknown>>;
      return stringify({ clusterName, members });
    },
    init: () => undefined,
  });
  onTestFinished(() => cluster.destroy());
  for (const node of cluster.nodes) {
    const options = ["--config", cluster.configPath, "--id", node.id, "--data", node.dataPath];
    execFileSync(process.execPath, [program, "init", ...options], { stdio: "pipe" });
    node.start({ program: [program] });
  }
  for (const node of cluster.nodes) await cluster.ready(node);
  return cluster;
}
