package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;

/**
 * Shuts down or closes a client without handing a lock over while work still runs under it. The sessions are deleted
 * only when none does: by {@link #close}, or else by the last work when it ends. Thread-safe.
 */
final class Closer {
  private static final long WORK_MS = 5_000;
  private static final long DEFAULT_GRACE_MS = 15_000;

  private final Cluster cluster;
  private final Activity activity;
  private final List<Sessions> clients;
  /** Null while the client is open or draining. */
  private final AtomicReference<End> end = new AtomicReference<>();

  private enum End { DRAINED, ABORTED, TIMED_OUT }

  Closer(Cluster cluster, List<Sessions> clients) {
    this.cluster = cluster;
    this.clients = clients;
    activity = cluster.activity;
  }

  boolean shutdown(long timeoutMs) {
    if (activity.dependsOnCurrentThread()) {
      beginShutdown(timeoutMs);
      return false;
    }
    stopAdmitting();
    return drain(timeoutMs);
  }

  void beginShutdown(long timeoutMs) {
    stopAdmitting();
    cluster.threads.create("holdfast-shutdown", () -> drain(timeoutMs)).start();
  }

  void close() {
    end.compareAndSet(null, activity.isIdle() ? End.DRAINED : End.ABORTED);
    stop();
    activity.awaitOtherThreads(System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(WORK_MS));
    if (activity.defer(this::finishIdle)) {
      activity.describeOpenHolds().forEach(Closer::warnStillHeld);
      finish(Sessions::withdrawals);
    } else {
      finishIdle();
    }
  }

  private static void warnStillHeld(String hold) {
    String message = hold + " stays held until it is released or the session expires, because its work may still "
        + "be running. Release it before you close the client.";
    Threads.log(Level.WARNING, message, null);
    if (Activity.isJvmExiting()) { // The shutdown hook of java.util.logging has removed all handlers by now.
      System.err.println("holdfast: " + message);
    }
  }

  private void stopAdmitting() {
    cluster.threads.execute(() -> clients.forEach(client -> client.admitting.close()));
    activity.beginShutdown();
  }

  private boolean drain(long timeoutMs) {
    long startNanos = System.nanoTime();
    long timeoutNanos = TimeUnit.MILLISECONDS.toNanos(timeoutMs);
    activity.awaitDrained(startNanos + TimeUnit.MILLISECONDS.toNanos(graceMs(timeoutMs)));
    activity.terms().forEach(Term::stop);
    activity.awaitDrained(startNanos + timeoutNanos);
    end.compareAndSet(null, activity.isIdle() ? End.DRAINED : End.TIMED_OUT);
    if (end.get() == End.DRAINED) {
      close();
    } else if (end.get() == End.TIMED_OUT) {
      stop();
      activity.defer(this::finishIdle);
      finish(Sessions::withdrawals);
    }
    return end.get() == End.DRAINED;
  }

  /** How long jobs can delay the stop of their term. A timeout of more than a day stands for no deadline. */
  static long graceMs(long timeoutMs) {
    return timeoutMs > TimeUnit.DAYS.toMillis(1) ? DEFAULT_GRACE_MS : timeoutMs / 2;
  }

  private void stop() {
    activity.beginClose();
    awaitAll(client -> client.stop(end.get() == End.TIMED_OUT || !activity.isIdle()));
  }

  /** After a shutdown's deadline, work that the client cannot see may still be running, so the sessions must expire. */
  private void finishIdle() {
    finish(end.get() == End.TIMED_OUT ? Sessions::withdrawals : Sessions::delete);
    cluster.threads.awaitExit();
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
