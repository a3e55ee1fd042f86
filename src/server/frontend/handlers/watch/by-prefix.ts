import { partitionPoint } from "../../../../base/order.ts";
import { SetMap } from "../../../../base/set-map.ts";
/** A collection of items indexed by the name prefix that each one watches. */
export class ByPrefix<T> extends SetMap<string, T> {
  /**
   * Removes and returns the items whose prefix matches any of the names. The names are sorted first. Each
   * prefix then needs only one binary search, regardless of the number or length of the names.
   */
  take(names: Iterable<string>): readonly T[] {
    if (this.size === 0) return [];
    const sorted = [...new Set(names)].sort();
    const taken: T[] = [];
    for (const prefix of this.sets.keys()) {
      if (sorted[partitionPoint(sorted, (name) => name < prefix)]?.startsWith(prefix) !== true) continue;
      for (const item of this.removeAll(prefix)) taken.push(item);
    }
    return taken;
  }

  /** Removes and returns all items. */
  takeAll(): readonly T[] {
    return [...this.sets.keys()].flatMap((prefix) => this.removeAll(prefix));
  }
}
