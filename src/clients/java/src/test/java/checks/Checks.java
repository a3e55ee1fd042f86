package checks;

import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** Assertions, and helpers for threads. */
final class Checks {
  static final ExecutorService THREADS = Executors.newCachedThreadPool();
  /** Detects a hang. It is not a limit on speed. */
  private static final long HANG_SECONDS = 40;

  private static final AtomicInteger NAMES = new AtomicInteger();

  interface Body {
    void run() throws Exception;
  }

  private Checks() {}

  static String uniqueName() {
    return "test/" + ProcessHandle.current().pid() + "/" + NAMES.incrementAndGet();
  }

  static void expect(Object expected, Object actual) {
    if (!Objects.equals(expected, actual)) {
      throw new AssertionError("expected " + expected + ", but got " + actual);
    }
  }

  static <T extends Exception> T expectThrows(Class<T> type, Body body) throws Exception {
    try {
      body.run();
    } catch (Exception e) {
      if (type.isInstance(e)) {
        return type.cast(e);
      }
      throw e;
    }
    throw new AssertionError("expected " + type.getName());
  }

  static void until(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) {
      Thread.sleep(5);
    }
  }

  static <T> T elsewhere(Callable<T> call) throws Exception {
    return THREADS.submit(call).get();
  }

  /** A body that runs on its own thread. */
  static final class Task {
    final Thread thread;
    private final FutureTask<Void> result;

    Task(Body body) {
      result = new FutureTask<>(() -> {
        body.run();
        return null;
      });
      thread = new Thread(result);
      thread.start();
    }

    Task untilBlocked() throws InterruptedException {
      while (thread.getState() == Thread.State.RUNNABLE) {
        Thread.sleep(1);
      }
      return this;
    }

    void join() throws Exception {
      result.get(HANG_SECONDS, TimeUnit.SECONDS);
    }
  }
}
