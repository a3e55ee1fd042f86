package com.example.holdfast;

/** A hold can no longer be relied on. The work under it may have run unprotected. */
public final class LockLostException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /** The cause of the outcome {@code terminated} if the hold was ended on purpose, and otherwise null. */
  final String termination;

  /**
   * Creates an exception for an application's test.
   *
   * @param message the message
   */
  public LockLostException(String message) {
    this(message, null, null);
  }

  LockLostException(String message, Throwable cause, String termination) {
    super("lost", "", message, cause);
    this.termination = termination;
  }

  static LockLostException of(String name, String why, Throwable cause) {
    boolean isClosed = cause instanceof HoldfastException && ((HoldfastException) cause).code().equals("closed");
    return of(name, why, cause, isClosed ? "shutdown" : null);
  }

  static LockLostException of(String name, String why, Throwable cause, String termination) {
    return new LockLostException("Lock \"" + name + "\" was lost: " + why, cause, termination);
  }

  /** Converts an element of {@code ended} in a keepalive's response. */
  static LockLostException ofEnd(String name, Json end) {
    String reason = end.string("reason");
    if (reason.equals("revoked")) {
      return of(name, "an operator revoked it (" + end.string("note") + ")", null, reason);
    }
    return of(name, "the cluster ended it (" + reason + ")", null, reason.equals("max-hold") ? reason : null);
  }

  @Override
  LockLostException copy() {
    return new LockLostException(getMessage(), getCause(), termination);
  }
}
