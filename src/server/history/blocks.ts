/**
 * Counts every finished claim, in one block of totals per minute and another per hour. Hours answer long periods
 * quickly and outlive the records. The two open blocks are stored in the manifest.
 */
import type { EncodedTotals, RevisionRange } from "./contract.ts";
import { Tally, type TallyLimits } from "./tally.ts";

export type Level = "hours" | "minutes";

/** The totals of all claims that ended in a range of revisions. */
export interface Block extends RevisionRange {
  readonly rows: readonly EncodedTotals[];
}

/** The hour ends where the minute begins. */
export type OpenBlocks = Readonly<Record<Level, Block>>;

export function emptyBlocks(revision: number): OpenBlocks {
  const block = { afterRevision: revision, throughRevision: revision, rows: [] };
  return { hours: block, minutes: block };
}

export class BlockCounter {
  readonly #limits: TallyLimits;
  readonly #onClosed: (level: Level, block: Block) => void;
  #hour: Block;
  #minute: Tally;

  constructor(open: OpenBlocks, bytesMax: number, onClosed: (level: Level, block: Block) => void) {
    this.#limits = { bytes: Math.min(131_072, bytesMax / 64), exactWaits: 32 };
    this.#onClosed = onClosed;
    this.#hour = open.hours;
    this.#minute = new Tally(this.#limits, open.minutes.rows);
  }

  get minute(): Tally {
    return this.#minute;
  }

  openAt(throughRevision: number): OpenBlocks {
    const minutes = {
      afterRevision: this.#hour.throughRevision,
      throughRevision,
      rows: this.#minute.encode(),
    };
    return { hours: this.#hour, minutes };
  }

  /** An empty block stays open, so that an idle cluster writes nothing. */
  endMinute(revision: number, isEndOfHour: boolean): void {
    if (this.#minute.rows.size > 0) this.#closeMinute(revision);
    if (isEndOfHour && this.#hour.rows.length > 0) this.#closeHour(this.#hour.throughRevision);
  }

  /** Closes both blocks, because none may span entries that this node did not apply. */
  skip({ afterRevision, throughRevision }: RevisionRange): void {
    if (this.#hour.throughRevision < afterRevision) this.#closeMinute(afterRevision);
    this.#closeHour(throughRevision);
  }

  #closeMinute(throughRevision: number): void {
    const { hours, minutes } = this.openAt(throughRevision);
    this.#onClosed("minutes", minutes);
    const rows = new Tally(this.#limits, [...hours.rows, ...minutes.rows]).encode();
    this.#hour = { ...hours, throughRevision, rows };
    this.#minute = new Tally(this.#limits);
  }

  #closeHour(nextAfterRevision: number): void {
    if (this.#hour.afterRevision < this.#hour.throughRevision) this.#onClosed("hours", this.#hour);
    this.#hour = emptyBlocks(nextAfterRevision).hours;
  }
}
