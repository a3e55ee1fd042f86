/**
 * Verifies the records of a store in key order, from LevelDB or from the simulated disk. Trusts only what
 * Holdfast's own CRCs, the hash chain and the head record confirm. Never skips or repairs a record.
 */
import { versionRaisedBy } from "../../core/codec/command.ts";
import { decodeEntry } from "../../core/codec/entry.ts";
import { Slab } from "../../core/codec/slab.ts";
import { chainOf, emptyBoundary, isSamePrefix, type RetainedLog, retainedAt } from "../../core/raft/chain.ts";
import { EntryList } from "../../core/raft/entry-list.ts";
import type { Entry, LogBoundary, LogIndex } from "../../core/raft/types.ts";
import { DamageError } from "./failure.ts";
import {
  decodeHead,
  decodeKey,
  decodeStart,
  entryKeyBytes,
  type LogStart,
  type StoreHead,
} from "./records.ts";

/**
 * The verified contents of a store. `head`, `founding` and `start` are undefined if their records are
 * missing.
 */
export interface StoreContent {
  readonly head: StoreHead | undefined;
  readonly founding: Uint8Array | undefined;
  readonly start: LogStart | undefined;
  /**
   * The position just before the first loaded entry: the log start, or an entry before the latest snapshot.
   */
  readonly boundary: LogBoundary;
  /** If the log was streamed, only those that change the configuration or the lock machine version. */
  readonly entries: readonly Entry[];
  /** The header and the stored size of every entry, if the log was streamed. */
  readonly streamed?: { readonly headers: EntryList; readonly sizes: number[] } | undefined;
  /** The entries that were not loaded: from the log start up to and including `boundary`. */
  readonly unread: IndexRange | undefined;
  /** Entries that were dropped but not deleted yet. Their contents are not verified. */
  readonly stale: readonly IndexRange[];
}

/** An inclusive range of log indexes. */
export interface IndexRange {
  readonly from: LogIndex;
  readonly to: LogIndex;
}

/**
 * Consumes the records of a store in key order. `add` and `end` throw DamageError, DecodeError or
 * NewerFormatError.
 */
export interface StoreReader {
  /**
   * Returns which entries to read. Call it after adding the metadata records. For entries up to `droppedTo`,
   * only the keys are read. Entries between `droppedTo` and `from` are skipped.
   */
  readBounds(): { readonly droppedTo: LogIndex; readonly from: LogIndex };
  add(key: Uint8Array, value: Uint8Array): void;
  end(): StoreContent;
}

export interface ReadOptions {
  /**
   * How many entries to load from before the latest snapshot (default: all of them). Older entries are needed
   * only if that snapshot is corrupt, and skipping them speeds up startup.
   */
  readonly entriesBefore?: number;
  /** Verifies the entries without keeping their data, so that starting takes no more memory than running. */
  readonly isStreamed?: boolean;
}

