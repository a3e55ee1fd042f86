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
