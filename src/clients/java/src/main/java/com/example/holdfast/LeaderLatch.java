package com.example.holdfast;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;

/**
 * Campaigns for leadership in the background, until it or its client is closed. It is thread-safe.
 *
 * <p>The latch does not know what runs because of {@link #hasLeadership}, so nothing interrupts or awaits that work.
 * Check before each short step, and use {@link Holdfast#elect} for long ones.
 */
public final class LeaderLatch implements AutoCloseable {
  /** Follows a rejection, such as of an expired token. */
  private static final long REJECTED_PAUSE_MS = 5_000;

  private final Sessions client;
  private final Closer closer;
  private final String name;
  private final Campaign campaign;
  private final CompletableFuture<Void> stopped = new CompletableFuture<>();
  private Thread thread;
  private volatile boolean isClosed;
  private volatile Hold term;

  LeaderLatch(Acquirer acquirer, Closer closer, String name, String value) {
    this.closer = closer;
    this.name = Names.normalize(name);
    client = acquirer.sessions;
    campaign = new Campaign(acquirer, closer, LockRequest.of(name).metadata("value", value), hold -> {
      term = hold;
      new CountDownLatch(1).await();
    });
  }

  /**
   * Joins the election without blocking. After a loss or a failure, the latch campaigns again.
   *
   * @return this latch
   * @throws IllegalStateException if it was already started or closed
   */
  public synchronized LeaderLatch start() {
    if (thread != null || isClosed) {
      throw new IllegalStateException("The latch was already started or closed.");
    }
    Thread created = client.cluster.threads.create("holdfast-latch", this::run);
    created.start();
    thread = created;
    return this;
  }

  /**
   * Tests for leadership without a request. It reads the clock, so it is correct right after the process was paused.
   *
   * @return true while this latch is the leader
   */
  public boolean hasLeadership() {
    Hold hold = term;
    return !isClosed && hold != null && hold.isValid();
  }

  /**
   * Reads the current leader from the cluster.
   *
   * @return the leader, or an empty value if there is none
   * @throws InterruptedException if the thread is interrupted
   */
  public Optional<Leader> leader() throws InterruptedException {
    return client.readHolders(name).stream().findFirst().map(Leader::new);
  }

  /** Resigns or leaves the queue, and waits as {@link Hold#close} does. It is idempotent. */
  @Override
  public void close() {
    Thread started;
    synchronized (this) {
      isClosed = true;
      started = thread;
    }
    if (started != null) {
      started.interrupt();
      if (started != Thread.currentThread()) {
        Threads.awaitUninterruptibly(stopped);
      }
    }
  }

  private void run() {
    try {
      while (!isClosed) {
        campaignOnce();
      }
    } catch (InterruptedException | HoldfastException e) {
      // The latch or its client was closed.
    } finally {
      stopped.complete(null);
    }
  }

  private void campaignOnce() throws InterruptedException {
    try {
      campaign.run();
    } catch (ExecutionException | RuntimeException | Error e) {
      closer.pause(0);
      client.cluster.threads.warn("Campaigning again", e);
      closer.pause(REJECTED_PAUSE_MS);
    }
  }
}
