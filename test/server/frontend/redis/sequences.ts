/**
 * Generates seeded random Redis commands on a few keys, and provides an in-memory key space with a frozen
 * clock.
 */
import { createPrng } from "../../../../src/base/prng.ts";
import type { KeyEntry, KeySpace, RedisValue } from "../../../../src/server/frontend/redis/commands.ts";

const keys = ["a", "b", "c"];
const numbers = ["0", "1", "-3", "07", "12x", "100", "123456789"];

export const sequenceLength = 150;
/** Redis's replies for these seeds are in `recorded/commands.json`. */
export const recordedSeeds: readonly number[] = [1, 2, 3];

/** Reduces an error to its first word, which is what clients match on. */
export function comparable(reply: string): string {
  return reply.startsWith("-") ? reply.slice(0, reply.indexOf(" ")) : reply;
}

export function sequenceOf(seed: number, length = sequenceLength): readonly (readonly string[])[] {
  const random = createPrng(seed, "redis");
  const key = (): string => random.pick(keys);
  const value = (): string => random.pick(["x", "y", "", "5", "a\r\nb"]);
  // Expiry times are long and given in whole seconds, so that elapsed time does not affect the replies.
  const seconds = (): string => random.pick(["100", "2000", "100", "0", "-1", "1.5"]);
  const score = (): string => random.pick(["1", "2.5", "-7", "inf", "x", "2", "-inf"]);
  const member = (): string => random.pick(["m", "n", "o"]);
  const one = (): readonly string[] =>
    random.pick<() => readonly string[]>([
      () => [
        "SET",
        key(),
        value(),
        ...random.pick([[], ["NX"], ["XX"], ["PX", "100000"], ["NX", "XX"], ["KEEPTTL"], ["QX"]]),
      ],
      () => ["SET", key(), value(), "NX", "EX", seconds()],
      () => ["SET", key(), value(), random.pick(["EX", "ex"]), seconds()],
      () => ["SET", key(), value(), "PX", `${seconds()}000`],
      () => ["SETNX", key(), value()],
      () => ["SET", key(), value(), "XX", "EX", seconds()],
      () => ["SETEX", key(), seconds(), value()],
      () => ["PSETEX", key(), `${seconds()}000`, value()],
      () => ["MGET", ...random.pick([[], [key()], [key(), key(), key()]])],
      () => ["GET", key()],
      () => ["get", key(), ...random.pick([[], [], ["more"]])],
      () => [random.pick(["INCR", "DECR"]), key()],
      () => [random.pick(["INCRBY", "DECRBY"]), key(), random.pick(numbers)],
      () => ["EXPIRE", key(), seconds()],
      () => ["TTL", key()],
      () => ["ZREVRANGE", key(), random.pick(["0", "1", "-2"]), random.pick(["0", "-1", "5"]), "WITHSCORES"],
      () => ["EXISTS", key(), key()],
      () => [random.pick(["DEL", "UNLINK"]), key(), ...random.pick([[], [key()]])],
      () => ["TYPE", key()],
      () => ["ZADD", key(), score(), member(), ...random.pick([[], [score(), member()], [score()]])],
      () => ["ZADD", key(), random.pick(["NX", "XX", "CH", "xx"]), score(), member()],
      () => ["ZREM", key(), member(), member()],
      () => [random.pick(["ZREMRANGEBYSCORE", "ZCOUNT"]), key(), score(), score()],
      () => ["ZCARD", key()],
      () => ["ZSCORE", key(), member()],
    ])();
  return Array.from({ length }, one);
}

export class MemoryKeys implements KeySpace {
  readonly #keys = new Map<string, { readonly value: RedisValue; readonly leftMs: number | undefined }>();

  get(key: string): KeyEntry {
    const found = this.#keys.get(key);
    return found === undefined ? { kind: "free" } : { kind: "key", ...found };
  }

  put(key: string, value: RedisValue, lease: number | "none" | "kept"): void {
    const leftMs = lease === "kept" ? this.#keys.get(key)?.leftMs : lease === "none" ? undefined : lease;
    this.#keys.set(key, { value, leftMs });
  }

  free(key: string): void {
    this.#keys.delete(key);
  }

  wallMs(): number {
    return 1_800_000_000_000;
  }
}
