/** What the client of a cell does before and after the fault, and what counts as success. */
import { unreachable } from "../../../src/base/assert.ts";
import { pause } from "../../support/wait.ts";
import { type Reply, succeeded } from "../driver.ts";
import type { Operator } from "../operator.ts";
import type { Cell } from "./cells.ts";
import { type Client, defaultTtlMs } from "./fleet.ts";
import { cli } from "./selection.ts";
import type { SickCluster } from "./sick-cluster.ts";

/** Runs after the fault, and rejects if the cell fails. It passes each step that has a bound to `timed`. */
export type Operation = (timed: (step: () => Promise<unknown>) => Promise<void>) => Promise<void>;

/** Outlasts a lease that was renewed just before the fault. */
const holdMs = defaultTtlMs + 2_000;
/** A node that is cut off reports its old leader for less than this. */
const leaderlessAfterMs = 3_000;

/**
 * Does everything that precedes the operation, and returns the operation. A new client does both after the fault.
 * Any other is granted a lock here, except a CLI that waits, because its process has only one claim.
 */
export async function arrange(cell: Cell, client: Client, cluster: SickCluster): Promise<Operation> {
  const { driver, name, latecomers = [] } = client;
  const { operator } = cluster;
  const { operation } = cell;
  if (operation === "hold" || operation === "close") {
    const hold = await driver.lock(name, { client: name });
    if (operation === "hold") return () => keep(client, hold, operator);
    return async (timed) => {
      await timed(async () => {
        await driver.release(hold);
        if (cell.client !== cli) await driver.call("close", { client: name });
      });
      if ((await operator.lock(name)).holders.length > 0) throw new Error("the lock is still held");
    };
  }
  if (cell.age !== "new" && cell.client !== cli)
    await Promise.all([client, ...latecomers].map(takeFirstLock));
  switch (operation) {
    case "try-lock":
      return (timed) => timed(() => driver.lock(`${name}/free`, { client: name, waitMs: 0 }));
    case "health":
      return async (timed) => {
        // Until then, "no leader" is the correct result.
        await cluster.untilElected();
        await timed(() => driver.call("health", { client: name }));
        await pause(leaderlessAfterMs);
        await timed(() => driver.call("health", { client: name }));
      };
    case "wait": {
      const wait = await queue(cell, client, operator);
      return async (timed) => {
        await Promise.all([wait(timed), ...latecomers.map((each) => timed(() => waitForFreeLock(each)))]);
      };
    }
    default:
      return unreachable(operation);
  }
}

/** Retries, because a short timeout can pass while all clients start at once. */
async function takeFirstLock({ driver, name }: Client): Promise<void> {
  const take = (attempt: number) => driver.lock(`${name}/first-${attempt}`, { client: name });
  await take(1)
    .catch(() => take(2))
    .catch(() => take(3));
}

/** Unlike a try-lock, this request could be queued, so a client is slower to give up on it. */
function waitForFreeLock({ driver, name }: Client): Promise<Reply> {
  return driver.lock(`${name}/free`, { client: name });
}

async function keep({ driver, name }: Client, hold: Reply, operator: Operator): Promise<void> {
  await pause(holdMs);
  const isLost = driver.eventsOf(hold).some(({ event }) => event === "lost");
  if (isLost || (await driver.holds(hold)) !== true) throw new Error("the client lost its lock");
  if ((await operator.holderOf(name)).fence !== hold["fence"]) throw new Error("the lock has another holder");
}

/** Queues the client between two rivals. The operation releases the first. */
async function queue(cell: Cell, { driver, name }: Client, operator: Operator): Promise<Operation> {
  const lock = `${name}/busy`;
  const holder = await operator.compete(lock);
  const waiting = driver.request(lock, { client: name });
  while ((await operator.lock(lock)).queueLength === 0) {
    if (driver.replies.has(waiting.id)) {
      await succeeded(waiting);
      throw new Error("the client was granted a lock that a rival holds");
    }
    await pause(100);
  }
  // The CLI does not promise to keep its position while it is disconnected.
  const next = cell.client === cli ? undefined : await operator.compete(lock);
  return async (timed) => {
    await holder.release();
    const overtaken = next?.granted().then(() => Promise.reject(new Error("the client lost its position")));
    await timed(() => Promise.race([succeeded(waiting), ...(overtaken ? [overtaken] : [])]));
  };
}
