package com.example.holdfast;

import java.net.URI;
import java.net.URISyntaxException;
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

  final List<String> given;
  /** The given and the discovered addresses. */
  List<String> known;
  List<Json> members = List.of();
  /** The node to try first, as of {@link #term}. Null after it has failed. */
  String leader;
  long term;
  boolean hasResponded;

  private final Map<String, Long> failedAt = new HashMap<>();

  Nodes(List<String> given) {
    this.given = given;
    known = given;
  }

  /** Returns the origin of a URL, or null if it is not a node's address. The default scheme is http. */
  static String originOf(String address) {
    try {
      URI uri = new URI(address.contains("://") ? address : "http://" + address);
      boolean isHttp = "http".equals(uri.getScheme()) || "https".equals(uri.getScheme());
      // A bare number would be read as an IPv4 address: 7400 would be 0.0.28.232.
      if (!isHttp || uri.getHost() == null || uri.getHost().matches("\\d+") || uri.getPort() > 65_535) {
        return null;
      }
      return uri.getScheme() + "://" + uri.getHost() + (uri.getPort() < 0 ? "" : ":" + uri.getPort());
    } catch (URISyntaxException e) {
      return null;
    }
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
    String origin = except(tried).get(0);
    tried.add(origin);
    return origin;
  }

  /** Returns the other nodes, starting with the reachable ones. */
  List<String> except(Set<String> excluded) {
    List<String> others = new ArrayList<>(known);
    others.removeAll(excluded);
    others.sort(Comparator.comparingLong(origin -> failedAt.getOrDefault(origin, -1L)));
    return others;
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
    boolean allowsPlain = !given.stream().allMatch(Nodes::isTls);
    Set<String> all = new LinkedHashSet<>(given);
    for (Json member : members) {
      String origin = originOf(member.string("http"));
      if (origin != null && (allowsPlain || isTls(origin))) {
        all.add(origin);
      }
    }
    known = List.copyOf(all);
  }

  private boolean isUnreachable(String origin) {
    Long at = failedAt.get(origin);
    return at != null && Clock.now() - at < UNREACHABLE_MS;
  }
}
