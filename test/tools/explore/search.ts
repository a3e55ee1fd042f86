/**
 * Breadth-first search of every state that a scope allows. Stops at the first invariant violation and returns
 * a shortest trace to it. Rows are compared in full, so hash collisions cannot merge states.
 */
import { Cluster, type Row } from "./cluster.ts";
import { whyNotRecovered } from "./recovery.ts";
import type { Scope } from "./scope.ts";
import { whyTieNotBroken } from "./ties.ts";

export interface ExplorationResult {
  readonly states: number;
  readonly steps: number;
  readonly depth: number;
  /** True if every reachable state was visited. */
  readonly isWhole: boolean;
  /** The violated invariant and the trace that leads to it. */
  readonly fault: { readonly what: string; readonly way: readonly string[] } | undefined;
}

export interface SearchOptions {
  readonly statesMax?: number;
  /**
   * The number of initial search states that always get a recovery check. Later states are checked at a
   * decreasing rate. 0 disables the check entirely. Defaults to 50.
   */
  readonly recoveries?: number;
}

/** A hash set of rows, kept in discovery order. */
class Rows {
  readonly #width: number;
  #rows: Int32Array;
  #parents: Int32Array;
  /** An open-addressing hash table. Each slot holds a row's index plus one. */
  #slots: Int32Array;
  count = 0;

  constructor(width: number) {
    this.#width = width;
    this.#rows = new Int32Array(width * 4096);
    this.#parents = new Int32Array(4096);
    this.#slots = new Int32Array(8192);
  }

  at(number: number): Row {
    return this.#rows.slice(number * this.#width, (number + 1) * this.#width);
  }

  parentOf(number: number): number {
    return this.#parents[number] as number;
  }

  /** Adds a row unless it is already present. */
  add(row: Row, parent: number): void {
    let slot = this.#slotOf(row);
    for (; this.#slots[slot] !== 0; slot = (slot + 1) & (this.#slots.length - 1))
      if (this.#isAt((this.#slots[slot] as number) - 1, row)) return;
    if (this.count === this.#parents.length) {
      this.#grow();
      return this.add(row, parent);
    }
    this.#rows.set(row, this.count * this.#width);
    this.#parents[this.count] = parent;
    this.#slots[slot] = ++this.count;
  }

  #slotOf(row: Row): number {
    let hash = 0;
    for (let i = 0; i < this.#width; i++) {
      hash = Math.imul(hash ^ (row[i] as number), 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    return hash & (this.#slots.length - 1);
  }

  #isAt(number: number, row: Row): boolean {
    const from = number * this.#width;
    for (let i = 0; i < this.#width; i++) if (this.#rows[from + i] !== row[i]) return false;
    return true;
  }

  #grow(): void {
    this.#rows = longer(this.#rows);
    this.#parents = longer(this.#parents);
    this.#slots = new Int32Array(2 * this.#slots.length);
    for (let number = 0; number < this.count; number++) {
      let slot = this.#slotOf(this.at(number));
      while (this.#slots[slot] !== 0) slot = (slot + 1) & (this.#slots.length - 1);
      this.#slots[slot] = number + 1;
    }
  }
}

function longer(numbers: Int32Array): Int32Array {
  const grown = new Int32Array(2 * numbers.length);
  grown.set(numbers);
  return grown;
}

export function search(
  scope: Scope,
  { statesMax = 30e6, recoveries = 50 }: SearchOptions = {},
): ExplorationResult {
  const cluster = new Cluster(scope);
  const rows = new Rows(cluster.width);
  const first = cluster.first();
  rows.add(cluster.canonical(first), 0);
  let [steps, depth, levelEnd, nextRecovery] = [0, 0, 1, recoveries > 0 ? 0 : -1];
  for (let at = 0; at < rows.count; at++) {
    if (rows.count >= statesMax)
      return { states: rows.count, steps, depth, isWhole: false, fault: undefined };
    if (at === levelEnd) {
      depth++;
      levelEnd = rows.count;
    }
    let firstViolation: string | undefined;
    const row = rows.at(at);
    cluster.successors(row, (next, violation) => {
      steps++;
      if (violation === undefined) rows.add(cluster.canonical(next), at);
      else firstViolation ??= violation;
    });
    const found = { states: rows.count, steps, depth, isWhole: false };
    if (firstViolation !== undefined)
      return { ...found, fault: { what: firstViolation, way: traceTo(cluster, rows, first, at, true) } };
    if (at !== nextRecovery) continue;
    nextRecovery += 1 + Math.floor(at / recoveries);
    const stuck = scope.checksTies ? whyTieNotBroken(cluster, row) : whyNotRecovered(cluster, row);
    if (stuck !== undefined)
      return { ...found, fault: { what: stuck, way: traceTo(cluster, rows, first, at, false) } };
  }
  return { states: rows.count, steps, depth, isWhole: true, fault: undefined };
}

/**
 * Reconstructs the trace from the initial state to a row, using consistent member IDs. Optionally appends the
 * final step, which causes the violation.
 */
function traceTo(
  cluster: Cluster,
  rows: Rows,
  first: Row,
  number: number,
  isViolationNext: boolean,
): readonly string[] {
  const targets: (Row | undefined)[] = isViolationNext ? [undefined] : [];
  for (let at = number; at > 0; at = rows.parentOf(at)) targets.unshift(rows.at(at));
  const trace: string[] = [];
  let row = first;
  for (const target of targets) {
    let chosen: { readonly row: Row; readonly text: string } | undefined;
    cluster.successors(
      row,
      (next, violation, text) => {
        if (chosen !== undefined) return;
        const isMatch =
          target === undefined
            ? violation !== undefined
            : violation === undefined && cluster.canonical(next).every((value, i) => value === target[i]);
        if (isMatch) chosen = { row: next.slice(), text };
      },
      true,
    );
    if (chosen === undefined) throw new Error("no step leads to this state from its parent");
    trace.push(chosen.text);
    row = chosen.row;
  }
  return trace;
}
