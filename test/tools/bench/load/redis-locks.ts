/**
 * The usual Redis lock and semaphore recipes behind the interface of the client library, so that W2 and W3
 * run against `redis-server` unchanged. Redis has no wait queue for them, so a waiter polls.
 */
import { createHash } from "node:crypto";
import { pause } from "../../../support/wait.ts";
import type { LibraryClient, LibraryLock, LibraryOptions } from "./library.ts";
import { RedisConnection, releaseScript } from "./redis.ts";

/** A permit is a member of a sorted set, scored with its expiry time. */
const acquirePermitScript = `local time = redis.call("time")
local now = time[1] * 1000 + math.floor(time[2] / 1000)
redis.call("zremrangebyscore", KEYS[1], "-inf", now)
if redis.call("zcard", KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
return redis.call("zadd", KEYS[1], now + ARGV[3], ARGV[2])`;

const pollMs = 10;
let tokens = 0;
/** Stands in for the fencing token, which these recipes lack. */
let grants = 0;

/** Has the name of the library's factory, because the load process imports this module in its place. */
export function createHoldfast({ endpoints: [url = ""], ttlMs }: LibraryOptions): LibraryClient {
  const connection = new RedisConnection(new URL(url).host);
  const digests = new Map<string, string>();
  const evaluate = (script: string, ...args: readonly string[]): Promise<string> => {
    const digest = digests.get(script);
    if (digest !== undefined) return connection.call("EVALSHA", digest, "1", ...args);
    digests.set(script, createHash("sha1").update(script).digest("hex"));
    return connection.call("EVAL", script, "1", ...args);
  };
  return {
    lock: (name) =>
      poll(
        (token) => connection.call("SET", name, token, "NX", "PX", `${ttlMs}`),
        (token) => evaluate(releaseScript, name, token),
      ),
    semaphore: (name) => ({
      acquire: ({ capacity }) =>
        poll(
          (token) => evaluate(acquirePermitScript, name, `${capacity}`, token, `${ttlMs}`),
          (token) => connection.call("ZREM", name, token),
        ),
    }),
    close: async () => connection.close(),
  };
}

type Call = (token: string) => Promise<string>;

async function poll(tryAcquire: Call, release: Call): Promise<LibraryLock> {
  const token = `${++tokens}`;
  while (!isSuccess(await tryAcquire(token))) await pause(pollMs * (0.5 + Math.random()));
  return {
    fence: ++grants,
    state: "healthy",
    async release() {
      if (!isSuccess(await release(token))) throw new Error("the lock was lost before its release");
    },
  };
}

function isSuccess(reply: string): boolean {
  if (reply === "+OK" || reply === ":1") return true;
  if (reply === "$-1" || reply === ":0") return false;
  throw new Error(`unexpected reply from Redis: ${reply}`);
}
