package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** Reports the events of one acquiring call to the log and to its listener. Never runs on the loop. */
final class Events {
  private final Consumer<LockEvent> listener;
  private final LockRequest request;
  private final AtomicBoolean hasEnded = new AtomicBoolean();
  private long sinceNanos = System.nanoTime();
  private long fence;

  Events(Consumer<LockEvent> listener, LockRequest request) {
    this.listener = listener;
    this.request = request;
  }

  /** Does nothing for null, which means that the call did not wait. */
  void waiting(String holder) {
    if (holder != null) {
      emit(LockEvent.Kind.WAITING, holder, null);
    }
  }

  void granted(long grantedFence) {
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
    Threads.LOG.log(error == null ? Level.DEBUG : Level.WARNING, event::toString);
    try {
      listener.accept(event);
    } catch (RuntimeException | Error e) { // It would leave a granted lock without a caller to release it.
      Threads.LOG.log(Level.ERROR, "The lock event listener failed", e);
    }
  }
}
