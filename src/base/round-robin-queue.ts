import { SetMap } from "./set-map.ts";
/** A queue that serves keys, such as realms, round-robin, so that one backlog does not delay the others. */
export class RoundRobinQueue<T> extends SetMap<string, T> {
  /** Returns the next item without removing it, and moves its key to the back of the queue. */
  rotate(): { readonly key: string; readonly item: T } | undefined {
    const [first] = this.sets;
    if (first === undefined) return undefined;
    const [key, items] = first;
    this.sets.delete(key);
    this.sets.set(key, items);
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
