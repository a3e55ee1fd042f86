package com.example.holdfast;

/** No node served the request within the client's timeout. The client releases any late grant. */
public final class UnavailableException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /**
   * Creates an exception for an application's test.
   *
   * @param message the message
   */
  public UnavailableException(String message) {
    this(message, null);
  }

  UnavailableException(String message, Throwable cause) {
    super("unavailable", "", message, cause);
  }

  @Override
  UnavailableException copy() {
    return new UnavailableException(getMessage(), getCause());
  }
}
