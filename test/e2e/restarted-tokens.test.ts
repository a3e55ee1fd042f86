import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { SecuredCluster } from "../support/secured-cluster.ts";
import { until } from "../support/wait.ts";

it("a restarted node does not call an access token unknown before it has caught up", async () => {
  const secured = await SecuredCluster.create();
  const { cluster } = secured;
  onTestFinished(() => cluster.destroy());
  await secured.start();
  const token = join(cluster.directory, "app.token");
  await secured.admin("token", "set", "app", "read:*", "--to", token);
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  // Without a quorum, it cannot learn that the token's entry is committed.
  cluster.node("n1").start();
  await until(() => cluster.node("n1").stderr.includes("listening"));

  const behind = await secured.run(token, "cluster", "members", "--timeout", "2s");
  cluster.node("n2").start();
  const caughtUp = await secured.run(token, "cluster", "members");

  expect(behind.code, behind.stderr).toBe(69);
  expect(caughtUp.code, caughtUp.stderr).toBe(0);
});
