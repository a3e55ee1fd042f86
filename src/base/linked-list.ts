/**
 * A doubly linked list with constant-time node removal. A `Map` also keeps insertion order, but finding its
 * first entry requires scanning past all deleted entries. With 500,000 ended claims, that scan would dominate
 * request latency.
 */
import { assert } from "./assert.ts";

/** A list node. Only `LinkedList` may read or modify its fields. */
export class ListNode<T> {
  readonly item: T;
  older: ListNode<T> | undefined;
  newer: ListNode<T> | undefined;
  isRemoved = false;

  constructor(item: T, older: ListNode<T> | undefined, newer: ListNode<T> | undefined) {
    this.item = item;
    this.older = older;
    this.newer = newer;
  }
}

export class LinkedList<T> implements Iterable<T> {
  #oldest: ListNode<T> | undefined;
  #newest: ListNode<T> | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get oldest(): T | undefined {
    return this.#oldest?.item;
  }

  get newest(): T | undefined {
    return this.#newest?.item;
  }

  /** Appends the item, or inserts it immediately before `newer`. Adding an item twice creates two nodes. */
  add(item: T, newer?: ListNode<T>): ListNode<T> {
    assert(newer?.isRemoved !== true, "cannot insert before a removed list node");
    const older = newer === undefined ? this.#newest : newer.older;
    const node = new ListNode(item, older, newer);
    if (older === undefined) this.#oldest = node;
    else older.newer = node;
    if (newer === undefined) this.#newest = node;
    else newer.older = node;
    this.#size++;
    return node;
  }

  /**
   * Removes a node, which must be in this list. If `isIterating` is true, the node keeps its forward pointer
   * so that an iterator positioned on it can continue. The caller must then drop its reference to the node,
   * or that pointer will keep all later nodes from being garbage-collected.
   */
  remove(node: ListNode<T>, isIterating = false): void {
    const { older, newer, isRemoved } = node;
    const isLinked = older === undefined ? this.#oldest === node : older.newer === node;
    assert(isLinked && !isRemoved, "a list node must be removed only once, from its own list");
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    node.older = undefined;
    if (!isIterating) node.newer = undefined;
    node.isRemoved = true;
    this.#size--;
  }

  removeOldest(): void {
    if (this.#oldest !== undefined) this.remove(this.#oldest);
  }

  /**
   * Iterates from oldest to newest. The current item may be removed during iteration. Other items may be
   * removed only by passing `isIterating` to `remove`. Items must not be added.
   */
  [Symbol.iterator](): Iterator<T> {
    return this.from(this.#oldest);
  }

  /** Iterates from the given node to the newest. */
  *from(first: ListNode<T> | undefined): Generator<T, void, undefined> {
    for (let node = first; node !== undefined; ) {
      const next: ListNode<T> | undefined = node.newer;
      if (!node.isRemoved) yield node.item;
      node = node.isRemoved ? (node.newer ?? next) : node.newer;
    }
  }
}
