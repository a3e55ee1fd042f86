package com.example.holdfast;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Decides which acquires are in flight. It has no clock and does no I/O. docs/internals/overload.md describes it, and
 * its cases are in test/conformance/rules/call-queue.json.
 */
final class CallQueue<E extends CallQueue.Entry> {
  static final long NO_DEADLINE = Long.MAX_VALUE;

  private static final int PLACES_MIN = 16;
  private static final int PLACES_INITIAL = 128;
  private static final int PLACES_MAX = 512;
  /** This many responses add a place, whereas one sign of overload removes one. */
  private static final double RESPONSES_PER_PLACE = 8;
  /** How long a caller that gave up suggests that others will too. */
  private static final long GIVE_UP_VALID_MS = 1_000;

  /** An acquire that waits for a place, or has one. */
  static class Entry {
    final long since;
    final long deadline;

    Entry(long since, long deadline) {
      this.since = since;
      this.deadline = deadline;
    }
  }

  /** Calls that have had a place before. */
  private final Set<E> retries = new LinkedHashSet<>();
  private final Set<E> waiting = new LinkedHashSet<>();
  /** Passed over, because they would probably miss their deadlines. */
  private final Set<E> late = new LinkedHashSet<>();
  private int taken;
  private double places = PLACES_INITIAL;
  private long gaveUpAt = Long.MIN_VALUE / 2;
  /** The age of the last call that was canceled before its deadline, at {@link #canceledAt}. */
  private long canceledAgeMs;
  private long canceledAt = Long.MIN_VALUE / 2;

  int places() {
    return (int) places;
  }

  /** A call that has had a place before goes ahead of those that have not. */
  void add(E call, boolean isRetry) {
    (isRetry ? retries : waiting).add(call);
  }

  /** Gives a free place to the oldest call that is not late, or else to the oldest. Returns null if there is none. */
  E next(long now) {
    E call = taken < places() ? choose(now) : null;
    if (call != null) {
      unlist(call);
      taken++;
    }
    return call;
  }

  private E choose(long now) {
    if (!late.isEmpty() && !isLate(oldest(late), now)) {
      return oldest(late);
    }
    for (Set<E> calls : List.of(retries, waiting)) {
      for (E call = oldest(calls); call != null; call = oldest(calls)) {
        if (!isLate(call, now)) {
          return call;
        }
        calls.remove(call);
        late.add(call);
      }
    }
    return oldest(late);
  }

  private E oldest(Set<E> calls) {
    return calls.isEmpty() ? null : calls.iterator().next();
  }

  private boolean unlist(E call) {
    return waiting.remove(call) || late.remove(call) || retries.remove(call);
  }

  /**
   * While callers give up, a call is late after half of the time to its deadline, or to the age at which they cancel.
   * A call that has clearly outlasted that age is no longer late.
   */
  private boolean isLate(E call, long now) {
    boolean hasDeadline = call.deadline != NO_DEADLINE;
    return now - gaveUpAt < GIVE_UP_VALID_MS && hasDeadline && isNear(call, call.deadline - call.since, now)
        || now - canceledAt < GIVE_UP_VALID_MS && isNear(call, canceledAgeMs, now);
  }

  private boolean isNear(E call, long ageMs, long now) {
    return Math.abs(call.since + ageMs - now) < ageMs / 2.0;
  }

  /** Removes a call that is waiting. One that is in flight keeps its place until {@link #free}. */
  void recordGiveUp(E call, long now) {
    gaveUpAt = now;
    if (now < call.deadline) {
      canceledAgeMs = now - call.since;
      canceledAt = now;
    }
    if (!unlist(call)) {
      recordOverload();
    }
  }

  void recordOverload() {
    places = Math.max(places - 1, PLACES_MIN);
  }

  /** Follows an acquire's final response. */
  void recordResponse() {
    // Unused places would let a later burst flood the leader.
    if (places < PLACES_INITIAL || retries.size() + waiting.size() + late.size() > 0) {
      places = Math.min(places + 1 / RESPONSES_PER_PLACE, PLACES_MAX);
    }
  }

  void free() {
    taken--;
  }
}
