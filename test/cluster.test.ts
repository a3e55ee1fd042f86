/** The real cluster of `npm test`: three server processes and the built CLI. test/e2e has the details. */
import { afterAll, beforeAll, expect, it } from "vitest";
import { endAll, type RunningProcess, start } from "./cli/process.ts";
import { bodyOf, Cluster, holdfast } from "./support/cluster.ts";
import { until } from "./support/wait.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start();
});

afterAll(async () => {
  await endAll();
  await cluster.destroy();
});

/** Starts a run whose command prints its fencing token, and exits when its stdin is closed. */
function startRun(): RunningProcess {
  const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join() };
  return start(["run", "nightly", "--", "sh", "-c", "echo $HOLDFAST_FENCE; cat"], { environment });
}

it("a run keeps its lock when the leader is killed, and then hands it to the waiting run", async () => {
  const holder = startRun();
  const fence = Number(await holder.waitForOutput("stdout", /\n/));
  const waiter = startRun();
  const leader = await cluster.leader();
  await until(async () => (await bodyOf(`${leader.url}/v1/locks/nightly`))?.["queueLength"] === 1);

  await leader.kill();
  const successor = await cluster.leader();

  expect(await bodyOf(`${successor.url}/v1/locks/nightly`)).toMatchObject({
    holders: [{ fence }],
    queueLength: 1,
  });
  expect(await holdfast(["run", "nightly", "-n", "--", "true"], cluster.urls)).toMatchObject({ code: 75 });
  expect(waiter.stdout()).toBe("");

  holder.child.stdin?.end();
  expect(await holder.ended).toMatchObject({ code: 0 });
  expect(Number(await waiter.waitForOutput("stdout", /\n/))).toBeGreaterThan(fence);
  waiter.child.stdin?.end();
  expect(await waiter.ended).toMatchObject({ code: 0 });
});
