package com.example.holdfast;

import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Runs an {@link Acquisition} for an application thread: blocking, uninterruptibly or asynchronously. */
final class Acquirer {
  final Sessions sessions;

  private final Threads threads;
  private final Supplier<Consumer<LockEvent>> listeners;
  private final ThreadLocal<Owner> owners = ThreadLocal.withInitial(Owner::new);

  Acquirer(Sessions sessions, Supplier<Consumer<LockEvent>> listeners) {
    this.sessions = sessions;
    this.listeners = listeners;
    threads = sessions.cluster.threads;
  }

  /** {@code isOwned} means that only the calling thread can release the hold, which enables deadlock detection. */
  Hold acquire(LockRequest request, boolean isOwned) throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    Events events = new Events(listeners.get(), request);
    Acquisition call = start(request, isOwned);
    try {
      events.waiting(Threads.await(call.queued));
      Threads.await(call.result);
    } catch (InterruptedException e) {
      threads.execute(call::cancel);
      if (Threads.awaitUninterruptibly(call.result) == null) {
        throw e;
      }
      Thread.currentThread().interrupt(); // The grant came first.
    }
    return holdOf(call, request, events);
  }

  Hold acquireUninterruptibly(LockRequest request, boolean isOwned) {
    Events events = new Events(listeners.get(), request);
    Acquisition call = start(request, isOwned);
    events.waiting(Threads.awaitUninterruptibly(call.queued));
    return holdOf(call, request, events);
  }

  CompletableFuture<Hold> acquireAsync(LockRequest request) {
    Events events = new Events(listeners.get(), request);
    Acquisition call = start(request, false);
    CompletableFuture<Hold> future = new CompletableFuture<>();
    future.whenComplete((hold, error) -> threads.execute(call::cancel));
    CompletableFuture<Void> reported = call.queued.thenAcceptAsync(events::waiting, threads::callBack);
    reported.runAfterBothAsync(call.result, () -> {
      try {
        Hold hold = holdOf(call, request, events);
        if (!future.complete(hold)) {
          hold.close();
        }
      } catch (HoldfastException e) {
        future.completeExceptionally(e);
      }
    }, threads::callBack);
    return future;
  }

  void close() {
    CompletableFuture<Void> closed = new CompletableFuture<>();
    threads.execute(() -> sessions.close(() -> closed.complete(null)));
    Threads.awaitUninterruptibly(closed);
  }

  private Acquisition start(LockRequest request, boolean isOwned) {
    Acquisition call = new Acquisition(sessions, request, isOwned ? owners.get() : null);
    threads.execute(call::start);
    return call;
  }

  private static Hold holdOf(Acquisition call, LockRequest request, Events events) {
    Claim claim = Threads.awaitUninterruptibly(call.result);
    if (claim == null) {
      throw call.failure.copy();
    }
    return Hold.create(claim, request, events);
  }
}
