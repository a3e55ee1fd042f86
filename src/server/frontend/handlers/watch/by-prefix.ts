/** A collection of items indexed by the name prefix that each one watches. */
export class ByPrefix<T> {
  readonly #all = new Map<string, Set<T>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(prefix: string, item: T): void {
    const items = this.#all.get(prefix) ?? new Set();
    this.#all.set(prefix, items);
    if (items.has(item)) return;
    items.add(item);
    this.#size++;
  }

  /** Returns false if the item was not present. */
  remove(prefix: string, item: T): boolean {
    const items = this.#all.get(prefix);
    if (items?.delete(item) !== true) return false;
    this.#size--;
    if (items.size === 0) this.#all.delete(prefix);
    return true;
  }

  /**
   * Removes and returns the items whose prefix matches any of the names. The names are sorted first. Each
   * prefix then needs only one binary search, regardless of the number or length of the names.
   */
  take(names: Iterable<string>): readonly T[] {
    if (this.#size === 0) return [];
    const sorted = [...new Set(names)].sort();
    const taken: T[] = [];
    for (const [prefix, items] of this.#all) {
      if (sorted[lowerBound(prefix, sorted)]?.startsWith(prefix) !== true) continue;
      for (const item of items) taken.push(item);
      this.#size -= items.size;
      this.#all.delete(prefix);
    }
    return taken;
  }

  /** Removes and returns all items. */
  takeAll(): readonly T[] {
    const taken = [...this.#all.values()].flatMap((items) => [...items]);
    this.#all.clear();
    this.#size = 0;
    return taken;
  }
}

/** Returns the index of the first string in `sorted` that is not less than `value`. */
function lowerBound(value: string, sorted: readonly string[]): number {
  let from = 0;
  let to = sorted.length;
  while (from < to) {
    const middle = (from + to) >>> 1;
    if ((sorted[middle] as string) < value) from = middle + 1;
    else to = middle;
  }
  return from;
}
