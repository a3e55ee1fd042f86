package com.example.holdfast;

import java.util.Locale;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;

/**
 * What has happened since the last successful renewal was sent, to explain a lapse. Thread-safe. See
 * test/conformance/rules/keepalives.json.
 */
final class RenewalHistory {
  /** Shorter delays are normal on a busy host. */
  private static final long STALL_MIN_MS = 500;

  private final Map<String, String> tries = new TreeMap<>();
  private long renewedAt;
  private long timerDue = Long.MAX_VALUE;
  private long stallMs;
  private long stallEnd;

  synchronized void recordRenewal(long sent) {
    renewedAt = sent;
    tries.clear();
    if (stallEnd <= sent) {
      stallMs = 0;
    }
  }

  synchronized void recordFailure(String address, String result) {
    tries.put(address, result.replaceFirst("\\.$", ""));
  }

  /** Measures a stall by how late the previous timer is, which includes a jump of the clock. */
  synchronized void recordTimer(long now, long nextDue) {
    if (now - timerDue > stallMs) {
      stallMs = now - timerDue;
      stallEnd = now;
    }
    timerDue = nextDue;
  }

  synchronized String explain(long now) {
    StringJoiner tried = new StringJoiner(", ", "tried ", "").setEmptyValue("no keepalive failed");
    tries.forEach((address, result) -> tried.add(address + " (" + result + ")"));
    long longestMs = Math.max(stallMs, now - timerDue);
    String stalled = longestMs < STALL_MIN_MS ? "not stalled" : "stalled for " + seconds(longestMs);
    return "last renewed " + seconds(now - renewedAt) + " ago; " + tried + "; the client was " + stalled;
  }

  private static String seconds(long ms) {
    return String.format(Locale.ROOT, "%.1f s", ms / 1000.0);
  }
}
