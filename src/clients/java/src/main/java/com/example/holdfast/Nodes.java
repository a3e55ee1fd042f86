package com.example.holdfast;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Tracks the cluster's members, and chooses the node for each attempt. Confined to the loop. */
final class Nodes {
  /** How long a node that did not respond is avoided, unless it responds again. */
  private static final long UNREACHABLE_MS = 30_000;

  List<String> given;
  /** The given and the discovered addresses. */
  List<String> known;
  List<Json> members = List.of();
  /** The log index of the configuration that {@link #members} came from. */
  long configurationIndex;
  /** The node to try first, as of {@link #term}. Null after it has failed. */
  String leader;
  long term;
  boolean hasResponded;

  private final Map<String, Long> failedAt = new HashMap<>();
  /** The ID of the node at each origin. One node can have several, such as a forwarded port and its own address. */
  private final Map<String, String> ids = new HashMap<>();
  /** The endpoints to use if the cluster has no TLS. Null once that is ruled out. */
  private List<String> plainOrigins;
  private boolean hasFallenBack;

  Nodes(Endpoints endpoints) {
    given = endpoints.origins;
    known = given;
    plainOrigins = endpoints.plainOrigins;
  }

  /** Returns the origin of a URL in a response, or null if it is not a node's address. */
  static String originOf(String address) {
    Origin origin = Origin.parse(address, false);
    return origin == null ? null : origin.toString();
  }

  static boolean isTls(String origin) {
    return origin.startsWith("https:");
  }

  /**
   * Returns the leader if it is known, and otherwise the next node that the request has not tried. A request that a
   * follower can proxy avoids an unreachable leader.
   */
  String pick(Set<String> tried, boolean canPassOn) {
    if (leader != null && !(canPassOn && isUnreachable(leader))) {
      return leader;
    }
    if (tried.containsAll(known)) {
      tried.clear();
    }
    List<String> untried = new ArrayList<>(known);
    untried.removeAll(tried);
    String origin = sorted(untried).get(0);
    tried.add(origin);
    return origin;
  }

  /** Returns the addresses of the other nodes, starting with the reachable ones. */
  List<String> except(Set<String> excluded) {
    List<String> others = new ArrayList<>(known);
    others.removeIf(origin -> excluded.stream().anyMatch(each -> isSameNode(origin, each)));
    return sorted(others);
  }

  /** Returns an empty string if the ID is not known. */
  String idAt(String origin) {
    return ids.getOrDefault(origin, "");
  }

  /** Returns the best address of a node, or null if the client may use none. */
  String originOfNode(String id) {
    return sorted(new ArrayList<>(known)).stream().filter(origin -> idAt(origin).equals(id)).findFirst().orElse(null);
  }

  /** A cluster without TLS ignores tokens, so an endpoint that only pretends to be one gains nothing. */
  boolean allowsToken(String origin) {
    return !hasFallenBack || isTls(origin);
  }

  /** Learns which node is at the origin, and whether the cluster uses TLS. */
  void recordExchange(String origin, Response response) {
    if (!response.node.isEmpty()) {
      ids.put(origin, response.node);
    }
    if (response.status != 0 && isTls(origin)) {
      plainOrigins = null;
    } else if (response.status == 0 && plainOrigins != null && given.contains(origin)
        && Transport.isPlaintext(response.error())) {
      given = plainOrigins;
      known = given;
      leader = null;
      plainOrigins = null;
      hasFallenBack = true;
    }
  }

  boolean hasReachableLeader() {
    return leader != null && !isUnreachable(leader);
  }

  /** Returns true if the node should forward a request to the leader, because the client may be unable to reach it. */
  boolean needsProxy(String origin) {
    return failedAt.keySet().stream().anyMatch(other -> !other.equals(origin) && isUnreachable(other));
  }

  void recordResponse(String origin) {
    failedAt.remove(origin);
    hasResponded = true;
  }

  void recordLeader(String origin, long leaderTerm) {
    leader = origin;
    term = leaderTerm;
  }

  void recordFailure(String origin, boolean isUnreachable) {
    if (origin.equals(leader)) {
      leader = null;
    }
    if (isUnreachable) {
      failedAt.put(origin, Clock.now());
    } else {
      failedAt.remove(origin);
    }
  }

  /** Adopts the members in a response of /v1/cluster. Ignores addresses without TLS if all given ones have it. */
  void adoptMembers(Json view) {
    if (view.list("members").isEmpty()) {
      return;
    }
    members = view.list("members");
    configurationIndex = view.get("configuration").number("index");
    boolean allowsPlain = !given.stream().allMatch(Nodes::isTls);
    Set<String> all = new LinkedHashSet<>(given);
    for (Json member : members) {
      String origin = originOf(member.string("http"));
      if (origin != null && (allowsPlain || isTls(origin))) {
        all.add(origin);
        ids.put(origin, member.string("id"));
      }
    }
    known = List.copyOf(all);
  }

  /** Among addresses that have not failed, those of a node that has failed at another address come last. */
  private List<String> sorted(List<String> origins) {
    origins.sort(Comparator.<String>comparingLong(origin -> failedAt.getOrDefault(origin, -1L))
        .thenComparing(origin -> failedAt.keySet().stream().anyMatch(failed -> isSameNode(origin, failed))));
    return origins;
  }

  private boolean isSameNode(String origin, String other) {
    return origin.equals(other) || !idAt(origin).isEmpty() && idAt(origin).equals(idAt(other));
  }

  private boolean isUnreachable(String origin) {
    Long at = failedAt.get(origin);
    return at != null && Clock.now() - at < UNREACHABLE_MS;
  }
}
