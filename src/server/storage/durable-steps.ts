/**
 * Performs one member's durable steps, implementing `contract.ts`. A step is one synced batch of deletions,
 * entries and a new head record, followed by an anchor update. The store and the anchor are injected: LevelDB
 * and a file (`level-storage.ts`), or the simulated disk. `data-directory.ts` and `store-reader.ts` open and
 * verify them. After an error, nothing is retried, repaired or written, because LevelDB acknowledges writes
 * that follow a failed write and then loses some of them (measured: 253 of 599).
 *
 * Log compaction only writes a record that marks the older entries as dropped. Their keys are deleted a few
 * at a time by later steps, because a single batch of a million deletions would stall all other writes.
 *
 * The store is written before the anchor. A step that changes the term or vote is acknowledged only once the
 * anchor has been updated too. After any other step, the anchor is updated within `anchorDelayMs`. This
 * bounds how much data a later disk fault could erase without detection.
 */

import { assert, assertInteger } from "../../base/assert.ts";
import { asError, errorMessageOf } from "../../base/error-message.ts";
import { decodeEntry, encodeEntry, entryBytes } from "../../core/codec/entry.ts";
import { chainOf, emptyBoundary, isSamePrefix } from "../../core/raft/chain.ts";
import type { Entry, HardState, LogBoundary, LogIndex, SnapshotStep } from "../../core/raft/types.ts";
import type { AnchorFile } from "./anchor-slots.ts";
import type { DurableStep, EntriesDone, RaftStorage, StoredState } from "./contract.ts";
import { DamageError } from "./failure.ts";
import {
  encodeHead,
  encodeStart,
  entryKey,
  entryKeyBytes,
  headKey,
  type LogStart,
  type StoreHead,
  startKey,
} from "./records.ts";
import type { IndexRange, StoreContent } from "./store-reader.ts";

/** The maximum time by which the anchor lags behind the store while the term and vote are unchanged. */
const anchorDelayMs = 20;

/** Each write deletes this many compacted entries, or twice as many as it appends, whichever is greater. */
const deletionsPerStepMin = 256;

/** While compacted entries are still being deleted, `free` is called at most once per this many deletions. */
const deletionsPerFreeMin = 10_000;

export interface StepBatch {
  del(key: Uint8Array): void;
  put(key: Uint8Array, value: Uint8Array): void;
}

/** The key-value store that steps are written to. */
export interface StepStore {
  /**
   * Writes one batch atomically. `fill` adds its contents. `done` runs once the batch is durable, or with an
   * error.
   */
  commit(fill: (batch: StepBatch) => void, done: Done): void;
  /** Reads one value. Throws if the store reports corruption. */
  get(key: Uint8Array): Uint8Array | undefined;
  /** Reads the values of the entries that exist in `range`, in index order. */
  values(range: IndexRange, done: (error: Error | undefined, values: readonly Uint8Array[]) => void): void;
  /**
   * Reports that all entries up to `index` are deleted, so the store may reclaim their disk space in the
   * background. If the store calls `failed`, the error is fatal, like a failed commit.
   */
  free(index: LogIndex, failed: (error: Error) => void): void;
  close(): Promise<void>;
}

export interface StepTimers {
  /** Starts a timer that does not keep the process alive. Returns a function that cancels it. */
  after(ms: number, run: () => void): () => void;
  /** Schedules `run` after the events that are currently pending. */
  defer(run: () => void): void;
}

/** The store and the anchor must both be open and at `head`. The storage takes ownership and closes them. */
export interface StepParts {
  readonly store: StepStore;
  readonly anchor: AnchorFile;
  readonly timers: StepTimers;
  readonly head: StoreHead;
  readonly content: Pick<StoreContent, "start" | "boundary" | "entries" | "streamed" | "unread" | "stale">;
}

export function createStepStorage(parts: StepParts): RaftStorage {
  return new StepStorage(parts);
}

