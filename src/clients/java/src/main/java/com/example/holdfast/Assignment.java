package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * Assigns the keys of a {@link Division} to its workers, by consistent hashing with bounded loads. Every library must
 * compute the same result: see test/conformance/rules/divide.json.
 */
final class Assignment {
  private static final int HASHES_PER_WORKER = 4;
  private static final int POINTS_PER_HASH = 8;
  /** An entry of the ring has its point above this many bits, and its worker's rank in them. */
  private static final int RANK_BITS = 31;

  private Assignment() {}

  /** Each worker holds this lock in shared mode, and is identified by its fencing token. */
  static String workersLockOf(String name) {
    return Names.normalize(name) + "/workers";
  }

  static String keyLockOf(String name, String key) {
    return Names.normalize(name) + "/keys/" + Names.of(key);
  }

  /** Orders and hashes the keys. That is most of the work, and does not depend on the workers. */
  static Map<String, Long> placeKeys(Set<String> keys) {
    Map<String, String> named = new TreeMap<>();
    keys.forEach(key -> named.put(Names.of(key), key));
    Map<String, Long> placed = new LinkedHashMap<>();
    named.forEach((name, key) -> placed.put(key, nextEntry(hashOf(name))));
    return placed;
  }

  /** Returns each key's worker. Their numbers of keys differ by at most one. There must be a worker. */
  static Map<String, Long> assign(Set<Long> workers, Map<String, Long> keys) {
    long[] ranked = workers.stream().mapToLong(Long::longValue).sorted().toArray();
    long[] ring = ringOf(ranked);
    int share = keys.size() / ranked.length;
    int extras = keys.size() % ranked.length;
    int[] loads = new int[ranked.length];
    Map<String, Long> result = new HashMap<>();
    for (Map.Entry<String, Long> each : keys.entrySet()) {
      int found = Arrays.binarySearch(ring, each.getValue());
      for (int at = found < 0 ? -found - 1 : found; !result.containsKey(each.getKey()); at++) {
        int rank = (int) (ring[at % ring.length] & Integer.MAX_VALUE);
        if (loads[rank] < share + Math.min(extras, 1)) {
          extras -= loads[rank]++ == share ? 1 : 0;
          result.put(each.getKey(), ranked[rank]);
        }
      }
    }
    return result;
  }

  private static long[] ringOf(long[] ranked) {
    long[] ring = new long[ranked.length * HASHES_PER_WORKER * POINTS_PER_HASH];
    for (int rank = 0, at = 0; rank < ranked.length; rank++) {
      for (int i = 0; i < HASHES_PER_WORKER; i++) {
        for (ByteBuffer hash = hashOf(ranked[rank] + "/" + i); hash.hasRemaining(); ) {
          ring[at++] = nextEntry(hash) | rank;
        }
      }
    }
    Arrays.sort(ring);
    return ring;
  }

  private static ByteBuffer hashOf(String text) {
    return ByteBuffer.wrap(Names.sha256(text.getBytes(UTF_8)));
  }

  private static long nextEntry(ByteBuffer hash) {
    return Integer.toUnsignedLong(hash.getInt()) << RANK_BITS;
  }
}
