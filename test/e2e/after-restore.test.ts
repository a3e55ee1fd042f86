/** The commands that a restore prints put the new cluster right. */
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { openFrames } from "../server/frontend/frame-client.ts";
import { Cluster, holdfast } from "../support/cluster.ts";
import { argumentsOf } from "../support/manual.ts";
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
  await until(
    async () =>
      (await request("POST", "/v1/claims/c:start-job", { sessionId, overdueAfterMs: 3_600_000 })).status ===
      200,
  );
  await cli("cluster", "settings", "set", "tombstones", "0");
  await cli("cluster", "backup", file);
  await node.stop();

  const restore = ["cluster", "restore", file, "--config", cluster.configPath, "--id", "n1", "--data"];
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
