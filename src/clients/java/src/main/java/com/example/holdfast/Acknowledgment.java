package com.example.holdfast;

import java.util.Set;

/** Which ended holds a keepalive acknowledges. See test/conformance/rules/acknowledgments.json. */
final class Acknowledgment {
  private Acknowledgment() {}

  /**
   * Returns the revision to send as {@code seen}, given the previous one and the IDs of the claims in use. An
   * acknowledgment lets the cluster reassign the locks, so it stops short of every ended hold under which work may be
   * running. A named holder cannot know that about its other processes.
   */
  static long nextSeen(long seen, Json renewal, Set<String> inUse, boolean isNamed) {
    if (isNamed) {
      return seen;
    }
    long newest = 0;
    long limit = renewal.number("revision");
    for (Json end : renewal.list("ended")) {
      newest = Math.max(newest, end.number("revision"));
      if (inUse.contains(end.string("claimId"))) {
        limit = Math.min(limit, end.number("revision") - 1);
      }
    }
    return Math.max(seen, Math.min(newest, limit));
  }
}
