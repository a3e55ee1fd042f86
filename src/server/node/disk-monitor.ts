/**
 * Decides whether the disk keeps up, from the share of time that it spends in slow writes. Time is counted in
 * ticks, so a pause of the whole process is not blamed on the disk.
 */

/** A write that takes at least this many ticks is slow. */
const slowWriteTicks = 4;

// These durations are in election timeouts.
const windowTimeouts = 8;
/** A disk is stalled after one write of this length, and slow once slow writes fill this much of the window. */
const slowTimeouts = 3;
/** A slow disk recovers only well below that threshold, so that a borderline disk does not keep changing rank. */
const recoveredTimeouts = 0.5;
/** Idle time after a slow write is no sign of recovery, so the window stands still for up to this long. */
const idleTimeoutsMax = 80;

export class DiskMonitor {
  readonly #electionTicks: number;
  /** The window's clock. */
  #ticks = 0;
  /** The ticks in the window that were spent in slow writes, oldest first. */
  readonly #slowTicks: number[] = [];
  /** The age of the in-flight write. */
  #writeTicks: number | undefined;
  #idleTicksLeft = 0;
  #isSlow = false;

  constructor(electionTicks: number) {
    this.#electionTicks = electionTicks;
  }

  get problem(): "disk-stalled" | "disk-slow" | undefined {
    if ((this.#writeTicks ?? 0) > slowTimeouts * this.#electionTicks) return "disk-stalled";
    return this.#isSlow ? "disk-slow" : undefined;
  }

  /** The time spent in slow writes within the window. */
  get slowTicks(): number {
    return this.#slowTicks.length;
  }

  recordWriteStarted(): void {
    this.#writeTicks = 0;
  }

  recordWriteDone(): void {
    const wasSlow = (this.#writeTicks ?? 0) >= slowWriteTicks;
    this.#idleTicksLeft = wasSlow ? idleTimeoutsMax * this.#electionTicks : 0;
    this.#writeTicks = undefined;
  }

  tick(): void {
    if (this.#writeTicks === undefined && this.#idleTicksLeft > 0) {
      this.#idleTicksLeft--;
      return;
    }
    this.#ticks++;
    if (this.#writeTicks !== undefined && ++this.#writeTicks >= slowWriteTicks) {
      // When a write turns out to be slow, its earlier ticks count too.
      const count = this.#writeTicks === slowWriteTicks ? slowWriteTicks : 1;
      for (let ago = count - 1; ago >= 0; ago--) this.#slowTicks.push(this.#ticks - ago);
    }
    if (this.#slowTicks[0] === this.#ticks - windowTimeouts * this.#electionTicks) this.#slowTicks.shift();
    this.#isSlow = this.slowTicks >= (this.#isSlow ? recoveredTimeouts : slowTimeouts) * this.#electionTicks;
  }
}
