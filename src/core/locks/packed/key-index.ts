/**
 * Maps keys to dense, 1-based positions. When a key is removed, the last key moves into its position, as rows
 * do (`rows.ts`).
 */
export class KeyIndex {
  /** Returns the key at a position. The key must not change while it is indexed. */
  readonly keyAt: (position: number) => string;
  readonly #places = new Map<string, number>();

  constructor(keyAt: (position: number) => string) {
    this.keyAt = keyAt;
  }

  get size(): number {
    return this.#places.size;
  }

  /** Returns the key's position, or 0 if it is not indexed. */
  placeOf(key: string): number {
    return this.#places.get(key) ?? 0;
  }

  /**
   * Assigns the next position to a key and returns it. Returns 0 and changes nothing if the key already
   * exists.
   */
  add(key: string): number {
    if (this.#places.has(key)) return 0;
    const position = this.size + 1;
    this.#places.set(key, position);
    return position;
  }

  /** Removes the key at `position` and moves the last key there. Returns the last key's previous position. */
  remove(position: number): number {
    const last = this.size;
    const moved = this.keyAt(last);
    this.#places.delete(this.keyAt(position));
    if (position !== last) this.#places.set(moved, position);
    return last;
  }
}
