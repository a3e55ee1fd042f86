package com.example.holdfast;

import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * One candidate in an election. Each term runs on a worker thread, so that the interrupt for a lost term cannot be
 * confused with the one that ends the campaign.
 */
final class Campaign {
  private final Acquirer acquirer;
  private final Activity activity;
  private final Threads threads;
  private final LockRequest request;
  private final Job<?> lead;

  Campaign(Acquirer acquirer, LockRequest request, Job<?> lead) {
    if (acquirer.sessions.named != null) {
      throw new IllegalStateException("All clients of a named holder would lead at once. Use a client without as().");
    }
    this.acquirer = acquirer;
    this.request = request;
    this.lead = Objects.requireNonNull(lead);
    activity = acquirer.sessions.cluster.activity;
    threads = acquirer.sessions.cluster.threads;
  }

  void run() throws InterruptedException, ExecutionException {
    while (true) {
      try {
        serve(acquirer.acquire(request, Ownership.NONE, Activity.Kind.CAMPAIGN, Acquirer.STANDBY));
        return;
      } catch (HoldfastException e) {
        if (!(e instanceof LockLostException) && !Watch.isTransient(e)) {
          throw e;
        }
        activity.pause(0);
        threads.warn("Campaigning again", e);
      }
      activity.pause(Watch.PAUSE_MS);
    }
  }

  /** Throws LockLostException if the term was lost. */
  private void serve(Hold hold) throws InterruptedException, ExecutionException {
    AtomicBoolean hasReturned = new AtomicBoolean();
    FutureTask<Void> task = new FutureTask<>(() -> {
      lead.run(hold.interruptOnLoss());
      hasReturned.set(true);
      return null;
    });
    try (hold) {
      Term term = new Term(hold, task);
      CountDownLatch stopped = new CountDownLatch(1); // Thread.join would pin a virtual thread's carrier.
      Thread thread = threads.create("holdfast-leader", () -> {
        try {
          term.run();
        } finally {
          stopped.countDown();
        }
      });
      hold.entry.workOn(thread);
      hold.entry.term = term;
      hold.entry.onShutdown(term::stopAfterJobs);
      thread.start();
      try {
        stopped.await();
        if (WorkRun.hasTermFailed(!hasReturned.get(), hold.isValid(), task.isCancelled())) {
          hold.claim.outcome = Map.of("outcome", "failed");
        }
      } catch (InterruptedException e) {
        task.cancel(true);
        Threads.waitUninterruptibly(0, unlimited -> stopped.await()); // The lock must outlast the work.
        throw e;
      } finally {
        hold.entry.workOn(Thread.currentThread());
      }
    } finally {
      hold.entry.end();
    }
    if (task.isCancelled()) {
      throw HoldfastException.closed();
    }
    task.get();
  }
}
