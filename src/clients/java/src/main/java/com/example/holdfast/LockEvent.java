package com.example.holdfast;

import java.time.Duration;
import java.util.Optional;

/** A step in the life of an acquiring call and its hold. See {@link HoldfastBuilder#listener}. */
public final class LockEvent {
  /** A call reports {@code WAITING} at most once. A grant is followed by either {@code RELEASED} or {@code LOST}. */
  public enum Kind {
    /** The call has joined a queue. */
    WAITING,
    /** The call has succeeded. */
    GRANTED,
    /** The hold was closed while it was valid. */
    RELEASED,
    /** The hold was lost. */
    LOST
  }

  private final Kind kind;
  private final String name;
  private final String holder;
  private final long fence;
  private final Duration elapsed;
  private final HoldfastException error;

  LockEvent(Kind kind, String name, String holder, long fence, Duration elapsed, HoldfastException error) {
    this.kind = kind;
    this.name = name;
    this.holder = holder;
    this.fence = fence;
    this.elapsed = elapsed;
    this.error = error;
  }

  /**
   * Returns what happened.
   *
   * @return the kind
   */
  public Kind kind() {
    return kind;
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
   * Identifies the client that blocks a waiting call.
   *
   * @return its label, or an empty string
   */
  public String holder() {
    return holder;
  }

  /**
   * Returns the fencing token.
   *
   * @return the token, or 0 while waiting
   */
  public long fence() {
    return fence;
  }

  /**
   * Returns the time spent waiting or holding.
   *
   * @return the time since the call began or, for a release or loss, since the grant
   */
  public Duration elapsed() {
    return elapsed;
  }

  /**
   * Explains a loss, or a release that no node has confirmed.
   *
   * @return the failure, if any
   */
  public Optional<HoldfastException> error() {
    return Optional.ofNullable(error);
  }

  @Override
  public String toString() {
    String text = kind + " " + name + (fence == 0 ? "" : ", fence " + fence);
    return error == null ? text : text + ": " + error.getMessage();
  }
}
