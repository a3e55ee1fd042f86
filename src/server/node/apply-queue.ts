/**
 * The committed entries that are not applied yet. A restarted node has only the headers of its log in memory, so
 * it first replays the stored entries, one bounded read at a time.
 */
import { isRoutineCommand } from "../../core/codec/command.ts";
import type { Raft } from "../../core/raft/raft.ts";
import type { Entry, LogIndex } from "../../core/raft/types.ts";
import type { LogCache } from "./log-cache.ts";

/** Applying this many entries takes a few milliseconds. More would delay ticks and messages. */
const batchMax = 500;
/** A replay runs before the code has been optimized, and a long pause then prolongs an election. */
const replayBatchMax = 100;
const readBytesMax = 256 * 1024;

export class ApplyQueue {
  readonly #raft: Raft;
  readonly #logCache: LogCache;
  readonly #requestTurn: () => void;
  /** Entries that were read from storage. They precede `#committed`, possibly with a gap. */
  #replayed: Entry[] = [];
  #committed: Entry[] = [];
  #isReading = false;
  /** The last entry that is not a routine command. */
  #urgentIndex: LogIndex = 0;

  constructor(raft: Raft, logCache: LogCache, requestTurn: () => void) {
    this.#raft = raft;
    this.#logCache = logCache;
    this.#requestTurn = requestTurn;
  }

  add(committed: readonly Entry[]): void {
    for (const entry of committed) {
      this.#committed.push(entry);
      if (entry.kind !== "command" || !isRoutineCommand(entry.data)) this.#urgentIndex = entry.index;
    }
  }

  /** Returns true if the queue has only a few routine commands, which change nothing about the node itself. */
  canWait(appliedIndex: LogIndex, entriesMax: number): boolean {
    const { length } = this.#committed;
    return (
      length > 0 &&
      length <= entriesMax &&
      appliedIndex >= Math.max(this.#urgentIndex, this.#raft.evictedIndex)
    );
  }

  /** Drops all entries, because an installed snapshot covers them. */
  clear(): void {
    this.#replayed = [];
    this.#committed = [];
  }

  /** Returns the next entries after `appliedIndex`, and requests another turn when there may be more. */
  takeBatch(appliedIndex: LogIndex): readonly Entry[] {
    if (appliedIndex >= this.#raft.evictedIndex) {
      if (this.#committed.length > batchMax) this.#requestTurn();
      return this.#committed.splice(0, batchMax);
    }
    if (this.#replayed.length === 0) this.#maybeRead(appliedIndex + 1);
    else this.#requestTurn();
    return this.#replayed.splice(0, replayBatchMax);
  }

  #maybeRead(from: LogIndex): void {
    const { commitIndex } = this.#raft.status();
    if (this.#isReading || from > commitIndex) return;
    this.#isReading = true;
    this.#logCache.entries(from, commitIndex, readBytesMax, (entries = []) => {
      this.#isReading = false;
      this.#replayed = [...entries];
      this.#requestTurn();
    });
  }
}
