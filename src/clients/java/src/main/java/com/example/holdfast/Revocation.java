package com.example.holdfast;

import java.time.Duration;

/** An operator's revoke of a hold. See {@link Hold#revocation}. */
public final class Revocation {
  final long deadline;

  private final String reason;

  private Revocation(String reason, long deadline) {
    this.reason = reason;
    this.deadline = deadline;
  }

  /** Applies a revoke from a keepalive's response, which never extends the known one. That may be null. */
  static Revocation updated(Revocation known, long sent, Json revoke) {
    long deadline = sent + revoke.number("leftMs");
    return known != null && known.deadline <= deadline ? known : new Revocation(revoke.string("reason"), deadline);
  }

  /**
   * Returns the operator's explanation.
   *
   * @return the reason, or an empty string
   */
  public String reason() {
    return reason;
  }

  /**
   * Returns the rest of the grace period, as of this call.
   *
   * @return the time until the hold is lost, or zero
   */
  public Duration remaining() {
    return Duration.ofMillis(Math.max(0, deadline - Clock.now()));
  }

  @Override
  public String toString() {
    return "revoked in " + remaining().toMillis() + " ms (" + reason + ")";
  }
}
