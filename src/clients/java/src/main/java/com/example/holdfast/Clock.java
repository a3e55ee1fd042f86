package com.example.holdfast;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Measures leases by the monotonic clock or the wall clock, whichever advances more. The monotonic clock may stop while
 * the machine is suspended. Setting the wall clock can only end a lease early.
 */
final class Clock {
  /** Smaller differences between the clocks come from their resolution. They count once they have added up. */
  private static final long JUMP_MS = 50;

  /** The conformance driver replaces it to simulate a clock change. */
  private static LongSupplier wallMs = System::currentTimeMillis;

  private static final long START_NANOS = System.nanoTime();
  private static final Clock SYSTEM = new Clock(System.currentTimeMillis());

  private long wallAheadMs;
  private long missedMs;

  /** Takes the wall time at which the monotonic time is 0. */
  Clock(long wallStartMs) {
    wallAheadMs = wallStartMs;
  }

  /** Returns milliseconds since an arbitrary start. */
  static synchronized long now() {
    long monotonic;
    long wall;
    do { // A pause between the two readings looks like a jump, and would be counted twice.
      monotonic = monotonicMs();
      wall = wallMs.getAsLong();
    } while (SYSTEM.jumpAt(monotonic, wall) != 0 && monotonicMs() - monotonic > JUMP_MS / 2);
    return SYSTEM.advance(monotonic, wall);
  }

  /** Returns the time at a reading of both clocks. */
  long advance(long monotonic, long wall) {
    long jump = jumpAt(monotonic, wall);
    wallAheadMs += jump;
    missedMs += Math.max(0, jump);
    return monotonic + missedMs;
  }

  private long jumpAt(long monotonic, long wall) {
    long jump = wall - monotonic - wallAheadMs;
    return Math.abs(jump) > JUMP_MS ? jump : 0;
  }

  /** Rounds up, and limits the result to about 290 years, so that it can be added to a time. */
  static long toMillis(Duration duration) {
    if (duration.isNegative()) {
      throw new IllegalArgumentException("The duration must not be negative: " + duration);
    }
    return duration.isZero() ? 0 : (TimeUnit.NANOSECONDS.convert(duration) - 1) / 1_000_000 + 1;
  }

  private static long monotonicMs() {
    return (System.nanoTime() - START_NANOS) / 1_000_000;
  }
}
