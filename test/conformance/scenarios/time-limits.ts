/** Wait limits and deadlines, while the cluster is silent and after it has been. */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import type { Driver } from "../driver.ts";
import type { Scenario, Scene } from "../scene.ts";

/** Starts calls for free locks at a steady rate. Returns a function that says whether the last 40 were all granted. */
function callSteadily(scene: Scene, client: Driver, perSecond: number, deadlineMs: number): () => boolean {
  let [started, streak] = [0, 0];
  const timer = setInterval(async () => {
    const reply = await client.request(scene.name(`${started++}`), { deadlineMs }).reply;
    streak = reply.error === undefined ? streak + 1 : 0;
    if (reply.error === undefined) client.send("release", { hold: reply.id });
  }, 1_000 / perSecond);
  scene.defer(() => clearInterval(timer));
  return () => streak >= 40;
}

/** Each response takes more than half of the callers' time limit. */
function recoversAfterPause(responseMs: number, deadlineMs: number, perSecond: number): Scenario {
  return {
    title: `completes its calls again after a pause, if responses take ${responseMs} ms of a limit of ${deadlineMs} ms`,
    needs: ["crowd", "cancel"],
    isCostly: true,
    timeoutMs: 90_000,
    async run(scene) {
      const { client, proxy } = await scene.client();
      await scene.warmUp(client);
      proxy.responseDelayMs = responseMs;
      const isCompleting = callSteadily(scene, client, perSecond, deadlineMs);
      await scene.until("steady grants", isCompleting);

      proxy.partition();
      await pause(4_000);
      await scene.until("failed calls", () => !isCompleting());
      proxy.heal();

      await scene.until("steady grants after the pause", isCompleting);
    },
  };
}

export const timeLimits: readonly Scenario[] = [
  {
    title: "ends a limited wait while the cluster is silent, long before its timeout",
    needs: ["crowd"],
    async run(scene) {
      // The timeout outlasts the scenario.
      const { client, proxy } = await scene.client({ timeoutMs: 600_000 });
      await scene.warmUp(client);

      proxy.partition();

      expect((await client.request(scene.name("a"), { waitMs: 500 }).reply).error).toBe("other");
    },
  },
  recoversAfterPause(300, 550, 80),
  recoversAfterPause(1_200, 2_000, 50),
];
