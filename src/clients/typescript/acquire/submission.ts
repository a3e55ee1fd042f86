/** Follows the tries of one claim's acquire request, to find out whether a node may have applied it. */
import type { TryObserver } from "../routing/try.ts";
import type { Place } from "./places.ts";

export class Submission implements TryObserver {
  isCancelled = false;
  failureText: string | undefined;
  readonly #place: Place | undefined;
  #tries = 0;
  #isRejected = false;

  constructor(place: Place | undefined) {
    this.#place = place;
  }

  get stalledMs(): number {
    return this.#place?.stalledMs ?? 0;
  }

  get idleMs(): number {
    return this.#place?.idleMs ?? Infinity;
  }

  /** False if no try was sent, or if the only one was rejected before a node could apply it. */
  get mayHaveApplied(): boolean {
    return this.#tries > Number(this.#isRejected);
  }

  get hasOtherTries(): boolean {
    return this.#tries > 1;
  }

  recordSent(): void {
    this.#tries++;
  }

  /** A long poll can get that response after its claim was applied. */
  recordOverloaded(isLongPoll: boolean): void {
    this.#isRejected = !isLongPoll;
    this.#place?.recordOverload();
  }
}
