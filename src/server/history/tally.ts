/**
 * Totals by name, in bounded space. Nothing is ever dropped. Instead, rows are combined:
 *
 * 1. A group with too many names becomes one row (`~orders/*`), which then takes all of its names.
 * 2. If there are still too many rows, the least contended ones of the most crowded directory become one row
 *    (`^users/`). A name under it may have its own row as well.
 */
import type { EncodedTotals, NameSet } from "./contract.ts";
import { directoriesOf, groupOf, stemOf } from "./name-sets.ts";
import { compareContention, Totals } from "./totals.ts";

export interface TallyLimits {
  /** Each row counts as `rowBytes` plus the length of its name. */
  readonly bytes: number;
  readonly exactWaits: number;
}

const rowBytes = 200;
const groupNamesMax = 100;

export class Tally {
  readonly #limits: TallyLimits;
  readonly #rows = new Map<NameSet, Totals>();
  /** The names that have their own rows, by group. */
  readonly #members = new Map<NameSet, Set<NameSet>>();
  #bytes = 0;

  constructor(limits: TallyLimits, rows: readonly EncodedTotals[] = []) {
    this.#limits = limits;
    for (const row of rows) this.rowOf(row[0]).merge(Totals.decode(row));
  }

  get rows(): ReadonlyMap<NameSet, Totals> {
    return this.#rows;
  }

  encode(): readonly EncodedTotals[] {
    return Array.from(this.#rows, ([names, totals]) => totals.encode(names));
  }

  /** Returns the row that counts these names, which is valid until the next call. */
  rowOf(names: NameSet, knownGroup?: NameSet): Totals {
    const known = (knownGroup && this.#rows.get(knownGroup)) ?? this.#rows.get(names);
    if (known !== undefined) return known;
    while (this.#bytes > this.#limits.bytes && this.#rows.size > 1) this.#combineCrowded();
    const group = knownGroup ?? (names[0] === "=" ? groupOf(stemOf(names)) : names);
    const members = this.#members.get(group) ?? new Set();
    if (group === names || this.#rows.has(group) || members.size === groupNamesMax)
      return this.#combine([...members], group);
    this.#members.set(group, members.add(names));
    return this.#combine([], names);
  }

  #combineCrowded(): void {
    const ranked = [...this.#rows].sort(([, a], [, b]) => compareContention(a, b));
    const quiet = ranked.slice(ranked.length >> 2).map(([names]) => names);
    const counts = new Map<string, number>();
    for (const directory of quiet.flatMap((names) => directoriesOf(stemOf(names))))
      counts.set(directory, (counts.get(directory) ?? 0) + 1);
    // Freeing a fixed share of the rows keeps the amortized cost per name constant.
    const enough = Math.max(2, quiet.length / 16);
    let prefix = "";
    for (const [directory, count] of counts)
      if (count >= enough && directory.length > prefix.length) prefix = directory;
    const into: NameSet = `^${prefix}`;
    this.#combine(
      quiet.filter((names) => names !== into && stemOf(names).startsWith(prefix)),
      into,
    );
  }

  #combine(parts: readonly NameSet[], into: NameSet): Totals {
    const row = this.#rows.get(into) ?? new Totals(this.#limits.exactWaits);
    if (!this.#rows.has(into)) this.#bytes += rowBytes + into.length;
    this.#rows.set(into, row);
    for (const names of parts) {
      row.merge(this.#rows.get(names) as Totals);
      this.#rows.delete(names);
      this.#bytes -= rowBytes + names.length;
      const group = groupOf(stemOf(names));
      const members = this.#members.get(group);
      if (members?.delete(names) === true && members.size === 0) this.#members.delete(group);
    }
    return row;
  }
}
