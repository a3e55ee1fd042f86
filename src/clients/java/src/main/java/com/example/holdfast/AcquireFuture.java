package com.example.holdfast;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;

/**
 * The result of an asynchronous acquire, or a stage derived from it. The JDK skips the function of a stage that was
 * canceled or timed out, so nothing would close a later grant. Ending any stage early therefore cancels the acquire,
 * unless its work has started.
 */
final class AcquireFuture<T> extends CompletableFuture<T> {
  private final AcquireFuture<?> root;
  private final AtomicReference<State> state = new AtomicReference<>(State.PENDING);

  private enum State { PENDING, ABANDONED, WORKING }

  AcquireFuture() {
    root = this;
  }

  private AcquireFuture(AcquireFuture<?> root) {
    this.root = root;
  }

  /** Returns false if the application no longer expects a result. */
  boolean deliver(T value) {
    return state.get() != State.ABANDONED && super.complete(value);
  }

  /** Returns false if a result was delivered. */
  boolean fail(Throwable error) {
    return state.get() == State.ABANDONED || super.completeExceptionally(error) || isCompletedExceptionally();
  }

  /** Returns false if the application no longer expects a result. Otherwise no derived stage can cancel this one. */
  boolean startWork() {
    return state.compareAndSet(State.PENDING, State.WORKING);
  }

  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    return new AcquireFuture<>(root);
  }

  @Override
  public boolean complete(T value) {
    return abandon(() -> super.complete(value));
  }

  @Override
  public boolean completeExceptionally(Throwable error) {
    return abandon(() -> super.completeExceptionally(error));
  }

  @Override
  public boolean cancel(boolean mayInterruptIfRunning) {
    return abandon(() -> super.cancel(mayInterruptIfRunning));
  }

  /** The flag comes first, because completing this stage runs its dependents, and a grant may arrive meanwhile. */
  private boolean abandon(BooleanSupplier completion) {
    if (isDone() || !root.state.compareAndSet(State.PENDING, State.ABANDONED) && root.state.get() == State.WORKING) {
      return completion.getAsBoolean();
    }
    try {
      return completion.getAsBoolean();
    } finally {
      if (!root.isDone()) {
        root.cancel(false);
      }
    }
  }
}
