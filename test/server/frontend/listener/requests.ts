/**
 * Generates valid and invalid random requests of every size for each protocol. The output is deterministic
 * for a given seed.
 */
import { templateOf } from "../../../../src/api/openapi.ts";
import { routeIds, routeOf } from "../../../../src/api/routes.ts";
import type { Prng } from "../../../../src/base/prng.ts";
import { encoded } from "./harness.ts";

/** The name prefix that this test's tokens have permissions for. */
const prefix = "app/";

const sizes = [0, 1, 8, 40, 500, 4_000, 4_000, 16_000, 64_000, 300_000, 2_000_000];

function randomString(random: Prng, max = Number.POSITIVE_INFINITY): string {
  const size = Math.min(max, random.pick(sizes));
  return random.pick(["v", "\x01", "\u00e9", "\ud83d\ude00", "%", "\n"]).repeat(size).slice(0, size);
}

function nameOf(random: Prng): string {
  return random.pick([
    () => `${prefix}${random.between(0, 20 - 1)}`,
    () => `${prefix}${random.between(0, 100_000 - 1)}`,
    () => `other/${random.between(0, 20 - 1)}`,
    () => randomString(random, 5_000),
  ])();
}

export interface FuzzRequest {
  readonly method: string;
  readonly path: string;
  readonly body: object | undefined;
}

/**
 * Generates a request for HTTP or WebSocket. `sessions` are the IDs of sessions that the caller may have
 * opened.
 */
export function requestOf(random: Prng, sessions: readonly string[]): FuzzRequest {
  const usual = [
    "open-session",
    "acquire-lock",
    "batch",
    "list-locks",
    "keep-alive",
    "get-lock",
    "claim",
    "get-claim",
    "get-changes",
  ] as const;
  const id = random.pick([...usual, ...usual, ...routeIds.filter((each) => each !== "connect")]);
  const route = routeOf(id);
  const param = random.pick(
    id === "keep-alive"
      ? sessions
      : id.endsWith("-claim")
        ? [`c-${random.between(0, 1_000 - 1)}`]
        : [nameOf(random)],
  );
  const path = templateOf(route).replace(
    /\{\w+\}/,
    encodeURIComponent(param.replace(/[\ud800-\udfff]/g, "?")),
  );
  const query =
    id === "get-changes"
      ? random.pick(["?since=1", "?last=1000", `?since=1&prefix=${prefix}`, "?since=1&pollMs=5000"])
      : random.pick(["", "", "?limit=1000", `?prefix=${prefix}`, "?pollMs=100"]);
  const hasBody = route.body !== undefined;
  return { method: route.method, path: path + query, body: hasBody ? bodyOf(random, sessions) : undefined };
}

function bodyOf(random: Prng, sessions: readonly string[]): object {
  const acquire = (): object => ({
    sessionId: random.pick(sessions),
    ...random.pick([{}, {}, { claimId: `c-${random.between(0, 1_000 - 1)}` }]),
    ...random.pick([{ mode: "shared" }, { mode: "exclusive" }, {}]),
    ...random.pick([{ waitMs: 60_000, pollMs: 0 }, { waitMs: 60_000 }, {}]),
    metadata: { note: randomString(random, random.pick([4_000, 4_000, 70_000])) },
  });
  const manyResources = (): object => {
    const length = random.pick([1, 8, 64]);
    return {
      resources: Array.from({ length }, (_, i) => ({
        lock: `${prefix}${random.between(0, 30)}/${i}`,
        mode: random.pick(["shared", "shared", "exclusive"]),
      })),
    };
  };
  const one = random.pick([
    () => ({
      ...acquire(),
      ...manyResources(),
      ...random.pick([{}, { owner: "one" }, { latest: "newest" }]),
    }),
    () => ({ ...acquire(), ...manyResources() }),
    () => ({ sessionId: random.pick(sessions), ttlMs: 86_400_000, label: randomString(random, 300) }),
    acquire,
    acquire,
    () => ({ text: randomString(random) }),
    () => ({
      reason: randomString(random),
      permits: random.between(0, 100 - 1),
      capacity: random.between(0, 1_000 - 1),
    }),
  ])();
  const operations = random.pick([1, 10, 256]);
  const isBatch = random.between(0, 3 - 1) === 0;
  if (!isBatch) return one;
  const operation = random.pick<() => object>([
    () => ({ op: "acquire", lock: nameOf(random), ...acquire() }),
    () => ({ op: "get", claimId: `c-${random.between(0, 1_000 - 1)}` }),
  ]);
  return { operations: Array.from({ length: operations }, operation) };
}

const loops = [
  "for i=1,9999 do redis.call('set',KEYS[1]..i,ARGV[1],'px',60000) end return 1",
  "local s='x' for i=1,16 do s=s..s end local t={} for i=1,2000 do t[i]=s end return t",
  "local t={} for i=1,9999 do t[i]=redis.call('get',KEYS[1]) end return t",
  "for i=1,9999 do if ARGV[1]==ARGV[2] then redis.call('exists',ARGV[1]) end end return 2",
  "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) end return 0",
];

const commands =
  "SET GET DEL INCR EXPIRE ZADD ZREM WATCH MULTI EXEC EVAL EVAL EVAL ECHO SCRIPT HELLO CLIENT MIX PING";

/** Generates one Redis request, or many requests to be pipelined in one write. */
export function bytesOf(random: Prng): string {
  const key = `${prefix}${random.between(0, 50 - 1)}`;
  const name = random.pick(commands.split(" "));
  const value = randomString(random, 60_000);
  const args = random.pick([
    () => [name, key, value],
    () => ["SET", key, value, "PX", "60000"],
    () => ["AUTH", randomString(random, 60)],
    () => ["EVAL", random.pick(loops), "1", key, value, value],
    () => ["SCRIPT", "LOAD", `return 1 --${randomString(random, 60_000).replaceAll("\n", "-")}`],
    () => [
      name,
      ...Array.from({ length: random.pick([0, 3, 1_000]) }, () => `${prefix}${random.between(0, 1_000 - 1)}`),
    ],
  ])();
  const request = encoded(...args.map((arg) => Buffer.from(arg).toString("latin1")));
  const times = random.pick([1, 1, 1, 20, 500, 5_000]);
  const many = request.repeat(Math.max(1, Math.min(times, Math.floor(2_000_000 / request.length))));
  const all = random.between(0, 4) === 0 ? encoded("MULTI") + many + encoded("EXEC") : many;
  return random.between(0, 10 - 1) === 0 ? all.slice(0, random.between(0, all.length - 1) + 1) : all;
}
