/** Dividing keys among workers. */
import { expect } from "vitest";
import type { Driver } from "../driver.ts";
import { type Scenario, shortTtlMs } from "../scene.ts";

const keys = ["a", "b", "c", "d", "e", "f/1"];

const keysWith = (client: Driver, name: string): string[] =>
  client.events.filter(({ event }) => event === name).map((each) => String(each["key"]));

/** Returns the keys whose callbacks have not been asked to stop. */
function workingKeys(client: Driver): string[] {
  const working = new Set<string>();
  for (const { event, key } of client.events)
    if (event === "working") working.add(String(key));
    else if (event === "signaled") working.delete(String(key));
  return [...working].sort();
}

export const divide: readonly Scenario[] = [
  {
    title:
      "divides keys evenly, releases a moved key only after its callback, and hands its keys over at a shutdown",
    needs: ["divide"],
    async run(scene) {
      const [{ client: first }, { client: second }] = await Promise.all([scene.client(), scene.client()]);
      const name = scene.name("queue");
      const staying = first.send("divide", { name, keys, lingers: true });
      await scene.until("all keys", () => workingKeys(first).length === 6);

      const leaving = second.send("divide", { name, keys });
      await scene.until("three moved keys", () => workingKeys(first).length === 3);
      const moved = keysWith(first, "signaled").sort();
      for (const key of moved) await scene.untilQueued(`${name}/keys/${key.replace("/", "~2F")}`);
      expect(keysWith(second, "working")).toEqual([]);
      await first.call("resume", { hold: staying.id });
      await scene.until("the successor's keys", () => workingKeys(second).length === 3);
      expect(workingKeys(second)).toEqual(moved);

      expect((await second.call("shutdown", { timeoutMs: 30_000 }))["drained"]).toBe(true);
      expect((await leaving.reply).error).toBeUndefined();
      await scene.until("all keys again", () => workingKeys(first).length === 6);
      expect(workingKeys(second)).toEqual([]);
      expect(keysWith(first, "signaled")).toHaveLength(3);
      expect([...keysWith(first, "failed"), ...keysWith(second, "failed")]).toEqual([]);
    },
  },
  {
    title: "reports a key's failed callback, starts it again, and ends its backoff when it is closed",
    needs: ["divide"],
    async run(scene) {
      const { client } = await scene.client();

      const call = client.send("divide", { name: scene.name("queue"), keys: ["a"], fails: true });

      await scene.until("three failures", () => keysWith(client, "failed").length >= 3);
      expect(keysWith(client, "working").length).toBeGreaterThanOrEqual(3);
      expect(new Set(keysWith(client, "failed"))).toEqual(new Set(["a"]));
      await client.call("close");
      expect((await call.reply).error).toBeUndefined();
    },
  },
  {
    title: "follows changes of the keys that it divides, and joins again after it has lost its session",
    needs: ["divide"],
    async run(scene) {
      const { client } = await scene.client({ ttlMs: shortTtlMs });
      const name = scene.name("queue");
      const call = client.send("divide", { name, keys: ["a", "b"] });
      await scene.until("two keys", () => workingKeys(client).length === 2);

      await client.call("set-keys", { hold: call.id, keys: ["b", "c"] });
      await scene.until("the new keys", () => workingKeys(client).join() === "b,c");
      expect(keysWith(client, "signaled")).toEqual(["a"]);

      const { sessionRef } = await scene.operator.holderOf(`${name}/workers`);
      await scene.operator.request("POST", `sessions/${sessionRef}:kill`, {
        reason: "test",
        holderIsGone: true,
      });
      await scene.until(
        "a restart",
        () => keysWith(client, "working").length >= 5 && workingKeys(client).join() === "b,c",
      );
      expect((await scene.operator.holderOf(`${name}/workers`)).sessionRef).not.toBe(sessionRef);
      expect(keysWith(client, "failed")).toEqual([]);
    },
  },
  {
    title: "fails to divide keys if the cluster rejects it as a worker",
    needs: ["divide"],
    async run(scene) {
      const { client } = await scene.client();
      await client.call("semaphore", { name: scene.name("queue/workers"), capacity: 1 });

      const reply = await client.send("divide", { name: scene.name("queue"), keys }).reply;

      expect(reply).toMatchObject({
        error: "other",
        message: expect.stringContaining("in use as a semaphore"),
      });
    },
  },
];
