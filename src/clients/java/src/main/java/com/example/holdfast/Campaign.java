package com.example.holdfast;

import java.util.Objects;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;

/**
 * One candidate in an election. Each term runs on a worker thread, so that the interrupt for a lost term cannot be
 * confused with the one that ends the campaign.
 */
final class Campaign {
  private final Acquirer acquirer;
  private final Closer closer;
  private final Threads threads;
  private final LockRequest request;
  private final Job<?> lead;

  Campaign(Acquirer acquirer, Closer closer, LockRequest request, Job<?> lead) {
    if (acquirer.sessions.named != null) {
      throw new IllegalStateException("All clients of a named holder would lead at once. Use a client without as().");
    }
    this.acquirer = acquirer;
    this.closer = closer;
    this.request = request;
    this.lead = Objects.requireNonNull(lead);
    threads = acquirer.sessions.cluster.threads;
  }

  void run() throws InterruptedException, ExecutionException {
    while (true) {
      Closer.Running running = closer.begin(Thread.currentThread());
      try {
        serve(acquirer.acquire(request, Ownership.NONE), running);
        return;
      } catch (HoldfastException e) {
        if (!(e instanceof LockLostException) && !Watch.isTransient(e)) {
          throw e;
        }
        closer.pause(0);
        threads.warn("Campaigning again", e);
      } finally {
        running.end();
      }
      closer.pause(Watch.PAUSE_MS);
    }
  }

  /** Throws LockLostException if the term was lost. */
  private void serve(Hold hold, Closer.Running running) throws InterruptedException, ExecutionException {
    FutureTask<Void> term = new FutureTask<>(() -> {
      lead.run(hold.interruptOnLoss());
      return null;
    });
    try (hold) {
      CountDownLatch stopped = new CountDownLatch(1); // Thread.join would pin a virtual thread's carrier.
      Thread thread = threads.create("holdfast-leader", () -> {
        try {
          term.run();
        } finally {
          stopped.countDown();
        }
      });
      running.thread = thread;
      thread.start();
      try {
        stopped.await();
      } catch (InterruptedException e) {
        term.cancel(true);
        Threads.waitUninterruptibly(0, unlimited -> stopped.await()); // The lock must outlast the work.
        throw e;
      } finally {
        running.thread = Thread.currentThread();
      }
    }
    term.get();
  }
}
