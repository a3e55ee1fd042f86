package com.example.holdfast;

/** The wait could never succeed, because of a lock that the calling thread holds. That hold is unaffected. */
public final class DeadlockException extends NotAcquiredException {
  private static final long serialVersionUID = 1;

  /**
   * Creates an exception for an application's test.
   *
   * @param message the message
   */
  public DeadlockException(String message) {
    this("deadlock", message, "");
  }

  DeadlockException(String code, String message, String holder) {
    super(code, "", message, holder);
  }

  @Override
  DeadlockException copy() {
    return new DeadlockException(code(), getMessage(), holder());
  }
}
