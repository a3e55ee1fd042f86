/** Follows the tries of one claim's acquire request, to find out whether a node may have applied it. */
import type { TryObserver } from "../routing/try.ts";
import type { Place } from "./places.ts";

export class Submission implements TryObserver {
  isCancelled = false;
  readonly #place: Place | undefined;
  #inDoubt = 0;

  constructor(place: Place | undefined) {
    this.#place = place;
  }

  get stalledMs(): number {
    return this.#place?.stalledMs ?? 0;
  }

  get idleMs(): number {
    return this.#place?.idleMs ?? Infinity;
  }

  /** False if no try was sent, or if a node has rejected each one as overloaded before it could apply it. */
  get mayHaveApplied(): boolean {
    return this.#inDoubt > 0;
  }

  /** The same for the tries other than the one that got the final response. */
  get hasOtherTries(): boolean {
    return this.#inDoubt > 1;
  }

  recordSent(): void {
    this.#inDoubt++;
  }

  /** A long poll can get that response after its claim was applied. */
  recordOverloaded(isLongPoll: boolean): void {
    if (!isLongPoll) this.#inDoubt--;
  }
}
