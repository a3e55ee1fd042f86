package com.example.holdfast;

import java.time.Duration;

/** A call that joined a queue and ended without a grant. See {@link HoldfastBuilder#waitFailedListener}. */
public final class FailedWait {
  private final String name;
  private final Duration waited;
  private final Throwable cause;

  FailedWait(String name, Duration waited, Throwable cause) {
    this.name = name;
    this.waited = waited;
    this.cause = cause;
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
   * Returns the time spent waiting.
   *
   * @return the time since the call began
   */
  public Duration waited() {
    return waited;
  }

  /**
   * Explains why the wait ended.
   *
   * @return a {@link HoldfastException}, whose code is {@code cancelled} for a canceled future, or an
   *     {@link InterruptedException}
   */
  public Throwable cause() {
    return cause;
  }

  @Override
  public String toString() {
    return "The wait for " + name + " failed after " + waited.toMillis() + " ms: " + cause;
  }
}
