/**
 * Tests that Redis client libraries can acquire, renew and release a lock as their own documentation
 * describes. Covers both direct connections to any node and Sentinel discovery.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { createClient } from "redis";
import Redlock from "redlock";
import { afterAll, beforeAll, expect, it } from "vitest";
import { Cluster } from "../support/cluster.ts";
import { find } from "./programs.ts";

const runFile = promisify(execFile);
const python = find("python3");
let cluster: Cluster;
let ports: readonly number[];

beforeAll(async () => {
  cluster = await Cluster.start();
  ports = cluster.urls.map((url) => Number(new URL(url).port));
});

afterAll(() => cluster.destroy());

const release =
  "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end";

it("ioredis acquires and releases a lock through Sentinel discovery", async () => {
  const sentinels = ports.map((port) => ({ host: "127.0.0.1", port }));
  const client = new Redis({ sentinels, name: "holdfast" });

  expect(await client.set("clients/ioredis", "me", "PX", 10_000, "NX")).toBe("OK");
  expect(await client.set("clients/ioredis", "other", "PX", 10_000, "NX")).toBeNull();
  expect(await client.eval(release, 1, "clients/ioredis", "me")).toBe(1);
  client.disconnect();
});

it("node-redis acquires and releases a lock and uses a sorted set over RESP3", async () => {
  const client = createClient({ url: `redis://127.0.0.1:${ports[1]}`, RESP: 3 });
  await client.connect();

  expect(await client.set("clients/node", "me", { PX: 10_000, NX: true })).toBe("OK");
  expect(await client.eval(release, { keys: ["clients/node"], arguments: ["me"] })).toBe(1);
  await client.zAdd("clients/set", { score: 1.5, value: "a" });
  expect(await client.zScore("clients/set", "a")).toBe(1.5);
  await client.close();
});

it("redlock acquires, extends and releases a lock", async () => {
  const client = new Redis(ports[2] as number, "127.0.0.1");
  const redlock = new Redlock([client], { retryCount: 0, retryDelay: 100 });
  const lock = await redlock.acquire(["clients/redlock"], 5_000);

  await expect(redlock.acquire(["clients/redlock"], 5_000)).rejects.toThrow();
  await (await lock.extend(5_000)).release();
  client.disconnect();
});

const program = `
import redis, sys
from redis.sentinel import Sentinel
ports = [int(port) for port in sys.argv[1:]]
for port in ports:
    client = redis.Redis(port=port)
    with client.lock("clients/py", timeout=10, blocking_timeout=5) as lock:
        assert client.lock("clients/py", timeout=10).acquire(blocking=False) is False
        lock.extend(5)
    client.client_setname("me")
    assert client.client_getname() == "me"
    client.zadd("clients/py-set", {"a": 1.5})
    assert client.zscore("clients/py-set", "a") == 1.5
sentinel = Sentinel([("127.0.0.1", port) for port in ports], min_other_sentinels=1)
with sentinel.master_for("holdfast").lock("clients/py", timeout=10):
    print("held")
`;

it.skipIf(python === undefined)(
  "redis-py acquires a lock on every node and through Sentinel discovery",
  async () => {
    const { stdout } = await runFile(python as string, ["-c", program, ...ports.map(String)]);

    expect(stdout).toBe("held\n");
  },
);

const toozProgram = `
import sys
from tooz import coordination
members = [coordination.get_coordinator(f"redis://127.0.0.1:{sys.argv[1]}", name) for name in (b"a", b"b")]
for member in members:
    member.start()
one, two = (member.get_lock(b"job") for member in members)
print(one.acquire(False), two.acquire(False), one.heartbeat(), one.release(), two.acquire(False))
for member in members:
    member.stop()
`;

it.skipIf(python === undefined)("tooz acquires, renews and releases a lock", async () => {
  const { stdout } = await runFile(python as string, ["-c", toozProgram, String(ports[0])]);

  expect(stdout).toBe("True False True True True\n");
});