export type Done = (error: Error | undefined) => void;

class StepStorage implements RaftStorage {
  readonly restored: StoredState;
  readonly #parts: StepParts;
  /** The head record of the last durable step. */
  #head: StoreHead;
  #start: LogStart | undefined;
  /** The last entry of the log, or the boundary if the log is empty. */
  #end: LogBoundary;
  /** The size of each entry after the boundary, including its key. */
  #sizes: number[];
  /** The sum of `#sizes`. */
  #bytes: number;
  /** Entries that a durable step has dropped but that are not deleted yet. */
  #stale: readonly IndexRange[];
  /** The last index that was passed to `store.free`. */
  #free: LogIndex = 0;
  /** Older entries that were not loaded at startup. They are kept until the next snapshot. */
  #unread: IndexRange | undefined;
  #failure: Error | undefined;
  #writing = false;
  #whenIdle: (() => void) | undefined;
  #anchorWriting = false;
  /** Called once the anchor has caught up with `#head`, or has failed. */
  #anchorWaiter: Done | undefined;
  /** Cancels the delayed anchor write. */
  #anchorTimer: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(parts: StepParts) {
    const { head, content } = parts;
    const { start, boundary, entries, streamed, unread, stale } = content;
    const { hardState, step } = head;
    const partial = unread === undefined ? undefined : { logStart: unread.from - 1 };
    this.restored = {
      hardState,
      boundary,
      ...partial,
      snapshot: start?.last,
      entries,
      headers: streamed?.headers,
      step,
    };
    this.#parts = parts;
    this.#head = head;
    this.#start = start && { boundary, last: start.last };
    this.#end = streamed?.headers.last ?? entries.at(-1) ?? boundary;
    this.#sizes = streamed?.sizes ?? entries.map(sizeOf);
    this.#bytes = sum(this.#sizes);
    this.#stale = stale;
    this.#unread = unread;
  }

  get #boundary(): LogBoundary {
    return this.#start?.boundary ?? emptyBoundary;
  }

  get step(): number {
    return this.#head.step;
  }

  get logBytes(): number {
    return this.#bytes;
  }

  write(step: DurableStep, done: Done): void {
    assert(!this.#writing, "one durable step at a time");
    checkStep(step, this.#head);
    const failure =
      this.#failure ?? (this.#closing === undefined ? undefined : new Error("storage is closed"));
    if (failure !== undefined) {
      this.#parts.timers.defer(() => done(failure));
      return;
    }
    const cut = this.#tryCut(step);
    if (cut instanceof Error) {
      this.#writing = true;
      this.#parts.timers.defer(() => this.#finish(this.#fail(cut), done));
      return;
    }
    const end = extend(cut, step.entries);
    const head = nextHead(this.#head, step.hardState, end);
    if (step.snapshot !== undefined) checkSnapshot(step.snapshot, this.#boundary, end);
    const [toDelete, stale] = splitRanges(
      this.#stale,
      Math.max(deletionsPerStepMin, 2 * step.entries.length),
    );
    this.#writing = true;
    this.#parts.store.commit(
      (batch) => this.#fill(batch, step, toDelete, head),
      (error) => {
        if (error !== undefined) return this.#finish(this.#fail(error), done);
        this.#stale = stale;
        this.#updateAfterCommit(step, end);
        this.#reclaimSpace();
        this.#stored(head, done);
      },
    );
  }

  /** Deletions come first, because the step may write new entries at the deleted indexes. */
  #fill(batch: StepBatch, step: DurableStep, toDelete: readonly IndexRange[], head: StoreHead): void {
    const { truncateFrom, entries, snapshot } = step;
    for (const range of toDelete) deleteRange(batch, range);
    if (snapshot !== undefined) batch.put(startKey, encodeStart(snapshot));
    // Installing a snapshot deletes all existing entries after the new boundary. Those up to the boundary are
    // only marked as dropped, and are deleted by later steps.
    const from = snapshot?.isInstalled === true ? snapshot.boundary.index + 1 : truncateFrom;
    if (from !== undefined) deleteRange(batch, { from, to: this.#end.index });
    for (const entry of entries) batch.put(entryKey(entry.index), encodeEntry(entry));
    batch.put(headKey, encodeHead(head));
  }

  /** Updates the in-memory bookkeeping after the store has committed the step. */
  #updateAfterCommit({ truncateFrom, entries, snapshot }: DurableStep, end: LogBoundary): void {
    const before = this.#boundary.index;
    const heldTo = this.#end.index;
    if (snapshot?.isInstalled === true) this.#truncateSizes(0);
    else if (truncateFrom !== undefined) this.#truncateSizes(truncateFrom - before - 1);
    for (const entry of entries) this.#sizes.push(sizeOf(entry));
    this.#bytes += sum(this.#sizes.slice(this.#sizes.length - entries.length));
    this.#end = end;
    if (snapshot === undefined) return;
    const { boundary, last, isInstalled } = snapshot;
    if (!isInstalled) this.#bytes -= sum(this.#sizes.splice(0, boundary.index - before));
    const to = Math.min(boundary.index, heldTo);
    if (this.#unread !== undefined) this.#stale = [...this.#stale, this.#unread];
    if (to > before) this.#stale = [...this.#stale, { from: before + 1, to }];
    this.#unread = undefined;
    this.#start = { boundary, last };
  }

  /**
   * Lets the store reclaim the disk space of deleted entries. After a delayed snapshot, deleting the entries
   * can take many steps. They are deleted in index order, so their space can be reclaimed incrementally.
   */
  #reclaimSpace(): void {
    const kept = [...this.#stale, ...(this.#unread === undefined ? [] : [this.#unread])];
    const index = Math.min(this.#boundary.index, ...kept.map(({ from }) => from - 1));
    const least = this.#stale.length > 0 ? deletionsPerFreeMin : 1;
    if (index - this.#free < least) return;
    this.#free = index;
    this.#parts.store.free(index, (error) => this.#fail(error));
  }

  /** Discards the sizes of all but the first `count` entries. */
  #truncateSizes(count: number): void {
    this.#bytes -= sum(this.#sizes.splice(count));
  }

  read(from: LogIndex, to: LogIndex, bytesMax: number, done: EntriesDone): void {
    const first = this.#boundary.index + 1;
    assert(first <= from && from <= to && to <= this.#end.index, "only stored entries are read", {
      from,
      to,
    });
    let last = from;
    for (let bytes = this.#sizes[from - first] as number; last < to; last++) {
      bytes += this.#sizes[last + 1 - first] as number;
      if (bytes > bytesMax) break;
    }
    this.#parts.store.values({ from, to: last }, (error, values) => {
      const entries = error ?? tryDecode(values);
      if (entries instanceof Error) done(this.#fail(entries), []);
      else done(undefined, entries);
    });
  }

  close(): Promise<void> {
    this.#closing ??= this.#shutDown();
    return this.#closing;
  }

  #stored(head: StoreHead, done: Done): void {
    const before = this.#head.hardState;
    this.#head = head;
    const { currentTerm, votedFor } = head.hardState;
    if (currentTerm === before.currentTerm && votedFor === before.votedFor) {
      this.#anchorSoon();
      this.#finish(this.#failure, done);
      return;
    }
    this.#whenAnchored((error) => this.#finish(this.#failure ?? error, done));
  }

  #finish(error: Error | undefined, done: Done): void {
    this.#writing = false;
    this.#whenIdle?.();
    done(error);
  }

  /** Records a fatal error. Only the first one is kept, because later errors are its consequences. */
  #fail(error: unknown): Error {
    const text = errorMessageOf(error);
    this.#failure ??= new Error(`storage failed: ${text}`, { cause: error });
    return this.#failure;
  }

  /**
   * Returns the log position after which the step's entries are appended. If that requires a stored entry, it
   * is read from the store, which happens too rarely to justify an in-memory index.
   */
  #tryCut({ truncateFrom, snapshot }: DurableStep): LogBoundary | Error {
    const from = this.#boundary.index + 1;
    const to = this.#end.index;
    if (truncateFrom !== undefined) {
      const isInside = truncateFrom >= from && truncateFrom <= to;
      assert(isInside, "truncation begins inside the log", { truncateFrom, from, to });
      const covered = this.#start?.last.index ?? 0;
      assert(truncateFrom > covered, "truncation never removes entries that a snapshot covers", {
        truncateFrom,
        covered,
      });
    }
    if (snapshot?.isInstalled === true) {
      assert(
        truncateFrom === undefined,
        "a snapshot install replaces the whole log, so it has no truncation",
      );
      return snapshot.boundary;
    }
    if (snapshot !== undefined) {
      const { boundary } = snapshot;
      // A step must not drop any of the entries that it is about to write.
      const kept = (truncateFrom ?? to + 1) - 1;
      const isHeld = boundary.index >= from - 1 && boundary.index <= kept;
      assert(isHeld, "only durable entries are compacted (invariant 11)", { boundary, from, kept });
      const held = this.#tryBoundaryAt(boundary.index);
      if (held instanceof Error) return held;
      assert(isSamePrefix(held, boundary), "the boundary is an entry of this log", { held, boundary });
    }
    return truncateFrom === undefined ? this.#end : this.#tryBoundaryAt(truncateFrom - 1);
  }

  #tryBoundaryAt(index: LogIndex): LogBoundary | Error {
    if (index === this.#boundary.index) return this.#boundary;
    try {
      return this.#readEntry(index);
    } catch (error) {
      return asError(error);
    }
  }

  #readEntry(index: LogIndex): Entry {
    const bytes = this.#parts.store.get(entryKey(index));
    if (bytes === undefined) throw new DamageError(`entry ${index} is missing`);
    return decodeEntry(bytes);
  }

  /**
   * Calls `done` once the anchor has caught up with the head, possibly synchronously. Waits for any anchor
   * write in flight.
   */
  #whenAnchored(done: Done): void {
    assert(this.#anchorWaiter === undefined, "at most one caller waits for the anchor");
    this.#anchorWaiter = done;
    if (!this.#anchorWriting) this.#pushAnchor();
  }

  #anchorSoon(): void {
    if (this.#anchorTimer !== undefined || this.#anchorWriting) return;
    this.#anchorTimer = this.#parts.timers.after(anchorDelayMs, () => this.#pushAnchor());
  }

  #pushAnchor(): void {
    this.#anchorTimer?.();
    this.#anchorTimer = undefined;
    const { anchor } = this.#parts;
    const { step, hardState } = this.#head;
    if (anchor.state.step === step) {
      this.#anchored(undefined);
      return;
    }
    this.#anchorWriting = true;
    const { currentTerm: term, votedFor: vote } = hardState;
    anchor.write({ ...anchor.state, term, vote, step }, (error) => {
      this.#anchorWriting = false;
      if (error !== undefined) this.#fail(error);
      this.#anchored(error);
    });
  }

  /**
   * Handles a completed anchor write. If steps were committed in the meantime, writes the anchor again:
   * immediately if a step is waiting for it, otherwise after a short delay.
   */
  #anchored(error: Error | undefined): void {
    const behind = error === undefined && this.#parts.anchor.state.step < this.#head.step;
    const waiter = this.#anchorWaiter;
    if (behind && waiter === undefined) this.#anchorSoon();
    else if (behind) this.#pushAnchor();
    else {
      this.#anchorWaiter = undefined;
      waiter?.(error);
    }
  }

  /**
   * Closes the storage. Updating the anchor is safe even after a failed store write: the anchor records only
   * committed steps.
   */
  async #shutDown(): Promise<void> {
    await new Promise<void>((resolve) => {
      if (this.#writing) this.#whenIdle = resolve;
      else resolve();
    });
    const failure = await new Promise<Error | undefined>((resolve) => this.#whenAnchored(resolve));
    this.#anchorTimer?.();
    this.#parts.anchor.close();
    await this.#parts.store.close();
    if (failure !== undefined) throw failure;
  }
}

