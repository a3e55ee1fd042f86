package com.example.holdfast;

import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Runs an {@link Acquisition} for an application thread: blocking, uninterruptibly or asynchronously. */
final class Acquirer {
  final Sessions sessions;

  private final Threads threads;
  private final Supplier<Consumer<LockEvent>> listeners;
  private final Consumer<FailedWait> waitFailedListener;
  private final PerThread<Owner> owners = new PerThread<>(Owner::new);

  Acquirer(Sessions sessions, Supplier<Consumer<LockEvent>> listeners, Consumer<FailedWait> waitFailedListener) {
    this.sessions = sessions;
    this.listeners = listeners;
    this.waitFailedListener = waitFailedListener;
    threads = sessions.cluster.threads;
  }

  Hold acquire(LockRequest request, Ownership ownership) throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    Events events = createEvents(request);
    Acquisition call = create(request, ownership);
    try {
      start(call);
      awaitOrCancel(call, events);
      return holdOf(call, request, events);
    } catch (Error e) {
      throw abandon(call, e);
    }
  }

  Hold acquireUninterruptibly(LockRequest request, Ownership ownership) {
    Events events = createEvents(request);
    Acquisition call = create(request, ownership);
    try {
      start(call);
      events.waiting(Threads.awaitUninterruptibly(call.queued));
      return holdOf(call, request, events);
    } catch (Error e) {
      throw abandon(call, e);
    }
  }

  CompletableFuture<Hold> acquireAsync(LockRequest request) {
    Events events = createEvents(request);
    AcquireFuture<Hold> future = new AcquireFuture<>();
    Acquisition call = create(request, Ownership.NONE);
    Recovery.Participant caller = why -> {
      if (call.result.isDone()) { // The failure may be that of the callback that would have completed the future.
        threads.callBack(() -> {
          events.failed(why);
          future.fail(why);
        });
      }
    };
    try {
      start(call);
      threads.recovery.add(caller);
      threads.when(future, hold -> {
        threads.recovery.remove(caller);
        if (!call.result.isDone()) {
          threads.execute(call::cancel);
        }
      });
      threads.when(call.queued, holder -> threads.callBack(() -> {
        events.waiting(holder);
        threads.when(call.result, claim -> threads.callBack(() -> deliver(call, request, events, future)));
      }));
      return future;
    } catch (Error e) {
      throw abandon(call, e);
    }
  }

  private Events createEvents(LockRequest request) {
    return new Events(listeners.get(), waitFailedListener, request);
  }

  private Acquisition create(LockRequest request, Ownership ownership) {
    return new Acquisition(sessions, request, ownership, ownership == Ownership.NONE ? null : owners.get());
  }

  private void start(Acquisition call) {
    threads.recovery.add(call);
    threads.execute(call::start);
  }

  private void awaitOrCancel(Acquisition call, Events events) throws InterruptedException {
    try {
      events.waiting(Threads.await(call.queued));
      Threads.await(call.result);
    } catch (InterruptedException e) {
      threads.execute(call::cancel);
      if (Threads.awaitUninterruptibly(call.result) == null) {
        events.failed(e);
        throw e;
      }
      Thread.currentThread().interrupt(); // The grant came first.
    }
  }

  private static void deliver(Acquisition call, LockRequest request, Events events, AcquireFuture<Hold> future) {
    try {
      Hold hold = holdOf(call, request, events);
      if (!future.deliver(hold)) {
        hold.close();
      }
    } catch (HoldfastException e) {
      future.fail(e);
    }
  }

  private static Hold holdOf(Acquisition call, LockRequest request, Events events) {
    Claim claim = Threads.awaitUninterruptibly(call.result);
    if (claim == null) {
      HoldfastException failure = call.failure.copy();
      events.failed(failure);
      throw failure;
    }
    return Hold.create(claim, request, events);
  }

  /** The caller will never close a grant, so the session must not keep renewing it. */
  private Error abandon(Acquisition call, Error cause) {
    call.isAbandoned = true;
    threads.fail(cause);
    return cause;
  }
}
