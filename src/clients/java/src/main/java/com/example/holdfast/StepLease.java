package com.example.holdfast;

import java.util.Map;
import java.util.Optional;

/** A private session that shows that one step of a named holder is alive. Not for the loop. */
final class StepLease {
  private final Session holder;
  private final Threads threads;
  private final Sessions sessions;
  /** Stops the lease when the client closes. Confined to the loop. */
  private Scope link;

  StepLease(Session holder) {
    this.holder = holder;
    threads = holder.cluster.threads;
    Map<String, Object> fields = Map.of("ttlMs", holder.ttlMs, "label", HoldfastBuilder.defaultLabel());
    sessions = new Sessions(holder.cluster, fields, null, null);
  }

  /** Returns the session's ref. Without one, a killed step is noticed only when the hold ends. */
  Optional<String> open() {
    return Threads.awaitUninterruptibly(threads.<Optional<String>>call(why -> Optional.empty(), ref -> {
      link = holder.client.scope.child(() -> {
        sessions.stop(false);
        ref.complete(Optional.empty());
      });
      sessions.live((opened, failure) -> ref.complete(Optional.ofNullable(opened).map(session -> session.ref)));
    }));
  }

  void close() {
    Threads.awaitUninterruptibly(threads.<Void>call(why -> null, closed -> {
      link.close();
      sessions.stop(false);
      threads.when(sessions.delete(), closed::complete);
    }));
    threads.recovery.remove(sessions);
  }
}
