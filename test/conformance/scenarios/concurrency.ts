/** Many callers of one client. A driver runs every request on its own thread or task. */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { type Call, succeeded } from "../driver.ts";
import type { Scenario } from "../scene.ts";

export const concurrency: readonly Scenario[] = [
  {
    title: "serves 1,000 waiters with a few threads and connections",
    needs: ["crowd", "shared"],
    async run(scene) {
      const { client, proxy } = await scene.client();
      const name = scene.name("a");
      const unrelated = await client.lock(scene.name("unrelated"));
      const rival = await scene.operator.compete(name);

      const resources = [{ lock: name, mode: "shared" }];
      const waits = Array.from({ length: 1_000 }, () => client.send("acquire", { resources }));
      await scene.untilQueued(name, waits.length);

      expect(proxy.connections).toBeLessThan(100);
      if (process.platform === "linux") expect(client.threads).toBeLessThan(100);
      await rival.release();
      const holds = await Promise.all(waits.map(succeeded));
      expect(new Set(holds.map(({ fence }) => fence)).size).toBe(waits.length);
      expect(await client.holds(unrelated)).toBe(true);
    },
  },
  {
    title: "excludes its own callers from each other, and lets another caller release a hold",
    async run(scene) {
      const { client } = await scene.client();
      const first = await client.lock(scene.name("a"));
      const second = client.request(scene.name("a"));
      await scene.untilQueued(scene.name("a"));

      await client.release(first);

      expect((await succeeded(second))["fence"]).toBeGreaterThan(first["fence"] as number);
    },
  },
  {
    title: "leaves nothing held or queued, whenever an acquire is cancelled",
    needs: ["cancel"],
    async run(scene) {
      const { operator } = scene;
      const { client, proxy } = await scene.client();
      await client.lock(scene.name("keeps the session open"));
      await operator.compete(scene.name("busy"));
      proxy.responseDelayMs = 10;

      const cancel = async (call: Call, afterMs: number): Promise<void> => {
        await pause(afterMs);
        await client.call("cancel", { hold: call.id });
        const { error } = await call.reply;
        if (error === undefined) await client.release(call);
        else expect(error).toBe("cancelled");
      };
      for (let afterMs = 0; afterMs < 40; afterMs += 2) {
        const names = [scene.name(`free/${afterMs}`), scene.name("busy")];
        await Promise.all(names.map((name) => cancel(client.request(name), afterMs)));
      }

      await scene.until("the release of all cancelled claims", async () => {
        const held = await operator.heldUnder(scene.name("free/"));
        return held.length + (await operator.lock(scene.name("busy"))).queueLength === 0;
      });
    },
  },
  {
    title: "rejects one of two nested acquisitions in opposite order as a deadlock",
    needs: ["deadlock"],
    async run(scene) {
      const [a, b] = [scene.name("a"), scene.name("b")];
      const nest = async (outer: string, inner: string) => {
        const { client } = await scene.client();
        const call = client.send("nest", { outer, inner });
        await scene.until("the outer lock", () => client.eventsOf(call).length > 0);
        return { client, call };
      };
      const both = await Promise.all([nest(a, b), nest(b, a)]);

      for (const { client, call } of both) await client.call("resume", { hold: call.id });

      const replies = await Promise.all(both.map(({ call }) => call.reply));
      expect(replies.map(({ error = "success" }) => error).sort()).toEqual(["deadlock", "success"]);
    },
  },
];
