package com.example.holdfast;

/** How long a request pauses before a retry. See test/conformance/rules/retries.json. */
final class Backoff {
  private Backoff() {}

  /** Returns the pause after a failure, given the number of the request's earlier pauses. */
  static long pauseMs(int pauses, long ceilingMs, long retryAfterMs) {
    return Math.max(Math.min(25L << Math.min(pauses, 16), ceilingMs), Math.min(2_000, retryAfterMs));
  }

  /** Returns the retryAfterMs to obey. Most elections take less than a second, and their end wakes no request. */
  static long requestedMs(Response failure, long failingForMs) {
    return failure.hasCode("overloaded") || failingForMs >= 1_000 ? failure.body.number("retryAfterMs") : 0;
  }

  /** An election is usually over within five seconds. */
  static long ceilingMs(long elapsedMs) {
    return elapsedMs < 5_000 ? 200 : 1_000;
  }
}
