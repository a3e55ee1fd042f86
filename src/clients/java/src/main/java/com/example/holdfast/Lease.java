package com.example.holdfast;

/** A session's client-side validity, on the {@link Clock}. Immutable. See test/conformance/rules/leases.json. */
final class Lease {
  final long end;
  final long renewAt;

  private Lease(long end, long renewAt) {
    this.end = end;
    this.renewAt = renewAt;
  }

  /** Counts from when the request was sent, because the cluster may have received it immediately. */
  static Lease of(long sent, Json grant) {
    return new Lease(sent + grant.number("leaseMs"), sent + grant.number("renewAfterMs"));
  }

  boolean isValid(long now) {
    return now < end;
  }

  /** Never revives a lease. Nor does it shorten one, because the cluster does not. */
  Lease renewed(Lease granted, long now) {
    return isValid(now) ? new Lease(Math.max(end, granted.end), granted.renewAt) : this;
  }
}