function tryDecode(values: readonly Uint8Array[]): readonly Entry[] | Error {
  try {
    return values.map(decodeEntry);
  } catch (error) {
    return asError(error);
  }
}

function deleteRange(batch: StepBatch, { from, to }: IndexRange): void {
  for (let index = from; index <= to; index++) batch.del(entryKey(index));
}

/** Splits the ranges into their first `count` indexes and the rest. */
function splitRanges(
  ranges: readonly IndexRange[],
  count: number,
): readonly [readonly IndexRange[], readonly IndexRange[]] {
  const first: IndexRange[] = [];
  const rest: IndexRange[] = [];
  let remaining = count;
  for (const { from, to } of ranges) {
    const end = Math.min(to, from + remaining - 1);
    if (end >= from) first.push({ from, to: end });
    if (end < to) rest.push({ from: end + 1, to });
    remaining -= end - from + 1;
  }
  return [first, rest];
}

function sizeOf(entry: Entry): number {
  return entryKeyBytes + entryBytes(entry);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}

/** `end` is the end of the log after the step. */
function checkSnapshot(
  { boundary, last, isInstalled }: SnapshotStep,
  before: LogBoundary,
  end: LogBoundary,
): void {
  assert(!isInstalled || boundary.index > before.index, "an installed snapshot advances the log boundary", {
    before,
    boundary,
  });
  assert(boundary.index <= last.index, "the log starts at or before its latest snapshot", {
    boundary,
    last,
  });
  assert(last.index <= end.index, "a snapshot covers only entries that are durable after the step", {
    last,
    end,
  });
}

