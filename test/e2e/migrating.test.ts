/** Runs both sides of the migration guide's rows for Redis clients, which must exclude each other. */
import { createHoldfast } from "holdfast";
import { Redis } from "ioredis";
import { Mutex } from "redis-semaphore";
import Redlock from "redlock";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { Cluster } from "../support/cluster.ts";
import { evaluate, migrationRows } from "../support/manual.ts";
import { until } from "../support/wait.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ size: 1 });
});

afterAll(() => cluster.destroy());

/** A row that names only an option refers to the old call in the row above. */
function pairsUnder(heading: string): readonly [string, string][] {
  let old = "";
  return migrationRows(heading).flatMap(([[before = ""] = [], [after = ""] = []]): [string, string][] => {
    if (/^(redlock\.|new )/.test(before)) old = before;
    return /^holdfast\.\w*lock\(/i.test(after) ? [[old, after]] : [];
  });
}

it.each([...pairsUnder("redlock"), ...pairsUnder("redis-semaphore")])(
  "%s is excluded by %s",
  async (before, after) => {
    const redis = new Redis(Number(new URL(cluster.urls[0] ?? "").port), "127.0.0.1");
    let isHeld = false;
    const holdfast = createHoldfast({
      endpoints: cluster.urls,
      onLock: ({ kind }) => void (isHeld ||= kind === "granted"),
    });
    onTestFinished(async () => {
      isHeld = false;
      redis.disconnect();
      await holdfast.close();
    });
    const tryOld = async (): Promise<boolean> => {
      class MutexWithoutRetries extends Mutex {
        constructor(client: Redis, key: string) {
          super(client, key, { acquireAttemptsLimit: 1 });
        }
      }
      const redlock = new Redlock([redis], { retryCount: 0, retryDelay: 0 });
      const old = await evaluate(before, {
        redis,
        redlock,
        Mutex: MutexWithoutRetries,
        work: () => {},
      }).catch(() => false);
      if (old === false || (old instanceof Mutex && !(await old.tryAcquire()))) return false;
      await release(old);
      return true;
    };

    const ours = evaluate(after, { holdfast, work: () => until(() => !isHeld) });
    await until(() => isHeld);
    expect(await tryOld()).toBe(false);
    isHeld = false;
    await release(await ours);

    expect(await tryOld()).toBe(true);
  },
);

/** A call with a callback returns nothing, and has released its lock. */
async function release(lock: unknown): Promise<void> {
  await (lock as { release(): Promise<unknown> } | undefined)?.release();
}
