/**
 * Stores a commit with one Redis script: a compare-and-set on the head, which makes all commits of all
 * bridges one sequence. Sending a commit twice is harmless, because the second attempt finds another head.
 */
import { randomUUID } from "node:crypto";
import { headPath, keyOf, turnPath, urgentTurnPath } from "./paths.ts";
import { Rejection } from "./protocol.ts";
import type { Values } from "./records.ts";
import type { RedisClient, TextReply } from "./redis.ts";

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

/**
 * A turn is how long a bridge that has lost a race may take to catch up and commit, while the others wait. It
 * must cover the reply, the change feed, a resend that was in flight, and the new commit.
 */
const turnMsMin = 250;
const roundTripsPerTurn = 4;
/** A bridge that dies during its turn must not make the others' writes time out. */
const turnMsMax = 5_000;
const urgentAfterMs = 1_000;

/**
 * A bridge learns of its own commits sooner than others do, so without turns a busy one would win every race.
 * A distant bridge also loses the races for the next turn, so after a while it takes an urgent one.
 *
 * A script that fails is not rolled back, so everything that can fail comes first: each key is checked, and
 * the longest value is tried out on the turn key. ARGV[i + 2] is the value for KEYS[i], or empty to delete
 * it. Keys that must not exist are listed a second time, after the others. The change feed reports keys in
 * the order of their first use, which the first loop fixes.
 */
const commitScript = `
local base, bridge, longest, turnMs, urgency, last = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5], #ARGV - 2
local urgent = redis.call('get', KEYS[3])
local turn = urgent or redis.call('get', KEYS[2])
if (redis.call('get', KEYS[1]) or '') ~= base or (turn and turn ~= bridge) then
  if urgency == 'urgent' and not urgent then
    redis.call('set', KEYS[3], bridge, 'PX', turnMs)
    redis.call('set', KEYS[2], bridge, 'PX', turnMs)
  elseif not turn then
    redis.call('set', KEYS[2], bridge, 'PX', turnMs)
  end
  return 0
end
for i = 4, last do redis.call('exists', KEYS[i]) end
for i = last + 1, #KEYS do
  if redis.call('exists', KEYS[i]) == 1 then return redis.error_reply('LOCKED a Holdfast client uses the name') end
end
redis.call('set', KEYS[2], longest)
redis.call('del', KEYS[2])
if urgent then redis.call('del', KEYS[3]) end
for i = 4, last do
  if ARGV[i + 2] == '' then redis.call('del', KEYS[i]) else redis.call('set', KEYS[i], ARGV[i + 2]) end
end
return 1`;

export class Store {
  readonly #redis: RedisClient;
  readonly #bridgeId = randomUUID();
  /** The last two. The shorter one counts, so that one slow reply does not lengthen a turn. */
  #roundTripsMs: readonly [number, number] = [0, 0];
  /** When the current series of conflicts began. */
  #losingSinceMs: number | undefined;

  constructor(redis: RedisClient) {
    this.#redis = redis;
  }

  /** Must not be called again before it has resolved. */
  async commit({ base, values, created }: Commit): Promise<StoreResult> {
    const keys = [headPath, turnPath, urgentTurnPath, ...values.keys(), ...created].map(keyOf);
    const newValues = Array.from(values.values(), (value) => value ?? "");
    const longest = newValues.reduce((a, b) => (Buffer.byteLength(b) > Buffer.byteLength(a) ? b : a), "");
    const sentAtMs = performance.now();
    const turnMs = Math.min(turnMsMax, turnMsMin + roundTripsPerTurn * Math.min(...this.#roundTripsMs));
    const urgency = sentAtMs - (this.#losingSinceMs ?? sentAtMs) > urgentAfterMs ? "urgent" : "normal";
    const args = [base, this.#bridgeId, longest, `${Math.ceil(turnMs)}`, urgency, ...newValues];
    try {
      const reply = await this.#redis.call(["EVAL", commitScript, `${keys.length}`, ...keys, ...args]);
      const result = resultOf(reply);
      this.#roundTripsMs = [this.#roundTripsMs[1], performance.now() - sentAtMs];
      this.#losingSinceMs = result.kind === "conflict" ? (this.#losingSinceMs ?? sentAtMs) : undefined;
      return result;
    } catch (error) {
      return { kind: "failed", error };
    }
  }
}

function resultOf({ isError, text }: TextReply): StoreResult {
  if (!isError) return { kind: text === "1" ? "stored" : "conflict" };
  if (/^TRYAGAIN (?!contention)/.test(text)) return { kind: "failed", error: new Error(text) };
  const code = /^NO(AUTH|PERM)/.test(text)
    ? "noAuth"
    : text.startsWith("ERR")
      ? "badArguments"
      : "systemError";
  return { kind: "rejected", rejection: new Rejection(code, `the cluster rejected a write: ${text}`) };
}
