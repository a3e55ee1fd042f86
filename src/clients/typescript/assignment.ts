/**
 * Assigns the keys of `divide` to its workers, by consistent hashing with bounded loads (Mirrokni, Thorup and
 * Zadimoghaddam, 2018). Every library must compute the same result: see test/conformance/rules/divide.json.
 */
import { createHash } from "node:crypto";
import { present } from "../../base/assert.ts";
import { nameOf } from "./values/name-of.ts";

/** Each hash gives eight points. */
const hashesPerWorker = 4;

export interface PlacedKey {
  readonly key: string;
  readonly point: number;
}

/** Orders and hashes the keys. That is most of the work, and does not depend on the workers. */
export function placeKeys(keys: ReadonlySet<string>): readonly PlacedKey[] {
  return [...keys]
    .map((key) => ({ key, name: nameOf(key) }))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ key, name }) => ({ key, point: hashOf(name).readUInt32BE() }));
}

/** Returns the worker of each key. Their numbers of keys differ by at most one. There must be a worker. */
export function assign(workers: ReadonlySet<number>, keys: readonly PlacedKey[]): readonly number[] {
  const ring = [...workers].flatMap(pointsOf).sort((a, b) => a.point - b.point || a.worker - b.worker);
  const share = Math.floor(keys.length / workers.size);
  let extras = keys.length % workers.size;
  const loads = new Map<number, number>();
  return keys.map(({ point }) => {
    for (let i = firstAtOrAfter(ring, point); ; i++) {
      const { worker } = present(ring[i % ring.length], "a worker");
      const load = loads.get(worker) ?? 0;
      if (load >= share + Math.min(extras, 1)) continue;
      if (load === share) extras--;
      loads.set(worker, load + 1);
      return worker;
    }
  });
}

function pointsOf(worker: number): { readonly worker: number; readonly point: number }[] {
  const bytes = Buffer.concat(Array.from({ length: hashesPerWorker }, (_, i) => hashOf(`${worker}/${i}`)));
  return Array.from({ length: bytes.length / 4 }, (_, i) => ({ worker, point: bytes.readUInt32BE(4 * i) }));
}

function hashOf(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}

function firstAtOrAfter(ring: readonly { readonly point: number }[], point: number): number {
  let [low, high] = [0, ring.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (present(ring[middle], "a point").point < point) low = middle + 1;
    else high = middle;
  }
  return low;
}
