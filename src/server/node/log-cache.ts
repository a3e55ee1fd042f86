/**
 * Bounds the part of the Raft log that a node keeps in memory. Applied entries are evicted, and are read back
 * from storage for a lagging follower or a snapshot. Reads are asynchronous, so a slow disk never blocks the
 * event loop.
 */
import { entryBytes } from "../../core/codec/entry.ts";
import { isSamePrefix } from "../../core/raft/chain.ts";
import type { Raft } from "../../core/raft/raft.ts";
import type { Entry, EntryLoad, LogIndex, MemberId } from "../../core/raft/types.ts";
import type { RaftStorage } from "../storage/contract.ts";

export interface LogCacheOptions {
  readonly raft: Raft;
  readonly storage: Pick<RaftStorage, "read">;
  /** The applied entries in memory total between one and two times this many bytes. */
  readonly cacheBytes: number;
  /** Runs a completion handler, unless the node has stopped. */
  readonly complete: (handler: () => void) => void;
  readonly requestTurn: () => void;
  readonly storageFailed: (error: Error) => void;
}

/** Receives one or more consecutive entries, or undefined if the first has been compacted or may be outdated. */
export type TakeEntries = (entries: readonly Entry[] | undefined) => void;

export class LogCache {
  readonly #options: LogCacheOptions;
  /** The last entry that the next eviction includes. */
  #mark: LogIndex = 0;
  #bytesSinceMark = 0;
  /** The followers for which a read is in flight. */
  readonly #loading = new Set<MemberId>();

  constructor(options: LogCacheOptions) {
    this.#options = options;
  }

  recordApplied(entry: Entry): void {
    this.#bytesSinceMark += entryBytes(entry);
    if (this.#bytesSinceMark < this.#options.cacheBytes) return;
    this.#options.raft.evict(this.#mark);
    this.#mark = entry.index;
    this.#bytesSinceMark = 0;
  }

  /** Reads the entries that a follower needs, unless a read for it is already in flight. */
  load({ follower, from, to, bytesMax }: EntryLoad): void {
    if (this.#loading.has(follower)) return;
    this.#loading.add(follower);
    this.entries(from, to, bytesMax, (entries) => {
      this.#loading.delete(follower);
      if (entries !== undefined) this.#options.raft.entriesLoaded(follower, entries);
      this.#options.requestTurn();
    });
  }

  /** Supplies entries starting at `from`, synchronously unless they have to be read from storage. */
  entries(from: LogIndex, to: LogIndex, bytesMax: number, take: TakeEntries): void {
    const { raft, storage, complete, storageFailed } = this.#options;
    if (from <= raft.boundaryIndex) return take(undefined);
    if (from > raft.evictedIndex) return take(raft.entries(from, to, bytesMax));
    const { currentTerm, commitIndex } = raft.status();
    storage.read(from, Math.min(to, raft.evictedIndex), bytesMax, (error, entries) =>
      complete(() => {
        if (error !== undefined) return storageFailed(error);
        // The log was compacted during the read, so storage may have deleted some of the entries.
        if (from <= raft.boundaryIndex) return take(undefined);
        // After a restart, evicted entries may be uncommitted, so a new leader may have replaced them.
        if (to > commitIndex && raft.currentTerm !== currentTerm) return take(undefined);
        const damaged = this.#firstDamaged(from, entries);
        if (damaged === undefined) take(entries);
        else storageFailed(new Error(`stored entry ${damaged} is missing or does not match the log`));
      }),
    );
  }

  /** Compares stored entries with their headers in memory, because LevelDB can silently lose a write. */
  #firstDamaged(from: LogIndex, entries: readonly Entry[]): LogIndex | undefined {
    if (entries.length === 0) return from;
    const { raft } = this.#options;
    const position = entries.findIndex((entry, i) => !isSamePrefix(entry, raft.boundaryAt(from + i)));
    return position < 0 ? undefined : from + position;
  }
}
