interface Entry<T> {
  readonly number: number;
  readonly item: T;
}

/**
 * Selects the k items with the smallest numeric keys. Buffers at most 2k items and sorts only when the buffer
 * is full.
 */
export class TopK<T> {
  readonly #count: number;
  #kept: Entry<T>[] = [];
  /** An item whose key is at least this value cannot be among the k smallest. */
  limit = Infinity;

  constructor(count: number) {
    this.#count = count;
  }

  add(number: number, item: T): void {
    if (number >= this.limit) return;
    this.#kept.push({ number, item });
    if (this.#kept.length < 2 * this.#count) return;
    this.#prune();
    this.limit = this.#kept.at(-1)?.number ?? Infinity;
  }

  /** Returns the selected items in ascending order. */
  items(): readonly T[] {
    this.#prune();
    return this.#kept.map(({ item }) => item);
  }

  #prune(): void {
    this.#kept = this.#kept.sort((a, b) => a.number - b.number).slice(0, this.#count);
  }
}
