package com.example.holdfast;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;

/**
 * Restarts a client after an internal failure, such as an {@link OutOfMemoryError}, which may have left its state half
 * updated. It repairs nothing: every hold is lost, every call fails, and the next call opens a new session.
 */
final class Recovery {
  /** Created in advance, because the heap may be full when it is needed. */
  private static final BiConsumer<Participant, Boolean> ALARM = (participant, unused) -> participant.alarm();

  /** Counts the recoveries. Each one invalidates all earlier scopes. Confined to the loop. */
  long epoch;

  private final Map<Participant, Boolean> participants = new LinkedHashMap<>();

  /** State to discard, or a caller to notify. Both methods run on the loop, and must be idempotent. */
  interface Participant {
    /** Does what is most urgent without allocating, so that it works while the heap is still full. */
    default void alarm() {}

    void abort(HoldfastException why);
  }

  /** Participants are called in the order in which they were added. */
  synchronized void add(Participant participant) {
    participants.put(participant, true);
  }

  synchronized void remove(Participant participant) {
    participants.remove(participant);
  }

  void run(Throwable cause) {
    epoch++;
    List<Participant> all;
    synchronized (this) {
      participants.forEach(ALARM);
      all = List.copyOf(participants.keySet());
    }
    // String.concat needs no bootstrap method, whose failure would be permanent.
    HoldfastException why = new UnavailableException("the client failed internally: ".concat(cause.toString()), cause);
    for (Participant participant : all) {
      participant.abort(why);
    }
  }
}
