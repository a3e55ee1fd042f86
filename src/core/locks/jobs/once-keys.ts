/**
 * The keys of a lock's completed `--once` jobs. A key can be 4 KB, so only its 53-bit hash is stored. The
 * hashes are concatenated into one string, newest last. A new key collides with a stored one with a
 * probability of 400 in 2^53.
 */
import { createHasher, hashHex } from "../../../base/hash.ts";

const keysMax = 400;
const hashLength = 14;

export const keysLengthMax = keysMax * hashLength;

export function hasKey(keys: string | undefined, key: string): boolean {
  return hashesIn(keys).includes(hashOf(key));
}

/** Adds `key` as the newest key, evicting the oldest one if the limit is exceeded. */
export function withKey(keys: string | undefined, key: string): string {
  const hash = hashOf(key);
  return [...hashesIn(keys).filter((other) => other !== hash), hash].slice(-keysMax).join("");
}

/** Adds `key` without evicting another. The next `withKey` restores the limit. */
export function withExtraKey(keys: string | undefined, key: string): string | undefined {
  return hasKey(keys, key) ? keys : `${keys ?? ""}${hashOf(key)}`;
}

export function isNewestKey(keys: string | undefined, key: string): boolean {
  return keys?.endsWith(hashOf(key)) === true;
}

export function countKeys(keys = ""): number {
  return keys.length / hashLength;
}

function hashOf(key: string): string {
  return hashHex(createHasher().text(key).digest());
}

function hashesIn(keys = ""): readonly string[] {
  return Array.from({ length: countKeys(keys) }, (_, i) => keys.slice(i * hashLength, (i + 1) * hashLength));
}
