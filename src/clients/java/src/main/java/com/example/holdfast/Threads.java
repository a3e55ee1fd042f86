package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.util.Collections;
import java.util.LinkedList;
import java.util.Queue;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The threads of one client. All protocol state belongs to a single thread, the loop, which never blocks and never runs
 * application code, so that nothing can delay a renewal or a deadline. All threads are daemons, and exit when idle.
 */
final class Threads {
  static final System.Logger LOG = System.getLogger("com.example.holdfast");

  /** Limits how long {@link #awaitExit} waits for a thread that is blocked in a callback or a name lookup. */
  private static final long EXIT_MS = 1_000;

  final Recovery recovery = new Recovery();
  /** For blocking work. */
  final ThreadPoolExecutor workers = new ThreadPoolExecutor(
      0, Integer.MAX_VALUE, 60, TimeUnit.SECONDS, new SynchronousQueue<>(), task -> create("holdfast-worker", task));

  private final Loop loop = new Loop(task -> create("holdfast-loop", task), recovery);
  private final Set<Thread> created = Collections.newSetFromMap(new WeakHashMap<>());
  /** Not an ArrayDeque, which loses its elements if it fails to grow. */
  private final Queue<Runnable> callbacks = new LinkedList<>();
  /** A worker is about to take the first callback. */
  private boolean isDispatched;

  interface TimedWait {
    void await(long nanos) throws InterruptedException;
  }

  Threads() {
    recovery.add(why -> {
      synchronized (callbacks) {
        isDispatched = false;
        dispatch();
      }
    });
  }

  /** Runs the task on the loop. */
  void execute(Runnable task) {
    loop.schedule(0, task);
  }

  Loop.Task schedule(long delayMs, Runnable task) {
    return loop.schedule(delayMs, task);
  }

  /** Runs a task on the loop that completes the result. After an internal failure, the fallback completes it. */
  <T> CompletableFuture<T> call(Function<HoldfastException, T> fallback, Consumer<CompletableFuture<T>> task) {
    CompletableFuture<T> result = new CompletableFuture<>();
    AtomicBoolean isStarted = new AtomicBoolean();
    Recovery.Participant caller = why -> {
      if (isStarted.get()) {
        result.complete(fallback.apply(why));
      }
    };
    result.whenComplete((value, canceled) -> recovery.remove(caller));
    recovery.add(caller);
    execute(() -> {
      isStarted.set(true);
      task.accept(result);
    });
    return result;
  }

  /** Like {@code thenAccept}, which would hide a failure of the action in a future that is never read. */
  <T> void when(CompletableFuture<T> future, Consumer<T> action) {
    future.whenComplete((value, error) -> {
      try {
        action.accept(value);
      } catch (Throwable e) {
        fail(e);
      }
    });
  }

  /** Reports that a step failed halfway, and starts a {@link Recovery}. Safe on any thread, and allocates nothing. */
  void fail(Throwable cause) {
    loop.fail(cause);
  }

  /**
   * Runs application code. Each callback starts the next before it runs, so a blocked one delays no other, and a burst
   * of short ones needs few threads.
   */
  void callBack(Runnable callback) {
    synchronized (callbacks) {
      callbacks.add(callback);
      dispatch();
    }
  }

  /** Logs a warning. A log handler may block, so it does not run on the loop. The cause may be null. */
  void warn(String message, Throwable cause) {
    callBack(() -> log(Level.WARNING, cause == null ? message : message + ": " + cause.getMessage(), null));
  }

  /** Never throws. The cause may be null. */
  static void log(Level level, String message, Throwable cause) {
    try {
      LOG.log(level, message, cause);
    } catch (RuntimeException | Error e) {
      // A broken log handler must not cost a lock, and there is nowhere to report it.
    }
  }

  /** Returns a daemon thread, not yet started, for which {@link #awaitExit} waits. */
  Thread create(String name, Runnable task) {
    Thread thread = new Thread(null, task, name, 0, false);
    thread.setDaemon(true);
    synchronized (created) {
      created.add(thread);
    }
    return thread;
  }

  /** Lets idle threads exit. A later task, such as closing a lost hold, gets a thread that exits with it. */
  void close() {
    workers.setKeepAliveTime(1, TimeUnit.NANOSECONDS);
    loop.stopLingering();
  }

  void awaitExit() {
    if (isOwn(Thread.currentThread())) { // The others may be waiting for this one.
      return;
    }
    long deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(EXIT_MS);
    for (Thread thread = anyAlive(); thread != null && deadlineNanos - System.nanoTime() > 0; thread = anyAlive()) {
      Thread alive = thread;
      waitUninterruptibly(deadlineNanos, nanos -> TimeUnit.NANOSECONDS.timedJoin(alive, nanos));
    }
  }

  private boolean isOwn(Thread thread) {
    synchronized (created) {
      return created.contains(thread);
    }
  }

  private Thread anyAlive() {
    synchronized (created) {
      return created.stream().filter(Thread::isAlive).findAny().orElse(null);
    }
  }

  private void dispatch() {
    if (!isDispatched && !callbacks.isEmpty()) {
      workers.execute(this::runNextCallback);
      isDispatched = true;
    }
  }

  private void runNextCallback() {
    Runnable callback = null;
    try {
      try {
        synchronized (callbacks) {
          callback = callbacks.poll();
          isDispatched = false;
          dispatch();
        }
      } finally {
        if (callback != null) {
          callback.run();
        }
      }
    } catch (Throwable e) {
      fail(e);
    }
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

  /** Waits until the deadline at most, and leaves an interrupt for the caller. */
  static void waitUninterruptibly(long deadlineNanos, TimedWait wait) {
    boolean isInterrupted = false;
    while (true) {
      try {
        wait.await(deadlineNanos - System.nanoTime());
        break;
      } catch (InterruptedException e) {
        isInterrupted = true;
      }
    }
    if (isInterrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
