/**
 * In-memory list of log entries, with the older ones packed into blocks. An unpacked entry consists of three
 * objects that every full garbage collection must visit. The oldest entries can be evicted, which frees their
 * data and keeps the 24 bytes per entry that Raft's consistency checks need. Positions are 0-based, and the
 * list does not interpret its entries.
 */
import { numberAt } from "../../base/numbers.ts";
import { entryKinds } from "./chain.ts";
import type { Entry, EntryKind, LogBoundary, LogIndex } from "./types.ts";

/** A block holds 2^blockBits entries. */
const blockBits = 8;
const blockSize = 1 << blockBits;

interface Block {
  readonly firstIndex: LogIndex;
  /** The numeric fields of all entries, `columns` values per entry. */
  readonly headers: Float64Array;
  /** Undefined once the whole block has been evicted. */
  payload: Payload | undefined;
}

interface Payload {
  readonly kinds: Uint8Array;
  /** For each entry, the offset in `data` at which its data ends. */
  readonly ends: Uint32Array;
  /** The concatenated data of all entries. */
  readonly data: Uint8Array;
}

const columns = 3;
const termAt = 0;
const timeAt = 1;
const chainAt = 2;

export class EntryList {
  readonly #blocks: Block[] = [];
  /** Number of entries dropped from the front of the first block. */
  #dropped = 0;
  #evicted = 0;
  /** The unpacked entries that follow the blocks. */
  #recent: Entry[] = [];

  get length(): number {
    return this.#packed + this.#recent.length;
  }

  /** Number of entries at the front of the list whose data is no longer available. */
  get evicted(): number {
    return this.#evicted;
  }

  /** Number of entries in blocks. */
  get #packed(): number {
    return blockSize * this.#blocks.length - this.#dropped;
  }

  get last(): LogBoundary | undefined {
    // The newest entry is never packed.
    return this.#recent[this.#recent.length - 1];
  }

  /** Returns the header of the entry at `position`, even if it is evicted, or undefined if out of range. */
  at(position: number): LogBoundary | undefined {
    const packed = this.#packed;
    if (position >= packed) return this.#recent[position - packed];
    if (position < 0) return undefined;
    const from = position + this.#dropped;
    return unpackHeader(this.#blocks[from >>> blockBits] as Block, from & (blockSize - 1));
  }

  /**
   * Returns the entry at `position`, or undefined if it is evicted or out of range. A packed entry is returned
   * as a new object on every call.
   */
  entryAt(position: number): Entry | undefined {
    if (position < this.#evicted) return undefined;
    const packed = this.#packed;
    if (position >= packed) return this.#recent[position - packed];
    const from = position + this.#dropped;
    return unpackEntry(this.#blocks[from >>> blockBits] as Block, from & (blockSize - 1));
  }

  push(entry: Entry): void {
    this.#recent.push(entry);
    // The newest `blockSize` entries stay unpacked, because they are still being sent, written and applied.
    if (this.#recent.length === 2 * blockSize)
      this.#blocks.push(packBlock(this.#recent.splice(0, blockSize)));
  }

  /** Appends an entry that is evicted from the start. All earlier entries must be evicted too. */
  pushEvicted(header: LogBoundary): void {
    this.push(withoutData(header));
    this.#evicted++;
    const block = this.#blocks.at(-1);
    if (block !== undefined) block.payload = undefined;
  }

  /** Keeps only the first `length` entries. */
  truncate(length: number): void {
    this.#evicted = Math.min(this.#evicted, length);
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

  /** Evicts the first `count` entries, some of which may be evicted already. */
  evictFirst(count: number): void {
    if (count <= this.#evicted) return;
    this.#evicted = count;
    const end = (count + this.#dropped) >>> blockBits;
    for (const block of this.#blocks.slice(0, end)) block.payload = undefined;
  }

  /** Drops the first `count` entries. */
  dropFirst(count: number): void {
    this.#evicted = Math.max(0, this.#evicted - count);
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

const noData = new Uint8Array(0);

/** Returns the placeholder of an evicted entry, which `entryAt` never returns. */
function withoutData({ index, term, time, chain }: LogBoundary): Entry {
  return { index, term, time, chain, kind: "noop", data: noData };
}

function packBlock(entries: readonly Entry[]): Block {
  const headers = new Float64Array(columns * entries.length);
  const kinds = new Uint8Array(entries.length);
  const ends = new Uint32Array(entries.length);
  const all = new Uint8Array(entries.reduce((bytes, { data }) => bytes + data.length, 0));
  let end = 0;
  for (const [i, { term, time, chain, kind, data }] of entries.entries()) {
    all.set(data, end);
    end += data.length;
    ends[i] = end;
    kinds[i] = entryKinds.indexOf(kind);
    headers[columns * i + termAt] = term;
    headers[columns * i + timeAt] = time;
    headers[columns * i + chainAt] = chain;
  }
  return { firstIndex: (entries[0] as Entry).index, headers, payload: { kinds, ends, data: all } };
}

function unpackHeader({ firstIndex, headers }: Block, i: number): LogBoundary {
  return {
    index: firstIndex + i,
    term: numberAt(headers, columns * i + termAt),
    time: numberAt(headers, columns * i + timeAt),
    chain: numberAt(headers, columns * i + chainAt),
  };
}

function unpackEntry(block: Block, i: number): Entry {
  if (block.payload === undefined) return withoutData(unpackHeader(block, i));
  const { kinds, ends, data } = block.payload;
  const { index, term, time, chain } = unpackHeader(block, i);
  const kind = entryKinds[kinds[i] as number] as EntryKind;
  return { index, term, time, chain, kind, data: data.subarray(i === 0 ? 0 : ends[i - 1], ends[i]) };
}
