/**
 * Runs unmodified Redis lock clients from npm against real nodes, while killing some of the nodes. Replies to
 * individual commands are tested in `test/server/frontend/redis`.
 */
import { execFile, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { createHoldfast } from "holdfast";
import { Redis } from "ioredis";
import { Redis as Redis5 } from "ioredis-5";
import { createClient, createSentinel } from "redis";
import { Mutex, Semaphore } from "redis-semaphore";
import Redlock from "redlock";
import Redlock4 from "redlock-4";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Cluster } from "../support/cluster.ts";
import { pause } from "../support/wait.ts";

let cluster: Cluster;
const clients: { disconnect(): void }[] = [];

beforeAll(async () => {
  cluster = await Cluster.start({ size: 3 });
});

afterAll(async () => {
  for (const client of clients) client.disconnect();
  await cluster.destroy();
});

const portOf = (url: string | undefined): number => Number(new URL(url ?? "").port);

/**
 * Returns a client that uses all nodes as sentinels, which is how Redis clients survive the loss of a node.
 */
function sentinels(Client: typeof Redis | typeof Redis5): Redis {
  const nodes = cluster.urls.map((url) => ({ host: "127.0.0.1", port: portOf(url) }));
  const options = { sentinels: nodes, name: "any", sentinelRetryStrategy: () => 50 };
  const client = Client === Redis ? new Redis(options) : (new Redis5(options) as unknown as Redis);
  client.on("error", () => undefined);
  clients.push(client);
  return client;
}

/** Returns a client configured with a single node's address, as in most applications. */
function single(i: number): Redis {
  const client = new Redis(`redis://127.0.0.1:${portOf(cluster.urls[i])}`);
  client.on("error", () => undefined);
  clients.push(client);
  return client;
}

/** Records each time a holder enters the critical section, and tracks the maximum concurrency. */
class CriticalSection {
  inside = 0;
  most = 0;
  readonly visits: string[] = [];
  readonly fences: number[] = [];

  async visit(who: string, fence: unknown): Promise<void> {
    this.most = Math.max(this.most, ++this.inside);
    this.visits.push(who);
    this.fences.push(Number(fence));
    await pause(5);
    this.inside--;
  }
}

describe("five kinds of Redis and HTTP clients sharing one lock", () => {
  test("hold the lock one at a time with increasing fencing tokens, even when leaders are killed", async () => {
    const section = new CriticalSection();
    // redis-semaphore prefixes its keys with `mutex:`.
    const name = "mutex:shared";
    let isDone = false;
    /** Locking fails while there is no leader, as it does with Redis, and the worker retries. */
    const worker = async (once: () => Promise<void>): Promise<void> => {
      while (!isDone) {
        await once().catch(() => undefined);
        await pause(10);
      }
    };
    const [five, four, semaphore, plain] = [
      sentinels(Redis),
      sentinels(Redis5),
      sentinels(Redis),
      sentinels(Redis),
    ];
    const redlock = new Redlock([five], { retryCount: 40, retryDelay: 50 });
    redlock.on("error", () => undefined);
    const redlock4 = new Redlock4([four], { retryCount: 40, retryDelay: 50 });
    redlock4.on("clientError", () => undefined);
    const holdfast = createHoldfast({ endpoints: cluster.urls });
    const workers = [
      worker(async () => {
        await redlock.using([name], 3_000, async () => {
          const value = await five.get(name);
          await section.visit("redlock 5", await five.call("FENCE", name, value ?? ""));
        });
      }),
      worker(async () => {
        const lock = await redlock4.lock(name, 3_000);
        await section.visit("redlock 4", await four.call("FENCE", name, lock.value ?? ""));
        await lock.unlock();
      }),
      worker(async () => {
        const mutex = new Mutex(semaphore, "shared", { lockTimeout: 3_000, acquireTimeout: 5_000 });
        await mutex.acquire();
        await section.visit("redis-semaphore", await semaphore.call("FENCE", name, mutex.identifier));
        await mutex.release();
      }),
      worker(async () => {
        const value = String(Math.random());
        if ((await plain.set(name, value, "PX", 3_000, "NX")) !== "OK") return;
        await section.visit("SET NX", await plain.call("FENCE", name, value));
        const script =
          'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end return 0';
        await plain.eval(script, 1, name, value);
      }),
      worker(async () => {
        await holdfast.withLock(name, async ({ fence }) => section.visit("HTTP", fence));
      }),
    ];
    for (let killed = 0; killed < 2; killed++) {
      const before = section.visits.length;
      while (section.visits.length < before + 40) await pause(20);
      const leader = await cluster.leaderToKill();
      await leader.kill();
      leader.start();
      await cluster.ready(leader);
    }
    const kinds = ["redlock 5", "redlock 4", "redis-semaphore", "SET NX", "HTTP"];
    const later = section.visits.length;
    while (!kinds.every((kind) => section.visits.slice(later).includes(kind))) await pause(20);
    isDone = true;
    await Promise.all(workers);
    await holdfast.close();

    expect(section.most).toBe(1);
    expect(section.fences).toEqual([...section.fences].sort((a, b) => a - b));
  });
});

test("a redis-semaphore semaphore admits exactly as many holders as its limit", async () => {
  const client = single(1);
  const section = new CriticalSection();
  const visit = async (): Promise<void> => {
    const semaphore = new Semaphore(client, "pool", 2, { lockTimeout: 5_000, acquireTimeout: 20_000 });
    await semaphore.acquire();
    await section.visit("semaphore", 0);
    await semaphore.release();
  };

  await Promise.all(Array.from({ length: 8 }, visit));

  expect([section.visits.length, section.most]).toEqual([8, 2]);
});

test("node-redis can lock through any node using RESP3", async () => {
  const replies: unknown[] = [];
  for (const url of cluster.urls) {
    const client = createClient({ url: url.replace("http:", "redis:") });
    await client.connect();
    replies.push(
      await client.set("one", url, { condition: "NX", expiration: { type: "PX", value: 20_000 } }),
    );
    replies.push(await client.get("one"));
    await client.close();
  }

  expect(replies).toEqual(["OK", cluster.urls[0], null, cluster.urls[0], null, cluster.urls[0]]);
});

test("node-redis finds the leader by using all nodes as sentinels", async () => {
  const sentinelRootNodes = cluster.urls.map((url) => ({ host: "127.0.0.1", port: portOf(url) }));
  const client = createSentinel({ name: "holdfast", sentinelRootNodes });
  client.on("error", () => undefined);
  await client.connect();

  expect(await client.set("by sentinels", "me", { condition: "NX" })).toBe("OK");
  await client.close();
});

/** A Python interpreter that has the `redis` package. */
const python = ["python3", "/usr/bin/python3"].find(
  (file) => spawnSync(file, ["-c", "import redis"]).status === 0,
);

test.skipIf(python === undefined)(
  "redis-py works with its own Lock class and with tutorial-style locks and semaphores",
  async () => {
    const file = fileURLToPath(new URL("redis-clients.py", import.meta.url));
    const { stdout } = await promisify(execFile)(python as string, [file, String(portOf(cluster.urls[2]))]);

    expect(stdout).toMatch(/^redis-py 1\nlock 1\nsemaphore [1-3] left 3\n$/);
  },
);
