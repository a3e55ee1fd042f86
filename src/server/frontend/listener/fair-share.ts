/** Fair sharing of capacity and time, so that no single caller can monopolize either. */
import type { Caller } from "../../../api/access.ts";
import type { RequestClass } from "../../../api/routes.ts";

/**
 * Returns the realm that a caller's requests are charged to. The initial admin token has no stored realm, so its
 * name stands in. All requests without a token share one.
 */
export function realmOfCaller({ realm, name }: Partial<Caller>): string {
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
  take(realm: string, amount = 1): boolean {
    const own = this.#taken.get(realm) ?? 0;
    if (own + amount > 9 * (this.#max - this.#size - amount + 1)) return false;
    this.#taken.set(realm, own + amount);
    this.#size += amount;
    return true;
  }

  release(realm: string, amount = 1): void {
    const own = this.#taken.get(realm) ?? 0;
    if (own > amount) this.#taken.set(realm, own - amount);
    else this.#taken.delete(realm);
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
