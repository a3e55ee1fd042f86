/** Whatever state a node accepts must fit into its memory budget, together with its snapshot process. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse, stringify } from "yaml";
import { Cluster, holdfast } from "../support/cluster.ts";

it("a node that is full at 1 GiB can be backed up, before and after a restart", async () => {
  const cluster = await Cluster.start({
    size: 1,
    edit: (yaml) => stringify({ ...parse(yaml), node: { memoryBytes: 2 ** 30 } }),
  });
  onTestFinished(() => cluster.destroy());
  const node = cluster.node("n1");
  const post = async (path: string, body: object): Promise<string> => {
    const request = {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    };
    return (await fetch(cluster.urls[0] + path, request)).text();
  };
  const backUp = () =>
    holdfast(["cluster", "backup", join(cluster.directory, "full"), "--force"], cluster.urls);
  let response = "";
  while (!response.includes('"reason":"claims"')) {
    const sessionId = randomUUID();
    response = await post("/v1/sessions", { sessionId, ttlMs: 3_600_000 });
    const operations = Array.from({ length: 250 }, () => randomUUID()).map((id) => ({
      op: "acquire",
      sessionId,
      claimId: id,
      lock: `orders/${id}`,
      metadata: { job: id.padEnd(60, "x") },
    }));
    response += await post("/v1/batch", { operations });
  }

  expect(await backUp()).toMatchObject({ code: 0 });
  await node.kill();
  node.start();
  await cluster.ready(node);

  expect(await backUp()).toMatchObject({ code: 0 });
});
