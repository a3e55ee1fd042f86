package com.example.holdfast;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** When a keepalive is duplicated, replaced or retried. See test/conformance/rules/keepalives.json. */
final class Hedges {
  static final int WAIT = -1;

  private static final int HEDGES_MAX = 3;
  /** Longer than a node holds a keepalive during an election. */
  private static final long STALLED_MS = 2_000;
  /** Even with a long lease, a caller may be waiting for the response. */
  private static final long HEDGE_MS_MAX = 4_000;

  private Hedges() {}

  /** Returns the time until {@link #next} applies. */
  static long hedgeMs(long leftMs) {
    return Math.min(Math.max(leftMs / 3, 250), HEDGE_MS_MAX);
  }

  /**
   * Returns the index for a new hedge, which replaces the one that is there, or {@link #WAIT}. Takes the age of each
   * hedge's try, which is 0 between tries, and the time since any of them got a response.
   */
  static int next(List<Long> agesMs, long silentMs) {
    if (agesMs.size() < HEDGES_MAX) {
      return agesMs.size();
    }
    // The oldest try is never replaced, because a slow response is not a lost one.
    List<Long> others = new ArrayList<>(agesMs);
    others.set(agesMs.indexOf(Collections.max(agesMs)), 0L);
    long ageMs = Collections.max(others);
    if (ageMs == 0 || silentMs < STALLED_MS) {
      return ageMs >= STALLED_MS ? others.indexOf(ageMs) : WAIT;
    }
    // If all nodes are silent, they may only be stalled, and then need the open connections of the older tries.
    long newestMs = others.stream().filter(each -> each > 0).min(Long::compare).orElseThrow();
    return newestMs >= Collections.max(agesMs) / 6 ? others.indexOf(newestMs) : WAIT;
  }

  /** Returns the pause before a hedge's next try, given the number of its earlier pauses. */
  static long retryMs(int pauses, boolean hasUntried, long retryAfterMs) {
    return hasUntried && retryAfterMs == 0 ? 0 : Backoff.pauseMs(pauses, Call.RETRY_MS, retryAfterMs);
  }
}
