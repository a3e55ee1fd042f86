package com.example.holdfast;

import java.util.Map;
import java.util.Optional;

/** A private session that shows that one step of a named holder is alive. Not for the loop. */
final class StepLease {
  /** The cluster tells a parallel step from a retry by this sign of life. */
  private static final long RENEWAL_MS = 1_000;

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
      sessions.live((opened, failure) -> {
        if (opened != null) {
          scheduleRenewal(opened);
        }
        ref.complete(Optional.ofNullable(opened).map(session -> session.ref));
      });
    }));
  }

  /** Runs on the loop. The timer ends with the session. */
  private static void scheduleRenewal(Session session) {
    session.scope.after(RENEWAL_MS, () -> {
      session.renewSoon();
      scheduleRenewal(session);
    });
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
