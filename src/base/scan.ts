/**
 * Long computations that run in steps, so that the caller can do other work in between. The data may change
 * between two steps. A scan of fewer than `stepItems` items takes a single step, and is therefore atomic.
 */

export type Scan<Result = void> = Generator<void, Result, undefined>;

/** The number of items per step. A step takes about a millisecond at most. */
export const stepItems = 1_024;

/**
 * Visits each item until `visit` returns "stop". Like any iteration of an array or a `Map`, the scan also
 * visits the items that are added while it runs.
 */
export function* scanEach<T>(items: Iterable<T>, visit: (item: T) => unknown): Scan {
  let count = 0;
  for (const item of items) {
    if (visit(item) === "stop") return;
    if (++count % stepItems === 0) yield;
  }
}
