package com.example.holdfast.fencing;

import java.security.PublicKey;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Protects a resource from stale holders. A process that was paused beyond its lease may act too late, and only the
 * resource can stop it: the guard rejects a fencing token lower than one that it has already seen. It is thread-safe,
 * and never contacts the cluster.
 */
public final class FencingGuard {
  /** Persists the highest fencing tokens for as long as the protected data. Only one guard may use it at a time. */
  public interface Store {
    /**
     * Reads a mark.
     *
     * @param name the lock's name
     * @param mode {@code exclusive} or {@code shared}
     * @return the last token written for them, or 0
     */
    long read(String name, String mode);

    /**
     * Writes a mark, and returns once it is durable.
     *
     * @param name the lock's name
     * @param mode {@code exclusive} or {@code shared}
     * @param fence the token
     */
    void write(String name, String mode, long fence);
  }

  /**
   * An access to the protected resource.
   *
   * @param <T> the result's type
   * @param <E> the checked exception that it may throw
   */
  @FunctionalInterface
  public interface Access<T, E extends Exception> {
    /**
     * Accesses the resource.
     *
     * @return the result
     * @throws E if the access fails
     */
    T run() throws E;
  }

  private final Store store;
  private final String clusterId;
  private final List<PublicKey> keys;
  /** The names in use. Also the monitor on which other users of these names wait. */
  private final Set<String> inUse;

  private FencingGuard(Store store, String clusterId, List<PublicKey> keys, Set<String> inUse) {
    this.store = store;
    this.clusterId = clusterId;
    this.keys = keys;
    this.inUse = inUse;
  }

  /**
   * Creates a guard with durable marks.
   *
   * @param store keeps the marks
   * @return the guard
   */
  public static FencingGuard create(Store store) {
    return new FencingGuard(Objects.requireNonNull(store), null, null, new HashSet<>());
  }

  /**
   * Creates a guard that is safe only if the resource does not outlive the process.
   *
   * @return the guard
   */
  public static FencingGuard inMemory() {
    Map<List<String>, Long> marks = new ConcurrentHashMap<>();
    return create(new Store() {
      @Override
      public long read(String name, String mode) {
        return marks.getOrDefault(List.of(name, mode), 0L);
      }

      @Override
      public void write(String name, String mode, long fence) {
        marks.put(List.of(name, mode), fence);
      }
    });
  }

  /**
   * Rejects the sequencers of other clusters.
   *
   * @param id the cluster's ID
   * @return a stricter guard with the same marks
   */
  public FencingGuard forCluster(String id) {
    return new FencingGuard(store, Objects.requireNonNull(id), keys, inUse);
  }

  /**
   * Accepts only signed sequencers. This needs Java 15, or a security provider for Ed25519.
   *
   * @param pem the content of {@code sequencer.pub}, which {@code holdfast cert} writes
   * @return a stricter guard with the same marks
   */
  public FencingGuard signedBy(String pem) {
    return new FencingGuard(store, clusterId, Sequencer.parseKeys(pem), inUse);
  }

  /**
   * Runs an access if the sequencer entitles its holder to it. Calls for one name are serialized, so that no later
   * holder can act between the check and the access. They must not be nested.
   *
   * @param <T> the result's type
   * @param <E> the access's checked exception
   * @param name the lock that protects the resource
   * @param sequencer the holder's sequencer, or null if it sent none
   * @param access the access
   * @return its result
   * @throws E if the access fails
   * @throws InterruptedException if the thread is interrupted while another access runs
   * @throws FencingException if the holder is rejected
   */
  public <T, E extends Exception> T use(String name, String sequencer, Access<T, E> access)
      throws E, InterruptedException {
    if (sequencer == null || sequencer.isEmpty()) {
      throw new FencingException("missing", name + ": the sequencer of the held lock is required");
    } else if (keys != null && !Sequencer.isSigned(sequencer, keys)) {
      throw unsigned(name);
    }
    Sequencer grant = Sequencer.parse(sequencer)
        .orElseThrow(() -> new FencingException("malformed", name + ": the sequencer is malformed"));
    if (clusterId != null && !clusterId.equals(grant.clusterId)) {
      throw new FencingException("other-cluster", name + ": the sequencer belongs to another cluster");
    } else if (!grant.name.equals(name)) {
      throw new FencingException("other-lock", name + ": the sequencer is for another lock");
    } else if (grant.mode.equals("permits")) {
      throw new FencingException("unordered", name + " is a semaphore, whose holders cannot be ordered");
    }
    return admit(name, grant.mode, grant.fence, access);
  }

  /**
   * Like {@link #use(String, String, Access)}, for the bare fencing token of an exclusive hold.
   *
   * @param <T> the result's type
   * @param <E> the access's checked exception
   * @param name the lock that protects the resource
   * @param fence the holder's fencing token
   * @param access the access
   * @return its result
   * @throws E if the access fails
   * @throws InterruptedException if the thread is interrupted while another access runs
   * @throws FencingException if the holder is rejected
   */
  public <T, E extends Exception> T use(String name, long fence, Access<T, E> access) throws E, InterruptedException {
    if (keys != null) {
      throw unsigned(name);
    } else if (fence <= 0) {
      throw new FencingException("malformed", name + ": " + fence + " is not a fencing token");
    }
    return admit(name, "exclusive", fence, access);
  }

  /** A writer is stale after any later holder, and a reader only after a later writer (Guarantees, section 6). */
  private <T, E extends Exception> T admit(String name, String mode, long fence, Access<T, E> access)
      throws E, InterruptedException {
    synchronized (inUse) {
      while (!inUse.add(name)) {
        inUse.wait();
      }
    }
    try {
      long exclusive = store.read(name, "exclusive");
      long shared = store.read(name, "shared");
      boolean isShared = mode.equals("shared");
      long highest = isShared ? exclusive : Math.max(exclusive, shared);
      if (fence < highest) {
        throw new FencingException("stale", name + ": fencing token " + fence + " is older than " + highest);
      } else if (fence > (isShared ? shared : exclusive)) {
        store.write(name, mode, fence);
      }
      return access.run();
    } finally {
      synchronized (inUse) {
        inUse.remove(name);
        inUse.notifyAll();
      }
    }
  }

  private static FencingException unsigned(String name) {
    return new FencingException("malformed", name + ": a sequencer signed by the cluster is required");
  }
}
