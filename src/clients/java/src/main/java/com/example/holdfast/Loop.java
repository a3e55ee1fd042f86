package com.example.holdfast;

import java.util.TreeSet;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;

/**
 * Runs tasks and timers in order on one thread, which exists only while there is work. Unlike the JDK's executors, it
 * allocates nothing while it waits, so a full heap cannot kill it. After any failure, it repeats the {@link Recovery}
 * until that succeeds.
 */
final class Loop {
  private static final long DELAY_MAX_MS = TimeUnit.DAYS.toMillis(36_500);
  private static final long RECOVERY_PAUSE_MS = 100;

  private final ThreadFactory factory;
  private final Recovery recovery;
  private final long startNanos = System.nanoTime();
  private final TreeSet<Task> tasks = new TreeSet<>();
  private long taskCount;
  private long idleMs = 10_000;
  private Thread thread;
  private Throwable failure;

  final class Task implements Comparable<Task> {
    private final long order = taskCount++;
    private final long dueNanos;
    private final Runnable body;

    private Task(long dueNanos, Runnable body) {
      this.dueNanos = dueNanos;
      this.body = body;
    }

    void cancel() {
      synchronized (Loop.this) {
        if (tasks.remove(this) && tasks.isEmpty()) {
          Loop.this.notifyAll();
        }
      }
    }

    @Override
    public int compareTo(Task other) {
      return dueNanos != other.dueNanos ? Long.compare(dueNanos, other.dueNanos) : Long.compare(order, other.order);
    }
  }

  Loop(ThreadFactory factory, Recovery recovery) {
    this.factory = factory;
    this.recovery = recovery;
  }

  synchronized Task schedule(long delayMs, Runnable body) {
    Task task = new Task(elapsedNanos() + Math.min(Math.max(delayMs, 0), DELAY_MAX_MS) * 1_000_000, body);
    if (thread == null) {
      Thread created = factory.newThread(this::run);
      created.start();
      thread = created;
    }
    tasks.add(task);
    if (tasks.first() == task) {
      notifyAll();
    }
    return task;
  }

  /** Runs the recovery before the next task. Allocates nothing. */
  synchronized void fail(Throwable cause) {
    failure = cause;
    notifyAll();
  }

  /** From now on, the thread exits as soon as it has no task. */
  synchronized void stopLingering() {
    idleMs = 0;
    notifyAll();
  }

  private void run() {
    boolean hasFailed = false;
    while (true) {
      try {
        if (hasFailed) {
          Thread.sleep(RECOVERY_PAUSE_MS);
          hasFailed = false;
        }
        if (!runNext()) {
          return;
        }
      } catch (Throwable e) {
        hasFailed = true;
        fail(e);
      }
    }
  }

  /** Returns false if the thread must exit. */
  private boolean runNext() {
    Throwable cause;
    Task task;
    synchronized (this) {
      task = awaitTask();
      cause = failure;
      failure = null;
      if (task == null && cause == null) {
        thread = null;
        return false;
      }
    }
    if (cause != null) {
      recovery.run(cause);
    } else {
      task.body.run();
    }
    return true;
  }

  /** Returns null after a failure, or when the loop has been idle for long enough. */
  private Task awaitTask() {
    long busyNanos = elapsedNanos();
    while (failure == null) {
      Task first = tasks.isEmpty() ? null : tasks.first();
      long leftNanos = (first != null ? first.dueNanos : busyNanos + idleMs * 1_000_000) - elapsedNanos();
      if (leftNanos <= 0) {
        if (first != null) {
          tasks.remove(first);
        }
        return first;
      }
      try {
        wait((leftNanos + 999_999) / 1_000_000);
      } catch (InterruptedException e) {
        // Some frameworks interrupt every thread of a group. Leases must be renewed until the client is closed.
      }
    }
    return null;
  }

  private long elapsedNanos() {
    return System.nanoTime() - startNanos;
  }
}
