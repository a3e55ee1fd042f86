/** Closing a client, or exiting, neither hands a lock over too early nor leaves one behind. */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { type Scenario, type Scene, shortTtlMs } from "../scene.ts";

/** Fails if a rival gets the lock within a second. Returns the rival, which is still waiting. */
async function expectStillHeld({ operator }: Scene, name: string) {
  const rival = await operator.compete(name);
  await pause(1_000);
  expect((await operator.holderOf(name)).label, "two holders").not.toBe("rival");
  return rival;
}

export const shutdown: readonly Scenario[] = [
  {
    title: "signals its running functions when it is closed, and keeps their locks until they return",
    needs: ["callbacks"],
    async run(scene) {
      const { client } = await scene.client();
      const forms = ["lock", "once", "elect"];
      const calls = forms.map((via) => client.send("work", { name: scene.name(via), via }));
      for (const call of calls) await scene.untilEvent(client, call, "working");

      const closed = client.call("close");

      for (const call of calls) await scene.untilEvent(client, call, "signaled");
      const rivals = await Promise.all(forms.map((via) => expectStillHeld(scene, scene.name(via))));
      for (const { id } of calls) await client.call("resume", { hold: id });
      await closed;
      for (const rival of rivals) await rival.granted();
    },
  },
  {
    title: "leaves its session to expire, and its queues, if a function does not return after a close",
    needs: ["callbacks"],
    async run(scene) {
      const { client } = await scene.client({ ttlMs: 3 * shortTtlMs });
      const [name, awaited] = [scene.name("a"), scene.name("awaited")];
      await scene.untilEvent(client, client.send("work", { name, via: "lock" }), "working");
      await scene.operator.compete(awaited);
      client.request(awaited);
      await scene.untilQueued(awaited);

      await client.call("close");

      expect((await scene.operator.lock(awaited)).queueLength).toBe(0);
      await (await expectStillHeld(scene, name)).granted();
    },
  },
  {
    title: "can be closed by its own function, and releases the lock when that returns",
    needs: ["callbacks"],
    async run(scene) {
      const { client } = await scene.client();
      const call = client.send("work", { name: scene.name("a"), via: "once", closes: true });
      await scene.untilEvent(client, call, "working");

      const rival = await expectStillHeld(scene, scene.name("a"));
      await client.call("resume", { hold: call.id });

      await rival.granted();
    },
  },
  {
    title: "has left the queue when a call gives up, even if the process exits immediately",
    needs: ["callbacks"],
    async run(scene) {
      const { client } = await scene.client();
      await client.lock(scene.name("opens the session"));
      await scene.operator.compete(scene.name("a"));

      const { reply } = client.request(scene.name("a"), { deadlineMs: 3_000, exits: true });

      expect((await reply).error).toBe("exited");
      await scene.until(
        "an empty queue",
        async () => (await scene.operator.lock(scene.name("a"))).queueLength === 0,
      );
    },
  },
];
