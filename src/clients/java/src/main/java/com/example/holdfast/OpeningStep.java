package com.example.holdfast;

/** What follows the result of a request that opens a session. See test/conformance/rules/sessions.json. */
enum OpeningStep {
  USE,
  /** Little of the lease is left, and the same request renews it. */
  RESEND,
  /** The response may be from the old cluster, so the session must be opened in the new one. */
  RESTART,
  /** A try whose response was lost opened the session, and it has ended since. */
  NEW_ID,
  FAIL;

  /** Takes the time since the request's first try. */
  static OpeningStep after(Response response, long elapsedMs, boolean isResent, boolean isReplaced, boolean isNamed) {
    if (isReplaced) {
      return RESTART;
    } else if (!response.isOk()) {
      return response.hasCode("session-expired") && !isNamed ? NEW_ID : FAIL;
    }
    return isResent || 2 * elapsedMs < response.body.number("leaseMs") ? USE : RESEND;
  }
}
