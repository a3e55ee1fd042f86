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
  private static long wallAheadMs = System.currentTimeMillis();
  private static long missedMs;

  private Clock() {}

  /** Returns milliseconds since an arbitrary start. */
  static synchronized long now() {
    long elapsed = monotonicMs();
    long jump = wallMs.getAsLong() - elapsed - wallAheadMs;
    // A pause between the two readings looks like a jump, and would be counted twice.
    while (Math.abs(jump) > JUMP_MS && monotonicMs() - elapsed > JUMP_MS / 2) {
      elapsed = monotonicMs();
      jump = wallMs.getAsLong() - elapsed - wallAheadMs;
    }
    if (Math.abs(jump) > JUMP_MS) {
      wallAheadMs += jump;
      missedMs += Math.max(0, jump);
    }
    return elapsed + missedMs;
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
