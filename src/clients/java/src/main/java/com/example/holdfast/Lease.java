package com.example.holdfast;

/** A session's client-side validity, on the {@link Clock}. Immutable. See test/conformance/rules/leases.json. */
final class Lease {
  final long end;
  final long renewAt;
  /** When the next renewal is overdue. */
  final long jeopardyAt;

  private Lease(long end, long renewAt, long jeopardyAt) {
    this.end = end;
    this.renewAt = renewAt;
    this.jeopardyAt = jeopardyAt;
  }

  /** Counts from when the request was sent, because the cluster may have received it immediately. */
  static Lease of(long sent, Json grant) {
    long renewAt = sent + grant.number("renewAfterMs");
    return new Lease(sent + grant.number("leaseMs"), renewAt, renewAt + grant.number("leaseMs") / 6);
  }

  boolean isValid(long now) {
    return now < end;
  }

  /** Never revives a lease. Nor does it shorten one, because the cluster does not. */
  Lease renewed(Lease granted, long now) {
    return isValid(now) ? new Lease(Math.max(end, granted.end), granted.renewAt, granted.jeopardyAt) : this;
  }
}
