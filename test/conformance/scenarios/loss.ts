/** However a hold ends, its holder knows before another client is granted the lock. */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import type { Driver, Reply } from "../driver.ts";
import type { ClientProxy } from "../proxy.ts";
import { type ClientOptions, longTtlMs, type Scenario, type Scene, shortTtlMs } from "../scene.ts";

interface Holder {
  readonly client: Driver;
  readonly proxy: ClientProxy;
  readonly name: string;
  readonly hold: Reply;
}

async function holder(scene: Scene, fields: object = {}, options: ClientOptions = {}): Promise<Holder> {
  const { client, proxy } = await scene.client({ ttlMs: shortTtlMs, ...options });
  const name = scene.name("a");
  return { client, proxy, name, hold: await client.lock(name, fields) };
}

/** Waits out the extra keepalives that add nodes to the rotation, because a client may ignore their responses. */
async function settleRotation({ proxy }: Holder): Promise<void> {
  for (let count = 0; count < 5; count++) await proxy.response(/"leaseMs"/);
}

/** Waits until a rival has the lock. By then, the client must consider its hold lost. */
async function expectLossBeforeGrant(scene: Scene, { client, proxy, name, hold }: Holder): Promise<void> {
  const fence = await (await scene.operator.compete(name)).granted();
  // The check waits in the driver's input while the driver is paused.
  const held = client.holds(hold);
  client.signal("SIGCONT");

  expect(await held, "two holders").toBe(false);
  expect(fence).toBeGreaterThan(hold["fence"] as number);
  await scene.until("the report of the loss", () => client.eventsOf(hold).length > 0);
  proxy.responseDelayMs = 0;
  proxy.heal();
  await client.lock(scene.name("afterwards"));
}

/** Waits until the cluster has ended the hold, at a deadline that the client knew in advance. */
async function expectLossByDeadline(scene: Scene, { client, name, hold }: Holder): Promise<void> {
  if (!client.features.includes("check")) return;
  await scene.until("the end of the hold", async () => (await scene.operator.lock(name)).state !== "held");
  expect(await client.holds(hold), "held beyond its deadline").toBe(false);
}

async function revoke({ operator }: Scene, name: string, inMs: number): Promise<void> {
  const { claimId } = await operator.holderOf(name);
  await operator.request("POST", `claims/${claimId}:revoke`, { inMs, reason: "conformance" });
}

/** Returns a client that renews often, although neither its lease nor a hand-back runs out during a scenario. */
async function frequentRenewer(scene: Scene, options: ClientOptions = {}) {
  const { client, proxy } = await scene.client({ ttlMs: longTtlMs, ...options });
  proxy.renewAfterMs = 100;
  return { client, proxy };
}

/** Waits until the client has had several chances to learn of an ended hold and to acknowledge it. */
async function awaitRenewals(proxy: ClientProxy): Promise<void> {
  for (let count = 0; count < 8; count++) await proxy.response(/"leaseMs"/);
}

