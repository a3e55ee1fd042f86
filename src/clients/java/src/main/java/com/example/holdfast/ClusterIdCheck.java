package com.example.holdfast;

import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Detects endpoints of two clusters, with which two processes could hold the same lock. Confined to the loop. */
final class ClusterIdCheck {
  private static final long FIRST_RESPONSE_MS = 2_000;
  /** Short, so that a dead endpoint does not delay the first lock for long. */
  private static final long OTHER_RESPONSES_MS = 300;

  /** Set once the endpoints are known to belong to two clusters. */
  HoldfastException mismatch;

  private final Nodes nodes;
  private final Transport transport;
  private final Map<String, String> clusterIds = new LinkedHashMap<>();

  ClusterIdCheck(Nodes nodes, Transport transport) {
    this.nodes = nodes;
    this.transport = transport;
  }

  /** Returns true if there is more than one endpoint, and none has reported its cluster. */
  boolean isUninformed() {
    return nodes.given.size() > 1 && clusterIds.isEmpty();
  }

  /** Queries the unchecked endpoints. A response that arrives after the callback can still set {@link #mismatch}. */
  void run(Scope scope, Runnable done) {
    List<String> given = nodes.given;
    Runnable then = () -> {
      if (nodes.given == given) {
        done.run();
      } else { // The endpoints have fallen back to plain HTTP.
        run(scope, done);
      }
    };
    Set<String> pending = new HashSet<>(nodes.given);
    pending.removeAll(clusterIds.keySet());
    if (nodes.given.size() == 1 || pending.isEmpty()) {
      then.run();
      return;
    }
    Scope waiting = scope.child();
    waiting.after(isUninformed() ? FIRST_RESPONSE_MS : OTHER_RESPONSES_MS, () -> waiting.finish(then));
    for (String origin : List.copyOf(pending)) {
      transport.send(origin, Request.cluster(""), false, scope, response -> {
        pending.remove(origin);
        if (response.body.has("clusterId")) {
          record(origin, response.body);
          waiting.after(OTHER_RESPONSES_MS, () -> waiting.finish(then));
        }
        if (pending.isEmpty()) {
          waiting.finish(then);
        }
      });
    }
  }

  private void record(String origin, Json view) {
    String id = view.string("clusterId");
    if (clusterIds.isEmpty()) {
      nodes.adoptMembers(view);
      if (nodes.leader == null) { // Do not start with an endpoint that may be dead.
        nodes.recordLeader(origin, view.number("term"));
      }
    }
    clusterIds.put(origin, id);
    if (!clusterIds.values().stream().allMatch(id::equals)) {
      String message = "The endpoints belong to two clusters: " + clusterIds + ". List the nodes of only one.";
      mismatch = new HoldfastException("two-clusters", "", message, null);
    }
  }
}
