package com.example.holdfast;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BiConsumer;

/** Provides a client's current session, and opens one when there is none. Confined to the loop. */
final class Sessions {
  final Cluster cluster;
  /** Closes with the client. */
  final Scope scope;
  /** Null unless the client is a named holder. */
  final NamedHolder named;

  private final Map<String, Object> fields;
  private final List<BiConsumer<Session, HoldfastException>> waiting = new ArrayList<>();
  private Session current;

  /** The fields are those of the request that opens a session. */
  Sessions(Cluster cluster, Map<String, Object> fields, NamedHolder named) {
    this.cluster = cluster;
    this.fields = fields;
    this.named = named;
    scope = new Scope(cluster.threads);
  }

  /** Calls back with either a live session or a failure, unless the client closes first. */
  void live(BiConsumer<Session, HoldfastException> then) {
    if (cluster.idCheck.mismatch != null) {
      then.accept(null, cluster.idCheck.mismatch);
    } else if (current != null && current.isLive()) {
      then.accept(current, null);
    } else {
      waiting.add(then);
      if (waiting.size() == 1) {
        checkClusterId(() -> open(named == null ? randomId() : named.sessionId, false));
      }
    }
  }

  /** The client chooses session and claim IDs, so that retries are idempotent. */
  static String randomId() {
    return UUID.randomUUID().toString();
  }

  /** Ends the current session in this client only. */
  void endCurrent(HoldfastException why) {
    if (current != null) {
      current.end(why);
    }
  }

  /** Ends all calls and holds, and then closes the session in the cluster. */
  void close(Runnable done) {
    Session last = current;
    endCurrent(HoldfastException.closed()); // Holders must be notified before the cluster can reassign their locks.
    current = null;
    scope.close();
    if (last == null || named != null) {
      done.run();
      return;
    }
    Request request = Request.delete("/v1/sessions/" + last.id, null).timeout(2_000);
    cluster.send(request, new Scope(cluster.threads), response -> {
      if (!response.isOk() && !response.isSessionOver()) {
        cluster.threads.warn("Cannot close the session, so its locks stay held until it expires", response.error());
      }
      done.run();
    });
  }

  private void checkClusterId(Runnable then) {
    cluster.idCheck.run(scope, () -> {
      if (cluster.idCheck.mismatch == null) {
        then.run();
      } else {
        settle(null, cluster.idCheck.mismatch);
      }
    });
  }

  private void open(String id, boolean isRepeated) {
    Map<String, Object> body = new HashMap<>(fields);
    body.put("sessionId", id);
    long sent = Clock.now();
    cluster.send(Request.post("/v1/sessions", body), scope, response -> {
      if (named != null && response.body.get("ended").isTrue("lostHolds")) {
        settle(null, named.lostEverything(response));
      } else if (named == null && response.hasCode("session-expired")) {
        open(randomId(), false); // An attempt whose response was lost opened it, and it has ended since.
      } else if (!response.isOk()) {
        settle(null, response.error());
      } else if (!isRepeated && cluster.idCheck.isUninformed()) {
        checkClusterId(() -> open(id, true)); // The nodes have started since the first check.
      } else if (!isRepeated && Clock.now() - sent >= response.body.number("leaseMs") / 2) {
        open(id, true); // Little of the lease is left, and resending renews it.
      } else {
        current = new Session(this, id, sent, response.body);
        current.start();
        settle(current, null);
      }
    });
  }

  private void settle(Session session, HoldfastException failure) {
    List<BiConsumer<Session, HoldfastException>> callers = List.copyOf(waiting);
    waiting.clear();
    callers.forEach(caller -> caller.accept(session, failure));
  }
}
