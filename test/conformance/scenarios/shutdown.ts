/** Shutting down, closing or exiting neither hands a lock over too early nor leaves one behind. */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { type Call, type Driver, succeeded } from "../driver.ts";
import type { LockView } from "../operator.ts";
import { type Scenario, type Scene, shortTtlMs } from "../scene.ts";

/** Fails if a rival gets the lock within a second. Returns the rival, which is still waiting. */
async function expectStillHeld({ operator }: Scene, name: string) {
  const rival = await operator.compete(name);
  await pause(1_000);
  expect((await operator.holderOf(name)).label, "two holders").not.toBe("rival");
  return rival;
}

/** No scenario reaches this deadline. */
const longTimeout = { timeoutMs: 600_000 };

/** Starts a function under the lock that is named after `via`, and waits until it runs. */
async function startWork(scene: Scene, client: Driver, via: string, options: object = {}): Promise<Call> {
  const call = client.send("work", { name: scene.name(via), via, ...options });
  await scene.untilEvent(client, call, "working");
  return call;
}

function isRecorded({ operator, prefix }: Scene): Promise<boolean> {
  return operator.isDone(`${prefix}once`, "k");
}

export const shutdown: readonly Scenario[] = [
  {
    title: "keeps holds of every form valid during a shutdown, allows nested calls, and records a job",
    needs: ["shutdown"],
    async run(scene) {
      const { client, proxy } = await scene.client({ ttlMs: 2 * shortTtlMs });
      const open = await client.lock(scene.name("open"));
      const term = await startWork(scene, client, "elect");
      const calls = [
        await startWork(scene, client, "lock", { inner: scene.name("inner") }),
        await startWork(scene, client, "once"),
      ];

      const shutdowns = [client.send("shutdown", longTimeout), client.send("shutdown", longTimeout)];

      await scene.untilEvent(client, term, "signaled");
      await proxy.response(/"leaseMs"/);
      const names = ["open", "elect", "lock", "once"];
      const rivals = await Promise.all(names.map((name) => expectStillHeld(scene, scene.name(name))));
      expect(await client.holds(open)).toBe(true);
      for (const { id } of [term, ...calls]) await client.call("resume", { hold: id });
      for (const call of calls) await succeeded(call);
      for (const call of calls) expect(client.eventsOf(call)).toMatchObject([{ event: "working" }]);
      for (const rival of rivals.slice(1)) await rival.granted();
      expect(await rivals[3]?.isDone("k")).toBe(true);
      expect(await client.holds(open)).toBe(true);
      await client.release(open);
      for (const call of shutdowns) expect((await succeeded(call))["drained"]).toBe(true);
      await rivals[0]?.granted();
    },
  },
  {
    title: "ends its waits and campaigns at the start of a shutdown, and rejects new calls",
    needs: ["shutdown"],
    async run(scene) {
      const { client } = await scene.client();
      const [open, taken] = [await client.lock(scene.name("open")), scene.name("taken")];
      await scene.operator.compete(taken);
      const [wait, campaign] = [client.request(taken), client.send("work", { name: taken, via: "elect" })];
      await scene.untilQueued(taken, 2);

      const call = client.send("shutdown", longTimeout);

      expect((await wait.reply).error).toBe("other");
      await campaign.reply;
      await scene.until("an empty queue", async () => (await scene.operator.lock(taken)).queueLength === 0);
      expect((await client.request(scene.name("free")).reply).error).toBe("other");
      await client.release(open);
      expect((await succeeded(call))["drained"]).toBe(true);
      expect((await client.call("shutdown", longTimeout))["drained"]).toBe(true);
    },
  },
  {
    title: "signals its holders at the deadline of a shutdown, records no job, and lets its session expire",
    needs: ["shutdown"],
    async run(scene) {
      const { client } = await scene.client({ ttlMs: 3 * shortTtlMs });
      const open = await client.lock(scene.name("open"));
      const job = await startWork(scene, client, "once");

      expect((await client.call("shutdown", { timeoutMs: 300 }))["drained"]).toBe(false);

      await scene.untilEvent(client, open, "lost");
      await scene.untilEvent(client, job, "signaled");
      await client.call("resume", { hold: job.id });
      expect((await job.reply).error).toBeDefined();
      await (await expectStillHeld(scene, scene.name("open"))).granted();
      expect(await isRecorded(scene)).toBe(false);
    },
  },
  {
    title: "lets a leader's job finish during a shutdown, and stops other leaders at once",
    needs: ["shutdown"],
    async run(scene) {
      const { client } = await scene.client();
      const job = await startWork(scene, client, "once", { leads: scene.name("leader") });
      const other = await startWork(scene, client, "elect");

      const call = client.send("shutdown", longTimeout);

      await scene.untilEvent(client, other, "signaled");
      await expectStillHeld(scene, scene.name("leader"));
      for (const { id } of [job, other]) await client.call("resume", { hold: id });
      expect((await succeeded(call))["drained"]).toBe(true);
      expect(client.eventsOf(job)).toMatchObject([{ event: "working" }]);
      expect(await isRecorded(scene)).toBe(true);
    },
  },
  ...[false, true].map(
    (isLost): Scenario => ({
      title: `interrupts a leader's job ${isLost ? "whose term is lost during" : "halfway through"} a shutdown, and does not record it`,
      needs: ["interrupts"],
      async run(scene) {
        const { client } = await scene.client({ ttlMs: 2 * shortTtlMs });
        const job = await startWork(scene, client, "once", { leads: scene.name("leader") });
        const { claimId } = await scene.operator.holderOf(scene.name("leader"));

        const call = client.send("shutdown", isLost ? longTimeout : { timeoutMs: 12_000 });
        if (isLost) await scene.operator.request("POST", `claims/${claimId}:revoke`, { reason: "test" });

        await scene.untilEvent(client, job, "signaled");
        await client.call("resume", { hold: job.id });
        expect((await succeeded(call))["drained"]).toBe(true);
        expect(await isRecorded(scene)).toBe(false);
      },
    }),
  ),
  {
    title: "aborts a shutdown when it is closed",
    needs: ["shutdown"],
    async run(scene) {
      const { client } = await scene.client();
      const [work, term] = [await startWork(scene, client, "lock"), await startWork(scene, client, "elect")];
      const call = client.send("shutdown", longTimeout);
      await scene.untilEvent(client, term, "signaled");

      const closed = client.call("close");

      await scene.untilEvent(client, work, "signaled");
      for (const { id } of [work, term]) await client.call("resume", { hold: id });
      await closed;
      expect((await succeeded(call))["drained"]).toBe(false);
      await (await scene.operator.compete(scene.name("lock"))).granted();
    },
  },
  {
    title: "can be shut down by its own job, which is then recorded",
    needs: ["shutdown"],
    async run(scene) {
      const { client } = await scene.client();
      const job = await startWork(scene, client, "once", { shutsDown: true });

      const rival = await expectStillHeld(scene, scene.name("once"));
      await client.call("resume", { hold: job.id });

      await succeeded(job);
      expect(await rival.isDone("k")).toBe(true);
    },
  },
  {
    title: "campaigns again after a lost term, even if the aborted work fails with its own error",
    needs: ["shutdown"],
    async run(scene) {
      const { client } = await scene.client({ ttlMs: shortTtlMs });
      const campaign = await startWork(scene, client, "elect", { failsOnSignal: true });
      const { claimId } = await scene.operator.holderOf(scene.name("elect"));

      await scene.operator.request("POST", `claims/${claimId}:revoke`, { reason: "test" });

      const terms = () => client.eventsOf(campaign).filter(({ event }) => event === "working");
      const elected = scene.until("a second term", () => terms().length > 1);
      expect(await Promise.race([elected, campaign.reply]), "the campaign has ended").toBeUndefined();
    },
  },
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
  ...["close", "shutdown"].map(
    (op): Scenario => ({
      title: `keeps each unreleased hold after ${op === "close" ? "a close" : "a shutdown's deadline"}, until it is released`,
      needs: ["shutdown"],
      async run(scene) {
        const { client } = await scene.client();
        const [a, b, awaited] = [scene.name("a"), scene.name("b"), scene.name("awaited")];
        const semaphore = scene.name("permits");
        const first = await client.lock(a);
        const permits = await client.call("acquire", { resources: [{ semaphore, permits: 1, capacity: 1 }] });
        const second = await client.lock(b);
        const rival = await scene.operator.compete(awaited);
        client.request(awaited);
        await scene.untilQueued(awaited);
        const permitHolders = async () =>
          (await scene.operator.request<LockView>("GET", `semaphores/${encodeURIComponent(semaphore)}`))
            .holders ?? [];

        await client.call(op, { timeoutMs: 500 });

        await scene.until(
          "an empty queue",
          async () => (await scene.operator.lock(awaited)).queueLength === 0,
        );
        await rival.release();
        expect(await client.holds(first)).toBe(false);
        expect(await scene.operator.heldUnder(scene.prefix), "two holders").toEqual([a, b]);
        await client.send("release", { hold: first.id }).reply;
        expect(await scene.operator.heldUnder(scene.prefix)).toEqual([b]);
        await client.send("release", { hold: second.id }).reply;
        expect(await permitHolders()).toHaveLength(1);
        await client.send("release", { hold: permits.id }).reply;
        expect(await permitHolders()).toEqual([]);
        expect(await scene.operator.heldUnder(scene.prefix)).toEqual([]);
      },
    }),
  ),
  {
    title: "completes an unconfirmed release when it is closed with another hold",
    needs: ["shutdown"],
    async run(scene) {
      const { client, proxy } = await scene.client();
      const [kept, released] = [scene.name("kept"), scene.name("released")];
      await client.lock(kept);
      const hold = await client.lock(released);
      proxy.respondItself({ status: "502 Bad Gateway" });
      client.send("release", { hold: hold.id });
      await pause(1_500);

      const closed = client.send("close", { timeoutMs: 500 });
      await pause(100);
      proxy.respondItself(undefined);
      await closed.reply;

      await scene.until("the release", async () => (await scene.operator.heldUnder(scene.prefix)).length < 2);
      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([kept]);
    },
  },
  {
    title: "does not end the hand-back of a revoked hold when it is closed",
    needs: ["shutdown"],
    async run(scene) {
      const { client } = await scene.client({ ttlMs: 3 * shortTtlMs });
      const hold = await client.lock(scene.name("a"));
      const { claimId } = await scene.operator.holderOf(scene.name("a"));
      await scene.operator.request("POST", `claims/${claimId}:revoke`, { reason: "test" });
      await scene.untilEvent(client, hold, "lost");

      await client.call("close");

      await scene.operator.compete(scene.name("a"));
      expect(await scene.operator.heldUnder(scene.prefix), "two holders").toEqual([]);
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
  ...[true, false].map(
    (recovers): Scenario => ({
      title: `waits in a shutdown for an unconfirmed release, until ${recovers ? "the outage ends" : "the deadline"}`,
      needs: ["shutdown"],
      async run(scene) {
        const { client, proxy } = await scene.client({ timeoutMs: 4_000 });
        await scene.warmUp(client);
        const call = await startWork(scene, client, "lock");
        proxy.respondItself({ status: "502 Bad Gateway" });
        await client.call("resume", { hold: call.id });
        await succeeded(call);

        const draining = client.send("shutdown", recovers ? longTimeout : { timeoutMs: 500 });
        if (recovers) {
          // Outlasts an attempt to close the session.
          await pause(3_000);
          proxy.respondItself(undefined);
        }

        expect(await draining.reply).toMatchObject({ drained: recovers });
        expect(await scene.operator.heldUnder(scene.prefix)).toHaveLength(recovers ? 0 : 1);
      },
    }),
  ),
];
