package com.example.holdfast;

import java.time.Duration;
import java.util.Set;

/** A finished call. See {@link HoldfastBuilder#callListener}. */
public final class CallEvent {
  private final String name;
  private final String outcome;
  private final Duration duration;

  CallEvent(String name, String outcome, Duration duration) {
    this.name = name;
    this.outcome = outcome;
    this.duration = duration;
  }

  static String outcomeWithoutGrant(Throwable cause) {
    String code = cause instanceof HoldfastException ? ((HoldfastException) cause).code() : "cancelled";
    if (Set.of("cancelled", "closed", "lost", "unavailable").contains(code)) {
      return code;
    }
    return cause instanceof NotAcquiredException ? "not-acquired" : "rejected";
  }

  /**
   * Identifies the resources.
   *
   * @return their names, separated by commas
   */
  public String name() {
    return name;
  }

  /**
   * Returns how the call ended.
   *
   * @return {@code acquired} for a call that returns a hold; {@code succeeded}, {@code skipped}, {@code failed} or
   *     {@code lost} for one that runs a function; without a grant, {@code not-acquired}, {@code unavailable},
   *     {@code cancelled}, {@code closed}, {@code lost} or {@code rejected}
   */
  public String outcome() {
    return outcome;
  }

  /**
   * Returns how long the call took.
   *
   * @return the time, including the wait, and a function's work and release
   */
  public Duration duration() {
    return duration;
  }

  @Override
  public String toString() {
    return "The call for " + name + " ended after " + duration.toMillis() + " ms: " + outcome;
  }
}
