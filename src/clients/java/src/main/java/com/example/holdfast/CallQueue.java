package com.example.holdfast;

import java.util.TreeMap;

/**
 * Decides which acquires are in flight. It has no clock and does no I/O. docs/internals/overload.md describes it, and
 * its cases are in test/conformance/rules/call-queue.json.
 */
final class CallQueue<E extends CallQueue.Entry> {
  static final long NO_DEADLINE = Long.MAX_VALUE;

  private static final int PLACES_MIN = 16;
  private static final int PLACES_INITIAL = 128;
  private static final int PLACES_MAX = 512;
  /** The number of responses that add a place, whereas one sign of overload removes one. */
  private static final int RESPONSES_PER_PLACE = 8;
  /** How long a caller that gave up suggests that others will too. */
  private static final long GIVE_UP_VALID_MS = 1_000;
  /** While the newest calls go first, one in this many places goes to the oldest, so that it cannot starve. */
  private static final int OLDEST_EVERY = 8;
  /** A caller that gives up is a sign of overload only if its time in flight was this many times its wait for a place. */
  private static final int FLIGHT_PER_WAIT_MIN = 4;
  /** The weight of one response time in the moving average. */
  private static final double RESPONSE_WEIGHT = 1.0 / 8;

  /** An acquire that waits for a place, or has one. */
  static class Entry {
    /** {@link #NO_DEADLINE} if it is unknown, and for a try-lock. */
    final long deadline;
    /** Set with its place if it would miss its deadline. It must then free the place, and fail unsent. */
    boolean isLate;
    long arrival;
    long queuedAt;
    long placedAt;
    /** The queue's count when it got its place. */
    long responsesBefore;

    Entry(long deadline) {
      this.deadline = deadline;
    }
  }

  private final TreeMap<Long, E> waiting = new TreeMap<>();
  private long arrivals;
  private double places = PLACES_INITIAL;
  private int taken;
  private long responses;
  private long turns;
  private long gaveUpAt = Long.MIN_VALUE / 2;
  private double responseMs;

  void add(E call, long now) {
    call.queuedAt = now;
    call.arrival = ++arrivals;
    waiting.put(call.arrival, call);
  }

  /** Gives a free place to the oldest call or, while callers give up, to the newest. Returns null if there is none. */
  E next(long now) {
    if (taken + 1 > places || waiting.isEmpty()) {
      return null;
    }
    boolean isGivingUp = now - gaveUpAt < GIVE_UP_VALID_MS;
    E call = (isGivingUp && ++turns % OLDEST_EVERY != 0 ? waiting.pollLastEntry() : waiting.pollFirstEntry()).getValue();
    taken++;
    call.placedAt = now;
    call.responsesBefore = responses;
    call.isLate = !waiting.isEmpty() && call.deadline != NO_DEADLINE && call.deadline - now < responseMs;
    if (call.isLate) {
      gaveUpAt = now;
    }
    return call;
  }

  /** Removes a call that is waiting. One that is in flight keeps its place until {@link #free}. */
  void recordGiveUp(E call, long now) {
    gaveUpAt = now;
    if (waiting.remove(call.arrival) != null) {
      return;
    }
    // Fewer places would only lengthen the waits.
    boolean hasWaited = (call.placedAt - call.queuedAt) * FLIGHT_PER_WAIT_MIN > now - call.placedAt;
    // Without a response since it was sent, the cluster is silent, not slow.
    if (!hasWaited && responses > call.responsesBefore) {
      recordOverload();
    }
  }

  void recordOverload() {
    places = Math.max(places - 1, PLACES_MIN);
  }

  /** Takes how long an acquire had its place before a node decided or queued it. */
  void recordResponse(long tookMs) {
    responseMs += (tookMs - responseMs) * RESPONSE_WEIGHT;
    responses++;
    // Unused places would let a later burst flood the leader.
    if (places < PLACES_INITIAL || !waiting.isEmpty()) {
      places = Math.min(places + 1.0 / RESPONSES_PER_PLACE, PLACES_MAX);
    }
  }

  void free() {
    taken--;
  }
}
