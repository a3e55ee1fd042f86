/** Random calls under random faults. A ledger checks mutual exclusion, and the cluster must keep no claim afterward. */
import { expect } from "vitest";
import type { SemaphoreView } from "../../../src/api/types.ts";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import { testSeed } from "../../support/seed.ts";
import { pause } from "../../support/wait.ts";
import type { Driver, Reply } from "../driver.ts";
import { Gateway, type Interceptor, problem, resultForEach } from "../gateway.ts";
import type { ClientProxy } from "../proxy.ts";
import { type Scenario, type Scene, startCluster } from "../scene.ts";

type Resource =
  | { readonly lock: string; readonly mode: "exclusive" | "shared" }
  | { readonly semaphore: string; readonly permits: number; readonly capacity: number };

const callers = 24;
const capacity = 3;
const contended = ["a", "b", "c"];

/** Counts a hold from the arrival of its grant until just before its release is requested. */
class Ledger {
  grants = 0;
  /** The share of each resource that is in use. An exclusive hold takes all of it. */
  readonly #used = new Map<string, number>();
  readonly #fences = new Map<string, number>();

  add(resources: readonly Resource[], fence: number): void {
    this.grants++;
    for (const resource of resources) {
      const name = nameOf(resource);
      expect(this.#change(resource, 1), `the use of ${name}`).toBeLessThanOrEqual(callers * capacity);
      if (!("lock" in resource) || resource.mode === "shared") continue;
      expect(fence, `the fencing token of ${name}`).toBeGreaterThan(this.#fences.get(name) ?? 0);
      this.#fences.set(name, fence);
    }
  }

  remove(resources: readonly Resource[]): void {
    for (const resource of resources) this.#change(resource, -1);
  }

  #change(resource: Resource, sign: number): number {
    const share =
      "semaphore" in resource
        ? callers * resource.permits
        : resource.mode === "shared"
          ? 1
          : callers * capacity;
    const used = (this.#used.get(nameOf(resource)) ?? 0) + sign * share;
    this.#used.set(nameOf(resource), used);
    return used;
  }
}

function nameOf(resource: Resource): string {
  return "lock" in resource ? resource.lock : resource.semaphore;
}

function randomResources(scene: Scene, random: Prng, unique: string): readonly Resource[] {
  const lock = (name: string, mode: "exclusive" | "shared" = "exclusive") => ({
    lock: scene.name(name),
    mode,
  });
  return random.pick<readonly Resource[]>([
    [lock(unique)],
    [lock(unique)],
    [lock(random.pick(contended))],
    [lock(random.pick(contended), "shared")],
    [lock("a"), lock("c")],
    [{ semaphore: scene.name("pool"), permits: random.between(1, 2), capacity }],
  ]);
}

/** Acquires with a random limit, or cancels at a random moment. */
async function randomAcquire(client: Driver, random: Prng, resources: readonly Resource[]): Promise<Reply> {
  const ms = random.between(1, 400);
  const limit = random.pick([{}, { waitMs: 0 }, { waitMs: ms }, { deadlineMs: ms }, undefined]);
  const call = client.send("acquire", { resources, ...limit });
  if (limit === undefined) await pause(ms / 10).then(() => client.call("cancel", { hold: call.id }));
  const reply = await call.reply;
  // The driver reports a call without a time limit as "other" only if the cluster was unavailable for the whole timeout.
  if (limit !== undefined && Object.keys(limit).length === 0) expect(reply).not.toHaveProperty("error");
  return reply;
}

/** Keeps calling until `faults` has returned, and then checks that nothing is left. */
async function callDuring(
  scene: Scene,
  client: Driver,
  faults: (random: Prng) => Promise<void>,
): Promise<void> {
  const ledger = new Ledger();
  let isOver = false;
  const call = async (caller: number): Promise<void> => {
    const random = createPrng(testSeed, `caller ${caller}`);
    for (let i = 0; !isOver; i++) {
      const resources = randomResources(scene, random, `unique/${caller}/${i}`);
      const reply = await randomAcquire(client, random, resources);
      if (resources.some((each) => nameOf(each).includes("/unique/")))
        expect(reply.error, "the result for a free lock").not.toBe("not-acquired");
      if (reply.error === undefined) {
        ledger.add(resources, reply["fence"] as number);
        await pause(random.between(0, 20));
        ledger.remove(resources);
        await client.release(reply);
      }
      await pause(random.between(0, 200));
    }
  };
  const injecting = faults(createPrng(testSeed, "faults"))
    .then(() => scene.until("a grant for each caller", () => ledger.grants >= callers))
    .finally(() => (isOver = true));
  await Promise.all([injecting, ...Array.from({ length: callers }, (_, caller) => call(caller))]);

  expect(client.events.filter(({ event }) => event === "lost")).toEqual([]);
  await scene.until("the end of all claims", async () => {
    const path = `/v1/semaphores/${encodeURIComponent(scene.name("pool"))}`;
    const { holders = [] } = await scene.operator.request<Partial<SemaphoreView>>("GET", path);
    return holders.length + (await scene.operator.heldUnder(scene.prefix)).length === 0;
  });
}

function requestFaults(random: Prng): Interceptor {
  const faults: readonly Interceptor[] = [
    () => undefined,
    (request) => request.forward().then(() => undefined),
    (request) => resultForEach(request, problem(503, "overloaded", { reason: "requests" })),
    (request) => pause(random.between(0, 600)).then(request.forward),
    (request) => request.forward().then((response) => pause(random.between(0, 600)).then(() => response)),
    function duplicateLate(request) {
      void pause(random.between(0, 1_500)).then(() => request.forward().catch(() => undefined));
      return request.forward();
    },
  ];
  return (request) => (random.chance(0.2) ? random.pick(faults)(request) : request.forward());
}

async function connectionFaults(scene: Scene, proxy: ClientProxy, random: Prng): Promise<void> {
  const faults = [
    () => proxy.reset(),
    () => proxy.partition(),
    () => proxy.partition([random.pick(scene.cluster.urls)]),
    () => (proxy.responseDelayMs = random.between(20, 300)),
    () => scene.operator.request("POST", "/v1/cluster:transfer-leadership", {}).catch(() => undefined),
  ];
  for (let i = 0; i < 12; i++) {
    await random.pick(faults)();
    await pause(random.between(200, 1_200));
    proxy.heal();
    proxy.responseDelayMs = 0;
    await pause(random.between(0, 500));
  }
}

const needs = ["crowd", "cancel", "shared", "permits", "several"] as const;

export const randomCalls: readonly Scenario[] = [
  {
    title:
      "excludes its random calls and leaves no claim, while requests are lost, late, duplicated or rejected",
    needs,
    async run(scene) {
      const { client, gateway } = await Gateway.start(scene);
      await callDuring(scene, client, async (random) => {
        gateway.intercept = requestFaults(random);
        await pause(4_000);
        gateway.intercept = (request) => request.forward();
        await pause(1_500); // The last duplicates must arrive before the check.
      });
    },
  },
  {
    title:
      "excludes its random calls and leaves no claim, while connections break or stall and the leader moves",
    needs,
    isCostly: true,
    cluster: startCluster,
    timeoutMs: 90_000,
    async run(scene) {
      const { client, proxy } = await scene.client();
      await scene.warmUp(client);
      await callDuring(scene, client, (random) => connectionFaults(scene, proxy, random));
    },
  },
];
