package com.example.holdfast;

import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Runs an {@link Acquisition} for an application thread: blocking, uninterruptibly or asynchronously. */
final class Acquirer {
  /** Marks a claim whose long wait is expected, and raises no alert. */
  static final Map<String, Object> STANDBY = Map.of("standby", true);

  final Sessions sessions;

  private final Threads threads;
  private final Supplier<Consumer<LockEvent>> listeners;
  private final Consumer<FailedWait> waitFailedListener;
  /** May be null. */
  private final Consumer<CallEvent> callListener;
  private final PerThread<Owner> owners = new PerThread<>(Owner::new);

  private interface Wait<E extends Exception> {
    void await(Acquisition call, Events events) throws E;
  }

  Acquirer(
      Sessions sessions, Supplier<Consumer<LockEvent>> listeners, Consumer<FailedWait> waitFailedListener,
      Consumer<CallEvent> callListener) {
    this.sessions = sessions;
    this.listeners = listeners;
    this.waitFailedListener = waitFailedListener;
    this.callListener = callListener;
    threads = sessions.cluster.threads;
  }

  Hold acquire(LockRequest request, Ownership ownership) throws InterruptedException {
    return acquire(request, ownership, ownership == Ownership.NONE ? Activity.Kind.HOLD : Activity.Kind.LOCK, Map.of());
  }

  /**
   * For a kind that runs a function, the caller must end the hold's entry after closing it. {@code standby} has the
   * fields that mark a standby, and is otherwise empty.
   */
  Hold acquire(LockRequest request, Ownership ownership, Activity.Kind kind, Map<String, Object> standby)
      throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    return acquire(request, ownership, kind, standby, this::awaitOrCancel);
  }

  Hold acquireUninterruptibly(LockRequest request, Ownership ownership) {
    return acquire(request, ownership, Activity.Kind.LOCK, Map.of(),
        (call, events) -> events.waiting(Threads.awaitUninterruptibly(call.queued)));
  }

  private <E extends Exception> Hold acquire(
      LockRequest request, Ownership ownership, Activity.Kind kind, Map<String, Object> standby, Wait<E> wait)
      throws E {
    Events events = createEvents(request, kind);
    Acquisition call = create(request, ownership, kind);
    call.standby = standby;
    Activity.Entry entry = sessions.cluster.activity.begin(kind, Thread.currentThread(), request);
    Hold hold = null;
    try {
      start(call, entry);
      wait.await(call, events);
      entry.workOn(Thread.currentThread());
      hold = holdOf(call, request, events, entry);
      return hold;
    } catch (Error e) {
      throw abandon(call, e);
    } finally {
      if (hold == null) {
        entry.end();
      }
    }
  }

  AcquireFuture<Hold> acquireAsync(LockRequest request, Activity.Kind kind) {
    Events events = createEvents(request, kind);
    AcquireFuture<Hold> future = new AcquireFuture<>();
    Acquisition call = create(request, Ownership.NONE, kind);
    Activity.Entry entry = sessions.cluster.activity.begin(kind, null, request);
    Recovery.Participant caller = why -> {
      if (call.result.isDone()) { // The failure may be that of the callback that would have completed the future.
        threads.callBack(() -> {
          events.failed(why);
          if (future.fail(why)) {
            entry.end();
          }
        });
      }
    };
    try {
      start(call, entry);
      threads.recovery.add(caller);
      threads.when(future, hold -> {
        threads.recovery.remove(caller);
        if (!call.result.isDone()) {
          threads.execute(call::cancel);
        }
      });
      threads.when(call.queued, holder -> threads.callBack(() -> {
        events.waiting(holder);
        threads.when(call.result, claim -> threads.callBack(() -> deliver(call, request, events, entry, future)));
      }));
      return future;
    } catch (Error e) {
      entry.end();
      throw abandon(call, e);
    }
  }

  private Events createEvents(LockRequest request, Activity.Kind kind) {
    Consumer<CallEvent> calls = kind == Activity.Kind.CAMPAIGN ? null : callListener;
    return new Events(listeners.get(), waitFailedListener, calls, request);
  }

  private Acquisition create(LockRequest request, Ownership ownership, Activity.Kind kind) {
    if (request.overdueAfterMs > 0 && kind != Activity.Kind.FUNCTION) {
      throw new IllegalArgumentException("overdueAfter() requires withLock, withLockAsync, once or onceNewer.");
    }
    return new Acquisition(sessions, request, ownership, ownership == Ownership.NONE ? null : owners.get());
  }

  private void start(Acquisition call, Activity.Entry entry) {
    call.isNested = entry.isInHold;
    call.enclosing = entry.enclosing;
    call.blockedHolds = entry.blocked;
    threads.recovery.add(call);
    entry.onShutdown(() -> threads.execute(call::reject));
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

  private static void deliver(
      Acquisition call, LockRequest request, Events events, Activity.Entry entry, AcquireFuture<Hold> future) {
    try {
      Hold hold = holdOf(call, request, events, entry);
      if (!future.deliver(hold)) {
        try {
          hold.close();
        } finally {
          entry.end();
        }
      }
    } catch (HoldfastException e) {
      entry.end();
      future.fail(e);
    }
  }

  private static Hold holdOf(Acquisition call, LockRequest request, Events events, Activity.Entry entry) {
    Claim claim = Threads.awaitUninterruptibly(call.result);
    if (claim == null) {
      HoldfastException failure = call.failure.copy();
      events.failed(failure);
      throw failure;
    }
    entry.claim = claim;
    return Hold.create(claim, request, events, entry);
  }

  /** The caller will never close a grant, so the session must not keep renewing it. */
  private Error abandon(Acquisition call, Error cause) {
    call.isAbandoned = true;
    threads.fail(cause);
    return cause;
  }
}
