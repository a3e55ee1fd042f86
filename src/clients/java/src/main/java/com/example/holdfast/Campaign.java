package com.example.holdfast;

import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;

/**
 * One candidate in an election. Each term runs on a worker thread, so that the interrupt for a lost term cannot be
 * confused with the one that ends the campaign.
 */
final class Campaign {
  private final Acquirer acquirer;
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
    threads = acquirer.sessions.cluster.threads;
  }

  void run() throws InterruptedException, ExecutionException {
    while (true) {
      try {
        serve(acquirer.acquire(request, false));
        return;
      } catch (HoldfastException e) {
        if (!(e instanceof LockLostException) && !Watch.isTransient(e)) {
          throw e;
        }
        threads.warn("Campaigning again", e);
      }
      Thread.sleep(Watch.PAUSE_MS);
    }
  }

  /** Throws LockLostException if the term was lost. */
  private void serve(Hold hold) throws InterruptedException, ExecutionException {
    FutureTask<Void> term = new FutureTask<>(() -> {
      lead.run(hold.interruptOnLoss());
      return null;
    });
    CompletableFuture<Void> stopped = new CompletableFuture<>();
    Thread thread = new Thread(() -> {
      term.run();
      stopped.complete(null);
    }, "holdfast-leader");
    thread.setDaemon(true);
    try (hold) {
      thread.start();
      try {
        Threads.await(stopped);
      } catch (InterruptedException e) {
        term.cancel(true);
        Threads.awaitUninterruptibly(stopped); // The lock must outlast the work.
        throw e;
      }
    }
    term.get();
  }
}
