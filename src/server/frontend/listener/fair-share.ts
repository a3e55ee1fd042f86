/** Fair sharing of capacity and time, so that no single caller can monopolize either. */
import type { Caller } from "../../../api/access.ts";
import type { RequestClass } from "../../../api/routes.ts";

/**
 * Returns the caller's fairness key. All requests with the same token share one key, as do all requests
 * without a token.
 */
export function fairnessKeyOf({ realm, name }: Partial<Caller>): string {
  return realm ?? name ?? "";
}

/**
 * A pool of slots or bytes that no single caller can exhaust. Each caller may take at most 90% of the
 * capacity that the other callers are not using.
 */
export class FairShare {
  readonly #max: number;
  readonly #taken = new Map<string, number>();
  #size = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Reserves `amount` for the caller. Returns false if that would exceed its share. */
  take(caller: string, amount = 1): boolean {
    const own = this.#taken.get(caller) ?? 0;
    if (own + amount > 9 * (this.#max - this.#size - amount + 1)) return false;
    this.#taken.set(caller, own + amount);
    this.#size += amount;
    return true;
  }

  release(caller: string, amount = 1): void {
    const own = this.#taken.get(caller) ?? 0;
    if (own > amount) this.#taken.set(caller, own - amount);
    else this.#taken.delete(caller);
    this.#size -= amount;
  }
}

export function perClass<T>(create: (requestClass: RequestClass) => T): Record<RequestClass, T> {
  return {
    probe: create("probe"),
    renewal: create("renewal"),
    release: create("release"),
    record: create("record"),
    batch: create("batch"),
    ordinary: create("ordinary"),
  };
}

/** Returns a memory budget per class. Requests that keep or free something are small, and need less. */
export function byteShares(bytesMax: number): Readonly<Record<RequestClass, FairShare>> {
  return perClass((each) => new FairShare(each === "ordinary" || each === "batch" ? bytesMax : bytesMax / 4));
}

/** A queue that serves callers round-robin, so that one caller's backlog does not delay the others. */
export class RoundRobinQueue<T> {
  readonly #waiting = new Map<string, Set<T>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(caller: string, item: T): void {
    const items = this.#waiting.get(caller) ?? new Set();
    this.#waiting.set(caller, items);
    if (items.has(item)) return;
    items.add(item);
    this.#size++;
  }

  remove(caller: string, item: T): void {
    const items = this.#waiting.get(caller);
    if (items?.delete(item) !== true) return;
    this.#size--;
    if (items.size === 0) this.#waiting.delete(caller);
  }

  /** Returns the next item without removing it, and moves its caller to the back of the queue. */
  rotate(): { readonly caller: string; readonly item: T } | undefined {
    const [first] = this.#waiting;
    if (first === undefined) return undefined;
    const [caller, items] = first;
    this.#waiting.delete(caller);
    this.#waiting.set(caller, items);
    const [item] = items;
    return { caller, item: item as T };
  }

  /** Removes and returns the next item. */
  next(): T | undefined {
    const next = this.rotate();
    if (next !== undefined) this.remove(next.caller, next.item);
    return next?.item;
  }
}
