package com.example.holdfast;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** Tracks the cluster's members and their addresses. Confined to the loop. */
final class Nodes {
  /**
   * The nodes that {@code holdfast dev} starts. They have no scheme, so that an access token is never sent in plaintext
   * to whatever listens there.
   */
  static final List<String> DEV_ENDPOINTS = List.of("127.0.0.1:7400", "127.0.0.1:7401", "127.0.0.1:7402");

  /** The endpoints that the application configured. Each is an origin, and perhaps a path prefix. */
  final List<String> given;
  AddressTable table;
  /** The log index of the configuration that the known members came from. */
  long configurationIndex;
  /** When to fetch them again. */
  long discoverAt;
  /** The time of the first response. */
  long respondedAt = Long.MAX_VALUE;

  /** {@code isSecured} means that a token or a CA is configured, so that a missing scheme means HTTPS. */
  Nodes(String endpoints, boolean isSecured) {
    given = parse(endpoints, isSecured);
    resetAddresses();
  }

  private static List<String> parse(String list, boolean isTlsDefault) {
    Set<String> origins = new LinkedHashSet<>();
    for (String address : list.split(",")) {
      Origin origin = Origin.parse(address.strip(), isTlsDefault);
      if (origin != null) {
        origins.add(origin + Origin.prefixOf(address.strip()));
      } else if (!address.isBlank()) {
        throw new IllegalArgumentException(address + " is not a node address; expected one like http://10.0.3.7:7400");
      }
    }
    if (origins.isEmpty()) {
      throw new IllegalArgumentException("At least one endpoint is required.");
    }
    return List.copyOf(origins);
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

  boolean hasResponded() {
    return respondedAt != Long.MAX_VALUE;
  }

  static boolean areDefaultEndpoints(List<String> urls) {
    return urls.size() == DEV_ENDPOINTS.size() && areDevEndpoints(urls);
  }

  static boolean areDevEndpoints(List<String> urls) {
    return urls.stream().allMatch(url -> DEV_ENDPOINTS.contains(url.substring(url.indexOf("://") + 3)));
  }

  /** Leaves only the configured endpoints. */
  void resetAddresses() {
    table = new AddressTable(given);
    configurationIndex = 0;
    discoverAt = 0;
  }

  /** Adopts the members in a response of /v1/cluster. Ignores addresses without TLS if all given ones have it. */
  void adoptMembers(Json view) {
    List<Json> members = new ArrayList<>(view.list("members"));
    if (members.isEmpty() || view.get("configuration").number("index") < configurationIndex) {
      return;
    }
    configurationIndex = view.get("configuration").number("index");
    discoverAt = Clock.now() + 60_000;
    boolean allowsPlain = !given.stream().allMatch(Nodes::isTls);
    Set<String> known = new HashSet<>(given);
    Collections.shuffle(members); // Spreads the clients over the nodes.
    for (Json member : members) {
      String origin = originOf(member.string("http"));
      if (origin != null && (allowsPlain || isTls(origin))) {
        known.add(origin);
        table.at(origin).node = member.string("id");
      }
    }
    for (Address address : table.all) {
      long advertisers = members.stream().filter(each -> address.url.equals(originOf(each.string("http")))).count();
      address.isShared = members.size() > 1 && advertisers != 1;
    }
    // A gateway may have redirected to an address that no member advertises.
    table.all.removeIf(each -> !known.contains(each.url) && each.state != Address.State.UP);
  }
}
