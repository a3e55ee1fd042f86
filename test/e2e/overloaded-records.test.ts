/** A finished job is recorded through a follower while waiters fill the leader. */
import { expect, it, onTestFinished } from "vitest";
import { present } from "../../src/base/assert.ts";
import { endAll, start } from "../cli/process.ts";
import { openFrames } from "../server/frontend/frame-client.ts";
import { Cluster } from "../support/cluster.ts";
import { until } from "../support/wait.ts";

it("--once and --newer record their success while the leader rejects ordinary requests", async () => {
  const edit = (yaml: string): string =>
    yaml
      .replace("memoryBytes: 0", `memoryBytes: ${64 << 20}`)
      .replace(/redirectedClients: \d+/, "redirectedClients: 0");
  const cluster = await Cluster.start({ inProcess: true, edit });
  onTestFinished(() => endAll().then(() => cluster.destroy()));
  const leader = await cluster.leader();
  const follower = present(
    cluster.nodes.find((node) => node !== leader),
    "a follower",
  );
  const client = await openFrames(leader.url);
  await until(async () => (await client.request("DELETE", "/v1/jobs/none")).status === 200);
  const jobs = ["once", "newer"].map((name) =>
    start(["run", name, `--${name}`, "7", "--endpoint", follower.url, "--", "sh", "-c", "echo up; cat"]),
  );
  for (const job of jobs) await job.waitForOutput("stdout", /up/);
  const sessionId = "the-session-of-the-waiters";
  await client.request("POST", "/v1/sessions", { sessionId, ttlMs: 600_000 });
  for (const claimId of ["holder", "waiter"])
    await client.request("POST", "/v1/claims", {
      sessionId,
      claimId,
      lock: "busy",
      waitMs: 600_000,
      pollMs: 0,
    });
  const readStatus = async () => (await client.request("GET", "/v1/locks/busy")).status;
  for (let n = 0; (await readStatus()) === 200; )
    client.send(Array.from({ length: 50 }, () => ({ n: n++, method: "GET", path: "/v1/claims/waiter" })));

  for (const job of jobs) job.child.stdin?.end();

  expect(await Promise.all(jobs.map((job) => job.ended))).toMatchObject([{ code: 0 }, { code: 0 }]);
  expect(await readStatus()).toBe(503);
});
