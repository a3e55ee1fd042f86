package com.example.holdfast;

import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;

/** One call of {@link Holdfast#withLockAsync}. Its steps run as callbacks, never on the application's threads. */
final class AsyncWork<T> {
  private final Threads threads;
  private final Function<? super Hold, ? extends CompletionStage<T>> work;
  private final AcquireFuture<T> result = new AcquireFuture<>();
  /** Null until the work starts. */
  private WorkRun run;

  AsyncWork(Threads threads, Function<? super Hold, ? extends CompletionStage<T>> work) {
    this.threads = threads;
    this.work = Objects.requireNonNull(work);
  }

  CompletableFuture<T> start(Acquirer acquirer, LockRequest request) {
    CompletableFuture<Hold> acquired = acquirer.acquireAsync(request, Activity.Kind.FUNCTION);
    result.whenComplete((value, error) -> acquired.cancel(false));
    afterwards(acquired, (hold, error) -> {
      if (error != null || !result.startWork()) {
        finish(hold, null, error);
      } else {
        run(hold);
      }
    });
    return result;
  }

  private void run(Hold hold) {
    hold.entry.workOn(Thread.currentThread());
    try {
      run = new WorkRun(hold);
      boolean isMonitored = hold.request.overdueAfterMs > 0;
      if (isMonitored) {
        run.attempt.startMonitored();
        if (result.isDone()) {
          throw new CancellationException();
        }
      }
      hold.check(); // The client may have been closed before it knew of this call.
      afterwards(work.apply(hold), (value, error) -> {
        if (isMonitored && error == null && result.isDone()) {
          run.phase = WorkRun.Phase.CANCELED;
        }
        finish(hold, value, error);
      });
    } catch (Throwable e) {
      finish(hold, null, e);
    } finally {
      hold.entry.workOn(null);
    }
  }

  private <V> void afterwards(CompletionStage<V> stage, BiConsumer<V, Throwable> step) {
    stage.whenComplete((value, error) -> {
      try {
        threads.callBack(() -> step.accept(value, error));
      } catch (Error e) { // Nothing will release the hold, so the session must not keep renewing it.
        threads.fail(e);
        result.fail(e);
      }
    });
  }

  /** The hold and the error may be null. As in try-with-resources, the work's failure takes precedence over a loss. */
  private void finish(Hold hold, T value, Throwable error) {
    if (hold == null) {
      complete(value, error);
      return;
    }
    Throwable failure = endRun(error);
    Consumer<Throwable> closed = loss -> {
      hold.entry.end();
      complete(value, firstOf(failure, loss));
    };
    try {
      hold.closeThen(closed);
    } catch (Error e) {
      closed.accept(e);
    }
  }

  private Throwable endRun(Throwable error) {
    try {
      if (run != null) {
        run.end(error);
      }
      return error;
    } catch (RuntimeException | Error e) {
      return firstOf(error, e);
    }
  }

  private static Throwable firstOf(Throwable first, Throwable second) {
    if (first != null && second != null && first != second) {
      first.addSuppressed(second);
    }
    return first == null ? second : first;
  }

  private void complete(T value, Throwable failure) {
    if (failure == null) {
      result.deliver(value);
    } else {
      result.fail(failure);
    }
  }
}
