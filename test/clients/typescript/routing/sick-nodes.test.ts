/**
 * The TypeScript library's cells of the fault matrix, in virtual time. Each fault meets all of its clients at once.
 * `npm test` runs a seeded third of the faults, and `npm run test:deep` all of them.
 */
import { expect, it } from "vitest";
import { createHoldfastOn, type Holdfast } from "../../../../src/clients/typescript/holdfast.ts";
import { serveRenewals } from "../../../../src/clients/typescript/session/thread-renewals.ts";
import {
  allCells,
  type Cell,
  expectationOf,
  shortTimeoutMs,
  titleOf,
} from "../../../conformance/sick-nodes/cells.ts";
import { isExhaustive } from "../../../support/scale.ts";
import { testSeed } from "../../../support/seed.ts";
import { SickWorld, serviceUrl } from "../../../support/virtual/sick-world.ts";

/** Prepares an operation, and returns the part of it that follows the fault. That resolves with its duration. */
type Operation = (world: SickWorld, client: Holdfast, lock: string) => Promise<() => Promise<number>>;

const defaultTtlMs = 15_000;

const operations: Record<Cell["operation"], Operation> = {
  "try-lock": async (world, client, lock) => () =>
    timed(world, async () => expect(await client.tryLock(lock)).toBeDefined()),
  health: async (world, client) => async () => {
    const durationsMs = [];
    // Until then, "no leader" is the correct result.
    while (world.leader === undefined) await world.sleep(50);
    // The later checks meet a node that has noticed its isolation.
    for (let i = 0; i < 10; i++, await world.sleep(500))
      durationsMs.push(await timed(world, async () => expectLeader(await client.health())));
    return Math.max(...durationsMs);
  },
  async hold(world, client, lock) {
    const hold = await client.lock(lock);
    return async () => {
      await world.sleep(defaultTtlMs + 2_000);
      hold.assertHeld();
      expect(await holdersOf(world, lock)).toEqual([lock]);
      return 0;
    };
  },
  async close(world, client, lock) {
    const hold = await client.lock(lock);
    return async () => {
      const ms = await timed(world, () => hold.release().then(() => client.close()));
      expect(await holdersOf(world, lock)).toEqual([]);
      return ms;
    };
  },
  async wait(world, client, lock) {
    const [sessionId, claimId] = [`${lock}-rival-session`, `${lock}-rival`];
    const claim = { sessionId, lock, waitMs: 600_000, pollMs: 0, onDisconnect: "keep" };
    await send(world, "POST", "/v1/sessions", { sessionId, ttlMs: 600_000, label: "rival" });
    await send(world, "POST", "/v1/claims", { ...claim, claimId, owner: "first" });
    const granted = client.lock(lock);
    const queued = async () => {
      while ((await send(world, "GET", `/v1/locks/${lock}`)).queueLength === 0) await world.sleep(250);
    };
    await Promise.race([granted, queued()]);
    await send(world, "POST", "/v1/claims", { ...claim, claimId: `${claimId}-2`, owner: "last" });
    return async () => {
      await send(world, "DELETE", `/v1/claims/${claimId}`, { sessionId });
      expect(await holdersOf(world, lock)).toEqual([lock]);
      return timed(world, () => granted);
    };
  },
};

const cells = allCells().filter(
  (cell) => cell.client === "TypeScript" && !cell.tls && expectationOf(cell).kind !== "unbounded",
);
const faultOf = ({ members, sick, fault }: Cell) => `${members} members, ${sick} ${fault}`;

const faults = [...new Set(cells.map(faultOf))].filter((_, i) => isExhaustive || (i + testSeed) % 3 === 0);

