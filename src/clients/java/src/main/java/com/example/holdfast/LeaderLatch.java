package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * Campaigns for leadership in the background, until it or its client is closed. It is thread-safe.
 *
 * <p>The latch does not know what runs because of {@link #hasLeadership}, so nothing interrupts or awaits that work.
 * Check before each short step, and use {@link Holdfast#elect} for long ones.
 */
public final class LeaderLatch implements AutoCloseable {
  /** Follows a rejection, such as of an expired token. */
  private static final long REJECTED_PAUSE_MS = 5_000;
  /** How long the end of a term waits for the listener. */
  private static final long LISTENER_MS = 5_000;

  private final Sessions client;
  private final String name;
  private final Campaign campaign;
  private final CompletableFuture<Void> stopped = new CompletableFuture<>();
  private Thread thread;
  private volatile boolean isClosed;
  private volatile Hold term;
  /** Counts down when the next term starts, or the latch stops. */
  private volatile CountDownLatch changed = new CountDownLatch(1);
  private volatile Consumer<Boolean> listener = isLeader -> {};
  /** Completes when the listener has handled all changes so far. Only the current term's thread replaces it. */
  private CompletableFuture<Void> notified = CompletableFuture.completedFuture(null);
  private volatile Thread listenerThread;

  LeaderLatch(Acquirer acquirer, String name, String value) {
    this.name = Names.normalize(name);
    client = acquirer.sessions;
    campaign = new Campaign(acquirer, LockRequest.of(name).metadata("value", value), this::lead);
  }

  /**
   * Sets the listener, which receives true when a term starts and false when it ends, in order and on a thread of the
   * client. Before the latch resigns, it waits up to five seconds for the listener to return.
   *
   * @param listener the listener; set it before {@link #start}
   * @return this latch
   */
  public LeaderLatch listener(Consumer<Boolean> listener) {
    this.listener = Objects.requireNonNull(listener);
    return this;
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
    return fence().isPresent();
  }

  /**
   * Returns the fencing token of this latch's own term, without a request.
   *
   * @return the token, or an empty value unless this latch is the leader
   */
  public OptionalLong fence() {
    Hold hold = term;
    return !isClosed && hold != null && hold.isValid() ? OptionalLong.of(hold.fence()) : OptionalLong.empty();
  }

  /**
   * Waits until this latch is the leader.
   *
   * @throws InterruptedException if the thread is interrupted
   * @throws HoldfastException with the code {@code closed}, if the latch or its client is closed first
   */
  public void await() throws InterruptedException {
    await(Duration.ofNanos(Long.MAX_VALUE));
  }

  /**
   * Like {@link #await()}, with a timeout.
   *
   * @param timeout the longest wait
   * @return true if this latch is the leader, or false after the timeout
   * @throws InterruptedException if the thread is interrupted
   */
  public boolean await(Duration timeout) throws InterruptedException {
    long deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Clock.toMillis(timeout));
    while (true) {
      CountDownLatch next = changed;
      if (hasLeadership()) {
        return true;
      } else if (isClosed) {
        throw new HoldfastException("closed", "", "The leader latch or its client was closed.", null);
      } else if (!next.await(deadlineNanos - System.nanoTime(), TimeUnit.NANOSECONDS)) {
        return false;
      }
    }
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
    wakeWaiters();
    if (started != null) {
      started.interrupt();
      if (started != Thread.currentThread() && listenerThread != Thread.currentThread()) {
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
      isClosed = true;
      wakeWaiters();
      stopped.complete(null);
    }
  }

  private void lead(Hold hold) throws InterruptedException {
    term = hold;
    wakeWaiters();
    try {
      notifyListener(true);
      new CountDownLatch(1).await();
    } finally {
      term = null;
      CountDownLatch done = new CountDownLatch(1);
      notifyListener(false).thenRun(done::countDown);
      long deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(LISTENER_MS);
      Threads.waitUninterruptibly(deadlineNanos, nanos -> done.await(nanos, TimeUnit.NANOSECONDS));
    }
  }

  private synchronized void wakeWaiters() {
    CountDownLatch previous = changed;
    changed = new CountDownLatch(1);
    previous.countDown();
  }

  /** The listener does not run on the term's thread, where it could swallow the interrupt that ends the term. */
  private CompletableFuture<Void> notifyListener(boolean isLeader) {
    notified = notified.thenRunAsync(() -> {
      listenerThread = Thread.currentThread();
      try {
        listener.accept(isLeader);
      } catch (Throwable e) {
        Threads.log(Level.ERROR, "The leader latch's listener failed", e);
      } finally {
        listenerThread = null;
      }
    }, client.cluster.threads::callBack);
    return notified;
  }

  private void campaignOnce() throws InterruptedException {
    try {
      campaign.run();
    } catch (ExecutionException | RuntimeException | Error e) {
      client.cluster.activity.pause(0);
      client.cluster.threads.warn("Campaigning again", e);
      client.cluster.activity.pause(REJECTED_PAUSE_MS);
    }
  }
}
