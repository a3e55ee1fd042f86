package com.example.holdfast.fencing;

/** A {@link FencingGuard} has rejected a holder. */
public final class FencingException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** The reason for the rejection. */
  private final String code;

  FencingException(String code, String message) {
    super(message);
    this.code = code;
  }

  /**
   * Identifies the reason.
   *
   * @return {@code stale}, {@code missing}, {@code malformed}, {@code other-lock}, {@code other-cluster}, or
   *     {@code unordered} for a semaphore
   */
  public String code() {
    return code;
  }
}