function checkStep(step: DurableStep, head: StoreHead): void {
  const { hardState, truncateFrom, entries, snapshot } = step;
  assert(
    hardState !== undefined || truncateFrom !== undefined || entries.length > 0 || snapshot !== undefined,
    "a durable step is not empty",
  );
  if (hardState === undefined) return;
  assertInteger(hardState.currentTerm, "currentTerm");
  const before = head.hardState;
  const { currentTerm, votedFor } = hardState;
  assert(currentTerm >= before.currentTerm, "the term never decreases (invariant 1)", { before, hardState });
  assert(
    currentTerm > before.currentTerm || before.votedFor === undefined || before.votedFor === votedFor,
    "at most one vote per term (invariant 2)",
    { before, hardState },
  );
}

/**
 * Returns the end of the log after appending `entries`. Checks invariants 4 and 12 before the write. A log
 * that violates them could never be opened again.
 */
function extend(cut: LogBoundary, entries: readonly Entry[]): LogBoundary {
  let end = cut;
  for (const entry of entries) {
    const { index, term, time } = entry;
    const isNext = index === end.index + 1 && term >= end.term && time >= end.time;
    assert(isNext, "each entry follows its predecessor", { end, index, term, time });
    assert(entry.chain === chainOf(end.chain, entry), "the hash chain is unbroken", { end, index });
    end = entry;
  }
  return end;
}

function nextHead(head: StoreHead, hardState: HardState | undefined, end: LogBoundary): StoreHead {
  const next = hardState ?? head.hardState;
  assert(end.term <= next.currentTerm, "no entry has a term above the current term", {
    lastTerm: end.term,
    currentTerm: next.currentTerm,
  });
  return {
    hardState: next,
    lastIndex: end.index,
    lastTerm: end.term,
    lastChain: end.chain,
    step: head.step + 1,
  };
}
