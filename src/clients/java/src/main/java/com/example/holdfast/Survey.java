package com.example.holdfast;

import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Collects the cluster IDs that the configured endpoints report. See test/conformance/rules/clusters.json. */
final class Survey {
  /** How many times in a row an endpoint must report another cluster. A load balancer may have stray backends. */
  private static final int CONFIRMATIONS = 16;

  /** The latest, by endpoint. */
  final Map<String, String> ids = new LinkedHashMap<>();

  private final Map<String, Integer> counts = new HashMap<>();
  private final Set<String> seen = new HashSet<>();

  /** Returns true if the endpoint must be queried again. The current ID is empty while it is unknown. */
  boolean record(String address, String id, String currentId) {
    ids.put(address, id);
    seen.add(id);
    int count = counts.merge(address, 1, Integer::sum);
    return !currentId.isEmpty() && !currentId.equals(id) && count < CONFIRMATIONS;
  }

  /** Returns the cluster to adopt, or null. All responses must agree on it. */
  String successor(String currentId) {
    boolean isConfirmed = counts.values().stream().anyMatch(count -> count >= CONFIRMATIONS);
    return isConfirmed && seen.size() == 1 && !seen.contains(currentId) ? seen.iterator().next() : null;
  }

  /**
   * Returns true if the endpoints that are not silent decide the cluster. Any two such sets share an endpoint, so
   * clients with the same list cannot choose different clusters. Of the default endpoints, a single node has only one.
   */
  static boolean hasMajority(List<String> given, List<String> silent) {
    int margin = given.size() - 2 * silent.size();
    return margin > 0 || margin == 0 && !silent.contains(given.get(0)) || Nodes.areDefaultEndpoints(given);
  }

  boolean isMixed() {
    return Set.copyOf(ids.values()).size() > 1;
  }
}
