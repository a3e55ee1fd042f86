/** A restore or a rollback of the disks revives nothing unsafe, and the printed commands put the cluster right. */
import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { readIdentity } from "../../src/server/storage/identity.ts";
import { openFrames } from "../server/frontend/frame-client.ts";
import { Cluster, holdfast, statusOf } from "../support/cluster.ts";
import { argumentsOf } from "../support/manual.ts";
import { SecuredCluster } from "../support/secured-cluster.ts";
import { until } from "../support/wait.ts";

it.each(["ann's $job", "-x"])("the printed commands free job %s without faking a success", async (lock) => {
  const cluster = await Cluster.start({ size: 1, inProcess: true });
  onTestFinished(() => cluster.destroy());
  const node = cluster.node("n1");
  const cli = (...args: readonly string[]) => holdfast(args, cluster.urls);
  const [file, data] = [join(cluster.directory, "saved"), join(cluster.directory, "restored")];
  const sessionId = "the-session-of-a-job";
  const { request } = await openFrames(node.url);
  await request("POST", "/v1/sessions", { sessionId, ttlMs: 86_400_000, lockDelayMs: 0 });
  await request("POST", "/v1/claims", { sessionId, claimId: "c", lock });
  await request("POST", "/v1/claims/c:start-attempt", {
    sessionId,
    attemptId: "attempt-1",
    overdueAfterMs: 3_600_000,
  });
  await cli("cluster", "settings", "set", "tombstones", "0");
  await cli("cluster", "backup", file);
  await node.stop();

  const restore = [
    "cluster",
    "restore",
    file,
    "--config",
    cluster.configPath,
    "--id",
    "n1",
    "--holders-are-gone",
    "--data",
  ];
  const commands = (await cli(...restore, data)).stdout.match(/(?<=^ {2})holdfast (revoke|why) .*/gm) ?? [];
  expect(JSON.parse((await cli(...restore, `${data}-json`, "-o", "json")).stdout)).toMatchObject({
    blocked: { count: 1, items: [{ names: [lock], command: commands[0] }] },
    jobs: { count: 1, items: [{ name: lock, command: commands[1] }] },
  });
  node.start({ data });
  await cluster.leader();
  expect([(await cli("try", "--", lock)).code, (await cli("jobs", "--check")).code]).toEqual([75, 1]);
  const [revoke = "", why = ""] = commands;
  expect(await cli(...argumentsOf(revoke))).toMatchObject({ code: 0 });
  expect((await cli(...argumentsOf(why))).stdout).toContain(lock);

  expect([(await cli("try", "--", lock)).code, (await cli("jobs", "--check")).code]).toEqual([0, 1]);
});

it("a restored cluster waits for the leases that its backup lacks", async () => {
  const cluster = await Cluster.start({ size: 1, inProcess: true });
  onTestFinished(() => cluster.destroy());
  const node = cluster.node("n1");
  const waitMsAfter = async (name: string): Promise<number | undefined> => {
    const [file, data] = [join(cluster.directory, `${name}.backup`), join(cluster.directory, name)];
    await holdfast(["cluster", "backup", file], cluster.urls);
    await holdfast(
      ["cluster", "restore", file, "--config", cluster.configPath, "--id", "n1", "--data", data],
      [],
    );
    return readIdentity(data)?.restoreWaitMs;
  };
  expect(await waitMsAfter("default")).toBe(125_000);
  await holdfast(["cluster", "settings", "set", "lockDelayMs", "7s"], cluster.urls);
  expect(await waitMsAfter("delayed")).toBe(127_000);
  await holdfast(["cluster", "settings", "set", "defaultTtlMs", "10m"], cluster.urls);
  expect(await waitMsAfter("longer")).toBe(607_000);
  await node.stop();

  node.start({ data: join(cluster.directory, "default") });

  await until(() => node.stderr.includes("waiting 125 s"));
  expect([await statusOf(`${node.url}/livez`), await statusOf(`${node.url}/readyz`)]).toEqual([200, 503]);
});

it("fencing tokens keep increasing after all nodes return to earlier copies of their disks", async () => {
  const cluster = await Cluster.start({ inProcess: true });
  onTestFinished(() => cluster.destroy());
  const nextFence = async (name: string): Promise<number> =>
    JSON.parse((await holdfast(["acquire", name, "--ttl", "1m", "-o", "json"], cluster.urls)).stdout).fence;
  const restart = async (change: (path: string) => void): Promise<void> => {
    await Promise.all(cluster.nodes.map((node) => node.stop()));
    for (const { dataPath } of cluster.nodes) change(dataPath);
    for (const node of cluster.nodes) node.start();
    await cluster.leader();
  };
  await nextFence("first");
  await restart((path) => cpSync(path, `${path}.copy`, { recursive: true }));
  await nextFence("second");
  const highest = await nextFence("third");

  await restart((path) => {
    rmSync(path, { recursive: true });
    renameSync(`${path}.copy`, path);
  });

  expect(await nextFence("fourth")).toBeGreaterThan(highest);
});

it("a restore revives the backup's access tokens only if asked to", async () => {
  const secured = await SecuredCluster.create(1);
  const { cluster } = secured;
  onTestFinished(() => cluster.destroy());
  const node = cluster.node("n1");
  const [file, token] = [join(cluster.directory, "saved"), join(cluster.directory, "leaked.token")];
  await secured.start();
  await secured.admin("token", "set", "ci", "acquire:*", "--to", token);
  await secured.admin("cluster", "backup", file);
  const restore = async (...choice: readonly string[]): Promise<number | null> => {
    await node.stop();
    const data = join(cluster.directory, `restored${choice.join("")}`);
    const target = ["--config", cluster.configPath, "--id", "n1", "--data", data, "--holders-are-gone"];
    const { code } = await holdfast(["cluster", "restore", file, ...target, ...choice], []);
    if (code !== 0) return code;
    node.start({ data });
    await secured.leader();
    return code;
  };
  const acquire = async () => (await secured.run(token, "run", "a", "--", "true")).code;

  expect(await restore()).toBe(64);
  expect([await restore("--tokens", "keep"), await acquire()]).toEqual([0, 0]);
  expect([await restore("--tokens", "expire"), await acquire()]).toEqual([0, 77]);
  await secured.admin("token", "set", "ci", "--expires", "0");
  expect(await acquire()).toBe(0);
});
