package com.example.holdfast;

import java.util.function.Consumer;

/** One claim's acquire request. It knows whether a node may have applied the claim. Confined to the loop. */
final class Submission {
  /** Null for a nested call. */
  final Places.Place place;
  /** False for a try-lock or a nested call. */
  final boolean mayWait;

  private int tries;
  private boolean isRejected;

  Submission(Places.Place place, boolean isTryLock) {
    this.place = place;
    mayWait = place != null && !isTryLock;
  }

  /**
   * Calls back with the response, unless {@code awaited} closes first. An unnamed client's try then stays in flight and
   * keeps its place, because canceling it would close its connection.
   */
  void send(Session session, Request request, Scope awaited, Consumer<Response> then) {
    request.submission = this;
    Scope sending = session.scope.child(place == null ? () -> {} : place::free);
    Call call = new Call(session.cluster, request, sending, response -> {
      if (place != null && response.verdict == Verdict.FINAL) {
        place.recordResponse();
      }
      sending.close();
      if (awaited.isOpen()) {
        then.accept(response);
      }
    });
    awaited.child(() -> {
      if (sending.isOpen() && place != null) {
        place.recordGiveUp();
      }
      if (session.client.named != null || !call.stopRetrying()) {
        sending.close();
      }
    });
    call.start();
  }

  void recordSent() {
    tries++;
  }

  void recordOverloaded() {
    isRejected = true;
    if (place != null) {
      place.recordOverload();
    }
  }

  /** Returns false if no try was sent, or if a node has rejected the only one as overloaded. */
  boolean mayHaveApplied() {
    return tries > (isRejected ? 1 : 0);
  }

  /** Returns true if other tries preceded the one that got the final response. */
  boolean mayHaveAppliedEarlier() {
    return tries > 1;
  }
}
