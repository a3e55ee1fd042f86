package com.example.holdfast;

/** A run-once job succeeded under a valid hold, but its success may not be recorded, so it may run again. */
public final class NotRecordedException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /**
   * Creates an exception for an application's test.
   *
   * @param message the message
   */
  public NotRecordedException(String message) {
    this(message, null);
  }

  NotRecordedException(String message, Throwable cause) {
    super("not-recorded", "", message, cause);
  }

  @Override
  NotRecordedException copy() {
    return new NotRecordedException(getMessage(), getCause());
  }
}
