/**
 * Randomized tests in which agents acquire, wait for, lose and release file and folder locks, using a test
 * cluster in virtual time.
 */
import fc from "fast-check";
import { expect, it, vi } from "vitest";
import { Holdings, type LostHolding } from "../../../src/cli/mcp/holdings.ts";
import { type AgentResource, ResourceResolver } from "../../../src/cli/mcp/lock-names.ts";
import type { Holdfast } from "../../../src/clients/typescript/holdfast.ts";
import { createTestCluster, type TestCluster } from "../../../src/testing/cluster.ts";
import { scaled } from "../../support/scale.ts";

const resources = new ResourceResolver({ root: "/shop", prefix: "shop", folder: "/shop" });
const paths = [".", "a", "a/b", "a/b/c", "a/d"];
const agentCount = 2;

type Step = { readonly agent: number; readonly path: string } & (
  | { readonly does: "take" | "wait" | "release" | "expire" }
  | { readonly does: "cancel"; readonly afterTurns: number }
);

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    agent: fc.nat(agentCount - 1),
    path: fc.constantFrom(...paths),
    does: fc.constantFrom("take", "take", "wait", "release", "release", "expire"),
  }),
  fc.record({
    agent: fc.nat(agentCount - 1),
    path: fc.constantFrom(...paths),
    does: fc.constant("cancel" as const),
    afterTurns: fc.nat(20),
  }),
);

interface Agent {
  readonly holdfast: Holdfast;
  readonly holdings: Holdings;
}

function createAgent(cluster: TestCluster): Agent {
  const holdfast = cluster.connect();
  return { holdfast, holdings: new Holdings(holdfast, { agent: "", lost: () => {} }) };
}

async function run(cluster: TestCluster, { holdfast, holdings }: Agent, one: Step): Promise<void> {
  const resource = resources.atPath(`/shop/${one.path}`);
  if (one.does === "release") return void (await holdings.release(resource).catch(() => {}));
  if (one.does === "expire") return cluster.expire(holdfast).catch(() => {});
  const cancel = new AbortController();
  const waits = one.does !== "take";
  const request = { resource, why: "", waits, limitMs: waits ? 1 : 10_000, signal: cancel.signal };
  const taking = holdings.take(request).catch(() => {});
  if (one.does === "cancel") {
    for (let turn = 0; turn < one.afterTurns; turn++) await new Promise(setImmediate);
    cancel.abort();
  }
  await taking;
}

function overlap(one: AgentResource, other: AgentResource): boolean {
  return one.lock === other.lock || one.above.includes(other.lock) || other.above.includes(one.lock);
}

function conflicts(agents: readonly Agent[]): readonly string[] {
  const held = agents.flatMap(({ holdings }, agent) => {
    holdings.detectLosses();
    return holdings.held.map(({ resource }) => ({ agent, resource }));
  });
  return held.flatMap((one) =>
    held
      .filter((other) => other.agent > one.agent && overlap(one.resource, other.resource))
      .map((other) => `${one.agent} has ${one.resource.shown}, and ${other.agent} ${other.resource.shown}`),
  );
}

it("a lost lock is reported exactly once when detectLosses() notices the expired lease before any timer fires", async () => {
  const cluster = await createTestCluster({ members: 1 });
  const holdfast = cluster.connect();
  const reported: string[] = [];
  const lost = (losses: readonly LostHolding[]) =>
    reported.push(...losses.map(({ resource }) => resource.shown));
  const holdings = new Holdings(holdfast, { agent: "", lost });
  for (const path of ["a", "b"]) {
    const request = { resource: resources.atPath(`/shop/${path}`), why: "", waits: false, limitMs: 10_000 };
    await cluster.until(holdings.take({ ...request, signal: new AbortController().signal }));
  }

  // Simulate a system suspend: the lease has expired, but no timer has fired yet.
  cluster.pause(holdfast);
  await cluster.advance(60_000);
  holdings.detectLosses();

  expect(reported).toEqual(["a", "b"]);
  expect(holdings.takeLosses()).toHaveLength(2);
});

it.each([
  ["max-hold", "you held it for longer than the configured maximum"],
  ["partition", "the cluster was unreachable for too long"],
  ["expire", "your session was not renewed in time"],
] as const)('a lock lost with cause %s is reported with the reason "%s"', async (cause, text) => {
  const cluster = await createTestCluster({ members: 1 });
  const holdfast = cluster.connect();
  const reported: string[] = [];
  const lost = (losses: readonly LostHolding[]) => reported.push(...losses.map(({ reason }) => reason));
  const limit = cause === "max-hold" ? { maxHoldMs: 20_000 } : {};
  const holdings = new Holdings(holdfast, { agent: "", lost, ...limit });
  const request = { resource: resources.atPath("/shop/a"), why: "", waits: false, limitMs: 10_000 };
  await cluster.until(holdings.take({ ...request, signal: new AbortController().signal }));

  if (cause === "partition") cluster.partition(holdfast);
  if (cause === "expire") await cluster.until(cluster.expire(holdfast));
  await cluster.advance(30_000);

  expect(reported).toEqual([text]);
});

it.each(["release", "take"] as const)(
  "a lock that was lost in an outage is released by the next %s, and no earlier",
  async (does) => {
    const cluster = await createTestCluster({ members: 1 });
    const agent = createAgent(cluster);
    await cluster.until(run(cluster, agent, { agent: 0, path: "a", does: "take" }));
    const [release] = agent.holdings.held.map(({ lock }) => vi.spyOn(lock, "release"));
    cluster.partition(agent.holdfast);
    await cluster.advance(30_000);
    expect(release).not.toHaveBeenCalled();

    await cluster.until(run(cluster, agent, { agent: 0, path: "a", does }));

    expect(release).toHaveBeenCalledOnce();
  },
);

it("agents never hold overlapping paths, and leave nothing locked after releasing their locks", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.array(step, { minLength: 1, maxLength: 4 }), { maxLength: 20 }),
      async (rounds) => {
        const cluster = await createTestCluster({ members: 1 });
        const agents = Array.from({ length: agentCount }, () => createAgent(cluster));
        for (const round of rounds) {
          await cluster.until(Promise.all(round.map((one) => run(cluster, agents[one.agent] as Agent, one))));
          expect(conflicts(agents)).toEqual([]);
        }
        for (const { holdings } of agents) {
          const all = [...holdings.held.map(({ resource }) => resource), ...holdings.awaited];
          await cluster.until(Promise.all(all.map((resource) => holdings.release(resource).catch(() => {}))));
        }
        // Longer than the lease plus the lock-delay of any lost lock.
        await cluster.advance(60_000);
        const request = { resource: resources.atPath("/shop"), why: "", waits: false, limitMs: 10_000 };
        const { holdings } = createAgent(cluster);
        const outcome = await cluster.until(
          holdings.take({ ...request, signal: new AbortController().signal }),
        );
        expect(outcome.kind).toBe("taken");
      },
    ),
    { numRuns: scaled(1_000, 50) },
  );
});