export function createStoreReader({ entriesBefore = Infinity, isStreamed }: ReadOptions = {}): StoreReader {
  let head: StoreHead | undefined;
  let founding: Uint8Array | undefined;
  let start: LogStart | undefined;
  /** The position just before the first loaded entry. Undefined until that entry has been read. */
  let boundary: LogBoundary | undefined = emptyBoundary;
  let from = 0;
  const entries: Entry[] = [];
  const streamed: StoreContent["streamed"] = isStreamed ? { headers: new EntryList(), sizes: [] } : undefined;
  let last: Entry | undefined;
  const slab = new Slab();
  const stale: IndexRange[] = [];

  const begin = (logStart: LogStart): void => {
    start = logStart;
    from = Math.max(logStart.boundary.index, logStart.last.index - entriesBefore);
    boundary = from === logStart.boundary.index ? logStart.boundary : undefined;
  };

  const addEntry = (index: LogIndex, value: Uint8Array): void => {
    if (index <= (start?.boundary.index ?? 0)) return addTo(stale, index);
    if (index < from) return;
    const entry = decodeEntry(isStreamed ? value : slab.copyOf(value));
    if (entry.index !== index) throw new DamageError(`entry ${entry.index} is stored at index ${index}`);
    if (index === from) {
      const { term, time, chain } = entry;
      boundary = { index, term, time, chain };
      return;
    }
    const problem = discontinuityOf(last ?? requireBoundary(boundary), entry);
    if (problem !== undefined) throw new DamageError(problem);
    last = entry;
    if (streamed === undefined || isNeededAtStartup(entry)) entries.push(entry);
    streamed?.headers.pushEvicted(entry);
    streamed?.sizes.push(entryKeyBytes + value.length);
  };

  const requireBoundary = (position: LogBoundary | undefined): LogBoundary => {
    if (position === undefined) throw new DamageError(`entry ${from} is missing`);
    return position;
  };

  return {
    readBounds: () => ({ droppedTo: start?.boundary.index ?? 0, from }),
    add(key, value) {
      const decoded = decodeKey(key);
      if (decoded.kind === "head") head = decodeHead(value);
      else if (decoded.kind === "founding") founding = value;
      else if (decoded.kind === "start") begin(decodeStart(value));
      else addEntry(decoded.index, value);
    },
    end() {
      const held = { boundary: requireBoundary(boundary), entries: streamed?.headers ?? entries };
      checkEnd(last ?? (start === undefined ? undefined : held.boundary), head);
      if (start !== undefined) checkStart(start, held);
      const first = (start?.boundary.index ?? 0) + 1;
      const unread = from < first ? undefined : { from: first, to: from };
      return { head, founding, start, boundary: held.boundary, entries, streamed, unread, stale };
    },
  };
}

function isNeededAtStartup({ kind, data }: Entry): boolean {
  return kind === "configuration" || (kind === "command" && versionRaisedBy(data) !== undefined);
}

function addTo(ranges: IndexRange[], index: LogIndex): void {
  const last = ranges.at(-1);
  if (last !== undefined && last.to + 1 === index) ranges[ranges.length - 1] = { from: last.from, to: index };
  else ranges.push({ from: index, to: index });
}

/** Throws unless the latest snapshot ends at an entry of this log. */
function checkStart({ last }: LogStart, log: RetainedLog): void {
  const held = retainedAt(log, last.index);
  if (held === undefined) throw new DamageError(`the log ends before the snapshot at ${last.index}`);
  if (!isSamePrefix(held, last))
    throw new DamageError(`the snapshot at ${last.index} does not match the log`);
}

/**
 * Returns the reason why `entry` does not follow the previous entry or boundary, or undefined if there is no
 * discontinuity. If the previous entry is unreadable, only the index is checked.
 */
export function discontinuityOf(
  { index, term = 0, time = 0, chain }: Pick<LogBoundary, "index"> & Partial<LogBoundary>,
  entry: Entry,
): string | undefined {
  if (entry.index !== index + 1) return `entries ${index + 1} to ${entry.index - 1} are missing`;
  if (entry.term < term || entry.time < time)
    return `entry ${entry.index} has a lower term or time than its predecessor`;
  const isNext = chain === undefined || entry.chain === chainOf(chain, entry);
  return isNext ? undefined : `the hash chain breaks at entry ${entry.index}`;
}

/**
 * Throws unless the log ends at the entry recorded in the head record, which was written in the same batch.
 */
function checkEnd(last: LogBoundary | undefined, head: StoreHead | undefined): void {
  if (head === undefined) {
    if (last !== undefined) throw new DamageError("the store has entries but no hard state");
    return;
  }
  const { index, term, chain } = last ?? emptyBoundary;
  if (index !== head.lastIndex) {
    throw new DamageError(`the log ends at index ${index}, but the hard state expects ${head.lastIndex}`);
  }
  if (term !== head.lastTerm || chain !== head.lastChain) {
    throw new DamageError(`entry ${index} does not match the last entry recorded in the hard state`);
  }
  if (head.lastTerm > head.hardState.currentTerm) {
    throw new DamageError(
      `the log's last term is ${head.lastTerm}, but the hard state's term is ${head.hardState.currentTerm}`,
    );
  }
}
