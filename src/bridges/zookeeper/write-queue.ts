/**
 * The writes that wait for a commit. Each connection has a lane. Writes keep their order within a lane, and
 * lanes take turns, so a long pipeline delays another client by about one commit.
 */

export class WriteQueue<Write extends { readonly lane: object }> {
  /** In the order of their turns. No lane is empty. */
  readonly #lanes = new Map<object, Write[]>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  push(write: Write): void {
    const writes = this.#lanes.get(write.lane);
    if (writes === undefined) this.#lanes.set(write.lane, [write]);
    else writes.push(write);
    this.#size++;
  }

  *[Symbol.iterator](): Iterator<Write> {
    for (const writes of this.#lanes.values()) yield* writes;
  }

  /** Yields one write of each lane in turn. A lane drops out once the caller has added it to `blocked`. */
  *inTurns(blocked: ReadonlySet<object>): Iterable<Write> {
    let lanes = [...this.#lanes.values()];
    for (let i = 0; lanes.length > 0; i++) {
      const round = lanes.flatMap((writes) => writes[i] ?? []);
      yield* round;
      lanes = lanes.filter((writes) => {
        const next = writes[i + 1];
        return next !== undefined && !blocked.has(next.lane);
      });
    }
  }

  /** Removes a lane's first write, and moves the lane to the back. */
  shift(lane: object): void {
    const writes = this.#lanes.get(lane) ?? [];
    if (writes.shift() !== undefined) this.#size--;
    this.#lanes.delete(lane);
    if (writes.length > 0) this.#lanes.set(lane, writes);
  }

  /** Removes and returns all writes. */
  clear(): readonly Write[] {
    const all = [...this];
    this.#lanes.clear();
    this.#size = 0;
    return all;
  }
}
