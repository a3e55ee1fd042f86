/**
 * The in-memory log: every entry after the boundary, without gaps. Of an evicted entry, it has only the index,
 * term, time and chain hash. Callers decide when to append, truncate and evict.
 */
import { assert, present } from "../../base/assert.ts";
import { chainOf, retainedAt } from "./chain.ts";
import { EntryList } from "./entry-list.ts";
import type { Entry, EntryKind, LogBoundary, LogIndex, RaftTerm } from "./types.ts";

export interface RaftLog {
  /**
   * The last compacted entry. A snapshot includes everything up to it. Its index is 0 if nothing has been
   * compacted.
   */
  boundary: LogBoundary;
  /** Invariant: `entries.at(i).index === boundary.index + 1 + i`; terms and times never decrease. */
  readonly entries: EntryList;
}

/**
 * Builds the log from stored entries. Throws if there is a gap after the boundary or between entries; the
 * storage layer must prevent such gaps.
 */
export function createLog(boundary: LogBoundary, entries: readonly Entry[]): RaftLog {
  const log: RaftLog = { boundary, entries: new EntryList() };
  for (const entry of entries) appendVerified(log, entry);
  return log;
}

export function lastIndex(log: RaftLog): LogIndex {
  return log.boundary.index + log.entries.length;
}

function lastOf(log: RaftLog): LogBoundary {
  return log.entries.last ?? log.boundary;
}

export function lastTerm(log: RaftLog): RaftTerm {
  return lastOf(log).term;
}

/** Returns the cluster time of the last entry. No later entry may have an earlier time. */
export function lastTime(log: RaftLog): number {
  return lastOf(log).time;
}

export function termAt(log: RaftLog, index: LogIndex): RaftTerm | undefined {
  return retainedAt(log, index)?.term;
}

export function chainAt(log: RaftLog, index: LogIndex): number {
  return present(retainedAt(log, index), `chain at ${index}`).chain;
}

/** Returns the last index whose data is only in storage, or the boundary if no entry is evicted. */
export function evictedIndex(log: RaftLog): LogIndex {
  return log.boundary.index + log.entries.evicted;
}

/** Frees the data of the entries up to `index`, which must be committed and durable. */
export function evictTo(log: RaftLog, index: LogIndex): void {
  log.entries.evictFirst(index - log.boundary.index);
}

/** Throws if the entry is evicted or not in the log. */
function entryAt(log: RaftLog, index: LogIndex): Entry {
  return present(log.entries.entryAt(index - log.boundary.index - 1), `entry ${index}`);
}

/** Returns the size of the data that is in memory, of the entries after index `after` up to `to`. */
export function bytesInMemory(log: RaftLog, after: LogIndex, to: LogIndex): number {
  let bytes = 0;
  for (let index = Math.max(after, evictedIndex(log)) + 1; index <= to; index++)
    bytes += entryAt(log, index).data.length;
  return bytes;
}

/** Creates the next entry and appends it. */
export function appendNew(
  log: RaftLog,
  fields: {
    readonly term: RaftTerm;
    readonly time: number;
    readonly kind: EntryKind;
    readonly data: Uint8Array;
  },
): Entry {
  const last = lastOf(log);
  const { term, time, kind, data } = fields;
  const index = last.index + 1;
  const chain = chainOf(last.chain, { index, term, time, kind, data });
  // Use the same property order as decoded entries, so that V8 keeps one hidden class. An object spread would
  // use four times the memory.
  const entry: Entry = { index, term, time, chain, kind, data };
  appendVerified(log, entry);
  return entry;
}

/** Appends an existing entry after checking that it continues this log exactly (invariants 4 and 12). */
export function appendVerified(log: RaftLog, entry: Entry): void {
  const last = lastOf(log);
  assert(entry.index === last.index + 1, "entries must be contiguous", {
    last: last.index,
    index: entry.index,
  });
  assert(entry.term >= last.term, "terms must not decrease", { index: entry.index });
  assert(entry.time >= last.time, "cluster times must not decrease", { index: entry.index });
  assert(entry.chain === chainOf(last.chain, entry), "chain hash mismatch", { index: entry.index });
  log.entries.push(entry);
}

/** Deletes the entries at index `from` and above. */
export function truncateFrom(log: RaftLog, from: LogIndex): void {
  assert(from > log.boundary.index, "cannot truncate at or below the log boundary", { from });
  log.entries.truncate(from - log.boundary.index - 1);
}

/** Returns the entry at `index` without its data. Throws if it is not in the log. */
export function boundaryAt(log: RaftLog, index: LogIndex): LogBoundary {
  const { term, time, chain } = present(retainedAt(log, index), `entry ${index}`);
  return { index, term, time, chain };
}

/** Discards the entries up to `boundary`, which must be in the log. */
export function compactTo(log: RaftLog, boundary: LogBoundary): void {
  assert(
    chainAt(log, boundary.index) === boundary.chain,
    "a log can be compacted only up to an entry that it contains",
    {
      boundary,
    },
  );
  log.entries.dropFirst(boundary.index - log.boundary.index);
  log.boundary = boundary;
}

/** Discards the entire log. The new log starts after `boundary`, the last entry of an installed snapshot. */
export function resetTo(log: RaftLog, boundary: LogBoundary): void {
  log.entries.dropFirst(log.entries.length);
  log.boundary = boundary;
}

/**
 * Returns the entries from `from` to `to` inclusive, limited to `bytesMax` bytes. Always returns at least one
 * entry if the range is not empty.
 */
export function slice(log: RaftLog, from: LogIndex, to: LogIndex, bytesMax: number): readonly Entry[] {
  const taken: Entry[] = [];
  let bytes = 0;
  for (let index = from; index <= to; index++) {
    const entry = entryAt(log, index);
    bytes += entry.data.length;
    if (taken.length > 0 && bytes > bytesMax) break;
    taken.push(entry);
  }
  return taken;
}

/**
 * Returns the last point at which two logs could match. That is the highest retained index, up to `index`,
 * with a term of at most `term`.
 */
export function lastIndexWithin(log: RaftLog, index: LogIndex, term: RaftTerm): LogIndex {
  let probe = Math.min(index, lastIndex(log));
  while (probe > log.boundary.index && (termAt(log, probe) as RaftTerm) > term) probe--;
  return probe;
}

/**
 * Returns true if a log ending at (lastLogTerm, lastLogIndex) is at least as up-to-date as this one
 * (Raft §3.6.1).
 */
export function isUpToDate(log: RaftLog, lastLogIndex: LogIndex, lastLogTerm: RaftTerm): boolean {
  const ownTerm = lastTerm(log);
  return lastLogTerm > ownTerm || (lastLogTerm === ownTerm && lastLogIndex >= lastIndex(log));
}
