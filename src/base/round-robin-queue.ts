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
