package com.example.holdfast;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** The endpoint list that the application configured. Each is an origin, and perhaps a path prefix. */
final class Endpoints {
  /** The nodes that {@code holdfast dev} starts. */
  static final List<String> DEV = List.of("http://127.0.0.1:7400", "http://127.0.0.1:7401", "http://127.0.0.1:7402");

  final List<String> origins;
  /** The origins to use if the cluster turns out not to use TLS. Null if the client must not fall back. */
  final List<String> plainOrigins;

  /** {@code isSecured} means that a token or a CA is configured, so that a missing scheme means HTTPS. */
  Endpoints(String list, boolean isSecured) {
    origins = parse(list, isSecured);
    List<String> plain = parse(list, false);
    plainOrigins = plain.equals(origins) || plain.stream().anyMatch(Nodes::isTls) ? null : plain;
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
}
