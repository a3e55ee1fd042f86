/**
 * Maps keys to dense, 1-based positions. When a key is removed, the last key moves into its position, as rows
 * do (`rows.ts`).
 */
export class KeyIndex {
  /** Returns the key at a position. The key must not change while it is indexed. */
  readonly keyAt: (position: number) => string;
  readonly #positions = new Map<string, number>();

  constructor(keyAt: (position: number) => string) {
    this.keyAt = keyAt;
  }

  get size(): number {
    return this.#positions.size;
  }

  /** Returns the key's position, or 0 if it is not indexed. */
  positionOf(key: string): number {
    return this.#positions.get(key) ?? 0;
  }

  /**
   * Assigns the next position to a key and returns it. Returns 0 and changes nothing if the key already
   * exists.
   */
  add(key: string): number {
    if (this.#positions.has(key)) return 0;
    const position = this.size + 1;
    this.#positions.set(key, position);
    return position;
  }

  /** Removes the key at `position` and moves the last key there. Returns the last key's previous position. */
  remove(position: number): number {
    const last = this.size;
    const moved = this.keyAt(last);
    this.#positions.delete(this.keyAt(position));
    if (position !== last) this.#positions.set(moved, position);
    return last;
  }
}