it.each(faults)(`every cell keeps its bound with %s (seed ${testSeed})`, async (name) => {
  const own = cells.filter((cell) => faultOf(cell) === name);
  const { members, sick, fault } = own[0] as Cell;
  const world = new SickWorld(members, testSeed);
  await world.begin();
  const leader = world.leader as string;
  const follower = world.names.find((each) => each !== leader) as string;
  const sickOnes = { "the leader": [leader], "its follower": [follower], "two of five": [follower, leader] }[
    sick
  ];
  const order = [...new Set([...sickOnes, ...world.names])];
  const faultAtMs = world.nowMs + 60_000;
  world.host.after(60_000, () => world.sicken(sickOnes, fault));

  const failures = await world.until(
    Promise.all(own.map((cell, i) => run(world, cell, `cell-${i}`, order, faultAtMs))),
  );

  expect(failures.flat()).toEqual([]);
});

async function run(world: SickWorld, cell: Cell, lock: string, order: string[], faultAtMs: number) {
  const startAtMs = faultAtMs - { new: -1, "just granted": 1_000, "a minute old": 60_000 }[cell.age];
  await world.sleep(startAtMs - world.nowMs);
  const client = connect(world, cell, lock, order);
  const play = async () => {
    const first = cell.age === "new" ? undefined : await client.lock(`${lock}-first`);
    // An unreleased hold would keep the session from being closed.
    if (cell.operation === "close") await first?.release();
    const finish = await operations[cell.operation](world, client, lock);
    await world.sleep(faultAtMs + 1 - world.nowMs);
    const [ms, expectation] = [await finish(), expectationOf(cell)];
    if (expectation.kind === "bounded")
      expect(ms).toBeLessThanOrEqual(expectation.withinMs + extraMsOf(cell));
  };
  const hang = world.sleep(180_000).then(() => Promise.reject(new Error("it hangs")));
  return Promise.race([play(), hang])
    .then(
      () => [],
      (error: Error) => [`${titleOf(cell)}: ${error.message}`],
    )
    .finally(() => client.close());
}

/** If no other node reports the one that hangs, a poll must time out. It lasts 15 s longer than a WebSocket's pings. */
function extraMsOf({ operation, endpoints, sick, fault }: Cell): number {
  const isUnreported = endpoints === "a load balancer" || sick === "two of five";
  return operation === "wait" && fault === "hung" && isUnreported ? 15_000 : 0;
}

function connect(world: SickWorld, { endpoints, operation }: Cell, label: string, order: string[]): Holdfast {
  const urls = order.map((name) => `http://${name}`);
  const startThread = () => {
    const host = world.createClientHost(endpoints, order);
    const handle = serveRenewals(host, () => host);
    return { postMessage: (message: unknown) => handle(message as never), terminate: () => undefined };
  };
  return createHoldfastOn(
    { ...world.createClientHost(endpoints, order), startThread },
    {
      label,
      endpoints:
        endpoints === "all addresses" ? urls : endpoints === "one address" ? urls.slice(0, 1) : [serviceUrl],
      ...(operation === "try-lock" && { timeoutMs: shortTimeoutMs }),
    },
  );
}

/** A keepalive that waits at a node that hangs puts the lease in jeopardy. The `hold` cells check that it recovers. */
function expectLeader({ reason = "jeopardy" }: { reason?: string }): void {
  expect(reason).toContain("jeopardy");
}

async function timed(world: SickWorld, operation: () => Promise<unknown>): Promise<number> {
  const startMs = world.nowMs;
  await operation();
  return world.nowMs - startMs;
}

async function holdersOf(world: SickWorld, lock: string): Promise<string[]> {
  return (await send(world, "GET", `/v1/locks/${lock}`)).holders.map(({ label }: { label: string }) => label);
}

/** Sends an operator's request to the healthy leader, once there is one. */
async function send(world: SickWorld, method: string, path: string, body?: object) {
  while (world.leader === undefined) await world.sleep(50);
  const request = { method, body: body && JSON.stringify(body) };
  const { status, text } = await world.host.exchange(`http://${world.leader}${path}`, request);
  expect(status, text).toBeLessThan(300);
  return JSON.parse(text);
}
