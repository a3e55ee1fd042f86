package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** Delivers the changes of a {@link SessionState} in order, as callbacks. Confined to the loop. */
final class StateReporter {
  private final Threads threads;
  private final Consumer<SessionState> listener;
  private SessionState last = SessionState.HEALTHY;
  private CompletableFuture<Void> delivered = CompletableFuture.completedFuture(null);

  /** The listener may be null. */
  StateReporter(Threads threads, Consumer<SessionState> listener) {
    this.threads = threads;
    this.listener = listener;
  }

  void report(SessionState state) {
    if (listener != null && state != last) {
      last = state;
      delivered =
          delivered.whenCompleteAsync((done, error) -> Events.report(Level.DEBUG, listener, state), threads::callBack);
    }
  }
}
