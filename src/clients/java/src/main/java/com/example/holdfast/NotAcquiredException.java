package com.example.holdfast;

import java.util.Map;

/** The lock or the permits did not become available within the wait. */
public class NotAcquiredException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /** The blocker's label, or an empty string. */
  private final String holder;

  /**
   * Creates an exception for an application's test.
   *
   * @param message the message
   */
  public NotAcquiredException(String message) {
    this("locked", "", message, "");
  }

  NotAcquiredException(String code, String reason, String message, String holder) {
    super(code, reason, message, null);
    this.holder = holder;
  }

  /** Describes a claim that is blocked, or has ended without a grant. */
  static NotAcquiredException of(String name, String code, Json claim) {
    String holder = blockerOf(claim);
    String why = holder.isEmpty() ? claim.string("reason") : holder + " holds it";
    if (holder.isEmpty() && claim.has("availableInMs")) {
      why += " for another " + claim.number("availableInMs") + " ms";
    }
    String message = "Lock \"" + name + "\" was not acquired: " + why;
    return code.equals("deadlock")
        ? new DeadlockException(code, message, holder)
        : new NotAcquiredException(code, claim.string("reason"), message, holder);
  }

  static NotAcquiredException of(String name, String code, String reason) {
    return of(name, code, Json.of(Map.of("reason", reason)));
  }

  static String blockerOf(Json claim) {
    return claim.list("blockedBy").stream()
        .map(each -> each.string("label").isEmpty() ? "session " + each.string("sessionRef") : each.string("label"))
        .findFirst()
        .orElse("");
  }

  /**
   * Identifies the client that blocked the call.
   *
   * @return its label, or an empty string if there was none, as during a lock-delay
   */
  public String holder() {
    return holder;
  }

  @Override
  NotAcquiredException copy() {
    return new NotAcquiredException(code(), reason(), getMessage(), holder);
  }
}
