package com.example.holdfast;

/** What is reported about a job, and with which timeout. See test/conformance/rules/reports.json. */
final class Reports {
  /** Short, because the caller waits for the report after its work has ended. */
  static final long REPORT_MS = 2_000;

  /** How an outcome reaches the cluster. */
  enum Delivery { RELEASE, REQUEST, NONE }

  private Reports() {}

  /** Limits how long monitoring can delay a job. */
  static long startJobMs(long clientTimeoutMs) {
    return Math.max(clientTimeoutMs, 3_000);
  }

  /**
   * A named holder's hold continues, so it has no release. Its plain success is not worth a request, and a job with a
   * key has already reported its success.
   */
  static Delivery deliveryOf(String outcome, boolean hasKey, boolean isNamed, boolean isMonitored) {
    if (!isNamed) {
      return Delivery.RELEASE;
    }
    return outcome.equals("succeeded") && (hasKey || !isMonitored) ? Delivery.NONE : Delivery.REQUEST;
  }
}
