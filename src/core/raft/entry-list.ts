/**
 * In-memory list of log entries, with the older ones packed into blocks. An unpacked entry consists of three
 * objects that every full garbage collection must visit. Packing older entries costs little, because they are
 * read again only for a lagging follower or a snapshot. Positions are 0-based, and the list does not
 * interpret its entries.
 */
import { numberAt } from "../../base/numbers.ts";
import { entryKinds } from "./chain.ts";
import type { Entry, EntryKind } from "./types.ts";

/** A block holds 2^blockBits entries. */
const blockBits = 8;
const blockSize = 1 << blockBits;

interface Block {
  /** The numeric fields of all entries, `columns` values per entry. */
  readonly numbers: Float64Array;
  /** The concatenated data of all entries. */
  readonly data: Uint8Array;
}

const columns = 6;
const indexAt = 0;
const termAt = 1;
const timeAt = 2;
const chainAt = 3;
const kindAt = 4;
/** Column that stores the offset in `data` at which the entry's data ends. */
const endAt = 5;

export class EntryList {
  readonly #blocks: Block[] = [];
  /** Number of entries dropped from the front of the first block. */
  #dropped = 0;
  /** The unpacked entries that follow the blocks. */
  #recent: Entry[] = [];

  get length(): number {
    return this.#packed + this.#recent.length;
  }

  /** Number of entries in blocks. */
  get #packed(): number {
    return blockSize * this.#blocks.length - this.#dropped;
  }

  get last(): Entry | undefined {
    // The newest entry is never packed.
    return this.#recent[this.#recent.length - 1];
  }

  /**
   * Returns the entry at `position`, or undefined if it is out of range. A packed entry is returned as a new
   * object on every call.
   */
  at(position: number): Entry | undefined {
    const packed = this.#packed;
    if (position >= packed) return this.#recent[position - packed];
    if (position < 0) return undefined;
    const from = position + this.#dropped;
    return unpackEntry(this.#blocks[from >>> blockBits] as Block, from & (blockSize - 1));
  }

  push(entry: Entry): void {
    this.#recent.push(entry);
    // The newest `blockSize` entries stay unpacked, because they are still being sent, written and applied.
    if (this.#recent.length === 2 * blockSize)
      this.#blocks.push(packBlock(this.#recent.splice(0, blockSize)));
  }

  /** Keeps only the first `length` entries. */
  truncate(length: number): void {
    while (this.#blocks.length > 0 && length <= this.#packed) this.#unpackLast();
    this.#recent.length = Math.min(this.#recent.length, length - this.#packed);
  }

  /** Unpacks the last block, discarding the entries after it. */
  #unpackLast(): void {
    const block = this.#blocks.pop() as Block;
    const first = this.#blocks.length === 0 ? this.#dropped : 0;
    this.#recent = [];
    for (let i = first; i < blockSize; i++) this.#recent.push(unpackEntry(block, i));
    if (this.#blocks.length === 0) this.#dropped = 0;
  }

  /** Drops the first `count` entries. */
  dropFirst(count: number): void {
    const packed = this.#packed;
    if (count >= packed) {
      this.#blocks.length = 0;
      this.#dropped = 0;
      this.#recent.splice(0, count - packed);
      return;
    }
    const dropped = this.#dropped + count;
    this.#blocks.splice(0, dropped >>> blockBits);
    this.#dropped = dropped & (blockSize - 1);
  }
}

function packBlock(entries: readonly Entry[]): Block {
  const numbers = new Float64Array(columns * entries.length);
  let end = 0;
  for (const { data } of entries) end += data.length;
  const all = new Uint8Array(end);
  end = 0;
  for (const [i, { index, term, time, chain, kind, data }] of entries.entries()) {
    all.set(data, end);
    end += data.length;
    const at = columns * i;
    numbers[at + indexAt] = index;
    numbers[at + termAt] = term;
    numbers[at + timeAt] = time;
    numbers[at + chainAt] = chain;
    numbers[at + kindAt] = entryKinds.indexOf(kind);
    numbers[at + endAt] = end;
  }
  return { numbers, data: all };
}

function unpackEntry({ numbers, data }: Block, i: number): Entry {
  const at = columns * i;
  const start = i === 0 ? 0 : numbers[at - columns + endAt];
  return {
    index: numberAt(numbers, at + indexAt),
    term: numberAt(numbers, at + termAt),
    time: numberAt(numbers, at + timeAt),
    chain: numberAt(numbers, at + chainAt),
    kind: entryKinds[numbers[at + kindAt] as number] as EntryKind,
    data: data.subarray(start, numbers[at + endAt]),
  };
}
