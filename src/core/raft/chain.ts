/**
 * The chain hash: one number that identifies an entire log prefix. Two logs with the same chain hash at an
 * index contain the same entries up to that index. One comparison therefore detects any earlier divergence,
 * lost entry or flipped bit (invariant 12). The check is needed because LevelDB can silently lose synced
 * entries.
 */
import { createHasher } from "../../base/hash.ts";
import type { Entry, EntryKind, LogBoundary, LogIndex } from "./types.ts";

/** The chain hash before the first entry. */
export const chainStart = 0;

/** The boundary of a log that has never been compacted. */
export const emptyBoundary: LogBoundary = { index: 0, term: 0, time: 0, chain: chainStart };

/** The retained part of a log, independent of how its entries are stored. */
export interface RetainedLog {
  readonly boundary: LogBoundary;
  readonly entries: { at(position: number): LogBoundary | undefined };
}

/** Returns the entry or the boundary at `index`, or undefined if the index is outside the retained log. */
export function retainedAt({ boundary, entries }: RetainedLog, index: LogIndex): LogBoundary | undefined {
  if (index <= boundary.index) return index === boundary.index ? boundary : undefined;
  return entries.at(index - boundary.index - 1);
}

/** Returns true if both boundaries identify the same prefix of the same log. */
export function isSamePrefix(a: LogBoundary | undefined, b: LogBoundary): boolean {
  return a?.index === b.index && a.term === b.term && a.time === b.time && a.chain === b.chain;
}

/** An entry's kind is hashed as its index in this list, so the order must never change. */
export const entryKinds: readonly EntryKind[] = ["noop", "command", "configuration"];

/** Returns the chain hash at `entry` (0 to 2^53 − 1), given the chain hash at the previous entry. */
export function chainOf(previousChain: number, entry: Omit<Entry, "chain">): number {
  return createHasher(previousChain)
    .uint(entry.index)
    .uint(entry.term)
    .uint(entry.time)
    .uint(entryKinds.indexOf(entry.kind))
    .bytes(entry.data)
    .digest();
}
