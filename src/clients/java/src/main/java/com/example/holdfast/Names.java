package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.math.BigInteger;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.text.Normalizer;
import java.util.Arrays;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Builds lock names. */
public final class Names {
  private static final int SEGMENT_LENGTH_MAX = 200;
  private static final int HASH_BYTES = 16;
  private static final Pattern PADDING = Pattern.compile("^[\\s\\p{Z}\\ufeff]+|[\\s\\p{Z}\\ufeff]+\\z");

  private Names() {}

  /**
   * Encodes any string, such as a customer ID or a path, as one segment of a name. Different strings give different
   * segments, and simple IDs are unchanged. The result equals that of {@code nameOf} in the TypeScript client.
   *
   * @param text the string to encode
   * @return the segment
   */
  public static String of(String text) {
    StringBuilder name = new StringBuilder();
    for (byte b : checkUnicode("text", text).getBytes(UTF_8)) {
      boolean isAlphanumeric = b > 0 && Character.isLetterOrDigit(b);
      if (isAlphanumeric || b == '@' || b == '-' || name.length() > 0 && (b == '.' || b == '_')) {
        name.append((char) b);
      } else {
        name.append(String.format("~%02X", b));
      }
    }
    if (name.length() <= SEGMENT_LENGTH_MAX) {
      return text.isEmpty() ? "~" : name.toString();
    }
    name.setLength(SEGMENT_LENGTH_MAX - 2 * HASH_BYTES - 2);
    int escape = name.lastIndexOf("~");
    if (escape >= name.length() - 2) {
      name.setLength(escape);
    }
    return name + "~-" + sha256(text, HASH_BYTES);
  }

  /** Returns the name as the cluster stores it: in NFC, and without whitespace around its segments. */
  static String normalize(String name) {
    if (name.chars().allMatch(c -> c > ' ' && c < 0x7f)) {
      return name;
    }
    return Arrays.stream(Normalizer.normalize(checkUnicode("name", name), Normalizer.Form.NFC).split("/", -1))
        .map(segment -> PADDING.matcher(segment).replaceAll(""))
        .collect(Collectors.joining("/"));
  }

  /** Rejects lone surrogates, which encoding would silently replace. */
  static String checkUnicode(String what, String text) {
    if (!UTF_8.newEncoder().canEncode(Objects.requireNonNull(text, what))) {
      throw new IllegalArgumentException("The " + what + " must be valid Unicode, but has a lone surrogate.");
    }
    return text;
  }

  /** Returns the first bytes of the hash, in hex. */
  static String sha256(String text, int bytes) {
    return String.format("%064x", new BigInteger(1, sha256(text.getBytes(UTF_8)))).substring(0, 2 * bytes);
  }

  static byte[] sha256(byte[] data) {
    try {
      return MessageDigest.getInstance("SHA-256").digest(data);
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("Every Java platform has SHA-256.", e);
    }
  }
}
