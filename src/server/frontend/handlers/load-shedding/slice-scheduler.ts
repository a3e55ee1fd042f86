/**
 * Runs long jobs, such as scans and history searches, in short time slices. Each slice is followed by a pause,
 * so the jobs never block the event loop for long, and use a bounded share of the node's time regardless of
 * the number of clients. Callers are served round-robin, and each caller's jobs in order.
 */
import { RoundRobinQueue } from "../../../../base/round-robin-queue.ts";

/** Jobs shorter than this need no pause, so listing a small number of locks is never delayed. */
const shortMs = 0.5;
const sliceMs = 4;

/** Runs one step of a job, and calls `done` once, immediately or later. Must not throw. */
export type SliceStep = (done: (hasMore: boolean) => void) => void;

export class SliceScheduler {
  readonly #nowMs: () => number;
  readonly #after: (ms: number, run: () => void) => unknown;
  readonly #pauseRatio: number;
  readonly #waiting = new RoundRobinQueue<SliceStep>();
  /** True during a slice and the pause that follows it. */
  #isBusy = false;

  /** `nowMs` must be monotonic. A pause lasts `pauseRatio` times as long as the slice before it. */
  constructor(nowMs: () => number, after: (ms: number, run: () => void) => unknown, pauseRatio = 1) {
    this.#nowMs = nowMs;
    this.#after = after;
    this.#pauseRatio = pauseRatio;
  }

  /** Starts the job immediately, or queues it until the caller's turn. */
  submit(realm: string, step: SliceStep): void {
    this.#waiting.add(realm, step);
    if (!this.#isBusy) this.#runSlice();
  }

  #runSlice(beganMs = this.#nowMs()): void {
    this.#isBusy = true;
    for (let next = this.#waiting.rotate(); next !== undefined; next = this.#waiting.rotate()) {
      const { key: realm, item: step } = next;
      // A step that finishes immediately continues this loop, because recursion could overflow the stack.
      let hasReturned = false;
      let continues = false;
      step((hasMore) => {
        if (!hasMore) this.#waiting.remove(realm, step);
        const tookMs = this.#nowMs() - beganMs;
        if (tookMs > (hasMore ? sliceMs : shortMs))
          this.#after(this.#pauseRatio * tookMs, () => this.#runSlice());
        else if (hasReturned) this.#runSlice(beganMs);
        else continues = true;
      });
      hasReturned = true;
      if (!continues) return;
    }
    this.#isBusy = false;
  }
}
