/** Unusual names and configurations either work or are rejected. They never select another lock or cluster. */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { type Scenario, startCluster } from "../scene.ts";

const nameBytesMax = 512;

export const input: readonly Scenario[] = [
  {
    title: "encodes names with spaces, URL syntax and the maximum length, and rejects longer ones",
    async run(scene) {
      const { client } = await scene.client();
      const names = [scene.name("a b?c#d%2F+e:acquire/ü🔒"), scene.prefix.padEnd(nameBytesMax, "x")];

      for (const name of names) await client.lock(name);

      expect((await client.request(scene.prefix.padEnd(nameBytesMax + 1, "x")).reply).error).toBe("other");
      expect(await scene.operator.heldUnder(scene.prefix)).toEqual(names);
    },
  },
  {
    title: "never treats a decomposed or padded spelling of a held name as a free lock",
    async run(scene) {
      const { client } = await scene.client();
      const name = scene.name("café");
      await scene.operator.compete(name);

      for (const spelling of [name.normalize("NFD"), `${name} `])
        expect((await client.request(spelling, { waitMs: 0 }).reply).error).toMatch(/^(not-acquired|other)$/);

      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([name]);
    },
  },
  {
    title: "rejects a name that is not valid Unicode instead of repairing it",
    needs: ["invalid"],
    async run(scene) {
      const { client } = await scene.client();

      expect((await client.request(scene.name("a"), { invalid: true }).reply).error).toBe("other");

      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([]);
    },
  },
  {
    title: "rejects a list of endpoints from two clusters",
    needs: ["failover"],
    async run(scene) {
      const other = await startCluster(1);
      scene.defer(() => other.destroy());
      const { client } = await scene.client({ nodeUrls: [...scene.cluster.urls, ...other.urls] });

      // A client need not delay its first acquire until every endpoint has responded.
      let locks = 0;
      await scene.until("the rejection", async () => {
        await pause(200);
        return (await client.request(scene.name(`${locks++}`)).reply).error === "other";
      });
    },
  },
];
