/** Each feature means the same in every client. */
import { expect } from "vitest";
import { succeeded } from "../driver.ts";
import type { Scenario } from "../scene.ts";

export const features: readonly Scenario[] = [
  {
    title: "fails a try-lock and a timed wait on a held lock, and leaves the queue",
    async run(scene) {
      const { client } = await scene.client();
      await scene.operator.compete(scene.name("a"));

      // Go's wait is a context deadline. If it ends before a node responds, the client cannot know of the holder.
      for (const waitMs of [0, 3_000])
        expect((await client.request(scene.name("a"), { waitMs }).reply).error).toBe("not-acquired");

      await scene.until("an empty queue", async () => {
        return (await scene.operator.lock(scene.name("a"))).queueLength === 0;
      });
    },
  },
  {
    title: "shares a lock among readers, and excludes a writer",
    needs: ["shared"],
    async run(scene) {
      const { client } = await scene.client();
      const resources = [{ lock: scene.name("a"), mode: "shared" }];

      for (let i = 0; i < 2; i++) await client.call("acquire", { resources });

      expect((await scene.operator.lock(scene.name("a"))).holders).toHaveLength(2);
      expect((await client.request(scene.name("a"), { waitMs: 0 }).reply).error).toBe("not-acquired");
    },
  },
  {
    title: "acquires permits up to a semaphore's capacity",
    needs: ["permits"],
    async run(scene) {
      const { client } = await scene.client();
      const request = (permits: number) =>
        client.send("acquire", {
          resources: [{ semaphore: scene.name("s"), permits, capacity: 3 }],
          waitMs: 0,
        });
      const two = await succeeded(request(2));

      expect((await request(2).reply).error).toBe("not-acquired");
      await succeeded(request(1));
      await client.release(two);
      await succeeded(request(2));
    },
  },
  {
    title: "gives each permit a distinct slot",
    needs: ["slots"],
    async run(scene) {
      const { client } = await scene.client();
      const resources = [{ semaphore: scene.name("s"), permits: 2, capacity: 4, slots: true }];

      const holds = [
        await client.call("acquire", { resources }),
        await client.call("acquire", { resources }),
      ];

      expect(holds.flatMap(({ slots }) => slots)).toEqual([0, 1, 2, 3]);
    },
  },
  {
    title: "holds none of several locks until it is granted all of them",
    needs: ["several"],
    async run(scene) {
      const { client } = await scene.client();
      const [a, b] = [scene.name("a"), scene.name("b")];
      const rival = await scene.operator.compete(b);
      const call = client.send("acquire", { resources: [{ lock: a }, { lock: b }] });
      await scene.untilQueued(b);
      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([b]);

      await rival.release();

      const { fence } = await succeeded(call);
      for (const name of [a, b]) expect((await scene.operator.holderOf(name)).fence).toBe(fence);
    },
  },
  {
    title: "passes a note to the next holder unchanged",
    needs: ["notes"],
    async run(scene) {
      const { client } = await scene.client();
      const note = 'row 5,000: "naïve" \\ 🔒';
      const first = await client.lock(scene.name("a"));

      await client.call("write", { hold: first.id, note });
      await client.release(first);

      expect((await scene.operator.lock(scene.name("a"))).note).toBe(note);
      expect((await client.lock(scene.name("a")))["note"]).toBe(note);
    },
  },
  {
    title: "runs a job once per key, even if it is started twice at the same time",
    needs: ["once"],
    async run(scene) {
      const { client } = await scene.client();
      const ran = async (key: string) => (await client.call("once", { name: scene.name("job"), key }))["ran"];

      expect((await Promise.all([ran("monday"), ran("monday")])).sort()).toEqual([false, true]);
      expect([await ran("tuesday"), await ran("monday")]).toEqual([true, false]);
    },
  },
  {
    title: "keeps a checkpoint in the note apart from the keys of its jobs",
    needs: ["once"],
    async run(scene) {
      const name = scene.name("job");
      const failed = await scene.operator.compete(name);
      const { sessionId, claimId } = failed;
      await scene.operator.request("POST", `claims/${claimId}:note`, { sessionId, note: "monday" });
      await failed.release();
      const { client } = await scene.client();
      const ran = async (key: string) => (await client.call("once", { name, key }))["ran"];

      expect([await ran("monday"), await ran("monday"), await ran("tuesday")]).toEqual([true, false, true]);

      expect((await scene.operator.lock(name)).note).toBe("monday");
    },
  },
  {
    title: "shares a hold with another process of the same named holder, beyond its own release",
    needs: ["named"],
    async run(scene) {
      const as = scene.name("release 42");
      const [{ client: one }, { client: other }] = await Promise.all([
        scene.client({ as }),
        scene.client({ as }),
      ]);
      const first = await one.lock(scene.name("a"));

      await one.release(first);

      expect((await other.lock(scene.name("a"), { waitMs: 0 }))["fence"]).toBe(first["fence"]);
    },
  },
  {
    title: "elects one leader at a time, and reports each to an observer",
    needs: ["elections"],
    async run(scene) {
      const { client } = await scene.client();
      const name = scene.name("service");
      const first = await client.call("elect", { name, value: "one" });
      const second = client.send("elect", { name, value: "two" });
      const observer = client.send("observe", { name });
      const leaders = () => client.eventsOf(observer).flatMap(({ value }) => value ?? []);
      await scene.untilQueued(name);
      await scene.until("the first leader", () => leaders().length > 0);

      await client.release(first);

      expect((await succeeded(second))["fence"]).toBeGreaterThan(first["fence"] as number);
      await scene.until("the second leader", () => leaders().length > 1);
      expect(leaders()).toEqual(["one", "two"]);
    },
  },
  {
    title: "delivers every change once and in order, across a broken connection",
    needs: ["changes"],
    async run(scene) {
      const { client, proxy } = await scene.client();
      const watcher = client.send("changes", { prefix: scene.prefix });
      const states = () => client.eventsOf(watcher).flatMap(({ state }) => (state === "missed" ? [] : state));
      const rival = await scene.operator.compete(scene.name("a"));
      await scene.until("the first change", () => states().length > 0);

      const dropped = proxy.dropResponse(/"state":"ended"/);
      await rival.release();
      await dropped;
      await scene.operator.compete(scene.name("a"));

      await scene.until("three changes", () => states().length >= 3);
      expect(states()).toEqual(["held", "ended", "held"]);
    },
  },
];
