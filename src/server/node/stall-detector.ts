/**
 * Logs why heartbeats and responses are delayed: garbage collection, CPU work in this process, a host that
 * did not schedule the process, or a slow disk. A stalled leader can lose its followers, and the operator
 * then needs to know the cause.
 */
import type { Logger } from "../../base/logger.ts";
import { RateLimit } from "./rate-limit.ts";

export interface StallDetectorOptions {
  readonly log: Logger;
  readonly tickMs: number;
  /** Durable writes that take longer than this are logged. */
  readonly slowWriteMs: number;
  readonly monotonicMs: () => number;
  /** Returns the total CPU time of this process. */
  readonly cpuMs: () => number;
  /**
   * Returns the total garbage collection time. The total may not yet include a collection that has just
   * ended.
   */
  readonly gcMs: () => number;
}

/** A tick is logged if it is delayed by more than this many tick intervals. */
const lateTicks = 5;

interface UsageSample {
  readonly atMs: number;
  readonly cpuMs: number;
  readonly gcMs: number;
}

export class StallDetector {
  readonly #options: StallDetectorOptions;
  readonly #ticks = new RateLimit(5, 10_000);
  readonly #writes = new RateLimit(5, 10_000);
  #last: UsageSample;
  /**
   * The most recent late tick. It is logged on the following tick, once its garbage collection time is known.
   */
  #late: { readonly ms: number; readonly cpuMs: number; readonly before: UsageSample } | undefined;

  constructor(options: StallDetectorOptions) {
    this.#options = options;
    this.#last = this.#sample();
  }

  #sample(): UsageSample {
    const { monotonicMs, cpuMs, gcMs } = this.#options;
    return { atMs: monotonicMs(), cpuMs: cpuMs(), gcMs: gcMs() };
  }

  /**
   * Must be called on every tick. Returns the tick's delay in milliseconds, and whether that delay exceeds
   * the logging threshold.
   */
  recordTick(): { readonly lateMs: number; readonly isLate: boolean } {
    const { tickMs } = this.#options;
    const before = this.#last;
    const now = this.#sample();
    this.#last = now;
    this.#logLateTick(now);
    const ms = now.atMs - before.atMs - tickMs;
    const lateMs = Math.max(0, ms);
    if (ms <= lateTicks * tickMs) return { lateMs, isLate: false };
    this.#late = { ms, cpuMs: now.cpuMs - before.cpuMs, before };
    return { lateMs, isLate: true };
  }

  #logLateTick(now: UsageSample): void {
    const late = this.#late;
    this.#late = undefined;
    const suppression = late && this.#ticks.take(now.atMs);
    if (late === undefined || suppression === undefined) return;
    const { ms, cpuMs, before } = late;
    const gcMs = now.gcMs - before.gcMs;
    const cause = gcMs >= ms / 2 ? "gc" : cpuMs >= ms / 2 ? "cpu" : "not-run";
    const fields = { ms: Math.round(ms), cause, gcMs: Math.round(gcMs), cpuMs: Math.round(cpuMs) };
    this.#options.log("warn", "late", { ...fields, ...suppression, text: causes[cause] });
  }

  /** Must be called after each durable write. Logs the write if it was slow. */
  recordWrite(entries: number, ms: number): void {
    const { slowWriteMs, monotonicMs, log } = this.#options;
    const suppression = ms > slowWriteMs ? this.#writes.take(monotonicMs()) : undefined;
    if (suppression === undefined) return;
    const fields = { ms: Math.round(ms), cause: "fsync", entries, ...suppression };
    log("warn", "slow-disk", {
      ...fields,
      text: "votes, responses and commits are delayed by slow disk writes",
    });
  }
}

const causes = {
  gc: "heartbeats and responses were delayed by garbage collection",
  cpu: "heartbeats and responses were delayed by CPU work in this process",
  "not-run": "this process was not scheduled: it was paused, or the host was short of CPU or memory",
} as const;
