/**
 * Bounds the leader's unapplied entries by the time that they take to replicate and apply, so that a renewal never
 * waits long behind them. Other proposals wait in the queue, where renewals overtake them.
 *
 * Durations are in ticks, so a pause of this process does not count.
 */
import { LinkedList } from "../../base/linked-list.ts";

/** This takes half a second at 2 Mbit/s, and holds about 1,000 ordinary entries. */
export const appendBytesMin = 128 * 1024;

export class AppendWindow {
  readonly #periodTicks: number;
  readonly #unapplied = new LinkedList<{
    readonly bytes: number;
    readonly tick: number;
    readonly isRenewal: boolean;
  }>();
  /** When each of them was appended, except renewals. On a slow disk, those would keep the window closed for good. */
  readonly #appendedTicks = new LinkedList<number>();
  #unappliedBytes = 0;
  /** About what was applied in the last period. */
  #recentBytes = 0;
  #ticks = 0;
  #heldSinceTick: number | undefined;

  /** The period is the time that the unapplied entries may take. */
  constructor(periodTicks: number) {
    this.#periodTicks = periodTicks;
  }

  get isOpen(): boolean {
    return (
      this.#ticks - (this.#appendedTicks.oldest ?? this.#ticks) <= 2 * this.#periodTicks &&
      this.#unappliedBytes < Math.max(appendBytesMin, this.#recentBytes)
    );
  }

  get #ageTicks(): number {
    return this.#ticks - (this.#unapplied.oldest?.tick ?? this.#ticks);
  }

  /**
   * Returns true, once per period, if the window has held proposals back for all of it. While entries are applied
   * quickly, the window is still growing, so that does not count.
   */
  tick(): boolean {
    this.#ticks++;
    this.#recentBytes -= this.#recentBytes / this.#periodTicks;
    const heldTicks = this.#ticks - (this.#heldSinceTick ?? this.#ticks);
    const isCongested = heldTicks > this.#periodTicks && this.#ageTicks > this.#periodTicks / 2;
    if (isCongested) this.#heldSinceTick = undefined;
    return isCongested;
  }

  /** Must be called after each attempt to append. */
  recordHeld(isHeld: boolean): void {
    this.#heldSinceTick = isHeld ? (this.#heldSinceTick ?? this.#ticks) : undefined;
  }

  recordAppended(bytes: number, isRenewal: boolean): void {
    this.#unapplied.add({ bytes, tick: this.#ticks, isRenewal });
    if (!isRenewal) this.#appendedTicks.add(this.#ticks);
    this.#unappliedBytes += bytes;
  }

  /** Entries are applied in the order in which they were appended. */
  recordApplied(): void {
    const { bytes = 0, isRenewal } = this.#unapplied.oldest ?? {};
    this.#unapplied.removeOldest();
    if (isRenewal === false) this.#appendedTicks.removeOldest();
    this.#unappliedBytes -= bytes;
    this.#recentBytes += bytes;
  }
}
