/** A multimap: a set of items for each key. Both keep their insertion order, and no set is ever empty. */
export class SetMap<K, T> {
  protected readonly sets = new Map<K, Set<T>>();
  #size = 0;

  /** The number of items under all keys. */
  get size(): number {
    return this.#size;
  }

  get(key: K): ReadonlySet<T> | undefined {
    return this.sets.get(key);
  }

  add(key: K, item: T): void {
    const items = this.sets.get(key) ?? new Set();
    if (items.has(item)) return;
    this.sets.set(key, items.add(item));
    this.#size++;
  }

  /** Returns false if the item was not present. */
  remove(key: K, item: T): boolean {
    const items = this.sets.get(key);
    if (items?.delete(item) !== true) return false;
    this.#size--;
    if (items.size === 0) this.sets.delete(key);
    return true;
  }

  /** Removes and returns a key's items. */
  removeAll(key: K): readonly T[] {
    const items = [...(this.sets.get(key) ?? [])];
    this.#size -= items.length;
    this.sets.delete(key);
    return items;
  }
}
