package com.example.holdfast;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Tracks the cluster's members and their addresses. Confined to the loop. */
final class Nodes {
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
  /** A node has sent Holdfast-Cluster, and so is not older than 0.5.0. Safe on any thread. */
  volatile boolean hasNewNode;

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

  static String withoutPrefix(String address) {
    int slash = address.indexOf('/', "https://".length());
    return slash < 0 ? address : address.substring(0, slash);
  }

  /** Returns an empty string if the ID is not known. */
  String idAt(String origin) {
    return ids.getOrDefault(origin, "");
  }

  void recordId(String origin, String id) {
    ids.put(origin, id);
  }

  /** A cluster without TLS ignores tokens, so an endpoint that only pretends to be one gains nothing. */
  boolean allowsToken(String origin) {
    return !hasFallenBack || isTls(origin);
  }

  /** Learns whether the cluster uses TLS. */
  void recordExchange(String origin, Response response) {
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

  void recordLeader(String origin, long leaderTerm) {
    leader = origin;
    term = leaderTerm;
  }

  void recordFailure(String origin) {
    if (origin.equals(leader)) {
      leader = null;
    }
  }

  void forgetMembers() {
    known = given;
    members = List.of();
    configurationIndex = 0;
    ids.clear();
    recordLeader(null, 0);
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

  boolean isSameNode(String origin, String other) {
    return origin.equals(other) || !idAt(origin).isEmpty() && idAt(origin).equals(idAt(other));
  }
}
