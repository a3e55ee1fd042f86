package com.example.holdfast;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** What to acquire, and on which terms. Immutable: each option returns a new request. */
public final class LockRequest {
  static final long FOREVER = Long.MAX_VALUE;

  final List<Resource> resources;
  final long waitMs;
  final long deadlineMs;
  /** 0 unless the lock is a monitored job. */
  final long overdueAfterMs;
  final boolean keepsError;

  private final Map<String, Object> options;
  private final Map<String, String> metadata;

  private LockRequest(
      List<Resource> resources, long waitMs, long deadlineMs, long overdueAfterMs, boolean keepsError,
      Map<String, Object> options, Map<String, String> metadata) {
    this.deadlineMs = deadlineMs;
    this.overdueAfterMs = overdueAfterMs;
    this.keepsError = keepsError;
    this.resources = resources;
    this.waitMs = waitMs;
    this.options = options;
    this.metadata = metadata;
  }

  /**
   * Requests one exclusive lock.
   *
   * @param name the lock's name
   * @return a request that waits forever
   */
  public static LockRequest of(String name) {
    return of(Resource.lock(name));
  }

  /**
   * Requests resources atomically. The caller holds none while it waits, so their order cannot cause a deadlock.
   *
   * @param resources 1 to 64 resources; a repeated lock counts once
   * @return a request that waits forever
   */
  public static LockRequest of(Resource... resources) {
    List<Resource> distinct = new ArrayList<>();
    for (Resource resource : resources) {
      if (!resource.isLock() || !distinct.contains(resource)) {
        distinct.add(resource);
      }
    }
    if (distinct.isEmpty()) {
      throw new IllegalArgumentException("At least one resource is required.");
    }
    return new LockRequest(distinct, FOREVER, FOREVER, 0, false, Map.of(), Map.of());
  }

  /**
   * Limits the wait, after which the call throws {@link NotAcquiredException}. Even a shorter wait allows two seconds
   * for the cluster's first response. Without one, the call throws {@link UnavailableException}.
   *
   * @param wait the limit; zero makes a try-lock, which waits only for the cluster's response
   * @return the new request
   */
  public LockRequest waitAtMost(Duration wait) {
    return new LockRequest(resources, Clock.toMillis(wait), deadlineMs, overdueAfterMs, keepsError, options, metadata);
  }

  /**
   * Limits the whole acquisition, whatever the cluster does. The call then throws {@link NotAcquiredException} if the
   * lock is taken, and otherwise {@link UnavailableException}. It does not limit the work or the release.
   *
   * @param limit the time from the start of each call that uses this request. The call tries for at least 100 ms, even
   *     if the limit is negative.
   * @return the new request
   */
  public LockRequest deadline(Duration limit) {
    long limitMs = limit.isNegative() ? 0 : Clock.toMillis(limit);
    return new LockRequest(resources, waitMs, limitMs, overdueAfterMs, keepsError, options, metadata);
  }

  /**
   * Ends the hold after a time, even if the session is renewed. The hold is then lost.
   *
   * @param duration the time from the grant
   * @return the new request
   */
  public LockRequest maxHold(Duration duration) {
    return with("maxHoldMs", Clock.toMillis(duration));
  }

  /**
   * Makes the lock a monitored job. It applies to one exclusive lock, in {@link Holdfast#withLock},
   * {@link Holdfast#withLockAsync}, {@link Holdfast#once} and {@link Holdfast#onceNewer}. If the cluster cannot monitor
   * it, the job still runs, and a warning is logged.
   *
   * @param duration how long the job may go without a success, from 1 s to 400 days
   * @return the new request
   */
  public LockRequest overdueAfter(Duration duration) {
    if (!resources.equals(List.of(Resource.lock(firstLock())))) {
      throw new IllegalArgumentException("overdueAfter() requires one exclusive lock.");
    } else if (duration.compareTo(Duration.ofSeconds(1)) < 0 || duration.compareTo(Duration.ofDays(400)) > 0) {
      throw new IllegalArgumentException("overdueAfter() must be between 1 s and 400 days.");
    }
    return new LockRequest(resources, waitMs, deadlineMs, Clock.toMillis(duration), keepsError, options, metadata);
  }

  /**
   * Stores the message of a monitored job's exception. Anyone who can read the lock can read it.
   *
   * @return the new request
   */
  public LockRequest keepError() {
    return new LockRequest(resources, waitMs, deadlineMs, overdueAfterMs, true, options, metadata);
  }

  /**
   * Keeps the lock unavailable for a time, even if it is released sooner.
   *
   * @param duration the time from the grant
   * @return the new request
   */
  public LockRequest minHold(Duration duration) {
    return with("minHoldMs", Clock.toMillis(duration));
  }

  /**
   * Sets how long the lock stays unavailable if the hold ends without a release.
   *
   * @param delay the time; the default is a cluster setting, 5 s
   * @return the new request
   */
  public LockRequest lockDelay(Duration delay) {
    return with("lockDelayMs", Clock.toMillis(delay));
  }

  /**
   * Keeps only the newest of the waiters that use a key. The others fail with the code {@code superseded}.
   *
   * @param key the coalescing key
   * @return the new request
   */
  public LockRequest latest(String key) {
    return with("latest", Names.checkUnicode("key", key));
  }

  /**
   * Keeps only the waiter with the highest number among those that use a key.
   *
   * @param key the coalescing key
   * @param number the rank, such as a build number
   * @return the new request
   */
  public LockRequest latest(String key, long number) {
    return latest(key).with("latestNumber", number);
  }

  /**
   * Skips the queue for shared locks that the client already holds.
   *
   * @param hold a hold of the same client
   * @return the new request
   */
  public LockRequest beside(Hold hold) {
    return with("beside", hold.claimId());
  }

  /**
   * Adds an entry that is shown to the clients that this claim blocks.
   *
   * @param key the entry's key
   * @param value the entry's value
   * @return the new request
   */
  public LockRequest metadata(String key, String value) {
    Map<String, String> more = new HashMap<>(metadata);
    more.put(Names.checkUnicode("metadata key", key), Names.checkUnicode("metadata value", value));
    return new LockRequest(resources, waitMs, deadlineMs, overdueAfterMs, keepsError, options, more);
  }

  /** Returns the names of the resources, separated by commas. */
  @Override
  public String toString() {
    return resources.size() == 1
        ? resources.get(0).name
        : resources.stream().map(Resource::toString).collect(Collectors.joining(", "));
  }

  /** Returns the request body, without the fields that differ between the claims of a call. */
  Map<String, Object> fields() {
    Map<String, Object> fields = new HashMap<>(options);
    if (resources.size() == 1) {
      fields.putAll(resources.get(0).fields);
    } else {
      fields.put("resources", resources.stream().map(resource -> resource.fields).collect(Collectors.toList()));
    }
    if (!metadata.isEmpty()) {
      fields.put("metadata", metadata);
    }
    return fields;
  }

  /** Returns the name of the lock whose note is meant if none is specified. */
  String firstLock() {
    return resources.stream().filter(Resource::isLock).findFirst().orElse(resources.get(0)).name;
  }

  boolean hasMinHold() {
    return !options.getOrDefault("minHoldMs", 0L).equals(0L);
  }

  private LockRequest with(String field, Object value) {
    Map<String, Object> more = new HashMap<>(options);
    more.put(field, value);
    return new LockRequest(resources, waitMs, deadlineMs, overdueAfterMs, keepsError, more, metadata);
  }
}
