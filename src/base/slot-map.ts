/**
 * An insertion-ordered map for short-lived entries, such as requests waiting for a read. To reduce garbage
 * collection, it stores only keys and slot numbers in a `Map`. The values are in a separate array.
 *
 * V8's `Map` allocates a new table whenever deleted entries fill the old one. To support active iterators,
 * the old table keeps its contents and a reference to the new one. A table promoted to the old generation
 * therefore keeps all later tables and their values alive until the next major collection. Minor collections
 * then copy those values, the heap grows, and major collections become frequent.
 */

/**
 * Maximum number of slots that an empty map keeps. Above this limit (for example, after a burst), all slots
 * are freed.
 */
const idleSlotsMax = 1_000;

export class SlotMap<K extends string | number, V> {
  readonly #slots = new Map<K, number>();
  readonly #values: (V | undefined)[] = [];
  readonly #free: number[] = [];

  get size(): number {
    return this.#slots.size;
  }

  has(key: K): boolean {
    return this.#slots.has(key);
  }

  get(key: K): V | undefined {
    const slot = this.#slots.get(key);
    return slot === undefined ? undefined : this.#values[slot];
  }

  /** Sets the value. An existing key keeps its position in the iteration order. */
  set(key: K, value: V): void {
    let slot = this.#slots.get(key);
    if (slot === undefined) {
      slot = this.#free.pop() ?? this.#values.length;
      this.#slots.set(key, slot);
    }
    this.#values[slot] = value;
  }

  /** Returns false if the key did not exist. */
  delete(key: K): boolean {
    const slot = this.#slots.get(key);
    if (slot === undefined) return false;
    this.#slots.delete(key);
    this.#values[slot] = undefined;
    this.#free.push(slot);
    if (this.size === 0 && this.#values.length > idleSlotsMax) this.#freeSlots();
    return true;
  }

  clear(): void {
    this.#slots.clear();
    this.#freeSlots();
  }

  #freeSlots(): void {
    this.#values.length = 0;
    this.#free.length = 0;
  }

  /** Entries may be added and removed while iterating over `keys` or `values`. */
  keys(): IterableIterator<K> {
    return this.#slots.keys();
  }

  *values(): Generator<V, void, undefined> {
    for (const slot of this.#slots.values()) yield this.#values[slot] as V;
  }
}
