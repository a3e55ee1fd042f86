/** What a client can find out about locks, without acquiring them. */
import { expect } from "vitest";
import { type Scenario, shortTtlMs } from "../scene.ts";

export const inspection: readonly Scenario[] = [
  {
    title: "lists a lock's holders, and reports each wait that fails",
    needs: ["inspect"],
    async run(scene) {
      const { client } = await scene.client();
      const name = scene.name("a");
      const failures = () =>
        client.events.filter((one) => one.event === "wait-failed" && one["name"] === name);
      expect((await client.call("holders", { name }))["labels"]).toEqual([]);
      await client.lock(scene.name("opens the session"));
      await scene.operator.compete(name);
      expect((await client.call("holders", { name }))["labels"]).toEqual(["rival"]);

      for (const waitMs of [0, 3_000])
        expect((await client.request(name, { waitMs }).reply).error).toBe("not-acquired");
      await client.request(name, { deadlineMs: 3_000 }).reply;

      await scene.until("two failed waits", () => failures().length >= 2);
      expect(failures()).toHaveLength(2);
    },
  },
  {
    title: "sets a capacity that overrides its claims', reads the use, and lists more than 100 holders",
    needs: ["inspect"],
    async run(scene) {
      const { client } = await scene.client();
      const name = scene.name("pool");
      const resources = [{ semaphore: name, permits: 1, capacity: 2 }];
      expect(await client.call("semaphore", { name })).not.toHaveProperty("capacity");

      await client.call("semaphore", { name, capacity: 150 });
      await Promise.all(Array.from({ length: 120 }, () => client.call("acquire", { resources })));
      const later = await scene.operator.request<{ revision: number }>(
        "PUT",
        `semaphores/${scene.prefix.slice(0, -1)}`,
        { capacity: 1 },
      );

      const status = { capacity: 150, held: 120, available: 30, waiting: 0, isSet: true };
      expect(await client.call("semaphore", { name })).toMatchObject(status);
      const holders = await client.call("holders", { name });
      expect(holders["labels"]).toHaveLength(120);
      expect(holders["revision"]).toBeGreaterThanOrEqual(later.revision);
      expect(await client.call("semaphore", { name, capacity: 0 })).toMatchObject({
        held: 120,
        available: 0,
      });
    },
  },
  {
    title: "shows a pending revoke to the holder",
    needs: ["inspect"],
    async run(scene) {
      const { client } = await scene.client({ ttlMs: 2 * shortTtlMs });
      const hold = await client.lock(scene.name("a"));
      const reason = async () => (await client.call("revocation", { hold: hold.id }))["reason"];
      expect(await reason()).toBeNull();

      const { claimId } = await scene.operator.holderOf(scene.name("a"));
      await scene.operator.request("POST", `claims/${claimId}:revoke`, {
        inMs: 60_000,
        reason: "maintenance",
      });

      await scene.until("the revoke", async () => (await reason()) === "maintenance");
      expect(await client.holds(hold)).toBe(true);
    },
  },
];
