/** A queue that serves keys, such as realms, round-robin, so that one backlog does not delay the others. */
export class RoundRobinQueue<T> {
  readonly #waiting = new Map<string, Set<T>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(key: string, item: T): void {
    const items = this.#waiting.get(key) ?? new Set();
    this.#waiting.set(key, items);
    if (items.has(item)) return;
    items.add(item);
    this.#size++;
  }

  remove(key: string, item: T): void {
    const items = this.#waiting.get(key);
    if (items?.delete(item) !== true) return;
    this.#size--;
    if (items.size === 0) this.#waiting.delete(key);
  }

  /** Returns the next item without removing it, and moves its key to the back of the queue. */
  rotate(): { readonly key: string; readonly item: T } | undefined {
    const [first] = this.#waiting;
    if (first === undefined) return undefined;
    const [key, items] = first;
    this.#waiting.delete(key);
    this.#waiting.set(key, items);
    const [item] = items;
    return { key, item: item as T };
  }

  /** Removes and returns the next item. */
  next(): T | undefined {
    const next = this.rotate();
    if (next !== undefined) this.remove(next.key, next.item);
    return next?.item;
  }
}
