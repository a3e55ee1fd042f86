/**
 * Stores a commit with one Redis script: a compare-and-set on the head, which makes all commits of all
 * bridges one sequence. Sending a commit twice is harmless, because the second attempt finds another head.
 */
import { randomUUID } from "node:crypto";
import { headPath, keyOf, turnPath } from "./paths.ts";
import { Rejection } from "./protocol.ts";
import type { Values } from "./records.ts";
import type { RedisClient, RedisReply } from "./redis.ts";

export interface Commit {
  /** The head that the commit was computed from. */
  readonly base: string;
  /** Includes the new head. A commit without values only verifies that `base` is current. */
  readonly values: Values;
  /** The paths in `values` that must not exist yet. */
  readonly created: ReadonlySet<string>;
}

export type StoreResult =
  | { readonly kind: "stored" }
  /** Another commit came first, or it is another bridge's turn. */
  | { readonly kind: "conflict" }
  | { readonly kind: "rejected"; readonly rejection: Rejection }
  /** The cluster is busy or unreachable. The commit may have been stored. */
  | { readonly kind: "failed"; readonly error: unknown };

/** How long a bridge that has lost a race may take to catch up and commit, while the others wait. */
const turnMs = 250;

/**
 * A bridge learns of its own commits sooner than others do, so without turns a busy one would win every race.
 *
 * A script that fails is not rolled back, so everything that can fail comes first: each key is checked, and
 * the longest value is tried out on the turn key. ARGV[i + 1] is the value for KEYS[i], or empty to delete
 * it. Keys that must not exist are listed a second time, after the others. The change feed reports keys in
 * the order of their first use, which the first loop fixes.
 */
const commitScript = `
local base, bridge, longest, last = ARGV[1], ARGV[2], ARGV[3], #ARGV - 1
local turn = redis.call('get', KEYS[2])
if (redis.call('get', KEYS[1]) or '') ~= base or (turn and turn ~= bridge) then
  redis.call('set', KEYS[2], bridge, 'NX', 'PX', ${turnMs})
  return 0
end
for i = 3, last do redis.call('exists', KEYS[i]) end
for i = last + 1, #KEYS do
  if redis.call('exists', KEYS[i]) == 1 then return redis.error_reply('LOCKED a Holdfast client uses the name') end
end
redis.call('set', KEYS[2], longest)
redis.call('del', KEYS[2])
for i = 3, last do
  if ARGV[i + 1] == '' then redis.call('del', KEYS[i]) else redis.call('set', KEYS[i], ARGV[i + 1]) end
end
return 1`;

export class Store {
  readonly #redis: RedisClient;
  readonly #bridgeId = randomUUID();

  constructor(redis: RedisClient) {
    this.#redis = redis;
  }

  /** Must not be called again before it has resolved. */
  async commit({ base, values, created }: Commit): Promise<StoreResult> {
    const keys = [headPath, turnPath, ...values.keys(), ...created].map(keyOf);
    const newValues = Array.from(values.values(), (value) => value ?? "");
    const longest = newValues.reduce((a, b) => (Buffer.byteLength(b) > Buffer.byteLength(a) ? b : a), "");
    const args = [base, this.#bridgeId, longest, ...newValues];
    try {
      return resultOf(await this.#redis.call(["EVAL", commitScript, `${keys.length}`, ...keys, ...args]));
    } catch (error) {
      return { kind: "failed", error };
    }
  }
}

function resultOf({ isError, text }: RedisReply): StoreResult {
  if (!isError) return { kind: text === "1" ? "stored" : "conflict" };
  if (/^TRYAGAIN (?!contention)/.test(text)) return { kind: "failed", error: new Error(text) };
  const code = /^NO(AUTH|PERM)/.test(text)
    ? "noAuth"
    : text.startsWith("ERR")
      ? "badArguments"
      : "systemError";
  return { kind: "rejected", rejection: new Rejection(code, `the cluster rejected a write: ${text}`) };
}
