/**
 * Translates the renewal thread's clock readings to the main thread's. On Bun and Deno, each thread's monotonic
 * clock has its own origin. A translated reading errs on the early side, so a report never seems newer than it is.
 */
import type { ClockSample } from "../transport/elapsed.ts";

/** The resolution of the wall clock. */
const toleranceMs = 1;

export class MainClock {
  /** A lower bound of the main thread's monotonic clock minus this thread's. */
  #offsetMs = Number.NEGATIVE_INFINITY;

  /** Takes a reading of the main thread, and a later one of this thread. The quickest message gives the best bound. */
  calibrate(sent: ClockSample, received: ClockSample): void {
    const boundMs = sent.monotonicMs - received.monotonicMs;
    // If both clocks show the same delay, the threads share their origin, as on Node.js.
    const isShared = Math.abs(boundMs - (sent.wallMs - received.wallMs)) <= toleranceMs;
    this.#offsetMs = Math.max(this.#offsetMs, isShared ? 0 : boundMs);
  }

  translate({ monotonicMs, wallMs }: ClockSample): ClockSample {
    return { monotonicMs: monotonicMs + this.#offsetMs, wallMs };
  }
}
