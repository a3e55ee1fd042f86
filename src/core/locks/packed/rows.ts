/**
 * Paged row storage. A row has two strings, some numbers, and one record that many rows share. A full garbage
 * collection visits every object, so rows are designed to need very few objects. Positions are dense and
 * 1-based: when a row is removed, the last row moves into its position, as in `KeyIndex`.
 */

/** Up to `pageRows` rows. `offsetInPage` locates a position within its page. */
export interface RowPage<R> {
  /** Row n's strings are at indexes 2n and 2n + 1. */
  readonly strings: string[];
  readonly records: R[];
  /** One number per row and column, in row-major order. */
  readonly numbers: Float64Array;
}

const pageBits = 8;
const pageRows = 1 << pageBits;

/** Returns the 0-based row of a position within its page. */
export function offsetInPage(position: number): number {
  return (position - 1) & (pageRows - 1);
}

export class Rows<R> {
  readonly columns: number;
  readonly #pages: RowPage<R>[] = [];
  #size = 0;

  constructor(columns: number) {
    this.columns = columns;
  }

  /** Returns the page that contains an existing position. */
  page(position: number): RowPage<R> {
    return this.#pages[(position - 1) >>> pageBits] as RowPage<R>;
  }

  firstString(position: number): string {
    return this.page(position).strings[2 * offsetInPage(position)] as string;
  }

  secondString(position: number): string {
    return this.page(position).strings[2 * offsetInPage(position) + 1] as string;
  }

  record(position: number): R {
    return this.page(position).records[offsetInPage(position)] as R;
  }

  number(position: number, column: number): number {
    return this.page(position).numbers[this.columns * offsetInPage(position) + column] as number;
  }

  setNumber(position: number, column: number, value: number): void {
    this.page(position).numbers[this.columns * offsetInPage(position) + column] = value;
  }

  /** Appends a row and returns its page. The caller must then set all of the row's numbers in that page. */
  push(first: string, second: string, record: R): RowPage<R> {
    const page = this.#openPage();
    this.#size++;
    page.strings.push(first);
    page.strings.push(second);
    page.records.push(record);
    return page;
  }

  /** Returns the page for the next row, allocating it if needed. */
  #openPage(): RowPage<R> {
    const open = this.#pages[this.#size >>> pageBits];
    if (open !== undefined) return open;
    const page = {
      strings: [],
      records: [],
      numbers: new Float64Array(this.columns * pageRows),
    };
    this.#pages.push(page);
    return page;
  }

  /** Removes the row at `position` and moves the last row into the gap. */
  remove(position: number): void {
    const last = this.#size--;
    const from = this.page(last);
    const to = this.page(position);
    const row = offsetInPage(position);
    const second = from.strings.pop() as string;
    const first = from.strings.pop() as string;
    const record = from.records.pop() as R;
    if (position !== last) {
      to.strings[2 * row] = first;
      to.strings[2 * row + 1] = second;
      to.records[row] = record;
      const at = this.columns * offsetInPage(last);
      to.numbers.set(from.numbers.subarray(at, at + this.columns), this.columns * row);
    }
    // Keep one spare page, so that adding and removing rows at a page boundary does not allocate each time.
    if (this.#pages.length > (this.#size >>> pageBits) + 2) this.#pages.pop();
  }
}

/**
 * The head and tail positions of a list of rows. Both are 0 if the list is empty. Only `RowList` modifies
 * them.
 */
export interface RowListEnds {
  oldest: number;
  newest: number;
  size: number;
  /** Sum of the weights that the caller assigned to the rows. */
  weight: number;
}

export function emptyRowList(): RowListEnds {
  return { oldest: 0, newest: 0, size: 0, weight: 0 };
}

/**
 * Intrusive doubly linked lists of rows. A row is in at most one list, and stores its neighbors' positions in
 * two columns (0 at either end).
 */
export class RowList {
  readonly #rows: Rows<unknown>;
  readonly #older: number;
  readonly #newer: number;

  /** `column` is the first of the two link columns. */
  constructor(rows: Rows<unknown>, column: number) {
    this.#rows = rows;
    this.#older = column;
    this.#newer = column + 1;
  }

  /** Appends a row to the list. */
  add(ends: RowListEnds, position: number, weight = 1): void {
    this.#rows.setNumber(position, this.#older, ends.newest);
    this.#rows.setNumber(position, this.#newer, 0);
    if (ends.newest === 0) ends.oldest = position;
    else this.#rows.setNumber(ends.newest, this.#newer, position);
    ends.newest = position;
    ends.size++;
    ends.weight += weight;
  }

  /** Removes a row, which must be in this list. `weight` must match the value passed to `add`. */
  remove(ends: RowListEnds, position: number, weight = 1): void {
    const older = this.#rows.number(position, this.#older);
    const newer = this.#rows.number(position, this.#newer);
    if (older === 0) ends.oldest = newer;
    else this.#rows.setNumber(older, this.#newer, newer);
    if (newer === 0) ends.newest = older;
    else this.#rows.setNumber(newer, this.#older, older);
    ends.size--;
    ends.weight -= weight;
  }

  /** Updates the neighbors' links after a row has moved to `position`. */
  moved(ends: RowListEnds, position: number): void {
    const older = this.#rows.number(position, this.#older);
    const newer = this.#rows.number(position, this.#newer);
    if (older === 0) ends.oldest = position;
    else this.#rows.setNumber(older, this.#newer, position);
    if (newer === 0) ends.newest = position;
    else this.#rows.setNumber(newer, this.#older, position);
  }

  has(ends: RowListEnds, position: number): boolean {
    return this.#rows.number(position, this.#older) !== 0 || ends.oldest === position;
  }

  /** Returns the position of the next newer row, or 0 at the end of the list. */
  newerThan(position: number): number {
    return this.#rows.number(position, this.#newer);
  }
}
