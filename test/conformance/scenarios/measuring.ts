/** The events from which an application computes its error rates. */
import { expect } from "vitest";
import type { Driver } from "../driver.ts";
import { type Scenario, type Scene, shortTtlMs } from "../scene.ts";

/** Waits for as many calls as expected, and compares their names and outcomes. */
async function expectCalls(scene: Scene, client: Driver, expected: readonly string[]): Promise<void> {
  const calls = () =>
    client.events
      .filter(({ event, name }) => event === "call" && String(name).startsWith(scene.prefix))
      .map(({ name, outcome }) => `${String(name).slice(scene.prefix.length)} ${outcome}`);
  await scene.until(`${expected.length} calls`, () => calls().length >= expected.length);
  expect(calls().sort()).toEqual(expected.toSorted());
}

export const measuring: readonly Scenario[] = [
  {
    title: "measures an invalid schedule as rejected",
    needs: ["measure", "outcomes"],
    async run(scene) {
      const { client } = await scene.client();

      await client.send("work", { name: scene.name("never"), via: "once", schedule: "0 0 31 2 *" }).reply;

      await expectCalls(scene, client, ["never rejected"]);
    },
  },
  {
    title: "measures each finished call once, with its outcome",
    needs: ["measure"],
    async run(scene) {
      const { client } = await scene.client();
      await client.release(await client.lock(scene.name("free")));
      await scene.operator.compete(scene.name("taken"));
      await client.request(scene.name("taken"), { waitMs: 0 }).reply;
      const wait = client.request(scene.name("taken"));
      await scene.untilQueued(scene.name("taken"));
      await client.call("cancel", { hold: wait.id });
      await client.request(scene.name("invalid"), { maxHoldMs: 1e12 }).reply;
      for (const options of [{ via: "elect" }, { via: "once", fails: true }, { via: "once" }]) {
        const call = client.send("work", { name: scene.name(options.via), ...options });
        await scene.untilEvent(client, call, "working");
        await client.call("resume", { hold: call.id });
        await call.reply;
      }
      await client.call("once", { name: scene.name("once"), key: "k" });
      await client.send("work", {
        name: scene.name("short"),
        via: "lock",
        maxHoldMs: 1_000,
        failsOnSignal: true,
      }).reply;
      await client.call("close");
      await client.request(scene.name("late")).reply;

      await expectCalls(scene, client, [
        "free acquired",
        "taken not-acquired",
        "taken cancelled",
        "invalid rejected",
        "once failed",
        "once succeeded",
        "once skipped",
        "short lost",
        "late closed",
      ]);
      expect(client.events.filter(({ event }) => event === "state")).toEqual([]);
    },
  },
  {
    title: "measures a call to an unreachable cluster, and does not suggest a development cluster",
    needs: ["measure"],
    async run(scene) {
      const { client, proxy } = await scene.client({ timeoutMs: 1_000 });
      proxy.close();

      const { message } = await client.request(scene.name("a")).reply;

      expect(message).not.toContain("holdfast dev");
      await expectCalls(scene, client, ["a unavailable"]);
    },
  },
  {
    title: "measures its session: jeopardy, recovery and loss",
    needs: ["measure"],
    async run(scene) {
      const { client, proxy } = await scene.client({ ttlMs: 2 * shortTtlMs });
      const untilState = (state: string) =>
        scene.until(
          state,
          () => client.events.findLast(({ event }) => event === "state")?.["state"] === state,
        );
      const hold = await client.lock(scene.name("a"));

      proxy.respondItself({ status: "502 Bad Gateway" });
      await untilState("jeopardy");
      proxy.respondItself(undefined);
      await untilState("healthy");
      expect(await client.holds(hold)).toBe(true);
      proxy.partition();
      await untilState("lost");
    },
  },
];
