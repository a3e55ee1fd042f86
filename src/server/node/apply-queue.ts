/**
 * The committed entries that are not applied yet. They are applied in time slices, because one entry can cost a
 * thousand times as much as another, and a long turn starves ticks and messages. The clock decides only when an
 * entry is applied, never its outcome.
 *
 * A restarted node has only the headers of its log in memory, so it first replays the stored entries, one
 * bounded read at a time.
 */
import { isRoutineCommand } from "../../core/codec/command.ts";
import type { Raft } from "../../core/raft/raft.ts";
import type { Entry, LogIndex } from "../../core/raft/types.ts";
import type { LogCache } from "./log-cache.ts";

/** The length of a slice. It is short enough that no tick is skipped. */
const sliceTicks = 0.5;
/** A restart is often followed by an election, each step of which waits for a slice. */
const replaySliceTicks = 0.05;
const readBytesMax = 256 * 1024;

export interface ApplyQueueOptions {
  readonly raft: Raft;
  readonly logCache: LogCache;
  readonly tickMs: number;
  readonly monotonicMs: () => number;
  /** Applies an entry and responds to its requests. Returns false if the node has stopped. */
  readonly apply: (entry: Entry) => boolean;
  readonly requestTurn: () => void;
}

export class ApplyQueue {
  readonly #options: ApplyQueueOptions;
  /** Entries that were read from storage. They precede `#committed`, possibly with a gap. */
  #replayed: Entry[] = [];
  #committed: Entry[] = [];
  #isReading = false;
  /** The last entry that must not be deferred: it is not a routine command, or a slice has left it over. */
  #urgentIndex: LogIndex = 0;
  /** The time spent applying entries since `startSlice`. */
  #spentMs = 0;

  constructor(options: ApplyQueueOptions) {
    this.#options = options;
  }

  get hasCommitted(): boolean {
    return this.#committed.length > 0;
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
      appliedIndex >= Math.max(this.#urgentIndex, this.#options.raft.evictedIndex)
    );
  }

  /** Drops all entries, because an installed snapshot covers them. */
  clear(): void {
    this.#replayed = [];
    this.#committed = [];
  }

  /**
   * Call at the start of a requested turn, when the event loop has handled its other events. Ticks, requests and
   * completed writes can all apply entries, and share the slice until the next call.
   */
  startSlice(): void {
    this.#spentMs = 0;
  }

  /** Applies the entries after `appliedIndex` until the slice is used up, and requests a turn for the rest. */
  applyAfter(appliedIndex: LogIndex): void {
    const { raft, requestTurn } = this.#options;
    if (appliedIndex >= raft.evictedIndex) {
      this.#applyFrom(this.#committed, sliceTicks);
      const last = this.#committed.at(-1);
      if (last === undefined) return;
      this.#urgentIndex = last.index;
    } else if (this.#replayed.length === 0) return this.#maybeRead(appliedIndex + 1);
    else this.#applyFrom(this.#replayed, replaySliceTicks);
    requestTurn();
  }

  /** Applies and removes a prefix of `entries`. An entry is atomic, so the last one can overrun the slice. */
  #applyFrom(entries: Entry[], ticks: number): void {
    if (entries.length === 0) return;
    const { tickMs, monotonicMs, apply } = this.#options;
    const startMs = monotonicMs() - this.#spentMs;
    let count = 0;
    for (const entry of entries) {
      if (this.#spentMs >= ticks * tickMs) break;
      count++;
      if (!apply(entry)) break;
      this.#spentMs = monotonicMs() - startMs;
    }
    entries.splice(0, count);
  }

  #maybeRead(from: LogIndex): void {
    const { raft, logCache, requestTurn } = this.#options;
    const { commitIndex } = raft.status();
    if (this.#isReading || from > commitIndex) return;
    this.#isReading = true;
    logCache.entries(from, commitIndex, readBytesMax, (entries = []) => {
      this.#isReading = false;
      this.#replayed = [...entries];
      requestTurn();
    });
  }
}