export const loss: readonly Scenario[] = [
  {
    title: "keeps the first lock of a process that is older than its TTL",
    needs: ["callbacks"],
    async run(scene) {
      const { client, proxy } = await scene.client({ ttlMs: 2 * shortTtlMs });
      await pause(2 * shortTtlMs);

      const hold = await client.lock(scene.name("a"));
      for (let i = 0; i < 2; i++) await proxy.response(/"leaseMs"/);

      expect(await client.holds(hold)).toBe(true);
    },
  },
  {
    title: "gives up a hold that is revoked",
    async run(scene) {
      const held = await holder(scene);
      await revoke(scene, held.name, 0);
      await expectLossBeforeGrant(scene, held);
    },
  },
  {
    title: "gives up a hold at the end of a revocation's grace period",
    async run(scene) {
      const held = await holder(scene);
      await settleRotation(held);
      const notified = held.proxy.response(/"revokes":\[\{|"ended":\[\{/);
      await revoke(scene, held.name, shortTtlMs / 2);
      await notified;
      held.proxy.partition();
      await expectLossByDeadline(scene, held);
      await expectLossBeforeGrant(scene, held);
    },
  },
  {
    title: "keeps a rival waiting until its work under a revoked hold has stopped",
    needs: ["callbacks"],
    async run(scene) {
      const { client, proxy } = await frequentRenewer(scene);
      const [name, otherName] = [scene.name("a"), scene.name("b")];
      const other = await client.lock(otherName);
      const work = client.send("work", { name, via: "lock" });
      await scene.untilEvent(client, work, "working");
      const rival = await scene.operator.compete(name);

      await revoke(scene, name, 0);
      await scene.untilEvent(client, work, "signaled");
      // A client may send an acknowledgment only when a lost hold is released. This one must not cover both.
      await revoke(scene, otherName, 0);
      await scene.untilEvent(client, other, "lost");
      await client.send("release", { hold: other.id }).reply;
      await awaitRenewals(proxy);

      expect((await scene.operator.lock(name)).holders, "two holders").toEqual([]);
      await client.call("resume", { hold: work.id });
      expect(await work.reply).toMatchObject({ error: "lost" });
      // Only the acknowledgment can end the hand-back before the scenario times out.
      await rival.granted();
    },
  },
  {
    title: "leaves a named holder's revoked lock unacknowledged, so that its next step learns of the loss",
    needs: ["named", "callbacks"],
    async run(scene) {
      const { client, proxy } = await frequentRenewer(scene, { as: scene.name("job") });
      const name = scene.name("a");
      // The named holder keeps the lock after this step.
      await client.release(await client.lock(name));

      await revoke(scene, name, 0);
      await awaitRenewals(proxy);

      expect(await client.request(name, { waitMs: 0 }).reply).toMatchObject({ error: "lost" });
    },
  },
  {
    title: "gives up its holds when its session is killed",
    async run(scene) {
      const held = await holder(scene);
      const { sessionRef } = await scene.operator.holderOf(held.name);
      await scene.operator.request("POST", `sessions/${sessionRef}:kill`, { reason: "conformance" });
      await expectLossBeforeGrant(scene, held);
    },
  },
  {
    title: "gives up a hold at its maximum hold time",
    needs: ["max-hold"],
    async run(scene) {
      const held = await holder(scene, { maxHoldMs: shortTtlMs / 2 }, { ttlMs: 2 * shortTtlMs });
      held.proxy.partition();
      await expectLossByDeadline(scene, held);
      await expectLossBeforeGrant(scene, held);
    },
  },
  {
    title: "reports a loss if the maximum hold time elapses before the grant arrives",
    // `holdfast run` exits with 75 instead, because its command has not started.
    needs: ["max-hold", "callbacks"],
    async run(scene) {
      const name = scene.name("a");
      const rival = await scene.operator.compete(name);
      const { client, proxy } = await scene.client({ ttlMs: 60_000 });
      const { reply } = client.request(name, { maxHoldMs: 300 });
      await scene.until("the queued claim", async () => (await scene.operator.lock(name)).queueLength === 1);

      proxy.partition();
      await rival.release();
      await scene.until("the hold's end", async () => (await scene.operator.lock(name)).holders.length === 0);
      proxy.heal();

      expect(await reply).toMatchObject({ error: "lost" });
    },
  },
  {
    title: "does not give a named holder a hold again after reporting that its maximum hold time has elapsed",
    // Only a client that outlives its holds can remember the loss, and such a client has callbacks.
    needs: ["named", "max-hold", "callbacks"],
    async run(scene) {
      const { client, proxy } = await scene.client({ as: scene.name("job") });
      const name = scene.name("a");
      await client.lock(scene.name("opens the session"));
      // The client counts from when it sent the request, so a delay makes it give up before the cluster does.
      proxy.partition();
      setTimeout(() => proxy.heal(), 60);
      const lost = await client.lock(name, { maxHoldMs: shortTtlMs / 2 });
      await scene.untilEvent(client, lost, "lost");
      await client.send("release", { hold: lost.id }).reply;

      // A client may report the loss once more, because it acknowledges it for all of the holder's processes.
      const second = await client.request(name).reply;
      const hold = second.error === "lost" ? await client.lock(name) : second;

      expect(hold["fence"]).toBeGreaterThan(lost["fence"] as number);
    },
  },
  {
    title: "knows right after a pause that its lease has expired",
    needs: ["check"],
    async run(scene) {
      const held = await holder(scene);
      held.client.signal("SIGSTOP");
      held.proxy.partition();
      await expectLossBeforeGrant(scene, held);
    },
  },
  {
    title: "counts its lease from when it sent the keepalive, and gives up during a partition",
    async run(scene) {
      const ttlMs = 2 * shortTtlMs;
      const held = await holder(scene, {}, { ttlMs });
      await settleRotation(held);
      // The delay is well above the lease's safety margin.
      await held.proxy.partitionAt(/"leaseMs"/, ttlMs / 4);
      await expectLossBeforeGrant(scene, held);
    },
  },
  {
    title: "does not extend its lease when the wall clock is set back",
    needs: ["clock"],
    async run(scene) {
      const held = await holder(scene, {}, { setsClock: true });
      held.proxy.partition();
      await held.client.call("set-clock", { byMs: -3_600_000 });
      await expectLossBeforeGrant(scene, held);
    },
  },
];
