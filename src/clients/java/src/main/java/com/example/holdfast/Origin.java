package com.example.holdfast;

import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A node's scheme, host and port. {@link java.net.URI} would reject a host name that contains an underscore. */
final class Origin {
  private static final Pattern ADDRESS = Pattern.compile(
      "(?:(https?)://)?(?:[^/?#@]*@)?(\\[[0-9a-f:.]+(?:%[\\w.-]+)?]|\\w[\\w.-]*)(?::(\\d{1,5})?)?"
          + "(/[^?#\\s]*)?(?:[?#]\\S*)?",
      Pattern.CASE_INSENSITIVE);

  final boolean isTls;
  /** Without the brackets of an IPv6 address. */
  final String host;
  final int port;
  /** The value of the Host header. */
  final String authority;

  private Origin(boolean isTls, String host, String port) {
    this.isTls = isTls;
    this.host = host.startsWith("[") ? host.substring(1, host.length() - 1) : host;
    this.port = port != null ? Integer.parseInt(port) : isTls ? 443 : 80;
    authority = port == null ? host : host + ":" + this.port;
  }

  /** Returns null if the string is not a node's address. Ignores a path. */
  static Origin parse(String address, boolean isTlsDefault) {
    Matcher parts = ADDRESS.matcher(address);
    // A bare number would be read as an IPv4 address: 7400 would be 0.0.28.232.
    if (!parts.matches() || parts.group(2).matches("\\d+") || address.contains("://") && parts.group(1) == null) {
      return null;
    }
    boolean isTls = parts.group(1) == null ? isTlsDefault : parts.group(1).equalsIgnoreCase("https");
    String host = parts.group(2).startsWith("[") ? parts.group(2) : parts.group(2).toLowerCase(Locale.ROOT);
    Origin origin = new Origin(isTls, host, parts.group(3));
    return origin.port > 65_535 ? null : origin;
  }

  /** Returns the path of a valid address, percent-encoded and without a trailing "/" or "/v1". */
  static String prefixOf(String address) {
    Matcher parts = ADDRESS.matcher(address);
    String path = parts.matches() && parts.group(4) != null ? parts.group(4) : "";
    return Pattern.compile("[^!-~]+").matcher(path.replaceFirst("(/v1)?/*$", ""))
        .replaceAll(match -> Request.escape(match.group()));
  }

  static boolean isIpAddress(String host) {
    return host.contains(":") || host.matches("[\\d.]+");
  }

  @Override
  public String toString() {
    return (isTls ? "https://" : "http://") + authority;
  }
}
