package com.example.holdfast;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** Keeps a file that blocks, as on a hung network file system, from blocking renewals. Thread-safe. */
final class BackgroundRead {
  private static final long WAIT_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

  private final Executor workers;
  /** Zero unless a read is pending. It doubles, because each blocked read keeps a thread. */
  private volatile long pauseMs;
  private long startedAt;

  BackgroundRead(Executor workers) {
    this.workers = workers;
  }

  /** Waits only briefly for the read, and skips it during the pause. */
  synchronized void run(Runnable read) {
    if (pauseMs > 0 && Clock.now() - startedAt < pauseMs) {
      return;
    }
    startedAt = Clock.now();
    pauseMs = Math.max(1_000, 2 * pauseMs);
    CountDownLatch done = new CountDownLatch(1);
    workers.execute(() -> {
      read.run();
      pauseMs = 0;
      done.countDown();
    });
    Threads.waitUninterruptibly(System.nanoTime() + WAIT_NANOS, nanos -> done.await(nanos, TimeUnit.NANOSECONDS));
  }
}
