/** The state here is too large for a snapshot from memory, so this also covers the real snapshot process. */
import { expect, it, onTestFinished } from "vitest";
import { Cluster } from "../support/cluster.ts";
import { post as postTo } from "../support/plain-api.ts";

it("a node that is filled until it rejects claims takes a snapshot, and opens its state with less memory", async () => {
  const edit = (yaml: string) =>
    yaml
      .replace("memoryBytes: 0", `memoryBytes: ${400 << 20}`)
      .replace("claimsPerSession: 10000", "claimsPerSession: 100000");
  const cluster = await Cluster.start({ size: 1, edit });
  onTestFinished(() => cluster.destroy());
  const node = await cluster.leader();
  const post = (path: string, body?: object) => postTo(node.url, path, body);
  const sessionId = "a-session-that-fills-the-node";
  await post("sessions", { sessionId, ttlMs: 3_600_000 });
  const claim = (n: number) => ({
    sessionId,
    claimId: `c${n}`,
    lock: `l${n}`,
    owner: `o${n}`,
    maxHoldMs: 3_600_000,
  });

  let count = 0;
  for (let isFull = false; !isFull; ) {
    const operations = Array.from({ length: 250 }, () => ({ op: "acquire", ...claim(count++) }));
    const { results = [] } = (await post("batch", { operations })).body;
    isFull = results.some(({ body }) => body.reason === "claims");
    expect(count).toBeLessThan(40_000);
  }
  expect(count).toBeGreaterThan(15_000);
  expect(await post("cluster:snapshot")).toMatchObject({ status: 200 });

  await node.kill();
  node.start({ environment: { HOLDFAST_NODE_MEMORY_BYTES: String(64 << 20) } });
  await cluster.ready(node);

  expect(await post("claims", claim(count))).toMatchObject({ status: 503, body: { reason: "claims" } });
  expect(await post("claims", claim(0))).toMatchObject({ status: 200, body: { state: "held" } });
  expect(JSON.stringify(await post("cluster:snapshot"))).toContain("memory budget of 64 MiB");
});
