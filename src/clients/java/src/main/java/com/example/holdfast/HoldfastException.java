package com.example.holdfast;

import java.util.regex.Pattern;

/** A request that the cluster rejected, or a failure that a subclass describes. */
public class HoldfastException extends RuntimeException {
  private static final long serialVersionUID = 1;
  /** Messages contain the labels of other clients, which must not control a terminal or forge log lines. */
  private static final Pattern UNPRINTABLE = Pattern.compile("[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]");

  /** The error code. */
  private final String code;
  /** The refinement of the code. */
  private final String reason;

  /**
   * Creates an exception for an application's test.
   *
   * @param code the error code
   * @param message the message
   */
  public HoldfastException(String code, String message) {
    this(code, "", message, null);
  }

  HoldfastException(String code, String reason, String message, Throwable cause) {
    super(UNPRINTABLE.matcher(message).replaceAll("\ufffd"), cause);
    this.code = code;
    this.reason = reason;
  }

  static HoldfastException closed() {
    return new HoldfastException("closed", "", "The Holdfast client was closed.", null);
  }

  /**
   * Identifies the failure. The client adds {@code closed}, {@code lost}, {@code not-recorded}, {@code two-clusters}
   * and {@code unavailable} to the codes of the HTTP API.
   *
   * @return the error code
   */
  public String code() {
    return code;
  }

  /**
   * Refines some codes, such as {@code lock-delay} for {@code locked}.
   *
   * @return the reason, or an empty string
   */
  public String reason() {
    return reason;
  }

  /** Returns an equal exception with the current thread's stack trace. A shared instance could suppress itself. */
  HoldfastException copy() {
    return new HoldfastException(code, reason, getMessage(), getCause());
  }
}
