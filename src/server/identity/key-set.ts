/** What a member knows about an issuer's keys, as it is cached on disk and shared with the other members. */

import { isObject, type JsonObject } from "../../base/json.ts";
import { identityOf, isLive, keysMax, parseKey, type SigningKey } from "./keys.ts";

export interface KeySet {
  readonly keys: readonly SigningKey[];
  /** When a member requested these keys from the issuer, or 0 if that is unknown. */
  readonly fetchedWallMs: number;
}

export const noKeys: KeySet = { keys: [], fetchedWallMs: 0 };

/** The stored format is a plain list, so every row repeats `fetchedWallMs`. */
export function encodeKeySet({ keys, fetchedWallMs }: KeySet): readonly JsonObject[] {
  return keys.map(({ jwk, withdrawnWallMs, undoneWallMs }) => ({
    jwk,
    withdrawnWallMs,
    undoneWallMs,
    fetchedWallMs,
  }));
}

/** Throws if `rows` is not a result of `encodeKeySet`. */
export function decodeKeySet(rows: unknown): KeySet {
  if (!Array.isArray(rows) || rows.length > 2 * keysMax || !rows.every(isObject))
    throw new Error("invalid list of keys");
  const keys = rows.map(({ jwk, withdrawnWallMs, undoneWallMs }) => {
    const key = parseKey(jwk);
    if (key === undefined) throw new Error("invalid key");
    return { ...key, withdrawnWallMs: decodeTime(withdrawnWallMs), undoneWallMs: decodeTime(undoneWallMs) };
  });
  return { keys, fetchedWallMs: decodeTime(rows[0]?.["fetchedWallMs"]) ?? 0 };
}

function decodeTime(value: unknown): number | undefined {
  if (value === undefined || (typeof value === "number" && Number.isSafeInteger(value))) return value;
  throw new Error("invalid time");
}

/**
 * Merges another member's keys into this one's. An older set is ignored, because it may list a key that was
 * withdrawn before this member ever saw it.
 */
export function mergeShared(own: KeySet, shared: KeySet): KeySet {
  if (shared.fetchedWallMs < own.fetchedWallMs) return own;
  const unlisted = new Map(own.keys.map((key) => [identityOf(key), key]));
  const listed = shared.keys.map((key) => reconcile(unlisted.get(identityOf(key)) ?? key, key));
  for (const key of listed) unlisted.delete(identityOf(key));
  // A live key that a newer set lacks may be too old or too new for it. Forgetting it allows for both.
  const isNewer = shared.fetchedWallMs > own.fetchedWallMs;
  const all = [...listed, ...[...unlisted.values()].filter((key) => !isNewer || !isLive(key))];
  const withdrawn = all.filter((key) => !isLive(key));
  const keys = [...all.filter(isLive).slice(0, keysMax), ...withdrawn.slice(0, keysMax)];
  return { keys, fetchedWallMs: shared.fetchedWallMs };
}

/**
 * A withdrawal stands until a member that saw it, or a later one, has seen the issuer undo it. A member that
 * merely still lists the key, as from an outdated mirror, cannot revive it.
 */
function reconcile(own: SigningKey, shared: SigningKey): SigningKey {
  if (own.withdrawnWallMs === undefined) return shared;
  return (shared.undoneWallMs ?? -1) >= own.withdrawnWallMs ? shared : own;
}
