/** Fills each memory limit, reads the operator's signal, and applies the remedy of "When memory fills" in sizing.md. */
import { expect, it, onTestFinished } from "vitest";
import { Cluster, holdfast } from "../support/cluster.ts";
import { openSession, overloadOf } from "../support/plain-api.ts";

const withMemory = (mebibytes: number) => ({
  environment: { HOLDFAST_NODE_MEMORY_BYTES: String(mebibytes * 2 ** 20) },
});

async function start(mebibytes: number, nodeOptions = "") {
  const cluster = await Cluster.create({ size: 1 });
  onTestFinished(() => cluster.destroy());
  const node = cluster.node("n1");
  node.start({ environment: { ...withMemory(mebibytes).environment, NODE_OPTIONS: nodeOptions } });
  await cluster.ready(node);
  const cli = async (line: string) => {
    const { code, stdout, stderr } = await holdfast(line.split(" "), cluster.urls);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const metrics = async () => (await fetch(`${node.url}/metrics`)).text();
  return { cluster, node, cli, metrics, session: await openSession(node.url) };
}

/** Repeats a batch until it gets a 503, and returns the reason. */
async function fill(batch: () => Promise<Parameters<typeof overloadOf>[0]>): Promise<string | undefined> {
  let reason: string | undefined;
  for (let i = 0; i < 200 && reason === undefined; i++) reason = overloadOf(await batch());
  return reason;
}

it("a node whose memory budget is full accepts work again with more memory", async () => {
  const { cluster, node, cli, session } = await start(64);
  await expect.poll(() => node.stderr).toMatch(/memory source=node.memoryBytes .* of 5.33 MiB/);
  expect(node.stderr).toContain("snapshots may not fit into 64 MiB");
  expect(await fill(() => session.acquire(250))).toBe("claims");
  expect(await cli("cluster status")).toMatch(
    /of 5.33 MiB \(100%\).*sessions 2 KiB.*64 MiB for the whole node.*up, memory-full/s,
  );

  await node.stop();
  node.start(withMemory(512));
  await cluster.ready(node);

  await expect.poll(() => node.stderr).toMatch(/the state uses [1-9][\d.]* MiB of 48 MiB/);
  await cli("run job -- true");
  expect(await cli("cluster status")).not.toContain("memory-full");
});

it("a node forgets the ended claims with free-form IDs that do not fit", async () => {
  const { cli, session, metrics } = await start(64);
  await cli("cluster settings set rememberedClaimsPerSession 50000");

  for (let i = 0; i < 40; i++)
    await session.acquire(250, (id) => ({ lock: "busy", claimId: `${id}x`, owner: id }));

  const share = async () =>
    Number(/state_bytes{kind="ended-claims"} (\d+)/.exec(await metrics())?.[1]) / 2 ** 20 / 5.33;
  await expect.poll(share).toBeLessThan(1);
  expect(await share()).toBeGreaterThan(0.8);
  expect(await cli("cluster status")).not.toContain("memory-");
  await cli("run job -- true");
});

it("a node that is full of metadata accepts more once the session that holds it is killed", async () => {
  const { node, cli, session } = await start(1_024, "--max-old-space-size=128 --max-semi-space-size=4");
  const wordy = () => ({ metadata: { text: "x".repeat(4_000) } });
  expect(await fill(() => session.acquire(50, wordy))).toBe("notes");
  const status = await cli("cluster status");
  const [, length, max] = /(\d+) of (\d+) characters/.exec(status) ?? [];
  expect(Number(length) / Number(max)).toBeCloseTo(1);
  expect(status).toMatch(/heap limit.*memory-full/s);

  await cli(`session kill ${session.sessionRef} --reason leak --holder-is-gone`);

  expect(await (await openSession(node.url)).acquire(1, wordy)).toMatchObject([{ body: { state: "held" } }]);
});
