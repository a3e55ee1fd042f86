package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;

/**
 * The threads of one client. All protocol state belongs to a single thread, the loop, which never blocks and never runs
 * application code, so that nothing can delay a renewal or a deadline. All threads are daemons, and exit when idle.
 */
final class Threads {
  static final System.Logger LOG = System.getLogger("com.example.holdfast");

  /** For blocking work. */
  final ExecutorService workers = Executors.newCachedThreadPool(daemons("holdfast-worker"));

  private final ScheduledThreadPoolExecutor loop = new ScheduledThreadPoolExecutor(1, daemons("holdfast-loop"));
  private final Queue<Runnable> callbacks = new ArrayDeque<>();

  Threads() {
    loop.setMaximumPoolSize(1);
    loop.setKeepAliveTime(10, TimeUnit.SECONDS);
    loop.allowCoreThreadTimeOut(true);
    loop.setRemoveOnCancelPolicy(true);
  }

  /** Runs the task on the loop. */
  void execute(Runnable task) {
    schedule(0, task);
  }

  Future<?> schedule(long delayMs, Runnable task) {
    Runnable logged = () -> {
      try {
        task.run();
      } catch (RuntimeException | Error e) {
        LOG.log(Level.ERROR, "Internal error in the Holdfast client", e);
      }
    };
    return loop.schedule(logged, delayMs, TimeUnit.MILLISECONDS);
  }

  /**
   * Runs application code. Each callback starts the next before it runs, so a blocked one delays no other, and a burst
   * of short ones needs few threads.
   */
  void callBack(Runnable callback) {
    synchronized (callbacks) {
      callbacks.add(callback);
      if (callbacks.size() == 1) {
        workers.execute(this::runNextCallback);
      }
    }
  }

  /** Logs a warning. A log handler may block, so it does not run on the loop. */
  void warn(String message, HoldfastException cause) {
    callBack(() -> LOG.log(Level.WARNING, message + ": " + cause.getMessage()));
  }

  private void runNextCallback() {
    Runnable callback;
    synchronized (callbacks) {
      callback = callbacks.remove();
      if (!callbacks.isEmpty()) {
        workers.execute(this::runNextCallback);
      }
    }
    callback.run();
  }

  /**
   * Waits for a future that never fails. Application threads must wait only here: on a ForkJoin worker, {@code get} and
   * {@code join} run other tasks on the waiting thread, which then count as the owner of that thread's locks.
   */
  static <T> T await(CompletableFuture<T> future) throws InterruptedException {
    if (!future.isDone()) {
      CountDownLatch done = new CountDownLatch(1);
      future.whenComplete((result, error) -> done.countDown());
      done.await();
    }
    return future.join();
  }

  /** Like {@link #await}, but leaves an interrupt for the caller. */
  static <T> T awaitUninterruptibly(CompletableFuture<T> future) {
    boolean isInterrupted = false;
    try {
      while (true) {
        try {
          return await(future);
        } catch (InterruptedException e) {
          isInterrupted = true;
        }
      }
    } finally {
      if (isInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private static ThreadFactory daemons(String name) {
    return task -> {
      Thread thread = new Thread(null, task, name, 0, false);
      thread.setDaemon(true);
      return thread;
    };
  }
}
