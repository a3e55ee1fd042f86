package com.example.holdfast;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Closes a client without handing a lock over while one of its functions still runs. The sessions are deleted only
 * when none does: by {@link #close}, or else by the last function when it returns. Thread-safe.
 */
final class Closer {
  private static final long FUNCTIONS_MS = 5_000;

  private final Cluster cluster;
  private final List<Sessions> clients;
  private final CountDownLatch closed = new CountDownLatch(1);
  private final Set<Running> running = new HashSet<>();
  /** {@link #close} has stopped waiting, and has left the sessions to the last function. */
  private boolean isDeferred;

  /** A call that runs a function under a hold, from before it acquires until after it releases. */
  final class Running {
    /** The thread that executes the function, or null. */
    volatile Thread thread;

    private final CountDownLatch ended = new CountDownLatch(1);

    void end() {
      boolean isLast;
      synchronized (Closer.this) {
        isLast = running.remove(this) && running.isEmpty() && isDeferred;
      }
      ended.countDown();
      if (isLast) {
        finish(Sessions::delete);
        cluster.threads.awaitExit();
      }
    }
  }

  Closer(Cluster cluster, List<Sessions> clients) {
    this.cluster = cluster;
    this.clients = clients;
  }

  /** The thread may be null. */
  synchronized Running begin(Thread thread) {
    Running call = new Running();
    call.thread = thread;
    running.add(call);
    return call;
  }

  void close() {
    closed.countDown();
    awaitAll(client -> client.stop(!snapshot().isEmpty()));
    long deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(FUNCTIONS_MS);
    for (Running call : snapshot()) {
      if (call.thread != Thread.currentThread()) {
        Threads.waitUninterruptibly(deadlineNanos, nanos -> call.ended.await(nanos, TimeUnit.NANOSECONDS));
      }
    }
    boolean isIdle;
    synchronized (this) {
      isIdle = running.isEmpty();
      isDeferred = !isIdle;
    }
    finish(isIdle ? Sessions::delete : Sessions::withdrawals);
    if (isIdle) {
      cluster.threads.awaitExit();
    }
  }

  /** Pauses between retries. Throws as soon as the client is closed. */
  void pause(long ms) throws InterruptedException {
    if (closed.await(ms, TimeUnit.MILLISECONDS)) {
      throw HoldfastException.closed();
    }
  }

  private synchronized List<Running> snapshot() {
    return List.copyOf(running);
  }

  private void finish(Function<Sessions, CompletableFuture<Void>> lastStep) {
    awaitAll(lastStep);
    cluster.threads.execute(cluster::close);
    cluster.threads.close();
  }

  /** Runs the step on the loop for each kind of session, and waits for its results. */
  private void awaitAll(Function<Sessions, CompletableFuture<Void>> step) {
    Threads.awaitUninterruptibly(cluster.threads.<Void>call(why -> null, done -> {
      CompletableFuture<?>[] results = clients.stream().map(step).toArray(CompletableFuture<?>[]::new);
      CompletableFuture.allOf(results).thenRun(() -> done.complete(null));
    }));
  }
}
