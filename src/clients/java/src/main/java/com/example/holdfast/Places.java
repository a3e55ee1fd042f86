package com.example.holdfast;

import java.util.function.Consumer;

/** An acquire waits here for its place in the {@link CallQueue}, before it creates its claim. Confined to the loop. */
final class Places {
  private final Cluster cluster;
  private final CallQueue<Place> queue = new CallQueue<>();
  private boolean isHandingOut;

  final class Place extends CallQueue.Entry {
    /** The part of the wait in which no request completed. It counts toward the request's timeout. */
    long stalledMs;

    private final Consumer<Place> then;
    private Scope waiting;
    private boolean isTaken;

    private Place(long deadline, Consumer<Place> then) {
      super(deadline);
      this.then = then;
    }

    void recordOverload() {
      queue.recordOverload();
    }

    /** The place stays taken until {@link #free}. */
    void recordGiveUp() {
      queue.recordGiveUp(this, Clock.now());
    }

    void recordResponse() {
      queue.recordResponse(Clock.now() - placedAt);
    }

    void free() {
      queue.free();
      handOut();
    }
  }

  Places(Cluster cluster) {
    this.cluster = cluster;
  }

  /** Calls back with a place that must be freed, unless the scope closes first. */
  void take(long deadline, Scope scope, Consumer<Place> then) {
    Place place = new Place(deadline, then);
    queue.add(place, Clock.now());
    place.waiting = scope.child(() -> {
      if (!place.isTaken) {
        place.recordGiveUp();
      }
    });
    handOut();
  }

  /** A callback may free its place at once. The loop then continues, because recursion could overflow the stack. */
  private void handOut() {
    if (isHandingOut) {
      return;
    }
    isHandingOut = true;
    for (Place place = queue.next(Clock.now()); place != null; place = queue.next(Clock.now())) {
      place.isTaken = true;
      place.stalledMs = place.placedAt - Math.max(place.queuedAt, cluster.dispatcher.servedAt);
      place.waiting.close();
      place.then.accept(place);
    }
    isHandingOut = false;
  }
}
