package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** Reports the events of one acquiring call to the log and to its listener. Never runs on the loop. */
final class Events {
  private final Consumer<LockEvent> listener;
  private final Consumer<FailedWait> waitFailedListener;
  private final Consumer<CallEvent> callListener;
  private final LockRequest request;
  private final AtomicBoolean isWaiting = new AtomicBoolean();
  private final AtomicBoolean hasEnded = new AtomicBoolean();
  private final AtomicBoolean hasFinished = new AtomicBoolean();
  private final long begunNanos = System.nanoTime();
  private long sinceNanos = begunNanos;
  private long fence;

  /** The call listener may be null. */
  Events(
      Consumer<LockEvent> listener, Consumer<FailedWait> waitFailedListener, Consumer<CallEvent> callListener,
      LockRequest request) {
    this.callListener = callListener;
    this.waitFailedListener = waitFailedListener;
    this.listener = listener;
    this.request = request;
  }

  /** Does nothing for null, which means that the call did not wait. */
  void waiting(String holder) {
    if (holder != null) {
      emit(LockEvent.Kind.WAITING, holder, null);
      isWaiting.set(true);
    }
  }

  /** Reports a call without a grant, and the end of its wait if the start was reported. */
  void failed(Throwable cause) {
    if (isWaiting.getAndSet(false)) {
      Duration waited = Duration.ofNanos(System.nanoTime() - sinceNanos);
      report(Level.DEBUG, waitFailedListener, new FailedWait(request.toString(), waited, cause));
    }
    finished(CallEvent.outcomeWithoutGrant(cause));
  }

  /** Reports only the first outcome. */
  void finished(String outcome) {
    if (callListener != null && !hasFinished.getAndSet(true)) {
      Duration duration = Duration.ofNanos(System.nanoTime() - begunNanos);
      report(Level.DEBUG, callListener, new CallEvent(request.toString(), outcome, duration));
    }
  }

  void granted(long grantedFence) {
    isWaiting.set(false);
    fence = grantedFence;
    emit(LockEvent.Kind.GRANTED, "", null);
    sinceNanos = System.nanoTime();
  }

  /** Reports only the first end. The error may be null. */
  void ended(HoldfastException error) {
    if (!hasEnded.getAndSet(true)) {
      emit(error instanceof LockLostException ? LockEvent.Kind.LOST : LockEvent.Kind.RELEASED, "", error);
    }
  }

  private void emit(LockEvent.Kind kind, String holder, HoldfastException error) {
    Duration elapsed = Duration.ofNanos(System.nanoTime() - sinceNanos);
    LockEvent event = new LockEvent(kind, request.toString(), holder, fence, elapsed, error);
    report(error == null ? Level.DEBUG : Level.WARNING, listener, event);
  }

  static <T> void report(Level level, Consumer<T> listener, T event) {
    try {
      listener.accept(event);
    } catch (Throwable e) { // It would leave a granted lock without a caller to release it.
      Threads.log(Level.ERROR, "The lock event listener failed", e);
    }
    if (Threads.LOG.isLoggable(level)) { // Last, because a log handler may block.
      Threads.log(level, event.toString(), null);
    }
  }
}
