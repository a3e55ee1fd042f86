/**
 * Decides when a snapshot is due. A regular snapshot compacts the log. A small state also gets interim snapshots,
 * which shorten a restart but keep the log, so that a briefly stopped follower can still catch up from it.
 */
import { createHasher } from "../../base/hash.ts";
import type { LogIndex, MemberId } from "../../core/raft/types.ts";

export type SnapshotKind = "regular" | "interim";

export interface ScheduleOptions {
  readonly self: MemberId;
  /** A regular snapshot is due after this many bytes of entries have been applied. */
  readonly everyBytes: number;
  /** The same for an interim snapshot of an empty state. The largest small state waits three times as long. */
  readonly interimBytes: number;
}

/** The delay before retrying a failed snapshot that was triggered by a full log. */
const forcedRetryMs = 10_000;

export class SnapshotSchedule {
  readonly #options: ScheduleOptions;
  /** The total size of the applied entries. The next three fields are values of this counter. */
  #appliedBytes = 0;
  #coveredBytes = 0;
  #regularAtBytes = 0;
  #interimAtBytes = 0;
  #forcedNotBeforeMs = 0;

  constructor(options: ScheduleOptions, newest: LogIndex) {
    this.#options = options;
    this.recordMade("regular", newest, 0, 0);
  }

  get appliedBytes(): number {
    return this.#appliedBytes;
  }

  /** The size of the applied entries that no snapshot covers. */
  get bytesBehind(): number {
    return this.#appliedBytes - this.#coveredBytes;
  }

  recordApplied(bytes: number): void {
    this.#appliedBytes += bytes;
  }

  /**
   * With a full log, a single new entry is enough, because the log may be full of entries between the two retained
   * snapshots, and those can be compacted only after a third. An interim snapshot is offered once per interval.
   */
  takeDue(isLogFull: boolean, nowMs: () => number): SnapshotKind | undefined {
    if (this.bytesBehind === 0) return undefined;
    const isForced = isLogFull && nowMs() >= this.#forcedNotBeforeMs;
    if (isForced || this.#appliedBytes >= this.#regularAtBytes) return "regular";
    if (this.#appliedBytes < this.#interimAtBytes) return undefined;
    this.#interimAtBytes = this.#appliedBytes + this.#options.interimBytes;
    return "interim";
  }

  /** `atBytes` is `appliedBytes` as of `index`. `size` is 0 for an empty state, and 1 for the largest small one. */
  recordMade(kind: SnapshotKind, index: LogIndex, atBytes: number, size: number): void {
    const { everyBytes, interimBytes } = this.#options;
    this.#coveredBytes = atBytes;
    this.#interimAtBytes = atBytes + this.#withJitter(interimBytes * (1 + 2 * size), index);
    if (kind === "regular") this.#regularAtBytes = atBytes + this.#withJitter(everyBytes, index);
  }

  /** Waits for the log to grow again. If every attempt fails, writes are rejected once the log is full. */
  recordFailed(index: LogIndex, nowMs: number): void {
    this.#regularAtBytes = this.#appliedBytes + this.#withJitter(this.#options.everyBytes, index);
    this.#forcedNotBeforeMs = nowMs + forcedRetryMs;
  }

  /** Adds up to 25%, depending on the member and the snapshot, so that members do not all snapshot at once. */
  #withJitter(bytes: number, index: LogIndex): number {
    return bytes * (1 + createHasher().text(this.#options.self).uint(index).digest() / 2 ** 55);
  }
}
