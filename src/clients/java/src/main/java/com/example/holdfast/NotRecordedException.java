package com.example.holdfast;

/** A run-once job returned under a valid hold, but may run again: its record failed, or its thread was interrupted. */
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
