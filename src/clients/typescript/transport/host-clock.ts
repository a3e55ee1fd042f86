/**
 * Reads this machine's monotonic and wall clocks. Each thread may have its own monotonic origin.
 */
import type { ClockSample } from "./elapsed.ts";

// Captured at import, for the same reason as in `timers.ts`.
const { now: wallMs } = Date;
const monotonicNs = process.hrtime.bigint;

export function monotonicMs(): number {
  return Number(monotonicNs() / 1_000n) / 1_000;
}

export function readHostClocks(): ClockSample {
  return { monotonicMs: monotonicMs(), wallMs: wallMs() };
}

/**
 * Returns the time between two readings, using whichever clock advanced more. Never negative. Allows for 1 ms
 * of rounding error in the wall clock.
 */
export function passedMs(from: ClockSample, to: ClockSample): number {
  return Math.max(to.monotonicMs - from.monotonicMs, to.wallMs - from.wallMs - 1, 0);
}
