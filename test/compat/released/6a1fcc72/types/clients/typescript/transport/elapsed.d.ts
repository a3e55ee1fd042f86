/**
 * Measures elapsed time conservatively, as required for a lease holder (Guarantees §1 rule 9). Each step adds
 * the monotonic clock delta or the wall clock delta, whichever is larger, and never a negative amount. A
 * suspend or a wall clock change can therefore only make a lease end earlier. Pure; `elapsed-clock.ts` reads
 * the clocks.
 */
/** A simultaneous reading of both clocks, in milliseconds. Each clock has its own epoch. */
export interface ClockSample {
    readonly monotonicMs: number;
    readonly wallMs: number;
}
/** Invariant: `elapsedMs` never decreases. */
export interface Elapsed {
    /** Time since the first sample. */
    readonly elapsedMs: number;
    /** The clock readings and the elapsed time at the start of the current step. */
    readonly base: ClockSample;
    readonly baseElapsedMs: number;
}
export declare function beginElapsed(sample: ClockSample): Elapsed;
/**
 * Adds a clock sample. Samples must be at most a second apart, and are grouped into steps. Each sample is
 * measured from the start of its step, minus the possible rounding error, so that rounding errors do not
 * accumulate when the clock is read 10,000 times per second. The last sample of a step is counted in full, so
 * that no suspend is missed. The total error is at most 1%.
 */
export declare function advanceElapsed(before: Elapsed, sample: ClockSample): Elapsed;
