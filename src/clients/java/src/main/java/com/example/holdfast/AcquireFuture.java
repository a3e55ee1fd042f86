package com.example.holdfast;

import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;

/**
 * The result of an asynchronous acquire, or a stage derived from it. The JDK skips the function of a stage that was
 * canceled or timed out, so nothing would close a later grant. Ending any stage early therefore cancels the acquire.
 */
final class AcquireFuture<T> extends CompletableFuture<T> {
  private final AcquireFuture<?> root;
  private volatile boolean isAbandoned;

  AcquireFuture() {
    root = this;
  }

  private AcquireFuture(AcquireFuture<?> root) {
    this.root = root;
  }

  /** Returns false if the application no longer expects a result. */
  boolean deliver(T value) {
    return !isAbandoned && super.complete(value);
  }

  void fail(Throwable error) {
    if (!isAbandoned) {
      super.completeExceptionally(error);
    }
  }

  boolean isAbandoned() {
    return isAbandoned;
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
    if (isDone()) {
      return completion.getAsBoolean();
    }
    root.isAbandoned = true;
    try {
      return completion.getAsBoolean();
    } finally {
      if (!root.isDone()) {
        root.cancel(false);
      }
    }
  }
}
